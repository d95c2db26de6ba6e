using System.Text;
using System.Text.RegularExpressions;
using KvNode.Conformance.Front;
using KvNode.Testing;
using static KvNode.Testing.HotKeyResult;

namespace KvNode.Conformance;

/// <summary>HOTKEYS at one node. The bytes of a key are exact, so they show that each command counts once.</summary>
public sealed partial class HotKeysTests : IClassFixture<NodeFixture>, IDisposable
{
    private const string Start = "HOTKEYS START METRICS 2 CPU NET COUNT 64";

    private readonly NodeFixture _fixture;
    private readonly RespClient _client;

    public HotKeysTests(NodeFixture fixture)
    {
        _fixture = fixture;
        _client = fixture.ConnectEmptied();
        _ = _client.Ask("HOTKEYS STOP; HOTKEYS RESET");
    }

    public void Dispose() => _client.Dispose();

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    public void RepliesAndErrorsAreThoseOfRedis(int protocol)
    {
        string[] starts =
        [
            "", "METRICS", "METRICS 1", "FOO 1 CPU", "METRICS 0 CPU", "METRICS 3 CPU NET CPU", "METRICS x CPU", "METRICS 2 CPU", "METRICS 1 FOO", "METRICS 2 CPU CPU",
            "METRICS 2 NET NET", "METRICS 2 CPU FOO", "METRICS 1 CPU NET", "metrics 1 net count 1", "METRICS 2 NET CPU", "METRICS 1 CPU COUNT", "METRICS 1 CPU COUNT 0",
            "METRICS 1 CPU COUNT 65", "METRICS 1 CPU DURATION 0", "METRICS 1 CPU DURATION 1000001", "METRICS 1 CPU SAMPLE 0", "METRICS 1 CPU SAMPLE 2147483648",
            "METRICS 1 CPU SLOTS 1 1", "METRICS 1 CPU SLOTS", "METRICS 1 CPU COUNT 1 COUNT 2 SAMPLE 1 SAMPLE 2 DURATION 1 DURATION 1000",
        ];
        string[] commands =
        [
            "HOTKEYS", "HOTKEYS FOO", "HOTKEYS GET x", "HOTKEYS STOP x", "HOTKEYS RESET x", "HOTKEYS GET", "HOTKEYS STOP", "HOTKEYS RESET",
            "COMMAND INFO hotkeys|start hotkeys|stop hotkeys|get hotkeys|reset hotkeys|help",
            .. starts.SelectMany(static start => (string[])[$"HOTKEYS START {start}".Trim(), "HOTKEYS GET", "HOTKEYS STOP", "HOTKEYS GET", "HOTKEYS RESET"]),
            "HOTKEYS START METRICS 1 NET", "HOTKEYS START METRICS 1 NET", "HOTKEYS START FOO", "HOTKEYS RESET",

            // Redis drops the remainder when it divides a command's bytes among its keys. These commands have none.
            "SET a 12345", "GET a", "PING", "MSET b 12345678 b 1", "EVAL return(redis.call('get','undeclared')) 1 e", "PUBLISH ch m", "SPUBLISH ch m", "BLPOP l 0.01",
            "WATCH w", "UNWATCH", "LPUSH a 1", "MGET f f g", "SORT s STORE s ASC", "OBJECT ENCODING o",
            "MULTI", "HOTKEYS STOP", "HOTKEYS GET", "EXEC", "HOTKEYS RESET", "HOTKEYS GET",
        ];
        using var redis = _fixture.Server(Oracle.Redis8).Connect();
        Assert.Equal(Run(redis), Run(_client));

        string[] Run(RespClient client)
        {
            _ = client.Ask($"HELLO {protocol}; FLUSHALL");
            return Array.ConvertAll(commands, command => $"{command}: {RawReply(client, command)}");
        }
    }

    [Fact]
    public void SlotsAreChosenAsInRedis()
    {
        using var servers = new RedisServers();
        using var shards = new ShardSet(2);
        using var redis = servers.StartCluster(masters: 2, oracle: Oracle.Redis8)[0].Connect();
        string[] slots = ["0", "x 1", "2 1", "2 1 1", "1 16384", "1 x", "1 12000", "1 1 SLOTS 1 2", "5 7 3300 1 2 3", "1 7 SAMPLE 2147483647"];
        string[] commands =
            [.. slots.SelectMany(static words => (string[])[$"HOTKEYS START METRICS 1 NET SLOTS {words}", "SET b 1", "SET c 1", "HOTKEYS STOP", "HOTKEYS GET"])];
        var node = shards.Data(0);
        Assert.Equal(Array.ConvertAll(commands, command => RawReply(redis, command)), Array.ConvertAll(commands, command => RawReply(node, command)));

        node.Expect("HOTKEYS START METRICS 1 NET", "+OK");
        Assert.Equal("[[:0, :8191]]", At(node).Map.Field("selected-slots")!.ToString());
    }

    [Fact]
    public void EachWayOfACommandCountsOnce()
    {
        var (item, script) = (new string('x', 1000), "return redis.call('incr', KEYS[1])");
        _ = _client.Call(["RPUSH", "chunked", .. Enumerable.Repeat<RespArgument>(item, 20_000)]);
        _ = _client.Call(["SADD", "slow", .. Enumerable.Range(0, 20_000).Select(static number => (RespArgument)number)]);
        _ = _client.Ask("RPUSH ready 1; ACL SETUSER app on nopass ~script* +@all");
        _client.Expect(Start, "+OK");
        var expected = new Dictionary<string, long>(StringComparer.Ordinal)
        {
            ["plain"] = Measure(_client, "SET", "plain", 1) + Measure(_client, "GET", "plain"),
            ["large"] = Measure(_client, "SET", "large", new byte[5 << 20]) + Measure(_client, "GET", "large"),
            ["chunked"] = Measure(_client, "LRANGE", "chunked", 0, -1),
            ["slow"] = Measure(_client, "SORT_RO", "slow"),
            ["ready"] = Measure(_client, "BLPOP", "ready", 0),
            ["reader"] = Measure(_client, "EVAL_RO", "return 1", 1, "reader") + Measure(_client, "EVAL_RO", "return 1", 1, "reader"),
            ["queue"] = MeasureWoken(["BLPOP", "queue", 0], ["RPUSH", "queue", "job"]),
            ["stream"] = MeasureWoken(["XREAD", "BLOCK", 0, "STREAMS", "stream", "0-0"], ["XADD", "stream", "1-1", "f", "v"]),
            ["pipeline"] = 500 * (RequestBytes("SET", "pipeline", 1) + RequestBytes("GET", "pipeline") + "+OK\r\n$1\r\n1\r\n".Length),
            ["multi"] = (3 * RequestBytes("GET", "multi")) + (2 * RequestBytes("SET", "multi", 1)) + (2 * "+OK\r\n".Length) + (3 * "$1\r\n1\r\n".Length),
        };
        _ = _client.Ask(string.Join("; ", Enumerable.Repeat("SET pipeline 1; GET pipeline", 500)));
        _ = _client.Ask("MULTI; SET multi 1; GET multi; EXEC; MULTI; GET multi; EXEC; MULTI; SET multi 1; CLIENT ID; GET multi; EXEC");
        using var app = _fixture.Node.Connect();
        app.Expect("AUTH app x", "+OK");
        expected["script"] = Measure(app, "EVAL", script, 1, "script") + Measure(_client, "EVAL", script, 1, "script");

        var result = At(_client);
        Assert.Equal(expected.Select(static pair => (pair.Key, pair.Value)).Order(), result.ByBytes.Order());
        Assert.Equal(expected.Keys.Order(StringComparer.Ordinal), result.ByTime.Select(static key => key.Key).Order(StringComparer.Ordinal));
        Assert.Equal(expected.Values.Sum(), result.Map.Field("net-bytes-all-commands-all-slots")!.Integer);
    }

    [Fact]
    public void NoReadIsLostWhileItsKeyExpires()
    {
        for (var i = 0; i < 20; i++)
        {
            // The last read of the loop finds the key expired.
            _client.Expect($"SET brief 1 PX 20; {Start}", "+OK +OK");
            var (bytes, isThere) = (0L, true);
            while (isThere)
            {
                var one = Measure(_client, "GET", "brief");
                isThere = one > RequestBytes("GET", "brief") + "$-1\r\n".Length;
                bytes += one;
            }

            // That read may have been repeated, after runs that have found the value.
            var (key, counted) = Assert.Single(At(_client).ByBytes);
            Assert.Equal("brief", key);
            Assert.True(counted >= bytes, $"{counted} of {bytes} bytes");
            Assert.Equal(0, (counted - bytes) % (RequestBytes("GET", "brief") + "$1\r\n1\r\n".Length));
            _client.Expect("HOTKEYS STOP", "+OK");
        }
    }

    [Fact]
    public void AWriteHasItsTimeAlsoIfItsBudgetEndsIt()
    {
        _client.Expect(Start, "+OK");
        _ = _client.Call("EVAL", "for i = 1, 100000 do redis.call('sadd', KEYS[1], i) end", 1, "script");
        using var limited = _fixture.Node.Connect();
        limited.Expect("ACL SETUSER limited on nopass ~* +@all work-budget=1; AUTH limited x", "+OK +OK");
        Assert.Contains("budget", limited.Text("SUNIONSTORE", "refused", "script"), StringComparison.Ordinal);
        var byTime = At(_client).ByTime;
        Assert.Equal(["script", "refused"], byTime.Select(static key => key.Key));
        Assert.InRange(byTime[0].Amount, 1000, long.MaxValue);
    }

    [Fact]
    public void ARecordingEndsByItsDurationAndThenCountsNothing()
    {
        _client.Expect("HOTKEYS START METRICS 1 NET DURATION 1", "+OK");
        RedisServers.Until(() => _client.Call("INFO", "hotkeys").Text.Contains("hotkeys-tracking-active:0", StringComparison.Ordinal));
        _client.Expect("SET late 1", "+OK");
        var result = At(_client);
        Assert.Equal((false, 1000), (result.IsActive, result.Map.Field("collection-duration-ms")!.Integer));
        Assert.Empty(result.ByBytes);

        _client.Expect("HOTKEYS START METRICS 1 NET", "+OK");
        Assert.Contains("hotkeys-tracking-active:1", _client.Call("INFO", "hotkeys").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void ASampleHasItsShareOfTheCommands()
    {
        _client.Expect("HOTKEYS START METRICS 1 NET SAMPLE 10", "+OK");
        _ = _client.Ask(string.Join("; ", Enumerable.Repeat("GET a", 10_000)));
        var (result, bytes) = (At(_client), RequestBytes("GET", "a") + "$-1\r\n".Length);
        Assert.Equal(10_000 * bytes, result.Map.Field("net-bytes-all-commands-all-slots")!.Integer);
        Assert.InRange(result.ByBytes.Single().Amount / bytes, 700, 1300);
    }

    [Fact]
    public void RedisCliWithoutLfuLeadsToTheCommand()
    {
        _client.Expect("SET a 1", "+OK");
        using var redis = _fixture.Server(Oracle.Redis8).Connect();
        redis.Expect("SET a 1", "+OK");
        var error = _client.Call("OBJECT", "FREQ", "a").Text;
        Assert.StartsWith(redis.Call("OBJECT", "FREQ", "a").Text, error, StringComparison.Ordinal);
        _client.Expect(error.Split("send ")[1].Split(',')[0], "+OK");

        // A script could store the text, so it stays as the log's level has it.
        Assert.DoesNotContain("HOTKEYS", _client.Text("EVAL", "return redis.pcall('object', 'freq', 'a')", 0), StringComparison.Ordinal);
    }

    /// <summary>Times differ between two servers.</summary>
    [GeneratedRegex(@"(?<=-(us|ms)\r\n:)\d+", RegexOptions.ExplicitCapture)]
    private static partial Regex Time();

    private static string RawReply(RespClient client, string command)
    {
        _ = client.Post(command);
        return Time().Replace(Encoding.Latin1.GetString(client.ReadRaw()), "");
    }

    private long MeasureWoken(RespArgument[] blocking, RespArgument[] write)
    {
        using var blocked = _fixture.Node.Connect();
        blocked.Send(blocking);
        blocked.Flush();
        _client.UntilCount("blocked_clients", 1);
        return Measure(_client, write) + RequestBytes(blocking) + blocked.ReadRaw().Length;
    }
}
