using System.Text;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Bloom filters and time series reach replicas. No package has the modules, so a second node stands for a Redis with them.</summary>
public sealed class ModuleTransferTests
{
    private static readonly string[] Writes =
    [
        "TS.MADD raw 12 2 raw 25 4 raw 3 7", "TS.DEL raw 12 12; RENAME sums totals; TS.INCRBY raw 0.1 TIMESTAMP 31", "COPY raw copy; TS.ADD copy 50 1; BF.MADD seen b c d",
        "BF.ADD next a; PEXPIRE next 9000000; RENAME next copy; BF.ADD copy b; SET next 1", "TS.ADD raw 41 1; MOVE totals 1; SWAPDB 0 1; SWAPDB 0 1; TS.ADD raw 42 1; SELECT 1; MOVE totals 0; SELECT 0",
        "TS.CREATE peaks; TS.CREATERULE raw peaks AGGREGATION max 5; TS.ADD raw 43 9; TS.ADD raw 47 1; TS.DELETERULE raw peaks; DEL peaks; SET peaks 1",
        .. WriteRowCases.OfOtherModules.Select(static line => $"DEL t u; {line}"),
    ];

    [Fact]
    public void AReplicaGetsTheValuesAndRulesAndARedisWithoutTheModulesGetsTheRest()
    {
        using var directory = new TempDirectory("modules");
        using var first = NodeProcess.Start(directory.Sub("source"), "--durability", "low");
        using var second = NodeProcess.Start(directory.Sub("target"), "--durability", "low");
        using var servers = new RedisServers();
        using var source = first.Connect(Patience);
        using var target = second.Connect(Patience);
        SampleKeys.Run(first.Port, "TS.CREATE raw LABELS a b; TS.CREATE sums; TS.CREATERULE raw sums AGGREGATION sum 10; TS.MADD raw 1 1 raw 11 5; BF.INSERT seen CAPACITY 2 ITEMS a");
        var redis = servers.Start("--replicaof", "127.0.0.1", $"{first.Port}");
        Assert.Equal("+OK", target.Text("REPLICAOF", "127.0.0.1", first.Port));
        WaitForLink(redis);
        Until(() => Content(source) == Content(target), () => Content(target));
        foreach (var writes in Writes)
        {
            SampleKeys.Run(first.Port, $"MULTI; {writes}; INCR steps; EXEC");
            Until(() => Content(source) == Content(target), () => $"after {writes}: {Content(target)}");
        }

        Until(redis, "GET steps", $"\"{Writes.Length}\"");
        SampleKeys.Run(first.Port, "SET old 1; BF.ADD new a; RENAME new old; SET done 1");
        Until(redis, "GET done", "\"1\"");
        Assert.Equal(Do(redis, "GET absent"), Do(redis, "GET old"));
        Until(() => Content(source) == Content(target), () => Content(target));
        Assert.Contains("sync_full:2\r", source.Call("INFO", "stats").Text, StringComparison.Ordinal);
        Assert.Equal("+OK", target.Text("REPLICAOF", "NO", "ONE"));
        SampleKeys.Run(first.Port, "TS.ADD raw 99 1");
        SampleKeys.Run(second.Port, "TS.ADD raw 99 1");
        Assert.Equal(Content(source), Content(target));
    }

    [Fact]
    public void AnRdbFileBringsThemByAVolumeAndBySync()
    {
        using var directory = new TempDirectory("modules");
        using var first = NodeProcess.Start(directory.Sub("source"), "--durability", "low");
        using var source = first.Connect(Patience);
        SampleKeys.Run(first.Port, "TS.CREATE raw LABELS a b; BF.INSERT seen CAPACITY 2 ITEMS a b c d e");
        Assert.False(source.Call("EVAL", "for i = 1, 5000 do redis.call('TS.ADD', 'raw', i * 7, i / 3) end", 0).IsError);
        var file = Path.Combine(Directory.CreateDirectory(directory.Sub("volume")).FullName, "dump.rdb");
        _ = Tool.RunOk("redis-cli", ["-p", $"{first.Port}", "--rdb", file]);

        using var second = NodeProcess.Start(directory.Sub("volume"));
        using var target = second.Connect(Patience);
        Assert.Equal(Values(source), Values(target));
        string[][] sources = [[file], [$"127.0.0.1:{first.Port}", "--once"]];
        foreach (var from in sources)
        {
            Assert.Equal("+OK", target.Text("FLUSHALL"));
            _ = SampleKeys.Program(0, ["sync", from[0], $"127.0.0.1:{second.Port}", .. from[1..]]);
            Assert.Equal(Values(source), Values(target));
        }

        static string Values(RespClient client) => client.Text("TS.MRANGE", "-", "+", "WITHLABELS", "FILTER", "a=b") + client.Text("BF.INFO", "seen")
            + client.Text("BF.MEXISTS", "seen", "a", "b", "c", "d", "e", "f");
    }

    [Fact]
    public void SyncBringsValuesThatAreLongerThanAnArgumentMayBe()
    {
        using var directory = new TempDirectory("modules");
        using var first = NodeProcess.Start(directory.Sub("source"), "--durability", "low");
        using var second = NodeProcess.Start(directory.Sub("target"), "--durability", "low", "--max-value", "1mb");
        using var source = first.Connect(Patience);
        using var target = second.Connect(Patience);
        SampleKeys.Run(first.Port, "BF.INSERT seen CAPACITY 40 EXPANSION 30000 ITEMS a; PEXPIRE seen 9000000");
        SampleKeys.Run(first.Port, "TS.CREATE raw IGNORE 5 9 DUPLICATE_POLICY LAST LABELS a b; TS.CREATE sums; TS.CREATERULE raw sums AGGREGATION sum 70000");
        for (var from = 0; from < 200_000; from += 10_000)
        {
            const string Fill = "for i = ARGV[1] + 1, ARGV[1] + 10000 do redis.call('TS.ADD', 'raw', i * 7, i / 3); if i % 50 == 0 then redis.call('BF.ADD', 'seen', i) end end";
            Assert.False(source.Call("EVAL", Fill, 0, from).IsError);
        }

        Assert.All((string[])["seen", "raw"], key => Assert.InRange(source.Call("DUMP", key).Bytes!.Length, 1 << 20, 8 << 20));
        var file = directory.Sub("dump.rdb");
        _ = Tool.RunOk("redis-cli", ["-p", $"{first.Port}", "--rdb", file]);
        _ = SampleKeys.Program(0, "sync", file, $"127.0.0.1:{second.Port}");
        Assert.Equal(source.Call("DUMP", "seen").Bytes, target.Call("DUMP", "seen").Bytes);
        Assert.Equal(source.Text("PEXPIRETIME", "seen"), target.Text("PEXPIRETIME", "seen"));
        Assert.Equal(Content(source), Content(target));

        string[] compare = ["compare", $"127.0.0.1:{first.Port}", $"127.0.0.1:{second.Port}"];
        _ = SampleKeys.Program(0, compare);
        SampleKeys.Run(second.Port, "TS.ADD raw 1399993 5; TS.ALTER sums LABELS c d");
        Assert.Equal("+OK", target.Text("BF.LOADCHUNK", "seen", 1_500_002, "x"));
        Assert.Contains("3 differ\n", SampleKeys.Program(1, compare), StringComparison.Ordinal);
    }

    [Fact]
    public void CompareAllowsForTheLastDigitsOnlyInTheDestinationOfARule()
    {
        using var directory = new TempDirectory("modules");
        using var first = NodeProcess.Start(directory.Sub("source"), "--durability", "low");
        using var second = NodeProcess.Start(directory.Sub("target"), "--durability", "low");
        const string Series = "TS.CREATE raw; TS.CREATE spread; TS.CREATE counts; TS.CREATE means; TS.CREATERULE raw spread AGGREGATION std.p 10; "
            + "TS.CREATERULE raw counts AGGREGATION sum 10; TS.CREATERULE raw means AGGREGATION avg 10";
        SampleKeys.Run(first.Port, $"{Series}; TS.ADD spread 0 25.306795310526553");
        SampleKeys.Run(second.Port, $"{Series}; TS.ADD spread 0 25.306795310526557");
        string[] compare = ["compare", $"127.0.0.1:{first.Port}", $"127.0.0.1:{second.Port}"];
        _ = SampleKeys.Program(0, compare);

        SampleKeys.Run(first.Port, "TS.MADD raw 0 25.306795310526553 counts 0 1000000000000 means 0 25.3067953");
        SampleKeys.Run(second.Port, "TS.MADD raw 0 25.306795310526557 counts 0 1000000000001 means 0 25.3067954");
        Assert.Contains("3 differ\n", SampleKeys.Program(1, compare), StringComparison.Ordinal);
    }

    /// <summary>A Redis takes <c>TS.ALTER key LINKS</c> for a command without options, so the test leaves these out.</summary>
    [Fact]
    public void TheCommandsOfASnapshotGiveARedisTheLiveRules()
    {
        using var directory = new TempDirectory("modules");
        using var first = NodeProcess.Start(directory.Sub("source"), "--durability", "low");
        using var second = NodeProcess.Start(directory.Sub("target"), "--durability", "low");
        const string Series = "TS.CREATE a; TS.CREATE m; TS.CREATE y; TS.CREATE z; TS.CREATERULE m a AGGREGATION sum 10 3; TS.CREATERULE m z AGGREGATION std.p 20";
        SampleKeys.Run(first.Port, $"{Series}; TS.CREATERULE m y AGGREGATION min 5; DEL y; TS.CREATE y; SELECT 3; {Series}; RAFTSNAPSHOT");
        var snapshot = Directory.GetDirectories(Path.Combine(first.Options.DataDirectory, "snapshots")).Single();
        var commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", snapshot]).Output;
        using var source = first.Connect(Patience);
        using var target = second.Connect(Patience);
        target.SendRaw(Encoding.Latin1.GetBytes(Encoding.Latin1.GetString(commands).Replace("LINKS", "OTHER", StringComparison.Ordinal)));
        for (var reply = target.Call("ECHO", "the end"); reply.Text != "the end"; reply = target.Read())
        {
            Assert.False(reply.IsError, reply.Text);
        }

        foreach (var database in (int[])[0, 3])
        {
            Assert.Equal(("+OK", "+OK"), (source.Text("SELECT", database), target.Text("SELECT", database)));
            Assert.Contains("STD.P", target.Text("TS.INFO", "m"), StringComparison.Ordinal);
            Assert.Equal(Content(source), Content(target));
        }
    }

    private static string Content(RespClient client) => client.Text("TS.QUERYINDEX", "a=b") + client.Text("GET", "steps") + string.Concat(
        client.Call("KEYS", "*").Texts().Select(key => key + client.Text("TS.RANGE", key, "-", "+", "LATEST") + client.Text("TS.INFO", key) + client.Text("BF.SCANDUMP", key, 1)));
}
