using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>The real Redis servers of one test, and <c>kvnode sync</c> between them.</summary>
internal sealed class RedisServers : IDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(120);

    private const int Slots = 16_384;

    private readonly List<IDisposable> _started = [];

    public void Dispose() => _started.ForEach(static process => process.Dispose());

    public static string Address(RedisProcess redis) => $"127.0.0.1:{redis.Port}";

    /// <summary>Runs commands that must not fail, and returns the last reply.</summary>
    public static string Do(RedisProcess redis, params string[] commands)
    {
        using var client = redis.Connect(Patience);
        var replies = Array.ConvertAll(commands, command => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]));
        Assert.All(replies, static reply => Assert.False(reply.StartsWith('-'), reply));
        return replies[^1];
    }

    public static string Info(RedisProcess redis)
    {
        using var client = redis.Connect(Patience);
        return client.Call("INFO").Text;
    }

    public static void Until(Func<bool> isSo, Func<string>? explain = null)
    {
        for (var end = Environment.TickCount64 + Patience.TotalMilliseconds; !isSo(); Thread.Sleep(20))
        {
            Assert.True(Environment.TickCount64 < end, explain?.Invoke());
        }
    }

    /// <summary>Waits for a reply, also while the server loads or sends the client elsewhere.</summary>
    public static void Until(RedisProcess redis, string command, string reply, ChildProcess? sync = null)
    {
        Until(() => Ask() == reply, () => $"{command}: {Ask()}\n{sync?.OutputText}{sync?.ErrorText}");

        string Ask()
        {
            using var client = redis.Connect(Patience);
            return client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]);
        }
    }

    /// <returns>The program's output.</returns>
    public static string SyncOnce(RedisProcess source, RedisProcess target, int exitCode = 0, params string[] flags)
    {
        var result = Tool.Run(Repository.NodeBinary, ["sync", Address(source), Address(target), "--once", .. flags], timeout: Patience);
        Assert.True(exitCode == result.ExitCode, $"{result.ExitCode}: {result.Text}{result.Errors}");
        return result.Text + result.Errors;
    }

    public static void WaitForLink(RedisProcess replica) => Until(() => Info(replica).Contains("master_link_status:up", StringComparison.Ordinal));

    /// <summary>The replica gets all that its master has now, and nothing later.</summary>
    public static void CutOff(RedisProcess replica, RedisProcess master)
    {
        Assert.Equal(":1", Do(master, "PUBLISH cut off", $"WAIT 1 {Patience.TotalMilliseconds}"));
        _ = Do(replica, "CONFIG SET masterauth wrong", "CLIENT KILL TYPE master");
    }

    public RedisProcess Start(params string[] arguments) => Start(Oracle.Redis7, arguments);

    public RedisProcess Start(Oracle oracle, params string[] arguments)
    {
        var redis = RedisProcess.Start(oracle, ["--repl-diskless-sync", "no", .. arguments]);
        _started.Add(redis);
        return redis;
    }

    public RedisProcess StartReplica(RedisProcess master)
    {
        var replica = Start("--replicaof", "127.0.0.1", $"{master.Port}");
        WaitForLink(replica);
        return replica;
    }

    public ChildProcess StartSync(RedisProcess source, RedisProcess target)
    {
        var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", Address(source), Address(target)] });
        _started.Add(sync);
        return sync;
    }

    /// <summary>Starts masters with equal shares of the slots, and then one replica of the last master if it is wanted.</summary>
    public RedisProcess[] StartCluster(int masters, bool hasReplica = false, Oracle oracle = Oracle.Redis7)
    {
        var nodes = Enumerable.Range(0, masters + (hasReplica ? 1 : 0)).Select(_ => Start(oracle, "--cluster-enabled", "yes")).ToArray();
        for (var i = 0; i < masters; i++)
        {
            _ = Do(nodes[i], $"CLUSTER ADDSLOTSRANGE {i * Slots / masters} {((i + 1) * Slots / masters) - 1}", $"CLUSTER SET-CONFIG-EPOCH {i + 1}");
        }

        // Only now: Redis takes no epoch once it knows another node.
        Array.ForEach(nodes, node => Do(node, [.. nodes.Select(static other => $"CLUSTER MEET 127.0.0.1 {other.Port}")]));
        Until(() => Array.TrueForAll(nodes, node => Do(node, "CLUSTER INFO") is var info
            && info.Contains("cluster_state:ok", StringComparison.Ordinal) && info.Contains($"cluster_size:{masters}", StringComparison.Ordinal)));
        if (hasReplica)
        {
            _ = Do(nodes[^1], $"CLUSTER REPLICATE {IdOf(nodes[^2])}");
            WaitForLink(nodes[^1]);
            Until(() => Array.TrueForAll(nodes, static node => Do(node, "CLUSTER NODES").Contains("slave", StringComparison.Ordinal)));
        }

        return nodes;
    }

    public static string IdOf(RedisProcess node) => Do(node, "CLUSTER MYID").Trim('"');
}
