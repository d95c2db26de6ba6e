using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>Libraries that find the leader by themselves, while each node is behind a port mapping and announces that.</summary>
public sealed class AnnounceTests : IDisposable
{
    private static readonly NetworkShape Quick = new() { Delay = TimeSpan.Zero, Gap = TimeSpan.Zero, StallOneIn = 0 };

    private readonly TempDirectory _directory = new("announce");
    private readonly SlowProxy[] _proxies = [new(Ports.Free(), Quick), new(Ports.Free(), Quick), new(Ports.Free(), Quick)];
    private readonly List<ChildProcess> _programs = [];

    public void Dispose()
    {
        _programs.ForEach(static program => program.Dispose());
        Array.ForEach(_proxies, static proxy => proxy.Dispose());
        _directory.Dispose();
    }

    [Fact]
    public async Task ClientsOfSentinelAndOfRedisClusterUseOnlyTheAnnouncedAddressesThroughAFailover()
    {
        Libraries.RequireInstalled();

        // A proxy leads to its node's second address, so CLIENT LIST shows who has come another way.
        using var cluster = new ClusterOfThree(_directory.Path, hasSentinels: false, i =>
            ["--cluster-mode", "--addr", $"127.0.0.1:{_proxies[i].TargetPort}", "--announce", $"127.0.0.1:{_proxies[i].Port}"]);
        foreach (var kind in (string[])["cluster", "sentinel"])
        {
            string[] arguments = [kind, "0", $"{_proxies[1].Port}", $"{_proxies[2].Port}"];
            _programs.Add(Libraries.Run(0, "node", "ioredis_leader.js", arguments));
            _programs.Add(Libraries.Run(0, "/usr/bin/python3", "redis_py_leader.py", arguments));
        }

        await Libraries.WaitUntilReadyAsync(_programs);
        Assert.True(_proxies[0].Messages > 0, "no client has found the node that it was not given");
        Assert.All(cluster.Ports, RequireNoDirectClient);
        cluster.KillFirstAsLeader();
        _proxies[0].Dispose();

        // The programs count until the key "new leader" is there, so their connections can still be seen.
        cluster.Require("SET", "elected", "1");
        var counters = cluster.Ask("KEYS", "count:*").Texts();
        Assert.Equal(_programs.Count, counters.Length);
        var before = Array.ConvertAll(counters, key => cluster.Ask("GET", key).Text);
        ClusterOfThree.Until(() => counters.Zip(before).All(counter => cluster.Ask("GET", counter.First).Text != counter.Second), "a client does not find the new leader");
        Assert.All(cluster.Ports[1..], RequireNoDirectClient);
        cluster.Require("SET", "new leader", "1");
        Assert.All(_programs, static program => Assert.True(program.WaitForExit(Nodes.Patience) == 0, program.ErrorText + program.OutputText));
    }

    /// <summary>The test's own connections name no library, and do not count.</summary>
    private static void RequireNoDirectClient(int port)
    {
        using var client = new RespClient(port, Nodes.Patience);
        Assert.DoesNotContain(client.Call("CLIENT", "LIST").Text.Split('\n'), line => line.Contains($"laddr=127.0.0.1:{port} ", StringComparison.Ordinal)
            && (!line.Contains("lib-name= ", StringComparison.Ordinal) || line.Contains("cmd=incr", StringComparison.Ordinal)));
    }
}
