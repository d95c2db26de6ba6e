using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.SmallNode;

namespace KvNode.Cluster.Tests;

/// <summary>A small node removes keys whose names are larger than its memory, under a real cap. Each reader of the effects gets them all, or learns that it has not.</summary>
/// <remarks>The slowest cases are explicit, and <c>tests/soak.sh</c> runs them.</remarks>
public sealed partial class HugeRemovalTests : IDisposable
{
    // The names have 272 MB. Few long ones take less time than many short ones.
    private const int Keys = 34_000;
    private const int NameBytes = 8_000;
    private const string Prefix = "{foo}";
    private const string Pattern = $"{Prefix}*";

    private static readonly string[] AppendOnly = ["--appendonly", "yes", "--auto-aof-rewrite-percentage", "0"];

    private readonly TempDirectory _directory = new("removal");
    private readonly List<IDisposable> _started = [];

    public void Dispose()
    {
        _started.ForEach(static started => started.Dispose());
        _directory.Dispose();
    }

    [Theory]
    [InlineData("PDEL")]
    [InlineData("MULTI")]
    [InlineData("script")]
    [InlineData("script with a time series")]
    [InlineData("expiry", Explicit = true)]
    [InlineData("collection", Explicit = true)]
    public void TheAppendOnlyFilesGetEachRemoval(string form)
    {
        var node = StartAsRedis("node", "256mb");
        using var client = node.Connect(Patience);
        Assert.Equal("+OK", client.Text("SET", "stays", "1"));

        // The first key brings the first base. All later writes go into the increment.
        _ = node.LogWith("Exported the keys");
        Remove(node, client, form);
        Assert.Equal("+OK", client.Text("SET", "later", "1"));

        // A stop would write a new base.
        node.Kill9();
        Assert.DoesNotContain("get no further writes", node.ErrorText, StringComparison.Ordinal);
        var increment = Assert.Single(Directory.GetFiles(Path.Combine(node.Options.DataDirectory, "appendonlydir"), "*.incr.aof"));
        Assert.InRange(new FileInfo(increment).Length, (form == "collection" ? 1L : 2L) * Keys * NameBytes, long.MaxValue);

        // This Redis has no time series.
        if (form != "script with a time series")
        {
            using var redis = RedisProcess.Start(Oracle.Redis8, "--dir", node.Options.DataDirectory, "--appendonly", "yes");
            using var loaded = redis.Connect(Patience);
            Assert.Equal((2, ":2"), (loaded.Call("KEYS", "*").Count, loaded.Text("EXISTS", "stays", "later")));
        }
    }

    /// <summary>The members are killed right after the deletion, so they replay it unless a flush was faster.</summary>
    [Fact]
    public void ThreeMembersHaveOneOffsetAlsoAfterARestart()
    {
        const int ShortKeys = 300_000;
        var first = StartAsRedis("0", "400mb");
        NodeProcess[] nodes = [first, .. Enumerable.Range(1, 2).Select(i => StartAsRedis($"{i}", "400mb", "--join", $"127.0.0.1:{first.Port}"))];
        Array.ForEach(nodes[1..], static node => node.LogWith("is a voter"));
        using (var client = first.Connect(Patience))
        {
            Fill(client, ShortKeys, static i => ["SET", NameOf(i, bytes: 800), "v"]);
            Assert.Equal($":{ShortKeys}", Measure(first, () => client.Text("PDEL", Pattern)));
        }

        RequireEmptyWithOneOffset(nodes);
        Array.ForEach(nodes, static node => node.Kill9());
        nodes = [.. nodes.Select(node => Own(NodeProcess.Spawn(node.Options, node.Port)))];
        Array.ForEach(nodes, static node => node.WaitUntilReady(Patience));
        RequireEmptyWithOneOffset(nodes);
    }

    [Fact]
    public void AReplicaEndsWithTheSameKeys()
    {
        var node = Own(Start(_directory.Sub("node")));
        using var client = node.Connect(Patience);
        FillStrings(client);
        using var redis = RedisProcess.Start(Oracle.Redis8, "--replicaof", "127.0.0.1", $"{node.Port}");
        using var replica = redis.Connect(Patience);
        Until(() => replica.Text("DBSIZE") == $":{Keys}", node);
        DeleteAll(node, client);
        Assert.Equal("+OK", client.Text("SET", "later", "1"));
        Until(() => replica.Text("DBSIZE") == ":1" && replica.Text("EXISTS", "later") == ":1", node);
    }

    [Fact(Explicit = true)]
    public void AMirrorDeletesEachKeyAtTheOtherSite()
    {
        var other = Own(NodeProcess.Start(_directory.Sub("other"), "--http", "127.0.0.1:0"));
        var node = Own(Start(_directory.Sub("node")));
        using var client = node.Connect(Patience);
        using var there = other.Connect(Patience);
        FillStrings(client);
        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://{HttpAddress().Match(other.LogWith("Listening for HTTP")).Value}", Prefix, "BOTH"));
        Until(() => there.Text("DBSIZE") == $":{Keys}", node);
        DeleteAll(node, client);
        Until(() => there.Text("DBSIZE") == ":0", node);
    }

    [Fact]
    public void TheIndexOfCodisLosesEachKey()
    {
        var node = Own(Start(_directory.Sub("node")));
        using var client = node.Connect(Patience);
        Assert.Equal(0, client.Call("SLOTSINFO").Count);
        FillStrings(client);
        Assert.Equal(Keys, client.Call("SLOTSINFO")[0][1].Integer);
        DeleteAll(node, client);
        Assert.Equal(0, client.Call("SLOTSINFO").Count);
    }

    [Fact]
    public void AMoveOfTheSlotGoesOn()
    {
        using var sharded = ShardedCluster.Start([1, 1], new ClusterOptions { Arguments = ["--cluster-mode", "--memory", "256mb"], Launcher = Limited });
        var (source, target) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        using var client = source.Process.Connect(Patience);
        FillStrings(client);
        Assert.Equal("+OK", client.Text("SET", $"stays{Prefix}", "1"));
        Moves.BeginSlowMove(sharded, source, target);
        DeleteAll(source.Process, client);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "slot-move-rate", "0"));
        Until(() => Moves.Last(source, "state") is "success" or "failed", source.Process);
        Moves.WaitForEnd(sharded, source, "success");
        Assert.Equal(":1", Moves.Stored(target));
    }

    [Fact]
    public void ASubscriberIsCutOffIfItCannotGetEachEvent()
    {
        var node = Own(Start(_directory.Sub("node")));
        using var client = node.Connect(Patience);
        using var ofAll = node.Connect(Patience);
        using var ofLast = node.Connect(Patience);
        using var ofOther = node.Connect(Patience);
        FillStrings(client);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "notify-keyspace-events", "KEA"));
        _ = ofAll.Call("PSUBSCRIBE", "__key*");
        _ = ofLast.Call("SUBSCRIBE", $"__keyspace@0__:{NameOf(Keys - 1, bytes: 100)}z");
        _ = ofOther.Call("SUBSCRIBE", "__keyspace@0__:other");
        Assert.Equal("+OK", client.Text("SET", $"{NameOf(Keys - 1, bytes: 100)}z", "v"));
        Assert.Equal("set", ofLast.Read()[2].Text);
        Assert.Equal($":{Keys + 1}", Measure(node, () => client.Text("PDEL", Pattern)));
        _ = ofAll.ReadToEnd();
        Assert.Empty(ofLast.ReadToEnd());
        Assert.Equal("+OK", client.Text("SET", "other", "v"));
        Assert.Equal("set", ofOther.Read()[2].Text);
    }

    [Theory(Explicit = true)]
    [InlineData("PDEL")]
    [InlineData("FLUSHDB")]
    public void FeedsIndexesCachesAndWatchesLearnOfIt(string command)
    {
        var node = Own(Start(_directory.Sub("node")));
        using var client = node.Connect(Patience);
        using var cache = node.Connect(Patience);
        using var watcher = node.Connect(Patience);
        Assert.Equal("+OK", client.Text("FT.CREATE", "index", "PREFIX", 1, Prefix, "SCHEMA", "f", "TAG"));
        Fill(client, Keys, static i => ["HSET", NameOf(i), "f", "v"]);
        Assert.Equal("+OK", client.Text("FEED", "CREATE", "feed", Prefix));
        _ = cache.Call("HELLO", 3);
        Assert.Equal("+OK", cache.Text("CLIENT", "TRACKING", "ON", "BCAST"));
        Assert.Equal("+OK", watcher.Text("WATCH", NameOf(Keys - 1)));
        Assert.False(Measure(node, () => command == "PDEL" ? client.Call("PDEL", Pattern) : client.Call("FLUSHDB")).IsError);

        Assert.True(cache.Read() is var invalidation && invalidation[0].Text == "invalidate" && invalidation[1].IsNull);
        Assert.Equal("+OK", watcher.Text("MULTI"));
        Assert.True(watcher.Call("EXEC").IsNull);
        Assert.Equal("reset", client.Call("XREVRANGE", "feed", "+", "-", "COUNT", 1)[0][1][1].Text);
        Assert.Equal(command == "PDEL" ? 2 : 1, client.Call("XLEN", "feed").Integer);
        Assert.True(command == "PDEL" ? client.Call("FT.SEARCH", "index", "*")[0].Integer == 0 : client.Call("FT._LIST").Count == 0);
    }

    private static string NameOf(int number, int bytes = NameBytes) => $"{Prefix}{number:d7}".PadRight(bytes, 'n');

    private static void Fill(RespClient client, int count, Func<int, RespArgument[]> command) =>
        Assert.Empty(Enumerable.Range(0, count).Chunk(500).SelectMany(chunk => Pipeline(client, chunk.Select(command))));

    private static void FillStrings(RespClient client) => Fill(client, Keys, static i => ["SET", NameOf(i), "v"]);

    private static void DeleteAll(NodeProcess node, RespClient client) => Assert.Equal($":{Keys}", Measure(node, () => client.Text("PDEL", Pattern)));

    private static void Remove(NodeProcess node, RespClient client, string form)
    {
        if (form == "collection")
        {
            Fill(client, Keys, static i => ["ZADD", "board", i, NameOf(i)]);
            Assert.Equal("+OK", client.Text("CONFIG", "SET", "work-budget", "60000"));
            Assert.Equal($":{Keys - 1}", Measure(node, () => client.Text("ZREMRANGEBYRANK", "board", 1, -1)));
            Assert.Equal(":1", client.Text("ZREM", "board", NameOf(0)));
            return;
        }

        if (form == "expiry")
        {
            ExpireAtOnce(node, client);
            return;
        }

        FillStrings(client);
        switch (form)
        {
            case "PDEL":
                DeleteAll(node, client);
                break;
            case "MULTI":
                Assert.Empty(Measure(node, () => Pipeline(client, [["MULTI"], ["SET", $"{Prefix}new", "v"], ["PDEL", Pattern], ["EXEC"]])));
                break;
            case "script":
                Assert.Equal($":{Keys}", Measure(node, () => client.Text("EVAL", "return redis.call('PDEL', ARGV[1])", 0, Pattern)));
                break;
            default:
                const string Script = "redis.call('TS.ADD', 't', 1, 1) redis.call('DEL', 't') return redis.call('PDEL', ARGV[1])";
                Assert.Equal($":{Keys}", Measure(node, () => client.Text("EVAL", Script, 0, Pattern)));
                break;
        }
    }

    /// <summary>The keys expire while the node is frozen. The stream names each key three times: in its SET, its PEXPIREAT and its DEL.</summary>
    private static void ExpireAtOnce(NodeProcess node, RespClient client)
    {
        const int TtlMs = 10_000;
        var end = OffsetOf(client) + (3L * Keys * NameBytes);
        Fill(client, Keys, static i => ["SET", NameOf(i), "v", "PX", TtlMs]);
        node.Freeze();
        Thread.Sleep(TtlMs);
        node.Process.Signal(Posix.SignalContinue);
        _ = Measure(node, () =>
        {
            // Only an entry of the log finds expired keys, and an idle node makes few.
            Until(() => client.Text("SET", "stays", "1") == "+OK" && OffsetOf(client) >= end, node);
            return true;
        });
    }

    /// <summary>Prints the most memory of its own that the node is seen with.</summary>
    private static T Measure<T>(NodeProcess node, Func<T> run)
    {
        var (before, peak) = (node.Process.PrivateMemoryBytes, 0L);
        var running = Task.Factory.StartNew(run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        try
        {
            while (!running.Wait(10))
            {
                peak = Math.Max(peak, node.Process.PrivateMemoryBytes);
            }
        }
        catch (Exception e)
        {
            Assert.Fail($"{e.Message}\n{node.ErrorText}");
        }

        Console.WriteLine($"{TestContext.Current.Test?.TestDisplayName}: {before >> 20} MiB before, {peak >> 20} MiB at most");
        return running.Result;
    }

    private static void Until(Func<bool> isSo, params NodeProcess[] nodes)
    {
        for (var began = Environment.TickCount64; !isSo(); Thread.Sleep(50))
        {
            if (Array.Exists(nodes, static node => node.Process.HasExited) || Environment.TickCount64 - began > Patience.TotalMilliseconds)
            {
                Assert.Fail(string.Join('\n', nodes.Select(static node => node.ErrorText)));
            }
        }
    }

    /// <summary>A start or a pause may add a PING to the stream, so the members have one offset only from time to time.</summary>
    private static void RequireEmptyWithOneOffset(NodeProcess[] nodes) => Until(() => nodes.Select(OffsetOfEmpty).Distinct().ToArray() is [not null], nodes);

    /// <returns>Null: the node still has keys, or no leader.</returns>
    private static long? OffsetOfEmpty(NodeProcess node)
    {
        try
        {
            using var client = node.Connect(Patience);
            return client.Text("DBSIZE") == ":0" ? OffsetOf(client) : null;
        }
        catch (IOException)
        {
            // A node that has long been without a leader disconnects its clients.
            return null;
        }
    }

    private static long OffsetOf(RespClient client) => NumberOf(client.Call("INFO", "replication").Text, "master_repl_offset");

    [GeneratedRegex(@"(?<=Listening for HTTP on )127\.0\.0\.1:\d+", RegexOptions.None, matchTimeoutMilliseconds: 10_000)]
    private static partial Regex HttpAddress();

    private T Own<T>(T started)
        where T : IDisposable
    {
        _started.Add(started);
        return started;
    }

    private NodeProcess StartAsRedis(string name, string memory, params string[] arguments)
    {
        var link = Path.Combine(Directory.CreateDirectory(_directory.Sub($"bin-{name}")).FullName, "redis-server");
        return Own(NodeProcess.Start(new NodeOptions
        {
            Program = File.CreateSymbolicLink(link, Repository.UnconfinedNodeBinary).FullName,
            DataDirectory = _directory.Sub(name),
            Launcher = Limited,
            Arguments = ["--memory", memory, .. AppendOnly, .. arguments],
            StartTimeout = Patience,
        }));
    }
}
