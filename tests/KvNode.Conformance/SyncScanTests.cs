using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync</c> from a source that forbids what managed services forbid.</summary>
public sealed class SyncScanTests : IDisposable
{
    private const string Library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";

    private static readonly string[] Renames = [.. ((string[])["SYNC", "PSYNC", "REPLCONF", "MIGRATE", "CONFIG"]).SelectMany(static name => (string[])["--rename-command", name, ""])];

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("scan");

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void AllKeysAndFunctionsArrive(Oracle oracle)
    {
        var source = _servers.Start(oracle, Renames);
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect(Patience);
        var target = $"127.0.0.1:{node.Port}";
        AddSmall(source.Port);
        AddLarge(source.Port);
        Run(source.Port, "SELECT 9; SET far 1");
        Run(node.Port, "RPUSH long-list old; SET hash old");
        LoadLibrary(source);
        if (oracle != Oracle.Redis7)
        {
            Run(source.Port, $"HPEXPIREAT hash {Far} FIELDS 1 a; HPEXPIREAT long-hash {Far} FIELDS 2 f1 f2000");
        }

        Assert.Contains("stop the writers and add --once", Program(74, "sync", Address(source), target), StringComparison.Ordinal);
        var text = Program(0, "sync", Address(source), target, "--once");
        Assert.Contains("writers must rest", text, StringComparison.Ordinal);
        Assert.Matches("copy: 618 keys, .* MB, 100 % of 618 keys\nthe target has each key as it was read\n$", text);
        Assert.Contains("cmdstat_dump:calls=612,", Do(source, "INFO commandstats"), StringComparison.Ordinal);
        _ = Program(0, "compare", Address(source), target);
        Assert.Equal((":1", ":617"), (client.Text("FCALL", "one", "0"), client.Text("DBSIZE")));
    }

    [Fact]
    public void AUserWhoOnlyReadsCopiesByCommandsAndHearsWhatIsMissing()
    {
        var (source, target) = (_servers.Start(), _servers.Start());
        AddSmall(source.Port);
        Run(source.Port, "ACL SETUSER app on >secret ~* +@read +ping +select -dump -memory -pexpiretime; SELECT 9; SET far 1");
        string[] sync = ["sync", $"redis://app:secret@{Address(source)}", Address(target), "--once"];
        var text = Program(74, sync);
        Assert.Matches("stream: \"log\": .* refuses DUMP: NOPERM.*--skip-unknown leaves it out, so .* differs.*\nthe target may have a part", text);
        Assert.Contains("if the source has functions, they are not copied", text, StringComparison.Ordinal);

        LoadLibrary(source);
        Run(source.Port, "ACL SETUSER app +info");
        Assert.Matches("functions: .*\nnothing was written", Program(74, sync));
        Assert.EndsWith("left out: functions (1), stream (1)\n", Program(0, [.. sync, "--skip-unknown"]), StringComparison.Ordinal);
        Run(source.Port, "DEL log; ACL SETUSER app +function|list");
        Assert.StartsWith("function library", Program(1, "compare", sync[1], Address(target)), StringComparison.Ordinal);
        _ = Program(0, sync);
        _ = Program(0, "compare", sync[1], Address(target));

        _ = Program(0, [.. sync, "--skip-unknown", "--flush", "--whole-target", "--only", "far", "--rename", "f=c", "--database", "9=0"]);
        Assert.Equal("[\"car\"]", Do(target, "KEYS *"));
    }

    [Fact]
    public void ValuesThatTheTargetCannotStoreAreNamed()
    {
        var (source, target) = (_servers.Start(Oracle.Redis8, Renames), _servers.Start());
        Run(source.Port, $"ARSET samples 0 x; SET text 1; HSET wide a 1 b {new string('x', 300_000)}; HPEXPIREAT wide {Far} FIELDS 1 a");
        string[] sync = ["sync", Address(source), Address(target), "--once"];
        Assert.Contains("array: the target does not take it", Program(74, sync), StringComparison.Ordinal);
        Assert.EndsWith("left out: array (1), hash (1)\n", Program(0, [.. sync, "--skip-unknown"]), StringComparison.Ordinal);
        Assert.Equal("[\"text\"]", Do(target, "KEYS *"));

        Assert.Contains("the same server", Program(74, "sync", Address(source), $"localhost:{source.Port}", "--once", "--flush"), StringComparison.Ordinal);
        Assert.Equal(":3", Do(source, "DBSIZE"));
    }

    /// <summary>The source loses two keys between SCAN and the first question about them.</summary>
    [Fact]
    public void KeysThatVanishMeanwhileFailTheCopy()
    {
        var (source, target) = (_servers.Start(Renames), _servers.Start());
        using var relay = new HoldingRelay(source.Port, "MEMORY");
        Run(source.Port, "SET gone 1; SET stays 1; SETRANGE long 600000 x");
        using var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", $"127.0.0.1:{relay.Port}", Address(target), "--once"] });
        relay.WhileHeld(() => Run(source.Port, "DEL gone long"));
        Assert.Equal(74, sync.WaitForExit(Patience));
        Assert.Contains("2 keys expired or were deleted at the source before their turn\nconcurrent writes: the source has counted 2 changes", sync.OutputText, StringComparison.Ordinal);
        Assert.Equal("[\"stays\"]", Do(target, "KEYS *"));
    }

    [Fact]
    public void OnlyAChangeOfKeysFailsTheCopyOfAKvNode()
    {
        var target = _servers.Start();
        using var node = NodeProcess.Start(_directory.Sub("data"));
        Run(node.Port, "MSET a 1 b 1; HSET h f 1");
        Assert.Equal([0, 74, 74, 74], ((string[])["PUBLISH news 1; DEL none; ACL SETUSER ada", "HSET h f 2", "DEL a", "PDEL b*"]).Select(writes =>
        {
            using var relay = new HoldingRelay(node.Port, "MEMORY");
            using var sync = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["sync", $"127.0.0.1:{relay.Port}", Address(target), "--scan"] });
            relay.WhileHeld(() => Run(node.Port, writes));
            return sync.WaitForExit(Patience);
        }).ToArray());
    }

    [Fact]
    public void AllMastersOfAClusterAreCopiedAndCompared()
    {
        var (cluster, target) = (_servers.StartCluster(masters: 2), _servers.Start());
        Run(cluster[0].Port, "SET {b}1 1; RPUSH {b}2 a; ACL SETUSER default -psync -sync");
        Run(cluster[1].Port, "SET {a}1 1");
        Assert.Contains("all its 2 masters", SyncOnce(cluster[0], target), StringComparison.Ordinal);
        Assert.Equal(":3", Do(target, "DBSIZE"));
        _ = Program(0, "compare", Address(target), Address(cluster[1]));
        Run(target.Port, "DEL {a}1");
        Assert.StartsWith("database 0: \"{a}1\"\n", Program(1, "compare", Address(cluster[0]), Address(target)), StringComparison.Ordinal);
        _ = Program(0, "compare", Address(cluster[0]), Address(target), "--one-master");

        // The way back: the cluster is the target.
        Run(target.Port, "SET {a}1 1; SETRANGE long 600000 x; ACL SETUSER default -psync -sync");
        _ = SyncOnce(target, cluster[0]);
        Assert.StartsWith("4 keys compared", Program(0, "compare", Address(cluster[0]), Address(target)), StringComparison.Ordinal);

        Run(cluster[1].Port, $"CLUSTER SETSLOT 3300 IMPORTING {IdOf(cluster[0])}; ASKING; SET {{b}}3 1");
        Run(cluster[0].Port, $"CLUSTER SETSLOT 3300 MIGRATING {IdOf(cluster[1])}");
        Assert.Contains("its slot is moving", SyncOnce(cluster[0], target, exitCode: 74), StringComparison.Ordinal);
    }

    [Fact]
    public void AShardOfKvNodeStandsForAllShards()
    {
        using var one = NodeProcess.Start(_directory.Sub("one"), "--cluster-mode");
        using var other = NodeProcess.Start(_directory.Sub("other"), "--cluster-mode");
        using var first = one.Connect(Patience);
        using var second = other.Connect(Patience);
        Assert.Equal("+OK", second.Text("CLUSTER", "MEET", "127.0.0.1", one.Port));
        Until(() => first.Text("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 0, 8191, "NODE", second.Call("CLUSTER", "MYID").Text) == "+OK");
        Until(() => first.Call("CLUSTER", "SLOTS").Count == 2 && second.Call("CLUSTER", "SLOTS").Count == 2);

        var (source, back, shard) = (_servers.Start(), _servers.Start(), $"127.0.0.1:{one.Port}");
        AddSmall(source.Port);
        LoadLibrary(source);
        _ = Program(0, "sync", Address(source), shard, "--once");
        Run(source.Port, "INCR number; RPUSH list x; SET {a}1 1; SET {b}1 1");
        _ = Program(0, "sync", Address(source), shard, "--once");
        Assert.Contains("all its 2 masters", Program(0, "sync", shard, Address(back), "--scan"), StringComparison.Ordinal);
        Assert.All([shard, Address(back)], copy => Assert.StartsWith("12 keys compared", Program(0, "compare", copy, Address(source)), StringComparison.Ordinal));
    }

    private static void LoadLibrary(RedisProcess server)
    {
        using var client = server.Connect(Patience);
        Assert.Equal("\"lib\"", client.Text("FUNCTION", "LOAD", Library));
    }
}
