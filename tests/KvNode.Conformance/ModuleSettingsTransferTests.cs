using System.Text;
using KvNode.Conformance.Codis;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>The settings <c>ts-*</c> and <c>bf-*</c> on a volume of Redis, and between two servers. No package has the modules, so the tests write Redis's side.</summary>
public sealed class ModuleSettingsTransferTests : IDisposable
{
    private const string Lines = "loadmodule /opt/redistimeseries.so DUPLICATE_POLICY LAST\nts-retention-policy 1000\nts-compaction-policy avg:10m:0m\nbf-initial-size 7\n";
    private const string Results = "1=2; 5000=1; 0=1 50=1; 7";
    private const string Retention = "ts-retention-policy is '1000' at the source and '0' at the target";

    private static readonly string[] Flags =
        ["--ts-duplicate-policy", "last", "--ts-retention-policy", "1000", "--ts-compaction-policy", "avg:10m:0m", "--bf-initial-size", "7"];

    private static readonly string[] OtherFlags =
    [
        "--ts-duplicate-policy", "first", "--ts-retention-policy", "3", "--ts-compaction-policy", "max:5m:0", "--ts-ignore-max-time-diff", "9999",
        "--ts-ignore-max-val-diff", "9", "--ts-chunk-size-bytes", "64", "--bf-initial-size", "3", "--bf-expansion-factor", "0",
    ];

    private readonly TempDirectory _directory = new("module-settings");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ANodeOnAVolumeGivesRedissResultsAlsoAfterARestoreAndAFailover()
    {
        var volume = WriteVolume(Writes("old"));
        File.WriteAllText(_directory.Sub("redis.conf"), $"appendonly yes\n{Lines}");
        using var first = NodeProcess.Start(volume, "--config", _directory.Sub("redis.conf"));
        Assert.Equal(Results, ResultsOf(first, "old"));
        _ = first.LogWith("The node has ts-retention-policy 1000, ts-duplicate-policy last, ts-compaction-policy avg:10m:0d, bf-initial-size 7.");

        Run(first.Port, "RAFTSNAPSHOT");
        _ = Program(0, "restore", Directory.GetDirectories(Path.Combine(volume, "snapshots")).Single(), "--data", _directory.Sub("restored"));
        using (var restored = NodeProcess.Start(_directory.Sub("restored")))
        {
            Run(restored.Port, Writes("new"));
            Assert.Equal((Results, Results), (ResultsOf(restored, "old"), ResultsOf(restored, "new")));
        }

        using var second = NodeProcess.Start(_directory.Sub("second"), "--join", $"127.0.0.1:{first.Port}");
        _ = second.LogWith("is a voter of cluster");
        using var third = NodeProcess.Start(_directory.Sub("third"), "--join", $"127.0.0.1:{first.Port}");
        _ = third.LogWith("is a voter of cluster");
        first.Kill9();
        using var client = second.Connect(Patience);
        Until(() => client.Text("SET", "led", 1) == "+OK");
        Run(second.Port, Writes("new"));
        Assert.Equal((Results, Results), (ResultsOf(third, "old"), ResultsOf(third, "new")));
    }

    [Fact]
    public void AVolumeAsksForMissingSettingsAndLeavesOutWhatRedisWouldRefuse()
    {
        var volume = WriteVolume($"{Writes("a")}; TS.ADD a:n 2 1; TS.CREATE a:n_AVG_10; TS.MADD a:n 3 1; SET last 1");
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(volume, "--appendonly", "yes").Dispose());
        Assert.Contains("such as ts-duplicate-policy", refusal.Message, StringComparison.Ordinal);
        using var node = NodeProcess.Start(volume, ["--appendonly", "yes", .. Flags]);
        Assert.Equal(Results, ResultsOf(node, "a"));
        Assert.Matches("(?s)older than retention.*key already exists.*samples of its TS.MADD", node.LogWith("2 keys or commands are left out"));

        Run(node.Port, "DEL a:n; TS.ADD a:n 1 1");
        _ = node.LogWith("because the key a:n_AVG_10 exists");
    }

    [Fact]
    public void AReplicaAndAnExportGiveTheSameKeysUnderOtherSettings()
    {
        using var source = NodeProcess.Start(_directory.Sub("source"), Flags);
        using var target = NodeProcess.Start(_directory.Sub("target"), OtherFlags);
        Run(source.Port, Writes("old"));
        Run(target.Port, $"REPLICAOF 127.0.0.1 {source.Port}");
        Until(() => Content(source) == Content(target), () => Content(target));
        Run(source.Port, $"{Writes("new")}; BF.MADD new:f 1 2 3 4 5 6 7 8 9; RAFTSNAPSHOT");
        Until(() => Content(source) == Content(target), () => Content(target));
        Assert.Contains("ts-retention-policy is '1000' at the source and '3' at the target", InfoOf(target), StringComparison.Ordinal);

        Run(target.Port, "REPLICAOF NO ONE; FLUSHALL");
        using var client = target.Connect(Patience);
        Assert.Equal(["ts-retention-policy", "3"], client.Call("CONFIG", "GET", "ts-retention-policy").Texts());
        var snapshot = Directory.GetDirectories(Path.Combine(source.Options.DataDirectory, "snapshots")).Single();
        client.SendRaw(Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", snapshot]).Output);
        for (var reply = client.Call("ECHO", "the end"); reply.Text != "the end"; reply = client.Read())
        {
            Assert.False(reply.IsError, reply.Text);
        }

        Assert.Equal(Content(source), Content(target));
    }

    [Theory]
    [InlineData("8", Retention)]
    [InlineData("7", Retention)]
    [InlineData("closed", "ts-* cannot be read at the source (CONFIG GET: NOPERM no)")]
    public void ALinkSaysThatTheSettingsOfItsSourceDifferOrAreUnknown(string kind, string problem)
    {
        using var redis = NewRedis(kind, "TS.ADD n 1 1; TS.ADD n 5000 1").Start();
        using var node = NodeProcess.Start(_directory.Sub("node"), "--durability", "low");
        var pair = $"127.0.0.1:{redis.Port} 127.0.0.1:{node.Port}";
        Assert.Contains($"other options at the target: {problem}.", Program(0, ["sync", .. pair.Split(' '), "--once"]), StringComparison.Ordinal);

        using var client = node.Connect(Patience);
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", pair + " --flush"));
        Until(() => InfoOf(node).Contains($"sync_settings_problem0:127.0.0.1:{redis.Port}: {problem}\r", StringComparison.Ordinal), () => node.ErrorText);
        Run(node.Port, $"CONFIG SET sync-pairs \"\"; REPLICAOF 127.0.0.1 {redis.Port}");
        Until(() => InfoOf(node).Contains($"master_settings_problem:{problem}\r", StringComparison.Ordinal), () => node.ErrorText);
        _ = node.LogWith($"than at 127.0.0.1:{redis.Port}: {problem}.");
    }

    [Fact]
    public void EqualSettingsGiveEqualKeysAndNoWarning()
    {
        using var redis = NewRedis("equal", Writes("a")).Start();
        using var node = NodeProcess.Start(_directory.Sub("node"), Flags);
        Assert.DoesNotContain("WARNING", Program(0, "sync", $"127.0.0.1:{redis.Port}", $"127.0.0.1:{node.Port}", "--once"), StringComparison.Ordinal);
        Assert.Equal(Results, ResultsOf(node, "a"));

        Run(node.Port, $"FLUSHALL; REPLICAOF 127.0.0.1 {redis.Port}");
        using var client = node.Connect(Patience);
        Until(() => client.Text("EXISTS", "a:f") == ":1", () => node.ErrorText);
        Assert.Equal(Results, ResultsOf(node, "a"));
        Assert.DoesNotContain("settings_problem", InfoOf(node), StringComparison.Ordinal);

        // A file has no settings.
        Run(node.Port, "REPLICAOF NO ONE");
        var file = Path.Combine(WriteVolume(Writes("b")), "appendonly.aof");
        Assert.Contains("depend on the settings", Program(0, "sync", file, $"127.0.0.1:{node.Port}"), StringComparison.Ordinal);
        Assert.Equal(Results, ResultsOf(node, "b"));
    }

    [Fact]
    public void ARewriteChangesTheWordsOfAModule()
    {
        var file = _directory.Sub("redis.conf");
        File.WriteAllText(file, Lines);

        using var node = NodeProcess.Start(_directory.Sub("node"), "--config", file);
        using var client = node.Connect(Patience);
        Until(() => client.Call("CONFIG", "GET", "ts-retention-policy").Texts().Last() == "1000", () => node.ErrorText);
        Run(node.Port, "CONFIG SET ts-duplicate-policy max bf-initial-size 8; CONFIG REWRITE");
        Assert.Equal(Lines.Replace("LAST", "max", StringComparison.Ordinal).Replace('7', '8'), File.ReadAllText(file));
    }

    private static string Writes(string name) =>
        $"TS.ADD {name}:a 1 1; TS.ADD {name}:a 1 2; TS.ADD {name}:n 1 1; TS.ADD {name}:n 50 1; TS.ADD {name}:n 5000 1; BF.ADD {name}:f x";

    private static string ResultsOf(NodeProcess node, string name)
    {
        using var client = node.Connect(Patience);
        var series = ((string[])["a", "n", "n_AVG_10"]).Select(key => SamplesOf(client, $"{name}:{key}"));
        return $"{string.Join("; ", series)}; {client.Call("BF.INFO", $"{name}:f", "CAPACITY")[0].Integer}";
    }

    private static string SamplesOf(RespClient client, string key) =>
        string.Join(' ', client.Call("TS.RANGE", key, "-", "+").Items!.Select(static sample => $"{sample[0].Integer}={sample[1].Text}"));

    /// <summary>The sizes in TS.INFO count samples beyond the retention too, which no copy gets.</summary>
    private static string Content(NodeProcess node)
    {
        using var client = node.Connect(Patience);
        string[] fields = ["retentionTime", "chunkSize", "duplicatePolicy", "labels", "sourceKey", "rules", "ignoreMaxTimeDiff"];
        return string.Join('\n', client.Call("KEYS", "*").Texts().Select(key => client.Call("TS.INFO", key) is { IsError: false } info
            ? key + client.Text("TS.RANGE", key, "-", "+", "LATEST") + string.Join(' ', fields.Select(info.Field))
            : key + client.Text("BF.DEBUG", key)));
    }

    private static string InfoOf(NodeProcess node)
    {
        using var client = node.Connect(Patience);
        return client.Call("INFO").Text;
    }

    private static string Bulk(string word) => $"${word.Length}\r\n{word}\r\n";

    private static string ArrayOf(string words) => $"*{words.Split(' ').Length}\r\n{string.Concat(words.Split(' ').Select(Bulk))}";

    private static string Encode(string commands) => string.Concat(commands.Split("; ").Select(ArrayOf));

    /// <param name="kind">Redis 8 has CONFIG GET for the settings, Redis 7 has them in MODULE LIST, and a closed one tells neither them nor its modules.</param>
    private static FakeTarget NewRedis(string kind, string writes)
    {
        var (id, stream) = (new string('a', 40), Encode(writes));
        var dump = "REDIS0009" + CodisVectors.Text(Convert.FromHexString("ff0000000000000000"));
        var modules = kind == "closed" ? "" : "module:name=timeseries,ver=1\r\n";
        var series = kind == "equal" ? "ts-duplicate-policy last ts-compaction-policy avg:10m:0d" : "ts-duplicate-policy block ts-compaction-policy ";
        return new FakeTarget(command => (kind, command) switch
        {
            (_, ["PSYNC", ..]) => $"+FULLRESYNC {id} 0\r\n${dump.Length}\r\n{dump}{stream}",
            (_, ["REPLCONF", "ACK", ..]) => "",
            (_, ["PING"]) => "+PONG\r\n",
            (_, ["INFO", ..]) => Bulk($"role:master\r\nmaster_replid:{id}\r\nmaster_repl_offset:{stream.Length}\r\n{modules}"),
            ("closed", ["CONFIG", ..]) => "-NOPERM no\r\n",
            ("7", ["CONFIG", ..]) => "*0\r\n",
            ("7", ["MODULE", "LIST"]) => $"*1\r\n*4\r\n{Bulk("name")}{Bulk("timeseries")}{Bulk("args")}{ArrayOf("RETENTION_POLICY 1000")}",
            (_, ["CONFIG", "GET", "ts-*"]) => ArrayOf(
                $"{series} ts-retention-policy 1000 ts-chunk-size-bytes 4096 ts-encoding compressed ts-ignore-max-time-diff 0 ts-ignore-max-val-diff 0.000000 ts-num-threads 3"),
            ("equal", ["CONFIG", "GET", "bf-*"]) => ArrayOf("bf-error-rate 0.010 bf-initial-size 7 bf-expansion-factor 2"),
            _ => "-ERR unknown command\r\n",
        });
    }

    private string WriteVolume(string commands)
    {
        var volume = Directory.CreateDirectory(_directory.Sub("volume")).FullName;
        File.WriteAllBytes(Path.Combine(volume, "appendonly.aof"), Encoding.Latin1.GetBytes(Encode(commands)));
        return volume;
    }
}
