using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>The port of <c>--sentinel-addr</c>, beside a real Sentinel that watches the same node.</summary>
public sealed class SentinelPortTests(SentinelPortTests.Pair pair) : IClassFixture<SentinelPortTests.Pair>
{
    private const string Password = "secret";

    public static TheoryData<string> Questions { get; } =
    [
        "PING", "ROLE", "AUTH default any", "CLIENT SETNAME a", "CLIENT SETINFO LIB-NAME a", "CLIENT GETNAME", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster",
        "SENTINEL GET-PRIMARY-ADDR-BY-NAME mymaster", "SENTINEL REPLICAS mymaster", "SENTINEL SLAVES mymaster", "SENTINEL SENTINELS mymaster",
        "SENTINEL CKQUORUM mymaster", "SENTINEL PENDING-SCRIPTS", "SENTINEL IS-PRIMARY-DOWN-BY-ADDR 127.0.0.1 1 0 *", "SENTINEL IS-MASTER-DOWN-BY-ADDR a b 0 *",
        "SENTINEL CONFIG GET nothing", "SENTINEL MASTER", "SUBSCRIBE +switch-master", "PSUBSCRIBE *", "UNSUBSCRIBE", "GET key", "SELECT 0", "CONFIG GET *",
    ];

    [Theory]
    [MemberData(nameof(Questions))]
    public void TheAnswerIsThatOfASentinel(string question)
    {
        var real = pair.RealPort;
        Assert.All([2, 3], protocol => Assert.Equal(Ask(real, question, protocol).ToString(), Ask(pair.Port, question, protocol).ToString()));
    }

    [Theory]
    [InlineData("SENTINEL MASTERS")]
    [InlineData("SENTINEL PRIMARIES")]
    [InlineData("SENTINEL MASTER mymaster")]
    [InlineData("SENTINEL PRIMARY mymaster")]
    [InlineData("HELLO")]
    public void ADescriptionHasTheFieldsOfASentinel(string question)
    {
        var real = pair.RealPort;
        Assert.All([2, 3], protocol => Assert.Equal(Describe(Ask(real, question, protocol)), Describe(Ask(pair.Port, question, protocol))));

        static string Describe(RespValue reply) => reply.Count == 1 ? Describe(reply[0]) : reply.Type + string.Join(' ', reply.Texts().Chunk(2)
            .Select(static field => field[0] is "name" or "ip" or "port" or "flags" or "quorum" or "num-slaves" or "num-other-sentinels" or "mode" ? $"{field[0]}={field[1]}" : field[0]));
    }

    [Fact]
    public void InfoIsThatOfASentinelAndSaysNothingOfTheData()
    {
        var (real, own) = (Ask(pair.RealPort, "INFO sentinel").Text.Split("\r\n"), Ask(pair.Port, "INFO everything").Text.Split("\r\n"));

        // A Sentinel on a busy machine goes into TILT mode.
        Assert.Empty(real.Where(static line => !line.Contains("tilt", StringComparison.Ordinal)).Except(own));
        Assert.Equal(["# Server", "# Sentinel"], own.Where(static line => line.StartsWith('#')));
        Assert.Empty(((string[])["redis_mode:sentinel", $"tcp_port:{pair.Port}"]).Except(own));
    }

    [Fact]
    public void NoOtherCommandRunsThereNotEvenAfterALogin()
    {
        using var data = pair.Connect();
        using var client = new RespClient(pair.Port);
        Assert.Equal("+OK", client.Text("AUTH", Password));
        string[] own = ["auth", "client", "hello", "info", "ping", "psubscribe", "punsubscribe", "quit", "role", "sentinel", "subscribe", "unsubscribe"];
        Assert.All(
            data.Call("COMMAND", "LIST").Texts().Where(name => !name.Contains('|', StringComparison.Ordinal) && !own.Contains(name)),
            name => Assert.Contains("unknown command", client.Text(name, "key"), StringComparison.Ordinal));
        Assert.All(["LIST", "KILL", "PAUSE", "TRACKING"], name => Assert.StartsWith("-ERR unknown subcommand", client.Text("CLIENT", name, "1"), StringComparison.Ordinal));
        Assert.StartsWith("-ERR The Sentinel port changes nothing", client.Text("SENTINEL", "MONITOR", "a", "127.0.0.1", $"{pair.Node.Port}", "1"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR The Sentinel port changes nothing", client.Text("SENTINEL", "REMOVE", "a"), StringComparison.Ordinal);
        Assert.StartsWith("-NOAUTH", Ask(pair.Node.Port, "SENTINEL MASTERS").ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void ItsSubscribersHearNothingOfTheData()
    {
        using var data = pair.Connect();
        using var client = new RespClient(pair.Port);
        var id = client.Call("CLIENT", "ID").Text;
        _ = client.Call("PSUBSCRIBE", "*");
        Assert.Equal(":0", data.Text("PUBLISH", "+switch-master", "forged"));
        Assert.StartsWith("-ERR The client ID you want redirect to", data.Text("CLIENT", "TRACKING", "ON", "REDIRECT", id), StringComparison.Ordinal);
        Assert.Equal("pong", client.Call("PING")[0].Text);
    }

    [Fact]
    public void NoNodeJoinsThere()
    {
        using var directory = new TempDirectory("sentinel-join");
        using var joiner = NodeProcess.Spawn(new NodeOptions { DataDirectory = directory.Sub("data"), Arguments = ["--join", $"127.0.0.1:{pair.Port}"] }, Ports.Free());
        _ = pair.Node.LogWith("has come to the Sentinel port");
        Assert.Equal(0, Ask(pair.Port, "SENTINEL REPLICAS mymaster").Count);
    }

    [Fact]
    public void ItsSubscribersStayWhileNobodyLeads()
    {
        using var directory = new TempDirectory("sentinel-outage");
        var port = Ports.Free();
        using var leader = NodeProcess.Start(directory.Sub("one"));
        using var node = NodeProcess.Start(directory.Sub("two"), "--join", $"127.0.0.1:{leader.Port}", "--leader-wait", "500", "--sentinel-addr", $"127.0.0.1:{port}");
        _ = node.LogWith("is a voter of cluster");
        Until(() => Ask(node.Port, "SENTINEL CKQUORUM mymaster").Text.StartsWith("OK 2", StringComparison.Ordinal));
        _ = node.LogWith("Listening for Sentinel's clients");
        using RespClient ofSentinel = new(port, Patience), ofData = node.Connect(Patience);
        _ = ofSentinel.Call("SUBSCRIBE", "+switch-master");
        _ = ofData.Call("SUBSCRIBE", "news");
        leader.Kill9();
        _ = ofData.ReadToEnd();
        Assert.Contains("status=odown", Ask(port, "INFO").Text, StringComparison.Ordinal);
        ofSentinel.Send("SUBSCRIBE", "-sdown");
        ofSentinel.Flush();

        // A busy machine may have had an election before.
        Until(() => ofSentinel.Read()[0].Text == "subscribe");
    }

    [Fact]
    public void MonitorAddsANameThatARestartKeeps()
    {
        using var directory = new TempDirectory("sentinel-names");
        using var node = NodeProcess.Start(directory.Sub("data"), "--sentinel-name", "a", "--sentinel-name", "b");
        string Do(string command) => Ask(node.Port, $"SENTINEL {command}").ToString();
        Assert.All(["orders", "orders", "mymaster", "gone"], name => Assert.Equal("+OK", Do($"MONITOR {name} 127.0.0.1 {node.Port} 2")));
        Assert.Equal("+OK", Do($"MONITOR carts localhost {node.Port} 2"));
        Assert.Equal("+OK", Do("REMOVE gone"));
        var real = pair.RealPort;
        Assert.All(
            ["MONITOR x 127.0.0.1 1 0", "MONITOR x 127.0.0.1 y 1", "MONITOR x 127.0.0.1 1 y", "MONITOR x 127.0.0.1 70000 1", "REMOVE gone"],
            command => Assert.Equal(Ask(real, $"SENTINEL {command}").ToString(), Do(command)));
        Assert.All(["127.0.0.1 1", $"127.0.0.2 {node.Port}"], address => Assert.Contains("is no member's", Do($"MONITOR x {address} 1"), StringComparison.Ordinal));
        Assert.Contains("--sentinel-name", Do("REMOVE a"), StringComparison.Ordinal);
        Assert.Contains("cannot be removed", Do("REMOVE mymaster"), StringComparison.Ordinal);
        Assert.Equal(0, node.Terminate());

        using var again = node.Restart();
        string[] Names() => [.. Ask(again.Port, "SENTINEL MASTERS").Items!.Select(static master => master[1].Text)];
        Assert.Equal(["mymaster", "a", "b", "carts", "orders"], Names());
        var replies = Enumerable.Range(0, 63).Select(i => Ask(again.Port, $"SENTINEL MONITOR n{i} 127.0.0.1 {again.Port} 1").ToString()).ToArray();
        Assert.Equal("-ERR The cluster has 64 names already. SENTINEL REMOVE removes one", Assert.Single(replies, static reply => reply != "+OK"));
    }

    private static RespValue Ask(int port, string command, int protocol = 2)
    {
        using var client = new RespClient(port, Patience);
        _ = client.Call("HELLO", $"{protocol}");
        return client.Call([.. command.Split(' ').Select(static word => (RespArgument)word)]);
    }

    /// <summary>A node with a password, and Valkey's Sentinel, which knows Redis's spellings too.</summary>
    public sealed class Pair : IDisposable
    {
        private readonly TempDirectory _directory = new("sentinel-port");
        private readonly int _realPort = Ports.Free();
        private ChildProcess? _real;

        public Pair()
        {
            Node = NodeProcess.Start(_directory.Sub("data"), "--sentinel-addr", $"127.0.0.1:{Port}");
            _ = Node.LogWith("Listening for Sentinel's clients");
            _ = Ask(Node.Port, $"CONFIG SET requirepass {Password}");
        }

        public NodeProcess Node { get; }

        public int Port { get; } = Ports.Free();

        /// <summary>Starts the Sentinel at its first use. Skips the test when it is not installed, which <c>Assert.All</c> would take for a failure.</summary>
        public int RealPort
        {
            get
            {
                _real ??= StartReal();
                Until(() => _real.OutputText.Contains("+monitor", StringComparison.Ordinal), () => _real.OutputText);
                Until(() => Ask(_realPort, "SENTINEL MASTER mymaster").Field("flags")?.Text == "master");
                return _realPort;
            }
        }

        public RespClient Connect()
        {
            var client = Node.Connect(Patience);
            Assert.Equal("+OK", client.Text("AUTH", Password));
            return client;
        }

        public void Dispose()
        {
            _real?.Dispose();
            Node.Dispose();
            _directory.Dispose();
        }

        private ChildProcess StartReal()
        {
            var file = _directory.Sub("sentinel.conf");
            File.WriteAllText(
                file,
                $"port {_realPort}\nbind 127.0.0.1\ndir {_directory.Path}\nsentinel monitor mymaster 127.0.0.1 {Node.Port} 1\nsentinel auth-pass mymaster {Password}\n");
            return new ChildProcess(new ChildStart { Program = RedisProcess.ProgramOf(Oracle.Valkey9), Arguments = [file, "--sentinel"] });
        }
    }
}
