using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Sockets;
using KvNode.Testing;
using KvNode.Testing.Linearizability;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>A kind of queue: how to add an element, and how to take one. {0} is the name of the load, {1} the element's number.</summary>
internal sealed record QueueKind(QueueOrder Order, string Add, params string[] Takes)
{
    public static QueueKind[] All { get; } =
    [
        new(QueueOrder.Oldest, "RPUSH list:{0} {1}", "LPOP list:{0}", "BLPOP list:{0} 0.02"),
        new(QueueOrder.Any, "SADD set:{0} {1}", "SPOP set:{0}"),
        new(QueueOrder.Least, "ZADD board:{0} {1} {1}", "ZPOPMIN board:{0}", "BZPOPMIN board:{0} 0.02"),
        new(QueueOrder.Oldest, "XADD stream:{0} * number {1}", "XREADGROUP GROUP workers all COUNT 1 STREAMS stream:{0} >"),
    ];
}

/// <summary>Clients of all nodes that add elements to queues and take them, and write down what they got. Meanwhile they use members of
/// collections.</summary>
/// <param name="owner">The cluster that has the keys, at the start and at the end.</param>
/// <param name="pick">The node for a client's next connection.</param>
/// <param name="tag">A hash tag for all keys, or empty.</param>
internal sealed class QueueLoad(Func<Cluster> owner, Func<Random, ClusterNode> pick, string tag, Random random)
{
    private const int ClientsPerKind = 3;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(8);

    private readonly ConcurrentQueue<QueueOperation>[] _histories = [.. QueueKind.All.Select(static _ => new ConcurrentQueue<QueueOperation>())];
    private readonly List<Thread> _threads = [];

    // An element whose fate was open may come late, so no load uses the keys of another.
    private readonly string _name = $"{tag}{Interlocked.Increment(ref _loads)}";
    private static int _loads;
    private MemberHistory? _members;
    private volatile bool _stop;
    private volatile string? _surprise;
    private int _elements;

    public QueueLoad(Cluster cluster, Random random)
        : this(() => cluster, own => cluster.Nodes[own.Next(cluster.Nodes.Count)], "", random)
    {
    }

    public QueueLoad Start()
    {
        var cluster = owner();
        _members = new MemberHistory(_name);
        cluster.WaitUntil(
            () => Cluster.Ask(cluster.WaitForLeader(), "XGROUP", "CREATE", $"stream:{_name}", "workers", "0", "MKSTREAM") is { IsError: false } or { Text: ['B', 'U', 'S', 'Y', ..] },
            "the stream has no group");
        for (var client = 0; client < ClientsPerKind * _histories.Length; client++)
        {
            var (number, seed) = (client, random.Next());
            _threads.Add(new Thread(() => Run(number, new Random(seed))) { IsBackground = true });
            _threads[^1].Start();
        }

        return this;
    }

    /// <summary>Ends the clients, empties the queues, and checks every result.</summary>
    public void StopAndCheck()
    {
        var cluster = owner();
        _stop = true;
        _threads.ForEach(thread => cluster.Require(thread.Join(TimeSpan.FromSeconds(60)), "a client of the queues does not end"));
        for (var i = 0; i < _histories.Length; i++)
        {
            var (history, take) = (_histories[i], QueueKind.All[i].Takes[0]);
            using var client = Cluster.Connect(cluster.WaitForLeader(), TimeSpan.FromSeconds(30));
            while (Take(client, take, history) is not null)
            {
                // Until the queue is empty.
            }

            cluster.Require(_surprise is null, _surprise ?? "");
            Console.WriteLine($"{take}: {history.Count} operations, {history.Count(static operation => !operation.IsKnown)} of unknown outcome");
            var violation = QueueChecker.FindViolation(QueueKind.All[i].Order, history);
            cluster.Require(violation is null, $"{take}: {violation}");
        }

        var members = _members!.Check();
        cluster.Require(members.Verdict == Verdict.Linearizable, members.Explanation);
    }

    private void Run(int number, Random own)
    {
        var (kind, history) = (QueueKind.All[number % _histories.Length], _histories[number % _histories.Length]);
        while (!_stop && _surprise is null && !owner().IsDisposed)
        {
            try
            {
                using var client = Cluster.Connect(pick(own), Timeout);
                for (var turn = 0; !_stop && turn < 50; turn++)
                {
                    if (own.Next(2) == 0)
                    {
                        Add(client, kind.Add, history);
                    }
                    else
                    {
                        _ = Take(client, kind.Takes[own.Next(kind.Takes.Length)], history);
                    }

                    _surprise ??= _members!.Turn(number, client, own);
                    Thread.Sleep(own.Next(16));
                }
            }
            catch (Exception failure) when (failure is IOException or TimeoutException or SocketException or InvalidOperationException)
            {
                Thread.Sleep(own.Next(20, 60)); // The node is down, paused or cut off.
            }
        }
    }

    private void Add(RespClient client, string command, ConcurrentQueue<QueueOperation> history)
    {
        var element = Interlocked.Increment(ref _elements);
        _ = Ask(client, command, new QueueOperation(false, element, HistoryLoad.Now), history);
    }

    private long? Take(RespClient client, string command, ConcurrentQueue<QueueOperation> history) =>
        Ask(client, command, new QueueOperation(true, null, HistoryLoad.Now), history);

    /// <summary>The element that was taken, if any.</summary>
    private long? Ask(RespClient client, string command, QueueOperation asked, ConcurrentQueue<QueueOperation> history)
    {
        var answered = asked;
        try
        {
            var words = string.Format(CultureInfo.InvariantCulture, command, _name, asked.Element);
            var reply = client.Call([.. words.Split(' ').Select(static word => (RespArgument)word)]);
            var fate = reply.IsError ? Replies.FateOf(reply) : Fate.Unknown;
            _surprise = fate == Fate.Unexpected ? $"{command} answers {reply}" : _surprise;
            var element = reply.IsError || !asked.IsTake ? asked.Element : Number(reply);

            // A short wait can end before its node has heard of the newest elements, so its null says nothing.
            var saysNothing = fate == Fate.NotExecuted || (command[0] == 'B' && !reply.IsError && element is null);
            answered = saysNothing ? null : reply.IsError ? asked : asked with { ReturnedAt = HistoryLoad.Now, Element = element };
            return element;
        }
        finally
        {
            if (answered is not null)
            {
                history.Enqueue(answered);
            }
        }
    }

    /// <summary>Element, score or field: each reply ends with the number.</summary>
    private static long? Number(RespValue reply) => reply switch
    {
        { IsNull: true } or { Items: [] } => null,
        { Items: [.., var last] } => Number(last),
        _ => long.Parse(reply.Text, CultureInfo.InvariantCulture),
    };
}
