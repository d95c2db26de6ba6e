using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>No write ends a member that has little memory, or keeps it from starting.</summary>
public sealed class SmallMemoryTests : IDisposable
{
    private const string Endless = "local v=string.rep('x',10000) while true do redis.call('RPUSH','l',v) end";
    private const string Refusal = "needs more than the 67108864 bytes that the member with the least memory allows";

    // About 80 MB.
    private const string Large = "local v=string.rep('x',10000) for i=1,8000 do redis.call('RPUSH','l',v) end return redis.call('DEL','l')";

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private readonly TempDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void TheBoundFollowsTheSmallestMember()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = ["--memory", "1gb"] });
        RequireBound(cluster, 256);
        var small = cluster.SomeFollower(cluster.WaitForLeader());
        Restart(cluster, small, "256mb");
        RequireBound(cluster, 64);
        Assert.Contains(Refusal, Run(cluster, Large), StringComparison.Ordinal);

        // No node has heard the small one since its own start.
        cluster.WaitUntilLevel();
        small.Kill9();
        foreach (var other in cluster.Nodes.Where(node => node != small))
        {
            Restart(cluster, other, "1gb");
        }

        Assert.Contains(Refusal, Run(cluster, Large), StringComparison.Ordinal);
        Restart(cluster, small, "512mb");
        RequireBound(cluster, 128);
        Assert.Equal(":1", Run(cluster, Large));
        cluster.RequireEqualStates();

        cluster.Remove(small);
        cluster.Drop(small);
        RequireBound(cluster, 256);
    }

    /// <summary>The leader's entries merge the batches of all nodes, and a restart must stop each batch at the same write.</summary>
    [Fact]
    public void PipelinedAppendsAtAllNodesGetSmallEntries()
    {
        const int Appends = 700;
        const long BatchLoad = 10_000_000;
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = ["--memory", "256mb"] });
        RequireBound(cluster, 64);
        _ = Parallel.ForEach(cluster.Nodes, (node, _, number) =>
        {
            using var client = Harness.Cluster.Connect(node);
            client.Timeout = Patience;
            client.Send("JSON.SET", $"chat{number}", "$", "[]");
            for (var i = 0; i < Appends; i++)
            {
                client.Send("JSON.ARRAPPEND", $"chat{number}", ".", $"\"{new string('m', 198)}\"");
            }

            client.Flush();
            Assert.Equal("+OK", client.Read().ToString());
            Assert.All(Enumerable.Range(1, Appends), length => Assert.Equal($":{length}", client.Read().ToString()));
        });
        var follower = cluster.SomeFollower(cluster.WaitForLeader());
        var info = Harness.Cluster.Ask(follower, "INFO", "stats").ToString();
        Assert.InRange(Field("entry_work_peak"), 1, 3 * (BatchLoad + Field("write_work_peak")));
        Assert.InRange(Field("entry_memory_peak"), 1, 3 * 10 * 200 * Appends);
        follower.Kill9();
        Restart(cluster, follower, "256mb");
        cluster.RequireEqualStates();

        long Field(string name) => long.Parse(info.Split($"{name}:")[1].TakeWhile(char.IsAsciiDigit).ToArray(), CultureInfo.InvariantCulture);
    }

    [Fact]
    public void ASmallNodeRefusesWhatItCannotHold()
    {
        using var node = StartSmall("one");
        using (var client = node.Connect(Patience))
        {
            Assert.Contains(Refusal, client.Text("EVAL", Endless, "0"), StringComparison.Ordinal);
            Assert.Equal(":0", client.Text("SETBIT", "a", "4294967295", "1"));
            Assert.Contains(Refusal, client.Text("BITOP", "NOT", "b", "a"), StringComparison.Ordinal);

            // Its reply has 512 MiB.
            Assert.Contains("nothing was changed", client.Text("GETDEL", "a"), StringComparison.Ordinal);
        }

        Assert.False(node.Process.HasExited);
        node.Kill9();
        using var again = node.Restart();
        using var reader = again.Connect(Patience);
        Assert.Equal(":1", reader.Text("DBSIZE"));
    }

    [Theory]
    [InlineData("GETDEL", 4, 60_000_000)]
    [InlineData("EVAL return(redis.call('GETDEL',KEYS[1])) 1", 20, 8_000_000)]
    public async Task EachClientGetsTheLongValueThatItHasDeleted(string command, int clients, int bytes)
    {
        using var node = StartSmall("one");
        await Task.WhenAll(Enumerable.Range(0, clients).Select(key => Task.Run(async () =>
        {
            using var client = node.Connect(Patience);
            Assert.Equal($":{bytes}", client.Text("SETRANGE", $"{key}", bytes - 1, "x"));
            client.Send([.. command.Split(' '), key]);
            client.Flush();

            // The node looks at its clients' memory once a second.
            await Task.Delay(2000);
            var received = 0L;
            client.ReadRawInParts(part => received += part.Length);
            Assert.InRange(received, bytes, bytes + 20);
        })));
    }

    [Fact]
    public async Task EachBlockedClientGetsTheLongElementThatItHasPopped()
    {
        const int Clients = 12;
        var element = new byte[15_000_000];
        using var node = StartSmall("one");
        using var producer = node.Connect(Patience);
        Assert.All(Enumerable.Range(1, Clients), length => Assert.Equal($":{length}", producer.Text("RPUSH", "queue", element)));
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => Task.Run(async () =>
        {
            using var client = node.Connect(Patience);
            client.Send("BLPOP", "queue", "0");
            client.Flush();
            await Task.Delay(2000);
            var received = 0L;
            client.ReadRawInParts(part => received += part.Length);
            Assert.InRange(received, element.Length, element.Length + 40);
        })));
    }

    [Fact]
    public void AFollowerOutlastsTheLongestValuesOfSeveralClients()
    {
        const int Clients = 4;
        using var leader = StartSmall("leader");
        using var follower = StartSmall("follower", "--join", $"127.0.0.1:{leader.Port}");
        _ = follower.LogWith("is a voter");
        _ = Tool.RunOk("redis-cli", ["-p", $"{follower.Port}", "--rdb", _directory.Sub("dump.rdb")]);
        var value = System.Security.Cryptography.RandomNumberGenerator.GetBytes(16_000_000);
        _ = Parallel.For(0, Clients, _ =>
        {
            using var client = follower.Connect(Patience);
            Assert.All(Enumerable.Range(0, 3), _ => Assert.Equal("+OK", client.Text("SET", "k", value)));
        });
        using var last = follower.Connect(Patience);
        Assert.Contains("longer than the 16777216 bytes", last.Text("SET", "k", new byte[30_000_000]), StringComparison.Ordinal);
        Assert.Contains("repl_backlog_size:8388608", last.Text("INFO", "replication"), StringComparison.Ordinal);
    }

    /// <summary>The entry is from before it came, and twice as large as its limit.</summary>
    [Fact]
    public void ANodeThatJoinsAppliesALargerWrite()
    {
        using var large = NodeProcess.Start(_directory.Sub("large"), "--memory", "4gb");
        using var client = large.Connect(Patience);
        Assert.Equal(":0", client.Text("SETBIT", "a", "4294967295", "1"));
        Assert.Equal(":536870912", client.Text("BITOP", "NOT", "b", "a"));
        using var small = StartSmall("small", "--join", $"127.0.0.1:{large.Port}");
        _ = small.LogWith("is a voter");
        Assert.Equal(64, BoundOf(client.Text("INFO", "memory")));
        using var reader = small.Connect(Patience);
        Until(() => reader.Text("BITCOUNT", "b") == ":4294967295");
    }

    [Fact]
    public void AFollowedRedisLosesNoWrite()
    {
        using var redis = RedisProcess.Start(Oracle.Redis8);
        using var source = redis.Connect(Patience);
        using var node = StartSmall("one");
        using var client = node.Connect(Patience);

        // The full sync brings it compressed.
        Assert.Equal(":0", source.Text("SETBIT", "a", "2400000000", "1"));
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", $"{redis.Port}"));
        Until(() => client.Text("BITCOUNT", "a") == ":1");
        Assert.Equal(":300000001", source.Text("BITOP", "NOT", "b", "a"));
        Until(() => client.Text("BITCOUNT", "b") == ":2400000007");

        // One transaction of 40 MB.
        Assert.Equal(":2", source.Text("DEL", "a", "b"));
        _ = source.Text("EVAL", "local v=string.rep('x',10000) for i=1,4000 do redis.call('RPUSH','l',v) end", "0");
        Until(() => client.Text("LLEN", "l") == ":4000");
        _ = node.LogWith("that the member with the least memory allows, so all keys are copied anew");

        // It gathers the elements, and then a copy of each for each pattern.
        Assert.Equal(":8000", source.Text("SORT", "l", "BY", "nosort", "GET", "#", "GET", "#", "STORE", "sorted"));
        Until(() => client.Text("LLEN", "sorted") == ":8000");
        _ = node.LogWith("(SORT): it needs more than");

        Assert.Equal("+OK", source.Text("CONFIG", "SET", "rdbcompression", "no"));
        Assert.Equal(":40000000", source.Text("APPEND", "long", new string('x', 40_000_000)));
        _ = node.LogWith("its key 'long' is longer than");
        Assert.Contains("master_link_status:down", client.Text("INFO", "replication"), StringComparison.Ordinal);
    }

    [Fact]
    public void ANodeWithoutMemoryNamesTheEntry()
    {
        // The flag promises more than the process has.
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub("one"), Launcher = SmallNode.Limited, Arguments = ["--memory", "8gb"] });
        using (var client = node.Connect(Patience))
        {
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "script-memory", "1gb", "script-steps", "1000000000"));
            _ = Assert.ThrowsAny<IOException>(() => client.Text("EVAL", "local t = {} for i = 1, 6 do t[i] = string.rep('x', 1e8) end return redis.call('SET', 'k', #t * 1e8)", "0"));
        }

        Assert.Equal(71, node.WaitForExit());
        Assert.Matches(@"out of memory: entry \d+@\d+ of the log needs up to \d+ MiB", node.LogWith("--skip-entry"));
        using var larger = NodeProcess.Start(node.Options with { Launcher = [] });
        using var reader = larger.Connect(Patience);
        Assert.Contains("600000000", reader.Text("GET", "k"), StringComparison.Ordinal);
    }

    private static long BoundOf(string info) => long.Parse(
        Regex.Match(info, @"memory_write_max:(?<bytes>\d+)", RegexOptions.None, Patience).Groups["bytes"].Value, CultureInfo.InvariantCulture) >> 20;

    private static void RequireBound(Harness.Cluster cluster, long mib) => cluster.WaitUntil(
        () => cluster.Nodes.All(node => BoundOf(Harness.Cluster.Ask(node, "INFO", "memory").ToString()) == mib), $"the bound is not {mib} MiB");

    private static void Restart(Harness.Cluster cluster, ClusterNode node, string memory)
    {
        _ = node.IsRunning ? node.Terminate() : 0;
        node.Arguments = ["--memory", memory];
        node.Start();
        cluster.WaitUntilReachable(node);
    }

    /// <summary>An election can leave a write in doubt, and the script may run twice.</summary>
    private static string Run(Harness.Cluster cluster, string script)
    {
        var reply = "";
        cluster.WaitUntil(
            () => (reply = Harness.Cluster.Ask(cluster.WaitForLeader(), "EVAL", script, "0").ToString()).StartsWith("-ERR", StringComparison.Ordinal) || reply[0] == ':',
            "the script has no outcome");
        return reply;
    }

    private static void Until(Func<bool> isSo) => Assert.True(SpinWait.SpinUntil(isSo, Patience));

    private NodeProcess StartSmall(string name, params string[] arguments) => SmallNode.Start(_directory.Sub(name), arguments);
}
