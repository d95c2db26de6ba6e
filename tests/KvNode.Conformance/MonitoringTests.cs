using System.Globalization;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Monitoring and libraries read the same from a node and from Redis 8.</summary>
public sealed partial class MonitoringTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    private const string User = "ACL SETUSER u reset on nopass ~k* &c* +@all -incr";

    public static TheoryData<string> Dialogs { get; } =
    [
        "MULTI; INCR s; LPUSH s a; SET a b; EXEC",
        "MULTI; INCR s; LLEN s; SELECT 99; EXEC",
        "MULTI; LLEN s; EXEC; MULTI; SET a; EXEC; EXEC; DISCARD; MULTI; MULTI; WATCH a; SAVE; EXEC",
        "SET a b foo; GET; NOPE; EVALSHA ffff 0; AUTH nobody x",
        "EVAL return(redis.call('lpush','s','a')) 0; EVAL return(redis.pcall('lpush','s','a')) 0; EVAL redis.pcall('llen','s')error('x') 0",
        "EVAL pcall(redis.call,'lpush','s','a') 0; EVAL redis.call('nope') 0; EVAL redis.pcall('get') 0; EVAL redis.call('save') 0",
        "EVAL return(redis.error_reply('MY\\32x')) 0; EVAL return{1,redis.error_reply('MY\\32x')} 0; EVAL return{redis.pcall('llen','s')} 0; EVAL return'\\n-' 0",
        "EVAL redis.call('get','s')redis.call('ping')redis.call('set','a','b','foo') 0; EVAL_RO redis.call('set','a','b') 0; EVAL_RO redis.call('llen','s') 0",
        "MULTI; EVAL redis.call('llen','s') 0; EXEC; MULTI; EVAL redis.call('llen','s') 0; SELECT 0; EXEC",
        "BLPOP s 0; BLPOP e 0.01; BLPOP e -1; RPUSH e 1 2; BLMOVE e s LEFT LEFT 0; BLPOP e 0; MULTI; BLPOP s 0; BLPOP e 0; EXEC",
        "XREAD BLOCK 10 STREAMS e $; XREAD BLOCK 10 STREAMS s $; XREADGROUP GROUP g c BLOCK 10 STREAMS e >",
        "AUTH u x; EVAL redis.call('incr','k') 0; EVAL redis.pcall('get','z') 0; EVAL_RO redis.pcall('get','z') 0; GET z; MULTI; INCR k; EXEC",
    ];

    [Theory]
    [MemberData(nameof(Dialogs))]
    public void CallsAndErrorsAreCounted(string dialog) => AssertSame(connect =>
    {
        using RespClient admin = connect(), client = connect();
        _ = Run(admin, $"FLUSHALL; SET s x; {User}; CONFIG RESETSTAT");
        Array.ForEach(dialog.Split("; "), command => Run(client, command));
        return Counters(admin);
    });

    [Fact]
    public void AWaitIsOneCall() => AssertSame(connect =>
    {
        using RespClient admin = connect(), client = connect();
        var id = client.Call("CLIENT", "ID").Integer;
        _ = Run(admin, "FLUSHALL; SET s x; CONFIG RESETSTAT");
        foreach (var (wait, end) in ((string, string)[])
            [("BLPOP e 0", "RPUSH e 1"), ("BLMOVE e s LEFT LEFT 0", "RPUSH e 1"), ("XREAD BLOCK 0 STREAMS x $", "XADD x * a 1"), ("BRPOP f 0", $"CLIENT UNBLOCK {id} ERROR")])
        {
            Block(admin, client, wait, blocked: 1);
            _ = Run(admin, end);
            _ = client.Read();
        }

        // Redis counts the error for CLIENT UNBLOCK too.
        return Counters(admin).Where(static line => !line.StartsWith("cmdstat_client", StringComparison.Ordinal));
    });

    [Fact]
    public void MonitorShowsTheCommandsOfScriptsInTheirPlace() => AssertSame(connect =>
    {
        using RespClient monitor = connect(), client = connect();
        _ = client.Call("FUNCTION", "LOAD", "REPLACE", "#!lua name=l\nredis.register_function('f', function() return redis.call('get', 'a') end)");
        _ = Run(monitor, "FLUSHALL; MONITOR");
        _ = Run(client, "EVAL redis.call('select',1)redis.call('set','a',1)redis.pcall('lpush','a',1)redis.pcall('get')redis.pcall('nope') 0; FCALL f 0; "
            + "EVAL_RO redis.call('get','b') 0; GET c; MULTI; SET a 1; EVAL redis.call('get','a') 0; GET b; EXEC; MULTI; SET d 1; DISCARD; "
            + "MULTI; EVAL_RO redis.call('get','e') 0; EXEC; MULTI; INCR n; PING; EXEC; WATCH w; SET w 1; MULTI; GET w; EXEC; ECHO end");
        var lines = new List<string>();
        while (lines is [] || !lines[^1].Contains("ECHO", StringComparison.Ordinal))
        {
            lines.Add(TimeOrPort().Replace(monitor.Read().Text, ""));
        }

        return lines;
    });

    [Fact]
    public void TheAclLogHasTheRefusalsOfScripts() => AssertSame(connect =>
    {
        using RespClient admin = connect(), client = connect();
        _ = Run(admin, $"{User}; ACL LOG RESET");
        var before = Denials(admin);
        var replies = Run(client, "AUTH u x; EVAL redis.call('incr','k') 0; EVAL redis.pcall('get','z') 0; EVAL redis.pcall('publish','z',1) 0");

        // In one pipeline, the gate would refuse GET before the scripts run.
        var later = Run(client, "GET z; EVAL_RO redis.pcall('get','z') 0; MULTI; EVAL redis.pcall('get','y') 0; EXEC; EVAL redis.acl_check_cmd('get','q') 0");
        List<string> lines = [.. replies, .. later, .. Entries(admin), .. Denials(admin).Zip(before, static (now, then) => $"{now - then}")];
        _ = Run(admin, "CONFIG SET acllog-max-len 2");
        _ = Run(client, "GET v");
        lines.AddRange(Entries(admin));
        _ = Run(admin, "CONFIG SET acllog-max-len 0");
        _ = Run(client, "GET w");
        return [.. lines, .. Run(admin, "ACL LOG; CONFIG SET acllog-max-len 128")];
    });

    [Theory]
    [InlineData("LRANGE a 0 -1; LRANGE b 0 -1; LRANGE c 0 -1; LRANGE d 0 -1", true)]
    [InlineData("LRANGE d 0 -1", false)]
    [InlineData("LPOP d", true)]
    [InlineData("LPOP b", false)]
    [InlineData("KEYS *", true)]
    [InlineData("MULTI; LLEN d; EXEC", true)]
    [InlineData("EVAL return(redis.call('llen',KEYS[1])) 1 d", true)]
    public void AChainOfMovesRunsThroughBeforeTheNextCommand(string next, bool isPipelined) => AssertSame(connect =>
    {
        using RespClient client = connect(), first = connect(), second = connect(), third = connect(), other = connect();
        _ = Run(client, "FLUSHALL");
        Block(client, second, "BRPOPLPUSH b c 0", blocked: 1);
        Block(client, first, "BLMOVE a b LEFT RIGHT 0", blocked: 2);
        Block(client, third, "BLMOVE c d LEFT RIGHT 0", blocked: 3);
        string[] replies = isPipelined ? Run(client, $"RPUSH a x; {next}") : [.. Run(client, "RPUSH a x"), .. Run(other, next)];
        return [.. replies, first.Read().Text, second.Read().Text, third.Read().Text];
    });

    [Theory]
    [InlineData("BLMOVE b a LEFT RIGHT 0")]
    [InlineData("BLPOP b 0")]
    public void AChainMayEndAtItsStartOrInAPop(string last) => AssertSame(connect =>
    {
        using RespClient client = connect(), first = connect(), second = connect();
        _ = Run(client, "FLUSHALL");
        Block(client, first, "BLMOVE a b LEFT RIGHT 0", blocked: 1);
        Block(client, second, last, blocked: 2);
        return [.. Run(client, "RPUSH a x; LLEN b; LLEN a"), first.Read().ToString(), second.Read().ToString()];
    });

    [Fact]
    public void LatencyStatisticsFollowTheirSettings() => AssertSame(connect =>
    {
        const string Name = "latency-tracking-info-percentiles";
        using var client = connect();
        var lines = new List<string>();
        foreach (var value in (string[])["1 50.50 100 0", "101", "-1", "a", "1  2", "nan", "1e1", "99.123456789", "", "50 99 99.9"])
        {
            lines.AddRange([client.Text("CONFIG", "SET", Name, value), .. Run(client, $"CONFIG GET {Name}"), Latency()]);
        }

        lines.AddRange([.. Run(client, "CONFIG SET latency-tracking no; CONFIG RESETSTAT"), Latency()]);
        return [.. lines, .. Run(client, "CONFIG SET latency-tracking yes; CONFIG SET acllog-max-len -1; CONFIG SET tracking-table-max-keys x")];

        string Latency()
        {
            // A node times a fast command once in 64 calls.
            _ = Run(client, string.Join("; ", Enumerable.Repeat("STRLEN a", 65)));
            var line = Array.Find(client.Call("INFO", "latencystats").Text.Split("\r\n"), static line => line.Contains("_strlen:", StringComparison.Ordinal));
            return Measured().Replace(line ?? "none", "");
        }
    });

    [Fact]
    public void TheTrackingTableFollowsItsSetting() => AssertSame(connect =>
    {
        using RespClient admin = connect(), client = connect(), listener = connect();
        var id = listener.Call("CLIENT", "ID").Integer;
        _ = Run(listener, "SUBSCRIBE __redis__:invalidate");
        _ = Run(admin, "CONFIG SET tracking-table-max-keys 0");
        _ = Run(client, $"CLIENT TRACKING ON REDIRECT {id}; MGET a b c d e; PING");
        _ = Run(admin, "CONFIG SET tracking-table-max-keys 3");
        _ = Run(client, "GET f");
        var told = Enumerable.Range(0, 3).Select(_ => listener.Read()[1].Text).ToArray();
        RedisServers.Until(() => admin.Call("INFO").Text.Contains("tracking_total_keys:3\r", StringComparison.Ordinal));
        return [.. told, .. Run(admin, "CONFIG GET tracking-table-max-keys; CONFIG SET tracking-table-max-keys 1000000")];
    });

    [Fact]
    public void RedisCliFindsTheHotKey()
    {
        AssertSame(connect =>
        {
            using var client = connect();
            return Run(client, "FLUSHALL; SET a 1; CONFIG SET maxmemory-policy allkeys-lfu; OBJECT FREQ none");
        });
        using var client = fixture.Node.Connect();
        _ = Run(client, "MSET cold 1 hot 1 other 1; " + string.Join("; ", Enumerable.Repeat("GET hot", 1000)));
        var report = Tool.RunOk("redis-cli", ["-p", $"{fixture.Node.Port}", "--hotkeys"]).Text;
        Assert.Contains("hot", Array.Find(report.Split('\n'), static line => line.StartsWith("hot key found", StringComparison.Ordinal))![10..], StringComparison.Ordinal);
        var replies = Run(client, "EVAL return(redis.call('object','freq','hot')) 0; CONFIG SET maxmemory-policy noeviction");
        Assert.StartsWith("-ERR OBJECT FREQ is not allowed from script", replies[0], StringComparison.Ordinal);
    }

    [GeneratedRegex(@"^\S+ |:\d+(?=\])")]
    private static partial Regex TimeOrPort();

    [GeneratedRegex(@"usec=\d+,usec_per_call=[\d.]+,|=\d+\.\d{3}")]
    private static partial Regex Measured();

    /// <summary>Sends the commands as one pipeline.</summary>
    private static string[] Run(RespClient client, string commands) => [.. Enumerable.Range(0, Send(client, commands)).Select(_ => client.Read().ToString())];

    private static int Send(RespClient client, string commands)
    {
        var all = commands.Split("; ");
        Array.ForEach(all, command => client.Send([.. command.Split(' ').Select(static word => (RespArgument)word)]));
        client.Flush();
        return all.Length;
    }

    private static void Block(RespClient admin, RespClient client, string command, int blocked)
    {
        _ = Send(client, command);
        RedisServers.Until(() => admin.Call("INFO", "clients").Text.Contains($"blocked_clients:{blocked}\r", StringComparison.Ordinal));
    }

    private static IEnumerable<string> Counters(RespClient admin) => admin.Call("INFO", "commandstats", "errorstats", "stats").Text.Split("\r\n")
        .Where(static line => line.Split(':', '|')[0] is not ("cmdstat_info" or "cmdstat_config")
            && Array.Exists(["cmdstat_", "errorstat_", "total_error_replies"], start => line.StartsWith(start, StringComparison.Ordinal)))
        .Select(static line => Measured().Replace(line, "").Split(",slowlog")[0]).Order(StringComparer.Ordinal);

    private static long[] Denials(RespClient admin) => Array.ConvertAll(["auth", "cmd", "key", "channel"], reason =>
        long.Parse(admin.Call("INFO", "stats").Text.Split($"acl_access_denied_{reason}:")[1].Split('\r')[0], CultureInfo.InvariantCulture));

    private static IEnumerable<string> Entries(RespClient admin)
    {
        var entries = admin.Call("ACL", "LOG").Items!;
        var firstId = entries.Min(static entry => entry.Field("entry-id")!.Integer);
        Assert.All(entries, static entry => Assert.InRange(entry.Field("timestamp-created")!.Integer, 1L << 40, entry.Field("timestamp-last-updated")!.Integer));
        return entries.Select(entry => $"{entry.Field("entry-id")!.Integer - firstId} "
            + string.Join(' ', entry.Texts().Where(static (_, at) => at < 10 || at % 2 == 0)));
    }

    private void AssertSame(Func<Func<RespClient>, IEnumerable<string>> observe)
    {
        var redis = fixture.Server(Oracle.Redis8);
        var expected = string.Join('\n', observe(() => redis.Connect()));
        var actual = string.Join('\n', observe(() => fixture.Node.Connect()));
        Assert.True(expected == actual, $"Redis:\n{expected}\nKvNode:\n{actual}");
    }
}
