using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>One plain client of a <see cref="FrontLoad"/>. It has a thread of its own.</summary>
internal interface IFrontClient
{
    /// <summary>Sends some commands, and judges or records their replies. After an exception of the connection it gets another one.</summary>
    void RunRound(RespClient connection, Random random);

    /// <summary>Follows the last round, in a healthy cluster.</summary>
    void Check(RespClient connection);
}

/// <summary>Plain clients at the balancer ports of all shards. They change their node now and then.</summary>
/// <param name="address">Connects to a balancer in front of these ports. The clients then cannot avoid a faulty node, so any connection may break,
/// and they may get each of the <see cref="Replies"/>.</param>
internal sealed partial class FrontLoad(ShardedCluster sharded, Func<TimeSpan, RespClient>? address = null) : IDisposable
{
    private const int RoundsOfConnection = 6;

    /// <summary>Between two rounds at a balancer, where other loads need the machine too.</summary>
    private const int PauseMillisecondsMax = 100;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    private readonly List<Runner> _runners = [];
    private readonly ConcurrentDictionary<string, int> _errors = new(StringComparer.Ordinal);
    private volatile ClusterNode? _avoided;
    private volatile Exception? _failure;
    private volatile bool _isStopping;

    /// <summary>The error replies by their text, and the broken connections.</summary>
    public IReadOnlyDictionary<string, int> Errors => _errors;

    public int ErrorCount => _errors.Values.Sum();

    public bool IsStopping => _isStopping;

    /// <summary>The client names a library without a timeout. Otherwise the front would end its connection when a shard or the machine is slow.</summary>
    public static RespClient Connect(ClusterNode node)
    {
        var client = new RespClient(int.Parse(Listening().Match(node.Process.LogWith("balancer's clients")).Groups["port"].Value), Patience);
        _ = client.Call("CLIENT", "SETINFO", "LIB-NAME", "ioredis");
        return client;
    }

    public void Start(Random random, params IFrontClient[] clients)
    {
        foreach (var client in clients)
        {
            var (runner, own) = (new Runner(client), new Random(random.Next()));
            Action<Runner, Random> run = address is null ? Run : RunAtAddress;
            runner.Thread = new Thread(() => run(runner, own)) { IsBackground = true };
            _runners.Add(runner);
            runner.Thread.Start();
        }
    }

    /// <summary>Counts an error. Only UNKNOWN leaves a write open, and only four words may refuse a command.</summary>
    /// <returns>Null: unknown.</returns>
    public bool? HasRun(RespValue reply, bool isWrite = true)
    {
        if (!reply.IsError)
        {
            return true;
        }

        Count(reply.Text);
        var error = reply.Text.Replace("EXECABORT Transaction discarded because of: ", "", StringComparison.Ordinal);
        return error.Split(' ')[0] switch
        {
            "UNKNOWN" when isWrite => null,
            "SHARDDOWN" or "RETRY" or "TRYAGAIN" or "CLUSTERDOWN" => false,
            not "MOVED" and not "TRY" when address is not null && Replies.FateOf(error) == Fate.NotExecuted => false,
            _ => throw new ClusterFailureException($"a client gets {reply}"),
        };
    }

    /// <summary>Reads the replies to MULTI and to the commands after it. A balancer may choose a node that still loads its data, which must refuse them all.</summary>
    public void RequireQueued(RespClient connection, int commands)
    {
        string[] replies = [.. Enumerable.Range(0, commands + 1).Select(_ => connection.Read().ToString())];
        var isLoading = address is not null && Array.TrueForAll(replies, static reply => reply.StartsWith("-LOADING ", StringComparison.Ordinal));
        Assert.True(isLoading || replies.SequenceEqual(["+OK", .. Enumerable.Repeat("+QUEUED", commands)]), $"a transaction gets {string.Join(", ", replies)}");
    }

    /// <summary>Waits until no client is at this node, and keeps them away. Null: they may use each node again.</summary>
    public void Avoid(ClusterNode? node)
    {
        _avoided = node;
        WaitForRounds(node is null ? 0 : 2);
    }

    /// <summary>The node is about to die with its clients. Only their connections may break.</summary>
    public void Doom(ClusterNode node) => _avoided = node;

    /// <summary>Waits until each client has ended so many further rounds.</summary>
    public void WaitForRounds(int rounds)
    {
        foreach (var (runner, goal) in _runners.Select(runner => (runner, runner.Rounds + rounds)).ToArray())
        {
            WaitUntil(() => runner.Rounds >= goal, $"{runner.Client} stands still");
        }
    }

    /// <summary>Reads after the last round. A slow machine can still cost an election.</summary>
    public RespValue ReadAtEnd(RespClient connection, params RespArgument[] words)
    {
        RespValue reply = null!;
        WaitUntil(() => HasRun(reply = connection.Call(words), isWrite: false) == true, "the last read fails");
        return reply;
    }

    public void WaitUntil(Func<bool> isSo, string otherwise)
    {
        sharded.WaitUntil(() => _failure is not null || isSo(), otherwise);
        sharded.Require(_failure is null, $"{_failure}");
    }

    public void StopAndCheck()
    {
        _isStopping = true;
        _runners.ForEach(static runner => runner.Thread!.Join());
        _runners.ForEach(static runner => Console.WriteLine($"{runner.Client}, {runner.Rounds} rounds"));
        Console.WriteLine(string.Join('\n', _errors.Select(static pair => $"{pair.Value} x {pair.Key}")));
        sharded.Require(_failure is null, $"{_failure}");
        using var connection = address?.Invoke(Patience) ?? Connect(sharded.Nodes.First());
        _runners.ForEach(runner => runner.Client.Check(connection));
    }

    public void Dispose() => _isStopping = true;

    [GeneratedRegex(@"balancer's clients on 127\.0\.0\.1:(?<port>\d+)")]
    private static partial Regex Listening();

    private void Count(string error) => _errors.AddOrUpdate(error, 1, static (_, count) => count + 1);

    private void Run(Runner runner, Random random)
    {
        while (!_isStopping && _failure is null)
        {
            var nodes = sharded.Nodes.Where(node => node != _avoided).ToArray();
            var node = nodes[random.Next(nodes.Length)];
            try
            {
                using var connection = Connect(node);
                for (var i = 0; i < RoundsOfConnection && node != _avoided && !_isStopping; i++)
                {
                    runner.Client.RunRound(connection, random);
                    runner.Rounds++;
                }
            }
            catch (Exception e) when (e is IOException or SocketException && node == _avoided)
            {
                Count("the client's own node has died");
            }
            catch (Exception e)
            {
                _failure ??= new ClusterFailureException($"{runner.Client} at {node}: {e}");
            }
        }
    }

    private void RunAtAddress(Runner runner, Random random)
    {
        while (!_isStopping && _failure is null)
        {
            try
            {
                using var connection = address!(Patience);
                for (var left = random.Next(1, 10 * RoundsOfConnection); left > 0 && !_isStopping; left--)
                {
                    runner.Client.RunRound(connection, random);
                    runner.Rounds++;
                    Thread.Sleep(random.Next(PauseMillisecondsMax));
                }
            }
            catch (Exception e) when (e is IOException or SocketException)
            {
                Count("the connection has broken");
                Thread.Sleep(PauseMillisecondsMax);
            }
            catch (Exception e)
            {
                _failure ??= new ClusterFailureException($"{runner.Client}: {e}");
            }
        }
    }

    private sealed class Runner(IFrontClient client)
    {
        public volatile int Rounds;

        public IFrontClient Client => client;

        public Thread? Thread { get; set; }
    }
}
