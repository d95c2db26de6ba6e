using System.Globalization;
using System.Text;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A node in the place of <c>redis-server</c> keeps Redis's files up to date, for backup jobs and for the way back.</summary>
public sealed class StandInExportTests : IDisposable
{
    private const string Library = "#!lua name=l\nredis.register_function('seven', function() return 7 end)";
    private const string Later = "9999999999999";

    private static readonly string[] AppendOnly = ["--appendonly", "yes"];

    private readonly RedisServers _servers = new();
    private readonly RedisLine _line = new(isRedis: false);
    private readonly TempDirectory _elsewhere = new("elsewhere");

    private string Volume => _line.Directory.Path;

    private string Dump => _line.Directory.Sub("dump.rdb");

    private string Increment => Directory.GetFiles(_line.Directory.Sub("appendonlydir"), "*.incr.aof").Single();

    public void Dispose()
    {
        _servers.Dispose();
        _line.Dispose();
        _elsewhere.Dispose();
    }

    /// <summary>The second start finds no file of Redis, because the backup job has moved it away.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void ARedisConfExportsWithoutTheWord(bool hasRedissFiles)
    {
        if (hasRedissFiles)
        {
            Stop(StartRedis(Oracle.Redis8, Volume), "SET old 1", "SAVE");
        }

        File.WriteAllText(_elsewhere.Sub("redis.conf"), $"bind 127.0.0.1\nport {_line.Port}\ndir {Volume}\ndbfilename dump.rdb\n");
        StartOnFile().Dispose();
        using (var node = StartOnFile())
        {
            Run(hasRedissFiles ? "PING" : "SET old 1", "SET saved 1", "SAVE");
            File.Move(Dump, _elsewhere.Sub("dump.rdb"));
            node.Kill9();
        }

        using (var node = StartOnFile())
        {
            Run("SET last 1");
            Assert.Equal(0, Terminate(node));
        }

        Assert.Equal((":2", ":3"), (Do(StartRedis(Oracle.Redis8, _elsewhere.Path), "DBSIZE"), Do(StartRedis(Oracle.Redis8, Volume), "DBSIZE")));

        ChildProcess StartOnFile()
        {
            var node = new ChildProcess(new ChildStart { Program = _line.Program, Arguments = [_elsewhere.Sub("redis.conf")] });
            _ = node.LogWith("Listening on");
            return node;
        }
    }

    [Fact]
    public void RedissFlagsExportWithoutTheWord()
    {
        Stop(StartRedis(Oracle.Redis8, Volume), "SET old 1", "SAVE");
        using (var node = new ChildProcess(new ChildStart { Program = _line.Program, Arguments = ["--bind", "127.0.0.1", "--port", $"{_line.Port}", "--dir", Volume] }))
        {
            _ = node.LogWith("Listening on");
            Run("SET last 1");
            Assert.Equal(0, Terminate(node));
        }

        Assert.Equal(":2", Do(StartRedis(Oracle.Redis8, Volume), "DBSIZE"));
    }

    /// <summary>Redis keeps a stream's nodes as the file has them. With larger ones it would evict keys at its start.</summary>
    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void AStreamComesBackAsSmallAsItWas(Oracle oracle)
    {
        const string Edges = "0 127 128 -1 4095 4096 -4096 -4097 32767 32768 -32768 -32769 8388607 8388608 -8388608 -8388609 2147483647 2147483648 -2147483648 "
            + "-2147483649 9223372036854775807 9223372036854775808 -9223372036854775808 -0 007 +1 1.5 text";
        var redis = StartRedis(oracle, Volume);
        _ = Do(redis, "EVAL for\ti=1,5000\tdo\tredis.call('XADD','s',(i*70)..'-1','temperature',i%40,'device',i)end 0");
        _ = Do(redis, [.. Edges.Split(' ').SelectMany(static text => (string[])[$"XADD edges * 7 {text}", $"XADD edges * {text} 7", $"XADD edges * 7 {text} 7 8"])]);
        var before = (Do(redis, "XRANGE s - +"), Do(redis, "XRANGE edges - +"), Do(redis, "XREVRANGE edges + -"));
        var bytes = BytesOfStream(redis);
        _ = Stop(redis, "SAVE");
        using (var node = Start())
        {
            Run("SET k 1");
            Assert.Equal(0, Terminate(node));
        }

        var back = StartRedis(oracle, Volume, "--sanitize-dump-payload", "yes");
        Assert.Equal((":3", before), (Do(back, "DBSIZE"), (Do(back, "XRANGE s - +"), Do(back, "XRANGE edges - +"), Do(back, "XREVRANGE edges + -"))));
        Assert.InRange(BytesOfStream(back), 0, bytes * 1.05);

        static long BytesOfStream(RedisProcess server) => long.Parse(Do(server, "MEMORY USAGE s SAMPLES 0").AsSpan(1), CultureInfo.InvariantCulture);
    }

    [Fact]
    public void ACopyOverTheDumpLeavesTheAppendOnlyFilesAlone()
    {
        string[] flags = ["--appendonly", "yes"];
        using (var node = Start(flags))
        {
            Run("SET k 1");
            Assert.Equal(0, Terminate(node));
        }

        File.WriteAllText(Dump, "in place, as cp writes");
        Assert.Equal("\"1\"", Do(StartRedis(Oracle.Redis8, Volume, flags), "GET k"));
    }

    [Theory]
    [InlineData(Oracle.Redis7, "no")]
    [InlineData(Oracle.Redis7, "yes")]
    [InlineData(Oracle.Redis8, "no")]
    [InlineData(Oracle.Redis8, "yes")]
    [InlineData(Oracle.Valkey9, "no")]
    [InlineData(Oracle.Valkey9, "yes")]
    public void TheBackupJobAndTheWayBackGetTheLaterWrites(Oracle oracle, string appendOnly)
    {
        string[] flags = ["--appendonly", appendOnly];
        Stop(StartRedis(oracle, Volume, flags), "SET old 1", "SET gone 1", "RPUSH queue a", "SAVE");
        using (var node = Start(flags))
        {
            Run("DEL gone", "RPUSH queue b", "HSET h f 1 g 2", $"HPEXPIREAT h {Later} FIELDS 1 f", "ZADD z 1.5 m", $"SET t 1 PXAT {Later}");
            Run("XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g ann STREAMS s >", "XADD once IDMP p 1 * f v");
            Assert.Equal("\"l\"", _line.Ask("FUNCTION", "LOAD", Library));
            Assert.Equal("+Background saving started", _line.Ask("BGSAVE"));
            Until(() => Field("rdb_bgsave_in_progress") == "0");
            Assert.Equal(("ok", "0"), (Field("rdb_last_bgsave_status"), Field("rdb_changes_since_last_save")));
            Assert.Equal(oracle == Oracle.Redis7, Field("rdb_export_gaps").Contains("TTLs of hash fields", StringComparison.Ordinal));
            Assert.Equal(oracle != Oracle.Redis8, Field("rdb_export_gaps").Contains("IDMP", StringComparison.Ordinal));
            File.Move(Dump, _elsewhere.Sub("dump.rdb"));
            Run("RPUSH queue c");
            Assert.Equal(0, Terminate(node));
        }

        Assert.Equal("[\"a\", \"b\"]", Do(StartRedis(oracle, _elsewhere.Path), "LRANGE queue 0 -1"));
        var first = StartRedis(oracle, Directory.GetDirectories(Volume, "redis-before-*").Single(), flags);
        Assert.Equal(("[\"a\"]", ":1"), (Do(first, "LRANGE queue 0 -1"), Do(first, "EXISTS gone")));

        var back = StartRedis(oracle, Volume, flags);
        Assert.Equal(("[\"a\", \"b\", \"c\"]", ":0", ":7"), (Do(back, "LRANGE queue 0 -1"), Do(back, "EXISTS gone"), Do(back, "FCALL seven 0")));
        Assert.Equal(($":{Later}", "\"1.5\"", ":2"), (Do(back, "PEXPIRETIME t"), Do(back, "ZSCORE z m"), Do(back, "HLEN h")));
        Assert.Contains("ann", Do(back, "XPENDING s g"), StringComparison.Ordinal);
        if (oracle != Oracle.Redis7)
        {
            Assert.Equal($"[:{Later}, :-1]", Do(back, "HPEXPIRETIME h FIELDS 2 f g"));
        }

        if (oracle == Oracle.Redis8)
        {
            Assert.Equal(":1", Do(back, "XADD once IDMP p 1 * f v", "XLEN once"));
        }

        // Redis goes on in these files, and the node does not replace its writes.
        Stop(back, "RPUSH queue d", "SAVE");
        Assert.Equal(":4", Stop(StartRedis(oracle, Volume, flags), "LLEN queue"));
        Assert.Contains("has changed since", Refusal(flags), StringComparison.Ordinal);
        File.Delete(_line.Directory.Sub("redis-loaded"));
        using (Start(flags))
        {
            Run("SAVE");
        }

        Assert.Equal(":4", Do(StartRedis(oracle, Directory.GetDirectories(Volume, "redis-before-*").Max(StringComparer.Ordinal)!, flags), "LLEN queue"));
        Assert.Equal(":3", Do(StartRedis(oracle, Volume, flags), "LLEN queue"));
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void AfterAKillTheAppendOnlyFilesHaveEachWrite(Oracle oracle)
    {
        _ = Stop(StartRedis(oracle, Volume, AppendOnly), "SET gone 1", "RPUSH queue a");
        using (var node = Start(AppendOnly))
        {
            Run("DEL gone", "RPUSH queue b", $"SET t 1 PXAT {Later}", "SET short 5 PX 1", "SET moved 1", "MOVE moved 3", "XADD s 1-1 f v", "XGROUP CREATE s g 0");
            Until(() => _line.Ask("EXISTS", "short") == ":0");
            Run("INCR short", "XREADGROUP GROUP g ann STREAMS s >", "EVAL redis.call('PUBLISH','news','x')redis.call('INCR','n') 0", $"SET long {new string('x', 200_000)}");
            Assert.Equal("\"l\"", _line.Ask("FUNCTION", "LOAD", Library));
            node.Kill9();
        }

        // A node loads a copy of these files too.
        using (var staging = new RedisLine(isRedis: false))
        {
            _ = Tool.RunOk("cp", ["-r", _line.Directory.Sub("appendonlydir"), staging.Directory.Path]);
            using var copy = staging.Start(AppendOnly);
            Assert.Equal(("[\"a\", \"b\"]", "\"1\""), (staging.Ask("LRANGE", "queue", "0", "-1"), staging.Ask("GET", "n")));
        }

        var back = StartRedis(oracle, Volume, AppendOnly);
        Assert.Equal(("[\"a\", \"b\"]", ":0", ":7"), (Do(back, "LRANGE queue 0 -1"), Do(back, "EXISTS gone"), Do(back, "FCALL seven 0")));
        Assert.Equal(($":{Later}", "\"1\"", ":200000"), (Do(back, "PEXPIRETIME t"), Do(back, "GET short"), Do(back, "STRLEN long")));
        Assert.Contains("ann", Do(back, "XPENDING s g"), StringComparison.Ordinal);
        Assert.Equal(":1", Stop(back, "SELECT 3", "EXISTS moved"));

        // Redis has only read, so the node goes on. The end of its file is cut, as by a power loss.
        Cut(Increment, bytes: 7);
        using (var node = Start(AppendOnly))
        {
            Run("RPUSH queue c");
            node.Kill9();
        }

        back = StartRedis(oracle, Volume, AppendOnly);
        Assert.Equal((":7", ":4"), (Do(back, "FCALL seven 0"), Stop(back, "RPUSH queue d")));
        Assert.Contains("has changed since", Refusal(AppendOnly), StringComparison.Ordinal);
    }

    /// <summary>Redis 7.0 has no TTLs of fields, so their file has a later version, and lacks nothing.</summary>
    [Theory]
    [InlineData(Oracle.Valkey9, Oracle.Valkey9)]
    [InlineData(Oracle.Redis7, Oracle.Redis8)]
    public void ABackupJobWithRedisCliGetsAFileForTheReplacedServer(Oracle replaced, Oracle reader)
    {
        _ = Stop(StartRedis(replaced, Volume), "SET old 1", "SAVE");
        using var node = Start();
        Run("HSET h f 1 g 2", $"HPEXPIREAT h {Later} FIELDS 1 f", "XADD s 1-1 f v");
        _ = Tool.RunOk("redis-cli", ["-p", $"{_line.Port}", "--rdb", _elsewhere.Sub("dump.rdb")]);
        var restored = StartRedis(reader, _elsewhere.Path);
        Assert.Equal((":3", $"[:{Later}]"), (Do(restored, "DBSIZE"), Do(restored, "HPEXPIRETIME h FIELDS 1 f")));
    }

    /// <summary>These servers load a transaction with the rights of <c>default</c>.</summary>
    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Valkey9)]
    public void ADisabledDefaultUserCostsNoWriteAfterAKill(Oracle oracle)
    {
        File.WriteAllText(_elsewhere.Sub("users.acl"), "user default off\nuser app on >secret ~* &* +@all\n");
        string[] flags = [.. AppendOnly, "--aclfile", _elsewhere.Sub("users.acl")];
        _ = Stop(StartRedis(oracle, Volume, AppendOnly), "SET old 1");
        using (var node = Start(flags))
        using (var client = new RespClient(_line.Port, Patience))
        {
            Assert.Equal(("+OK", "+OK"), (client.Text("AUTH", "app", "secret"), client.Text("MSET", "a", "*1\r\n$4\r\nEXEC\r\n", "b", "2")));
            node.Kill9();
        }

        var start = new ChildStart { Program = RedisProcess.ProgramOf(oracle), Arguments = ["--bind", "127.0.0.1", "--port", $"{_line.Port}", "--dir", Volume, .. flags] };
        using var redis = RedisLine.WhenReady(new ChildProcess(start));
        using var back = new RespClient(_line.Port, Patience);
        Assert.Equal(("+OK", ":3", ":14"), (back.Text("AUTH", "app", "secret"), back.Text("DBSIZE"), back.Text("STRLEN", "a")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void FilesThatHaveGrownGetANewBaseAndMissNoWrite(bool isSingleFile)
    {
        if (isSingleFile)
        {
            File.WriteAllText(_line.Directory.Sub("appendonly.aof"), "*2\r\n$3\r\nDEL\r\n$1\r\nn\r\n");
        }

        var count = 0;
        using (var node = Start([.. AppendOnly, "--auto-aof-rewrite-min-size", "2kb"]))
        using (var client = new RespClient(_line.Port, Patience))
        {
            Until(() =>
            {
                Assert.All(Enumerable.Range(0, 50), _ => Assert.Equal($":{++count}", client.Text("INCR", "n")));
                return node.ErrorText.Split("Exported the keys").Length > 3;
            });
            node.Kill9();
        }

        Assert.Equal($"\"{count}\"", Do(StartRedis(Oracle.Redis7, Volume, AppendOnly), "GET n"));
    }

    [Theory]
    [InlineData(Oracle.Redis7)]
    [InlineData(Oracle.Redis8)]
    [InlineData(Oracle.Valkey9)]
    public void RedisRefusesFilesThatCouldNotFollowAndBothRemediesWork(Oracle oracle)
    {
        (string[] Flags, string Write)[] runs = [(AppendOnly, "SET k old"), ([], $"XADD events 7-1 f {new string('x', 16_378)}")];
        foreach (var (flags, write) in runs)
        {
            using var node = Start([.. flags, "--save="]);
            Run(write);
            Assert.Equal(0, Terminate(node));
        }

        // The stream no longer has the last write, and that write lets each export fail.
        File.Delete(_line.Directory.Sub("replicas.tail"));
        using (var node = Start(AppendOnly))
        {
            Run("SET k new");
            node.Kill9();
        }

        _ = Tool.RunOk("cp", ["-r", _line.Directory.Sub("appendonlydir"), _elsewhere.Path]);
        var refused = Tool.Run(RedisProcess.ProgramOf(oracle), ["--port", "0", "--unixsocket", _elsewhere.Sub("socket"), "--dir", _elsewhere.Path, .. AppendOnly]);
        var advice = refused.Text.Split("KvNode has later writes: start and stop it once. To lose them instead, cut the last ");
        Cut(Directory.GetFiles(_elsewhere.Sub("appendonlydir"), "*.incr.aof").Single(), int.Parse(advice[1].Split(' ')[0], CultureInfo.InvariantCulture));
        Assert.Equal("\"old\"", Do(StartRedis(oracle, _elsewhere.Path, AppendOnly), "GET k"));
        using (var node = Start(AppendOnly))
        {
            Run("XDEL events 7-1");
            Assert.Equal(0, Terminate(node));
        }

        Assert.Equal("\"new\"", Do(StartRedis(oracle, Volume, AppendOnly), "GET k"));
    }

    [Theory]
    [InlineData("--hz 10", "SIGTERM", true, false)]
    [InlineData("--hz 10", "SHUTDOWN", true, false)]
    [InlineData("--hz 10", "SHUTDOWN NOSAVE", false, false)]
    [InlineData("--save=", "SIGTERM", false, false)]
    [InlineData("--save=", "SHUTDOWN SAVE", true, false)]
    [InlineData("--shutdown-on-sigterm nosave", "SIGTERM", false, false)]
    [InlineData("--appendonly yes", "SHUTDOWN NOSAVE", false, true)]
    public void AStopWritesTheFilesThatRedisWould(string flags, string stop, bool hasDump, bool hasAppended)
    {
        using var node = Start(flags.Split(' '));
        Run("SET k v");
        if (stop == "SIGTERM")
        {
            _ = Terminate(node);
        }
        else
        {
            // A script uses the files as soon as this returns.
            Assert.Equal("", Tool.RunOk("redis-cli", ["-p", $"{_line.Port}", .. stop.Split(' ')]).Text);
        }

        Assert.Equal((hasDump, hasAppended), (File.Exists(Dump), File.Exists(_line.Directory.Sub("appendonlydir/appendonly.aof.manifest"))));
        Assert.Equal(0, node.WaitForExit(Patience));
    }

    [Fact]
    public void TheSaveLinesAndConfigSetDecideWhenTheNodeExports()
    {
        string[] flags = ["--dbfilename", "keys.rdb", "--save", "900 1", "--save", "1 2"];
        using (Start(flags))
        {
            Assert.Equal(("900 1 1 2", "keys.rdb", Volume), (Setting("save"), Setting("dbfilename"), Setting("dir")));
            Assert.All(["dir", "dbfilename"], name => Assert.Matches("can't set (protected|immutable) config$", _line.Ask("CONFIG", "SET", name, "x")));
            Run("SET first 1", "RAFTSNAPSHOT");
            Assert.Equal(("1", "0"), (Field("rdb_changes_since_last_save"), Field("rdb_saves")));
            Run("SET second 2");
            Until(() => Field("rdb_saves") == "1");
            Assert.Contains("second", File.ReadAllText(_line.Directory.Sub("keys.rdb"), Encoding.Latin1), StringComparison.Ordinal);
            Assert.Equal(("+OK", ""), (_line.Ask("CONFIG", "SET", "save", ""), Setting("save")));
            Until(() => File.ReadAllText(_line.Directory.Sub("redis-exported")).Contains("save", StringComparison.Ordinal));
        }

        using (Start(flags))
        {
            Assert.Equal("", Setting("save"));
        }

        using var edited = Start("--dbfilename", "keys.rdb", "--save", "1 1");
        Run("SET third 3");
        Until(() => Field("rdb_saves") == "1");
        Assert.Equal("1 1", Setting("save"));
    }

    [Fact]
    public void AFailedExportKeepsTheFileAndStopsNoWrite()
    {
        using var node = Start();
        Run("SET k v", "FT.CREATE index SCHEMA f TAG", "SAVE");
        Assert.Equal("lacks search indexes", Field("rdb_export_gaps"));
        Assert.True(File.Exists(_line.Directory.Sub("dump.kvnode")));
        var (bytes, savedAt) = (File.ReadAllBytes(Dump), _line.Ask("LASTSAVE"));
        Run($"XADD events 7-1 f {new string('x', 16_378)}");
        Assert.Matches("^-ERR the RDB file is not written.*'events'", _line.Ask("SAVE"));
        Assert.Equal(("err", savedAt), (Field("rdb_last_bgsave_status"), _line.Ask("LASTSAVE")));
        Assert.Contains("entry 7-1", Field("rdb_export_error"), StringComparison.Ordinal);
        Run("SET k w");
        Assert.StartsWith("-ERR the node has stopped and keeps all writes", _line.Ask("SHUTDOWN"), StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Stale, node.WaitForExit(Patience));
        Assert.Equal(bytes, File.ReadAllBytes(Dump));
        Assert.Empty(Directory.GetFileSystemEntries(Volume, "temp-*"));

        using var again = Start();
        Run("XDEL events 7-1", "SAVE");
        Assert.Equal(("ok", ""), (Field("rdb_last_bgsave_status"), Field("rdb_export_error")));

        // Somebody puts a backup there, or another server saves into this directory.
        File.WriteAllBytes(Dump, bytes);
        Assert.Contains("another program has written", _line.Ask("SAVE"), StringComparison.Ordinal);
        Assert.Equal(bytes, File.ReadAllBytes(Dump));
    }

    [Fact]
    public void AnExportLeavesTheRestOfTheDiskToWrites()
    {
        Tmpfs.Mount(_elsewhere.Path, "64m");
        try
        {
            using var node = _line.Start("--dir", _elsewhere.Path, "--wal-segment-size", "4mb");
            Run("SET k v", "SAVE");
            var bytes = File.ReadAllBytes(_elsewhere.Sub("dump.rdb"));

            // The store keeps no zeros of these values, and the file would.
            Run([.. Enumerable.Range(0, 8).Select(static key => $"SETRANGE {key} 8000000 x")]);
            Assert.Matches("^-ERR the RDB file is not written: no space left.*must stay free", _line.Ask("SAVE"));
            Assert.Equal(bytes, File.ReadAllBytes(_elsewhere.Sub("dump.rdb")));
            Run("SET k w", "DEL 0 1 2 3 4 5 6", "SAVE");
        }
        finally
        {
            _ = Tool.Run("umount", ["-l", _elsewhere.Path]);
        }
    }

    [Fact]
    public void BgRewriteAofReplacesTheSingleFileOfAnOlderRedisInItsVersion()
    {
        var single = _line.Directory.Sub("appendonly.aof");
        File.WriteAllText(single, "*3\r\n$3\r\nSET\r\n$3\r\nold\r\n$1\r\n1\r\n");
        using (Start("--appendonly", "yes"))
        {
            Run("XADD s 1-1 f v", "XGROUP CREATE s g 0", "XREADGROUP GROUP g ann STREAMS s >");
            Assert.Equal("+Background append only file rewriting started", _line.Ask("BGREWRITEAOF"));
            Until(() => Field("aof_rewrite_in_progress") == "0");
            Assert.Equal(("ok", false), (Field("aof_last_bgrewrite_status"), File.Exists(Dump)));
        }

        Assert.StartsWith("REDIS0009", File.ReadAllText(single, Encoding.Latin1), StringComparison.Ordinal);
        var back = StartRedis(Oracle.Redis7, Volume, "--appendonly", "yes");
        Assert.Equal("\"1\"", Do(back, "GET old"));
        Assert.Contains("ann", Do(back, "XPENDING s g"), StringComparison.Ordinal);
    }

    [Fact]
    public void AnUnusedNodeWritesNoFileAndStillLoadsALaterOne()
    {
        using (var node = Start())
        {
            Assert.Equal(0, Terminate(node));
        }

        Assert.False(File.Exists(Dump));
        Stop(StartRedis(Oracle.Redis7, Volume), "SET k v", "SAVE");
        using var loaded = Start();
        Assert.Equal("\"v\"", _line.Ask("GET", "k"));
    }

    [Fact]
    public void EachMemberExportsAndNoneBeginsAClusterFromItsExport()
    {
        using RedisLine second = new(isRedis: false), third = new(isRedis: false);
        string[] join = ["--dir", ".", "--join", $"127.0.0.1:{_line.Port}"];
        using var leader = Start();
        using var lost = second.Start(join);
        using var follower = third.Start(join);
        Run("HSET h f 1", $"HPEXPIREAT h {Later} FIELDS 1 f");
        Assert.Equal("+OK", second.Ask("SAVE"));
        lost.Kill9();
        Array.ForEach(["lmdb", "wal", "identity", "identity.copy", "position", "dump.kvnode"], name => Directory.Move(second.Directory.Sub(name), _elsewhere.Sub(name)));

        // As on a new machine, to which somebody has copied the last backup.
        Array.ForEach(["redis-loaded", "redis-exported"], name => File.Delete(second.Directory.Sub(name)));
        using (var refused = second.Spawn("--bind", "127.0.0.1", "--port", $"{second.Port}", "--dir", "."))
        {
            Assert.Equal(ExitCodes.Usage, refused.WaitForExit(Patience));
            Assert.Matches($"is an export of a cluster in which this node was a member.*--join 127.0.0.1:({_line.Port}|{third.Port})", refused.ErrorText);
        }

        // A node at another address may load that backup.
        using (var staging = new RedisLine(isRedis: false))
        {
            File.Copy(second.Directory.Sub("dump.rdb"), staging.Directory.Sub("dump.rdb"));
            using var copy = staging.Start();
            Assert.Equal("\"1\"", staging.Ask("HGET", "h", "f"));
        }

        using var replaced = second.Start(join);
        Run("SET last 1");
        Assert.All([leader, follower, replaced], static member => Assert.Equal(0, Terminate(member)));
        foreach (var member in (RedisLine[])[_line, second, third])
        {
            var back = StartRedis(Oracle.Redis8, member.Directory.Path);
            Assert.Equal(("\"1\"", $"[:{Later}]"), (Do(back, "GET last"), Do(back, "HPEXPIRETIME h FIELDS 1 f")));
        }
    }

    [Fact]
    public void TheExportOfALostStoreLoadsOnceItsNoteIsDeleted()
    {
        using (var node = Start("--appendonly", "yes"))
        {
            Run("SET k v");
            Assert.Equal(0, Terminate(node));
        }

        Array.ForEach(["lmdb", "wal", "identity", "identity.copy"], name => Directory.Move(_line.Directory.Sub(name), _elsewhere.Sub(name)));
        File.Delete(Refusal("--appendonly", "yes").Split("from the export, delete '")[1].Split('\'')[0]);
        using var loaded = Start("--appendonly", "yes");
        Assert.Equal("\"v\"", _line.Ask("GET", "k"));
    }

    private static void Cut(string path, int bytes)
    {
        using var file = File.OpenWrite(path);
        file.SetLength(file.Length - bytes);
    }

    private static int Terminate(ChildProcess node)
    {
        node.Signal(Posix.SignalTerminate);
        return node.WaitForExit(Patience);
    }

    /// <returns>The last reply.</returns>
    private static string Stop(RedisProcess redis, params string[] commands)
    {
        var reply = Do(redis, commands);
        _ = Tool.RunOk("redis-cli", ["-p", $"{redis.Port}", "SHUTDOWN", "NOSAVE"]);
        return reply;
    }

    private RedisProcess StartRedis(Oracle oracle, string directory, params string[] flags) => _servers.Start(oracle, ["--dir", directory, .. flags]);

    private ChildProcess Start(params string[] flags) => _line.Start(["--dir", Volume, .. flags]);

    private string Refusal(params string[] flags)
    {
        using var refused = _line.Spawn(["--bind", "127.0.0.1", "--port", $"{_line.Port}", "--dir", Volume, .. flags]);
        Assert.Equal(ExitCodes.Usage, refused.WaitForExit(Patience));
        return refused.ErrorText;
    }

    private void Run(params string[] commands) =>
        Assert.All(commands, command => Assert.DoesNotMatch("^-", _line.Ask([.. command.Split(' ').Select(static word => (RespArgument)word)])));

    private string Field(string name)
    {
        using var client = new RespClient(_line.Port, Patience);
        return client.Call("INFO", "persistence").Text.Split($"\n{name}:")[1].Split('\r')[0];
    }

    private string Setting(string name)
    {
        using var client = new RespClient(_line.Port, Patience);
        return client.Call("CONFIG", "GET", name)[1].Text;
    }
}
