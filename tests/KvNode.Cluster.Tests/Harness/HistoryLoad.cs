using System.Diagnostics;
using System.Net.Sockets;
using KvNode.Testing;
using KvNode.Testing.Linearizability;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>How the clients of a <see cref="HistoryLoad"/> behave.</summary>
internal sealed record LoadOptions
{
    public int Clients { get; init; } = 10;

    /// <summary>Every so many operations of all clients the keys are new ones.</summary>
    public int OperationsPerEpoch { get; init; } = 3000;

    public int Groups { get; init; } = 25;

    public int KeysPerGroup { get; init; } = 4;

    /// <summary>A client waits so long between its turns, at most.</summary>
    public int PauseMillisecondsMax { get; init; } = 16;

    /// <summary>Some keys expire while the clients run or soon after, so the state changes once more.</summary>
    public bool HasShortLives { get; init; } = true;

    /// <summary>How long a client waits for a reply before it gives the connection up.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(8);

    /// <summary>Connects to a balancer, with this timeout; null: the clients use the data ports.
    /// Every second group of keys then has a hash tag, by which shards can spread it.</summary>
    public Func<TimeSpan, RespClient>? Address { get; init; }
}

/// <summary>
/// Clients of all nodes that do random operations and write down what they asked and got. Half of them stay with one
/// node, half roam; every third has several operations in flight. They count, take locks, write values that expire, run scripts, and
/// replace in a transaction what they read after WATCH.
/// </summary>
internal sealed class HistoryLoad
{
    /// <summary>A key that lives longer is there until the history ends, whatever a wrong clock says.</summary>
    private const int ShortLifeMsMax = 1500;

    private const int LongLifeMs = 3_600_000;

    private static readonly long Origin = Stopwatch.GetTimestamp();

    private readonly Cluster _cluster;
    private readonly LoadOptions _options;
    private readonly List<Operation>[] _histories;
    private readonly Thread[] _threads;
    private readonly string _name = $"{Environment.ProcessId:x}{Interlocked.Increment(ref _loads)}";
    private static int _loads;
    private volatile bool _stop;
    private volatile string? _surprise;
    private long _lastWriteAt;
    private long _operations;
    private long _acknowledged;
    private int _unknown;
    private int _refused;

    public HistoryLoad(Cluster cluster, Random random, LoadOptions? options = null)
    {
        _cluster = cluster;
        _options = options ?? new LoadOptions();
        _histories = [.. Enumerable.Range(0, _options.Clients).Select(static _ => new List<Operation>())];
        _threads =
        [
            .. _histories.Select((history, client) =>
            {
                var seed = random.Next();
                return new Thread(() => Run(client, history, new Random(seed))) { IsBackground = true };
            }),
        ];
    }

    /// <summary>Operations executed and answered so far.</summary>
    public long Acknowledged => Interlocked.Read(ref _acknowledged);

    public int Unknown => Volatile.Read(ref _unknown);

    public int Refused => Volatile.Read(ref _refused);

    /// <summary>A reply no client should ever get.</summary>
    public string? Surprise => _surprise;

    /// <summary>Microseconds on the histories' clock.</summary>
    public static long Now => (Stopwatch.GetTimestamp() - Origin) / (Stopwatch.Frequency / 1_000_000);

    /// <summary>When the newest acknowledged write was sent; one sent after a fault proves that the cluster goes on.</summary>
    public long LastWriteSentAt => Interlocked.Read(ref _lastWriteAt);

    public HistoryLoad Start()
    {
        Array.ForEach(_threads, static thread => thread.Start());
        return this;
    }

    /// <summary>Waits until so many more operations are answered.</summary>
    public void WaitForProgress(int operations = 200)
    {
        var target = Acknowledged + operations;
        Wait(() => Acknowledged >= target, $"{operations} more operations");
    }

    /// <summary>Waits until a write that was sent after this moment is acknowledged, by whichever node.</summary>
    /// <returns>Microseconds from that moment to the reply, or a little more.</returns>
    public long WaitForWriteSentAfter(long moment)
    {
        Wait(() => LastWriteSentAt > moment, "a write");
        return Now - moment;
    }

    /// <summary>Ends the clients, and checks every result.</summary>
    public void StopAndCheck()
    {
        _stop = true;
        foreach (var thread in _threads)
        {
            _cluster.Require(thread.Join(TimeSpan.FromSeconds(60)), "a client does not end");
        }

        _cluster.Require(_surprise is null, _surprise ?? "");
        List<Operation> history = [.. _histories.SelectMany(static operations => operations)];
        history.AddRange(ReadEverything());
        var result = LinearizabilityChecker.Check(history);
        Console.WriteLine(
            $"history: {history.Count} operations, {Acknowledged} acknowledged, {Unknown} of unknown outcome, {Refused} refused: " +
            $"{result.Verdict}, {result.Configurations} configurations");
        _cluster.Require(result.Verdict == Verdict.Linearizable, result.Explanation);
    }

    /// <summary>The last word on every key: so an acknowledged write that is lost is noticed though nobody read it.</summary>
    private List<Operation> ReadEverything()
    {
        var reads = new List<Operation>();
        using var client = Connect(_cluster.WaitForLeader(), TimeSpan.FromSeconds(30));
        for (var epoch = 0L; epoch <= Interlocked.Read(ref _operations) / _options.OperationsPerEpoch; epoch++)
        {
            for (var group = 0; group < _options.Groups; group++)
            {
                Read(Operation.Range(_options.Clients, Now, Prefix(epoch, group), new RangeOptions(WithValues: true)));
                Read(Operation.Get(_options.Clients, Now, Counter(epoch, group)));
            }
        }

        return reads;

        void Read(Operation read)
        {
            // Another shard may still be electing its leader.
            RespValue reply = null!;
            _cluster.WaitUntil(() => !(reply = client.Call(read.Command())).IsError || _options.Address is null || Replies.FateOf(reply) != Fate.NotExecuted, $"{read} fails");
            _cluster.Require(read.TryDone(Now, reply), $"{read} answers {reply}");
            reads.Add(read);
        }
    }

    private void Wait(Func<bool> happened, string what)
    {
        var clock = Stopwatch.StartNew();
        while (!happened())
        {
            _cluster.Require(_surprise is null, _surprise ?? "");
            _cluster.Require(clock.Elapsed < TimeSpan.FromSeconds(60), $"{what} is not acknowledged within a minute");
            Thread.Sleep(2);
        }
    }

    private void Run(int client, List<Operation> history, Random random)
    {
        var roams = client % 2 == 1;
        var depth = client % 3 == 2 ? 6 : 1;
        var home = client;
        while (!_stop && _surprise is null && !_cluster.IsDisposed)
        {
            var nodes = _cluster.Nodes;
            var node = nodes[home % nodes.Count];
            try
            {
                using var connection = Connect(node, _options.Timeout);
                var where = _options.Address is null ? $"node {node.Index}" : "the balancer";
                for (var turn = 0; !_stop && (!roams || turn < 50); turn++)
                {
                    if (random.Next(12) == 0)
                    {
                        Transact(client, where, connection, history, random);
                    }
                    else if (!Turn(client, where, connection, history, depth, random) && _options.Address is not null)
                    {
                        // The balancer has no health check, and may have given all clients to the faulty node.
                        Thread.Sleep(random.Next(20, 60));
                        break;
                    }

                    Thread.Sleep(random.Next(_options.PauseMillisecondsMax + 1));
                }
            }
            catch (Exception failure) when (failure is IOException or TimeoutException or SocketException or InvalidOperationException)
            {
                Thread.Sleep(random.Next(20, 60)); // The node is down, paused or cut off: what was in flight has an unknown outcome.
            }

            home += roams ? random.Next(1, nodes.Count + 1) : 0;
        }
    }

    /// <summary>Sends some operations at once and takes their replies.</summary>
    /// <returns>False: one has got an error.</returns>
    private bool Turn(int client, string where, RespClient connection, List<Operation> history, int depth, Random random)
    {
        var operations = new Operation[random.Next(1, depth + 1)];
        for (var i = 0; i < operations.Length; i++)
        {
            operations[i] = Next(client, where, random);
        }

        Ask(connection, history, operations);
        return Array.TrueForAll(operations, static operation => operation.IsKnown);
    }

    /// <summary>Replaces the values of some keys unless they change meanwhile. Some are absent, and some of these come and go.</summary>
    private void Transact(int client, string where, RespClient connection, List<Operation> history, Random random)
    {
        var number = Interlocked.Increment(ref _operations);
        var prefix = Prefix(number / _options.OperationsPerEpoch, random.Next(_options.Groups));
        string[] keys = [.. Enumerable.Range(0, random.Next(1, 3)).Select(key => $"{prefix}{key}")];
        var isAbsent = random.Next(2) == 0;
        if (isAbsent)
        {
            Ask(connection, history, Operation.Delete(client, Now, keys));
        }

        var watched = connection.Call(["WATCH", .. keys.Select(static key => (RespArgument)key)]);
        if (watched.IsError && Replies.FateOf(watched) == Fate.Unexpected)
        {
            _surprise = $"WATCH answers {watched}";
        }

        var watchedAt = Now;
        var read = new Operation { Client = client, Kind = OperationKind.MultiGet, Keys = keys, CalledAt = Now, Where = where };
        Ask(connection, history, read);
        if (isAbsent && random.Next(3) == 0)
        {
            // Through any node, so the client's own may not have applied it when EXEC comes.
            var nodes = _cluster.Nodes;
            using var other = Connect(nodes[random.Next(nodes.Count)], _options.Timeout);
            Ask(other, history, Operation.Set(client, Now, keys[0], $"{client}.{number}"), Operation.Delete(client, Now, keys[0]));
        }

        if (watched.IsError || !read.IsKnown)
        {
            _ = connection.Call("UNWATCH");
            return;
        }

        Ask(connection, history, new Operation
        {
            Client = client,
            Kind = OperationKind.Exchange,
            Keys = keys,
            Values = [.. keys.Select((_, i) => $"{client}.{number}.{i}")],
            Expected = read.Found,
            WatchedAt = watchedAt,
            IsTransaction = true,
            CalledAt = Now,
            Where = where,
        });
    }

    private void Ask(RespClient connection, List<Operation> history, params Operation[] sent)
    {
        Array.ForEach(sent, operation => operation.Send(connection));

        // In the history before they are sent: whatever happens now, they may be executed.
        foreach (var operation in sent)
        {
            history.Add(operation);
            if (operation.TimeToLiveMs is > 0 and <= ShortLifeMsMax)
            {
                // Beside its write: the key may be gone before the next command of the same pipeline runs.
                history.Add(Operation.Expire(operation.Client, operation.CalledAt, operation.Keys[0], operation.Values[0]));
            }
        }

        var answered = 0;
        try
        {
            connection.Flush();
            for (; answered < sent.Length; answered++)
            {
                Take(sent[answered], sent[answered].Read(connection), history);
            }
        }
        finally
        {
            _ = Interlocked.Add(ref _unknown, sent.Length - answered);
        }
    }

    private void Take(Operation operation, RespValue reply, List<Operation> history)
    {
        if (!reply.IsError && operation.TryDone(Now, reply))
        {
            _ = Interlocked.Increment(ref _acknowledged);
            if (operation.Values.Length > 0)
            {
                Raise(operation.CalledAt);
            }

            return;
        }

        // EXEC answers null when a watched key has changed.
        var otherwise = reply.IsNull && operation.Expected is not null ? Fate.NotExecuted : Fate.Unexpected;
        switch (reply.IsError ? Replies.FateOf(reply) : otherwise)
        {
            case Fate.NotExecuted:
                history.RemoveAt(history.LastIndexOf(operation));
                _ = Interlocked.Increment(ref _refused);
                break;
            case Fate.Unknown:
                _ = Interlocked.Increment(ref _unknown);
                break;
            default:
                _surprise = $"{operation} at {operation.Where} answers {reply}";
                break;
        }
    }

    private void Raise(long sentAt)
    {
        var before = Interlocked.Read(ref _lastWriteAt);
        while (sentAt > before)
        {
            var seen = Interlocked.CompareExchange(ref _lastWriteAt, sentAt, before);
            if (seen == before)
            {
                return;
            }

            before = seen;
        }
    }

    private Operation Next(int client, string where, Random random)
    {
        var number = Interlocked.Increment(ref _operations);
        var (epoch, group) = (number / _options.OperationsPerEpoch, random.Next(_options.Groups));
        var prefix = Prefix(epoch, group);
        var keys = Enumerable.Range(0, _options.KeysPerGroup).Select(key => $"{prefix}{key}").ToArray();
        random.Shuffle(keys);
        var some = keys[..random.Next(1, keys.Length + 1)];
        string Value(int i) => $"{client}.{number}.{i}";

        var (kind, named) = random.Next(100) switch
        {
            < 28 => (OperationKind.Set, keys[..1]),
            < 32 => (OperationKind.SetIfAbsent, keys[..1]),
            < 39 => (OperationKind.Increment, [Counter(epoch, group)]),
            < 42 => (OperationKind.Get, [Counter(epoch, group)]),
            < 45 => (OperationKind.Exchange, some[..Math.Min(2, some.Length)]),
            < 68 => (OperationKind.Get, keys[..1]),
            < 75 => (OperationKind.Delete, some[..Math.Min(2, some.Length)]),
            < 82 => (OperationKind.MultiSet, some),
            < 91 => (OperationKind.MultiGet, some),
            < 93 => (OperationKind.PatternDelete, [prefix]),
            _ => (OperationKind.Range, new[] { prefix }),
        };
        var isWrite = kind is OperationKind.Set or OperationKind.MultiSet or OperationKind.SetIfAbsent or OperationKind.Exchange;
        return new Operation
        {
            Client = client,
            Kind = kind,
            Keys = named,
            Values = isWrite ? [.. named.Select((_, i) => Value(i))] : [],
            TimeToLiveMs = kind is OperationKind.Set or OperationKind.SetIfAbsent ? TimeToLive(random) : 0,
            Options = kind == OperationKind.Range
                ? new RangeOptions(Limit: random.Next(3) == 0 ? 2 : null, Descending: random.Next(2) == 0, WithValues: random.Next(2) == 0)
                : RangeOptions.All,
            IsTransaction = kind is OperationKind.MultiSet or OperationKind.MultiGet && random.Next(2) == 0,
            CalledAt = Now,
            Where = where,
        };
    }

    private int TimeToLive(Random random) => random.Next(6) switch
    {
        0 when _options.HasShortLives => random.Next(1, ShortLifeMsMax),
        1 => LongLifeMs,
        _ => 0,
    };

    /// <summary>Outside the prefix: it is only incremented and read.</summary>
    private string Counter(long epoch, int group) => "n" + Prefix(epoch, group);

    private string Prefix(long epoch, int group)
    {
        var name = $"h{_name}:{epoch}:{group:d2}";
        return _options.Address is not null && group % 2 == 0 ? $"{{{name}}}:" : $"{name}:";
    }

    private RespClient Connect(ClusterNode node, TimeSpan timeout) => _options.Address?.Invoke(timeout) ?? Cluster.Connect(node, timeout);
}
