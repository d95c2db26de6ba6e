using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary><c>kvnode sync FILE TARGET</c> with dumps, append-only files and pipes.</summary>
public sealed class SyncFileTests(NodeFixture fixture) : IClassFixture<NodeFixture>, IDisposable
{
    private const string Library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
    private const string Future = "99999999999999";

    // The key a is 1. The key t is v, and has expired at 1000 ms. The checksum is not computed.
    private const string Dump = "REDIS0009\u00fe\0\0\u0001a\u00011\u00fc\u00e8\u0003\0\0\0\0\0\0\0\u0001t\u0001v\u00ff\0\0\0\0\0\0\0\0";

    private readonly TempDirectory _directory = new("files");
    private readonly RespClient _target = fixture.ConnectEmptied();

    private string Target => $"127.0.0.1:{fixture.Node.Port}";

    public void Dispose()
    {
        _target.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("yes", "")]
    [InlineData("no", "appendonlydir/append only.aof.manifest")]
    public void TheDirectoryOfARedisIsApplied(string preamble, string path)
    {
        _ = Tool.Require("redis-server");
        using var redis = RedisProcess.TryStart(
            "--dir", _directory.Path, "--appendonly", "yes", "--appendfsync", "always", "--appendfilename", "append only.aof",
            "--aof-use-rdb-preamble", preamble, "--aof-timestamp-enabled", "yes")!;
        using var source = redis.Connect();
        _ = source.Call("FUNCTION", "LOAD", Library);
        Do(source, "SET a 1 EX 5000", "RPUSH l 1 2", "XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >", "BGREWRITEAOF");
        Assert.True(SpinWait.SpinUntil(
            () => source.Call("INFO", "persistence").Text.Contains("aof_rewrite_in_progress:0", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
        Do(source, "INCR a", "MULTI", "RPUSH l 3", "SELECT 2", "HSET h f v", "EXEC", "INCR n", "SELECT 0", "XADD s 2-1 f w", "XREADGROUP GROUP g d STREAMS s >");
        _ = source.Call("EVAL", "redis.call('SADD', 'set', 'x') redis.call('EXPIRE', 'set', 9000)", 0);

        // A second run gives the same result.
        for (var run = 0; run < 2; run++)
        {
            _ = Sync(0, Path.Combine(_directory.Path, path));
        }

        _ = Tool.RunOk(Repository.NodeBinary, ["compare", $"127.0.0.1:{redis.Port}", Target]);
        Assert.Equal(":1", _target.Text("FCALL", "one", 0));
    }

    [Fact]
    public void CommandsBehindADumpCountAndMayExtendATimeThatHasPassed()
    {
        var commands = Resp(
            "SET a 2", "APPEND t w", $"PEXPIREAT t {Future}", "SET u 1 PXAT 5", "INCR u", "PERSIST u", "SET e 1 EXAT 5", "INCR e", "PERSIST e",
            "SET gone 1", "EXPIREAT gone 5", "INCR gone");
        Assert.Contains("the target has everything", Sync(0, Write(Dump + "#TS:1700000000\r\n" + commands)), StringComparison.Ordinal);
        Assert.Equal("[\"2\", \"vw\", \"2\", \"2\", nil]", _target.Text("MGET", "a", "t", "u", "e", "gone"));
        Assert.Equal($":{Future}", _target.Text("PEXPIRETIME", "t"));
        Assert.Equal("[\"a\", \"e\", \"t\", \"u\"]", _target.Text("KEYS", "*"));
    }

    [Fact]
    public void ScriptsRunAsTheyDoWhenRedisLoadsTheFile()
    {
        // The first one is void, and still brings the source.
        const string Sha1 = "2bab3b661081db58bd2341920e0ba7cf5dc77b25";
        var eval = Resp("EVAL|return redis.call('incr', KEYS[1])|1|n", '|');
        _ = Sync(0, Write(eval + Resp("FLUSHALL", $"EVALSHA {Sha1} 1 n") + eval));
        Assert.Equal("\"2\"", _target.Text("GET", "n"));
    }

    [Fact]
    public void FlushesAndSwapsOfTheFileSpareTheOtherKeysOfTheTarget()
    {
        Do(_target, "SET mine 1", "RPUSH l old");
        var commands = Resp("SET x 1", "FLUSHALL", "SET y 1", "SELECT 1", "SET z 1", "FLUSHDB", "RPUSH l 1", "SWAPDB 0 1", "SET m 1", "MOVE m 0", "SELECT 0", "RPUSH l 2");
        _ = Sync(0, Write(Dump + commands));
        Assert.Equal(("[\"l\", \"m\", \"mine\"]", "[\"1\", \"2\"]"), (_target.Text("KEYS", "*"), _target.Text("LRANGE", "l", 0, -1)));
        Do(_target, "SELECT 1");
        Assert.Equal("[\"y\"]", _target.Text("KEYS", "*"));

        // A key leaves a database before its flush, so the target has to repeat both.
        var moving = Write(Dump + Resp("MOVE a 1", "FLUSHDB"));
        Assert.Contains("--flush", Sync(74, moving), StringComparison.Ordinal);
        _ = Sync(0, moving, "--flush");
        Assert.Equal("[\"a\"]", _target.Text("KEYS", "*"));
    }

    [Fact]
    public void AnIncrementAloneContinuesFromWhatTheTargetHas()
    {
        var said = Sync(0, Write(Dump, "x.aof.1.base.rdb"));
        Assert.Contains("only one file", said, StringComparison.Ordinal);
        Assert.DoesNotContain("everything", said, StringComparison.Ordinal);
        _ = Sync(0, Write(Resp("INCR a"), "x.aof.1.incr.aof"));
        Assert.Equal("\"2\"", _target.Text("GET", "a"));
    }

    [Fact]
    public void TheFormInWhichRedis8WritesHincrbyfloatIsApplied()
    {
        Do(_target, "HSET h old 1");
        _ = Sync(0, Write(Resp("HSETEX h KEEPTTL FIELDS 1 f 1.5")));
        Assert.Equal("[\"f\", \"1.5\"]", _target.Text("HGETALL", "h"));
        Assert.Contains("HSETEX", Sync(74, Write(Resp($"HSETEX h PXAT {Future} FIELDS 1 f 2"))), StringComparison.Ordinal);
    }

    [Fact]
    public void TheCachedCountOfAHyperLogLogIsNoDifference()
    {
        using var source = fixture.Redis.Connect();
        Do(_target, "FUNCTION FLUSH");
        Do(source, "FLUSHALL", "PFADD p a b", "PFCOUNT p");
        _ = Sync(0, Write(Resp("PFADD p a b", "PFCOUNT p")));
        string[] compare = ["compare", $"127.0.0.1:{fixture.Redis.Port}", Target];
        _ = Tool.RunOk(Repository.NodeBinary, compare);
        Do(_target, "PFADD p c");
        Assert.Equal(1, Tool.Run(Repository.NodeBinary, compare).ExitCode);
    }

    [Fact]
    public void RulesHoldForCommandsToo()
    {
        _ = Sync(0, Write(Dump + Resp("SET b 1", "INCR a")), "--only", "a", "--rename", "a=z", "--database", "0=4");
        Do(_target, "SELECT 4");
        Assert.Equal(("[\"z\"]", "\"2\""), (_target.Text("KEYS", "*"), _target.Text("GET", "z")));
    }

    [Theory]
    [InlineData("*3\r\n$3\r\nSET\r\n$1\r\nb", 74, "ends within a command. Its first 39 of 57 bytes are whole")]
    [InlineData("*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nINCR\r\n$1\r\nb\r\n", 74, "ends within a transaction. Its first 39 ")]
    [InlineData("\0\0\0\0", 65, "offset 39: the bytes behind the end of the dump are no commands")]
    [InlineData("*2\r\n$4\r\nINCR\r\n$1\r\nbb\r\n", 65, "offset 39: a command is damaged")]
    [InlineData("*1\r\n$8\r\nSHUTDOWN\r\n", 65, "SHUTDOWN is no command of an append-only file")]
    [InlineData("*2\r\n$6\r\nCF.ADD\r\n$1\r\nb\r\n", 74, "CF.ADD: the target does not know this command")]
    [InlineData("*2\r\n$6\r\nSELECT\r\n$3\r\n999\r\n*2\r\n$4\r\nINCR\r\n$1\r\nb\r\n", 74, "no database 999")]
    public void AProblemAtTheEndIsNamedBeforeAnythingIsWritten(string tail, int exitCode, string message)
    {
        Do(_target, "SET mine 1");
        var said = Sync(exitCode, Write(Dump + tail), "--flush");
        Assert.Contains(message, said, StringComparison.Ordinal);
        Assert.Contains("nothing was written", said, StringComparison.Ordinal);
        Assert.Equal("[\"mine\"]", _target.Text("KEYS", "*"));
    }

    [Fact]
    public void AManifestWithAMissingFileOrAWrongLineIsRefused()
    {
        _ = Write(Dump, "base");
        Assert.Contains("a.manifest:2: there is no such file", Sync(66, Write("file base seq 1 type b\nfile lost seq 1 type i\n", "a.manifest")), StringComparison.Ordinal);
        Assert.Contains("a.manifest:2: ", Sync(65, Write("file base seq 1 type b\nfile base se", "a.manifest")), StringComparison.Ordinal);
        Assert.Equal(":0", _target.Text("DBSIZE"));
    }

    [Theory]
    [InlineData("cat \"$1\" | \"$0\" sync - \"$2\"")]
    [InlineData("cat \"$1\" | \"$0\" sync /dev/stdin \"$2\"")]
    [InlineData("\"$0\" sync <(cat \"$1\") \"$2\"")]
    [InlineData("mkfifo \"$1.pipe\"; cat \"$1\" > \"$1.pipe\" & \"$0\" sync \"$1.pipe\" \"$2\"")]
    public void ADumpComesThroughAPipe(string script)
    {
        // redis-cli leaves the source's end mark in a pipe.
        _ = Tool.RunOk("bash", ["-c", script, Repository.NodeBinary, Write(Dump + new string('e', 40)), Target]);
        Assert.Equal("[\"a\"]", _target.Text("KEYS", "*"));
    }

    [Theory]
    [InlineData("dump.rbd")]
    [InlineData("backup.rdb")]
    [InlineData("appendonlydir")]
    public void AMistypedFileIsNoHost(string name) => Assert.Contains($"there is no such file: '{name}'", Sync(64, name), StringComparison.Ordinal);

    /// <summary>RESTORE of these payloads would crash a newer Redis, so the long elements must arrive in other commands.</summary>
    [Fact]
    public void ValuesOnWhichVersionsDisagreeGoAsCommands()
    {
        _ = Tool.Require("redis-server");
        using var redis = RedisProcess.TryStart("--dir", _directory.Path)!;
        using var source = redis.Connect();
        var text = new string('x', 16_378);
        Do(source, $"RPUSH l a {text} b", "XADD s 1-1 f a", $"XADD s 2-1 f {text}", "XADD s 3-1 f b", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >");
        Do(source, "XDEL s 3-1", "SAVE");
        var restore = Resp($"RESTORE-ASKING r {Future} ? ABSTTL").Replace("$1\r\n?", Bulk(source.Call("DUMP", "s").Bytes!), StringComparison.Ordinal);
        File.AppendAllText(_directory.Sub("dump.rdb"), restore, Encoding.Latin1);
        using var target = fixture.Redis.Connect();
        _ = Tool.RunOk(Repository.NodeBinary, ["sync", _directory.Sub("dump.rdb"), $"127.0.0.1:{fixture.Redis.Port}"]);
        Assert.Matches("(?s)^(?=.*cmdstat_xadd:calls=4,)(?=.*cmdstat_rpush:calls=1,)", target.Call("INFO", "commandstats").Text);
        Assert.Equal(source.Text("LRANGE", "l", 0, -1), target.Text("LRANGE", "l", 0, -1));
        Assert.Equal($":{Future}", target.Text("PEXPIRETIME", "r"));
        var (expected, found) = (source.Call("XINFO", "STREAM", "s", "FULL"), target.Call("XINFO", "STREAM", "s", "FULL"));
        Assert.Equal(found.ToString(), target.Text("XINFO", "STREAM", "r", "FULL"));
        foreach (var field in (string[])["last-generated-id", "max-deleted-entry-id", "entries-added", "entries", "groups"])
        {
            Assert.Equal(expected.Field(field)!.ToString(), found.Field(field)!.ToString());
        }

        static string Bulk(byte[] bytes) => $"${bytes.Length}\r\n{Encoding.Latin1.GetString(bytes)}";
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void AHugeKeyIsJudgedByItsLengthAndItsBeginning(bool isCompressed)
    {
        const int Runs = 10_000;
        const int KeyBytes = 2 + (264 * Runs);
        var key = isCompressed ? $"C380{3 + (3 * Runs):X8}80{KeyBytes:X8}017879" + string.Concat(Enumerable.Repeat("E0FF00", Runs))
            : $"80{KeyBytes:X8}78" + string.Concat(Enumerable.Repeat("79", KeyBytes - 1));
        var file = Write(Dump.Insert("REDIS0009".Length, Encoding.Latin1.GetString(Convert.FromHexString($"00{key}0176"))));
        _ = Sync(0, file, "--except", "xyyy");
        Assert.Equal("[\"a\"]", _target.Text("KEYS", "*"));
        Assert.Contains($"its name has {KeyBytes} bytes", Sync(74, file), StringComparison.Ordinal);
    }

    private static void Do(RespClient server, params string[] commands)
    {
        foreach (var command in commands)
        {
            Assert.False(server.Call([.. command.Split(' ').Select(static word => (RespArgument)word)]).IsError, command);
        }
    }

    private static string Resp(params string[] commands) => string.Concat(commands.Select(static command => Resp(command, ' ')));

    private static string Resp(string command, char separator) =>
        $"*{command.Split(separator).Length}\r\n" + string.Concat(command.Split(separator).Select(static word => $"${word.Length}\r\n{word}\r\n"));

    private string Write(string content, string name = "appendonly.aof")
    {
        File.WriteAllText(_directory.Sub(name), content, Encoding.Latin1);
        return _directory.Sub(name);
    }

    private string Sync(int exitCode, string source, params string[] flags)
    {
        var result = Tool.Run(Repository.NodeBinary, ["sync", source, Target, .. flags]);
        Assert.True(exitCode == result.ExitCode, result.Text + result.Errors);
        return result.Text + result.Errors;
    }
}
