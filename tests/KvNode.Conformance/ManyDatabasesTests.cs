using System.Net;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary><c>--databases</c>, beside a Redis that has as many.</summary>
public sealed class ManyDatabasesTests : IDisposable
{
    private static readonly string[] Flag = ["--databases", "300"];

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("databases");
    private NodeProcess? _started;

    private NodeProcess Node => _started ??= NodeProcess.Start(_directory.Sub("data"), Flag);

    public void Dispose()
    {
        _servers.Dispose();
        _started?.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void CommandsAnswerAsInRedis()
    {
        const string Commands = "SET zero 0; SELECT 20; SET a 1; FLUSHDB; DBSIZE; SELECT 0; GET zero; CONFIG GET databases; CONFIG SET databases 400; SELECT 300; "
            + "COPY zero c DB 256; MOVE zero 299; MOVE c 300; SWAPDB 0 300; SWAPDB 299 32; SELECT 32; KEYS *; RANDOMKEY; SCAN 0; SWAPDB 32 1; DBSIZE; "
            + "SELECT 256; WATCH c; SELECT 0; SET c other; MULTI; SELECT 256; APPEND c x; SELECT 300; GET c; EXEC; WATCH n; SET n 1; DEL n; MULTI; SET n 2; EXEC; "
            + "EVAL redis.call('SELECT',288)return(redis.call('SADD','s','m')) 0; EVAL return(redis.pcall('SELECT',300)) 0; SELECT 288; SUNIONSTORE t s; DBSIZE; "
            + "SELECT 32; DBSIZE; FLUSHALL; SELECT 288; DBSIZE";
        using var redis = _servers.Start(Oracle.Redis8, Flag).Connect(Patience);
        using var client = Node.Connect(Patience);
        Assert.All(Commands.Split("; "), command => Assert.Equal(Ask(redis, command), Ask(client, command)));
    }

    [Fact]
    public void WaitingClientsEventsAndFeedsKnowTheirDatabase()
    {
        using var client = Node.Connect(Patience);
        using var waiting = Node.Connect(Patience);
        using var listening = Node.Connect(Patience);
        _ = Ask(listening, "CONFIG SET notify-keyspace-events Ex; PSUBSCRIBE __keyevent@*");
        _ = Ask(waiting, "SELECT 257");
        waiting.Send("BLPOP", "q", "0");
        waiting.Flush();
        Until(() => client.Text("INFO", "clients").Contains("blocked_clients:1", StringComparison.Ordinal));
        Run(Node.Port, "SELECT 257; FEED CREATE f p:; SET p:a 1; SELECT 1; SET p:b 1; RPUSH q wrong; SELECT 257; RPUSH q right; SET e 1 PX 1");
        Assert.Equal("right", waiting.Read()[1].Text);
        Assert.Equal("__keyevent@257__:expired", listening.Read()[2].Text);
        Assert.Matches("^(?!.*p:b).*p:a", Ask(client, "SELECT 257; XRANGE f - +"));
        Assert.Contains("db257:keys=2,", client.Text("INFO", "keyspace"), StringComparison.Ordinal);
    }

    [Fact]
    public void KeysPassThroughReplicationASnapshotAndARestore()
    {
        var source = _servers.Start(Oracle.Redis8, Flag);
        Fill(source.Port, "first");
        Run(Node.Port, $"SELECT 77; SET replaced 1; REPLICAOF 127.0.0.1 {source.Port}");
        using var client = Node.Connect(Patience);
        Until(() => client.Text("EXISTS", "first") == ":1");
        var replica = _servers.Start(Oracle.Redis8, [.. Flag, "--replicaof", "127.0.0.1", $"{Node.Port}"]);
        WaitForLink(replica);
        Fill(source.Port, "second");
        Run(source.Port, "SWAPDB 20 298; SET last 1");
        Until(replica, "EXISTS last", ":1");
        Until(() => Do(replica, "SELECT 299", "HPEXPIRETIME second FIELDS 1 f").Contains(Far, StringComparison.Ordinal));
        _ = Program(0, "compare", Address(source), Address(replica));

        _ = Program(0, "backup", $"127.0.0.1:{Node.Port}", _directory.Sub("state.bin"));
        _ = Program(0, "restore", _directory.Sub("state.bin"), "--data", _directory.Sub("restored"));
        using var restored = NodeProcess.Start(_directory.Sub("restored"));
        using var member = NodeProcess.Start(_directory.Sub("member"), "--join", $"127.0.0.1:{restored.Port}");
        Until(() =>
        {
            using var joined = member.Connect(Patience);
            return joined.Text("EXISTS", "last") == ":1";
        });
        _ = Program(0, "compare", Address(source), $"127.0.0.1:{member.Port}");

        var commands = Tool.RunOk(Repository.NodeBinary, ["--parse-snapshot", _directory.Sub("state.bin")]);
        Assert.Contains("--databases 300", commands.Errors, StringComparison.Ordinal);
        _ = Do(replica, "REPLICAOF NO ONE", "FLUSHALL");
        _ = Tool.RunOk("redis-cli", ["-p", $"{replica.Port}", "--pipe"], commands.Output);
        _ = Program(0, "compare", Address(source), Address(replica));
    }

    [Fact]
    public void ARestartWithFewerKeepsAllAndKeysStillMove()
    {
        var redis = _servers.Start(Oracle.Redis8, Flag);
        Fill(redis.Port, "k");
        _ = Program(0, "sync", Address(redis), $"127.0.0.1:{Node.Port}", "--once");
        Run(Node.Port, "SELECT 290; SLOTSINFO");
        Assert.Equal(0, Node.Terminate());
        using var again = NodeProcess.Start(_directory.Sub("data"), "--databases", "20");
        _ = Program(0, "compare", Address(redis), $"127.0.0.1:{again.Port}");
        using var client = again.Connect(Patience);
        _ = Ask(client, "SELECT 290; SET moved 1");
        Assert.Equal(1, client.Call("SLOTSINFO").Count);
        Assert.Equal(":0", Ask(client, $"MIGRATE 127.0.0.1 {redis.Port} moved 291 60000; DBSIZE"));
        Assert.Equal(":1", Do(redis, "SELECT 291", "EXISTS moved"));
    }

    [Theory]
    [InlineData("16", HttpStatusCode.ServiceUnavailable)]
    [InlineData("21", HttpStatusCode.OK)]
    public async Task TheDatabaseOfHttpMustExist(string databases, HttpStatusCode status)
    {
        var (port, cancellation) = (Ports.Free(), TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(_directory.Sub("http.json"), """{"database": 20}""", cancellation);
        using var node = NodeProcess.Start(_directory.Sub("http"), "--databases", databases, "--http", $"127.0.0.1:{port}", "--http-config", _directory.Sub("http.json"));
        _ = node.LogWith($"127.0.0.1:{port}");
        using var http = new HttpClient();
        using var answer = await http.GetAsync(new Uri($"http://127.0.0.1:{port}/SET/k/v"), cancellation);
        using var client = node.Connect(Patience);
        Assert.Equal((status, status == HttpStatusCode.OK), (answer.StatusCode, client.Text("INFO", "keyspace").Contains("db20:keys=1", StringComparison.Ordinal)));
    }

    private static void Fill(int port, string key)
    {
        foreach (var database in (int[])[0, 16, 20, 32, 255, 256, 299])
        {
            Run(port, $"SELECT {database}; SET {key}:s {database} PXAT {Far}; HSET {key} f {database} g 2; HPEXPIREAT {key} {Far} FIELDS 1 f");
        }
    }

    /// <returns>The last reply.</returns>
    private static string Ask(RespClient client, string commands) =>
        Array.ConvertAll(commands.Split("; "), command => client.Text([.. command.Split(' ').Select(static word => (RespArgument)word)]))[^1];
}
