using System.Net;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>Users' text never becomes a part of the format that carries it. Headers count in every form that clients send.</summary>
public sealed class UsersTextTests(UsersTextTests.Fixture fixture) : IClassFixture<UsersTextTests.Fixture>, IDisposable
{
    private const string PowerShell = "User-Agent: Mozilla/5.0 (Linux; Debian GNU/Linux 12 (bookworm); ) PowerShell/7.4.6\r\n";
    private const string Firefox = "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0\r\n";
    private const string Local = "Host: localhost\r\n";
    private const string AnyToken = "Authorization: Bearer any\r\n";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly RespClient _client = fixture.Node.Node.Connect(Patience);
    private readonly HttpWire _wire = fixture.Node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _wire.Dispose();
    }

    [Theory]
    [InlineData("a\n\nevent: forged\ndata: b", "a\ndata: \ndata: event: forged\ndata: data: b")]
    [InlineData("a\nb\n c\n", "a\ndata: b\ndata:  c\ndata: ")]
    [InlineData("a\nmessage,other,forged", "a\ndata:message,other,forged")]
    public void AMessageIsOneServerSentEvent(string message, string expected)
    {
        _wire.Send("POST /subscribe/a+b.txt HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\nContent-Length: 2\r\n\r\n[]");
        Assert.Equal(200, _wire.Receive().Status);
        Assert.Equal("data: subscribe,a+b.txt,1\n\n", _wire.ReadChunk());
        _ = _client.Text("PUBLISH", "a+b.txt", message);
        Assert.Equal($"data: message,a+b.txt,{expected}\n\n", _wire.ReadChunk());
    }

    [Fact]
    public void AScriptsErrorIsOneNameInInfo()
    {
        Assert.Equal("+OK", _client.Text("CONFIG", "RESETSTAT"));
        foreach (var error in (string[])["Error: x", "Error# y", "a\u001cb\u00e9 c", new string('x', 100_000) + " y", new string('y', 31) + " y"])
        {
            Assert.True(_client.Call("EVAL", "return {err = ARGV[1]}", "0", error).IsError);
        }

        Assert.Equal(
            $"# Errorstats\r\nerrorstat_ERR:count=1\r\nerrorstat_Error_:count=2\r\nerrorstat_a_b__:count=1\r\nerrorstat_{new string('y', 31)}:count=1\r\n",
            _client.Call("INFO", "errorstats").Text);
    }

    [Fact]
    public void AReplicasNameIsOneValueInInfo()
    {
        using var replica = fixture.Node.Node.Connect(Patience);
        Assert.Equal("+OK", replica.Text("REPLCONF", "ip-address", "a,port=1\u001crole:x"));
        replica.Send("PSYNC", "?", "-1");
        replica.Flush();
        var info = "";
        Assert.True(SpinWait.SpinUntil(() => (info = _client.Call("INFO", "replication").Text).Contains("slave0:", StringComparison.Ordinal), Patience));
        Assert.Contains("slave0:ip=a_port_1 role:x,port=0,", info, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("CLIENT", "SETNAME")]
    [InlineData("CLIENT", "SETINFO", "LIB-NAME")]
    [InlineData("HELLO", "2", "SETNAME")]
    [InlineData("ACL", "SETUSER")]
    public void NamesThatWouldBreakClientListAreRefused(params string[] command) => Assert.All(
        (string[])["a b", "a\nb", "a\rb", "a\tb"], name => Assert.True(_client.Call([.. command.Select(static word => (RespArgument)word), name]).IsError));

    [Fact]
    public void AFileNameStaysWithinItsQuotes() => Assert.Equal(
        """attachment; filename="a\";x=\\" """.TrimEnd(), _wire.Get("/ECHO/x?filename=a\";x=\\").Headers["Content-Disposition"]);

    [Fact]
    public void ASourcesNameIsOneLabel()
    {
        try
        {
            // No resolver is asked for a name with an empty part.
            Assert.Equal("+OK", _client.Text("REPLICAOF", "a\"b\\..", "1"));
            Assert.Contains("""redisGunYu_input_sync_state{input="a\"b\\..:1",state="run"} 1""", AskSync("/prometheus"), StringComparison.Ordinal);
            Assert.Contains("""    - "a\u0022b\\..:1" """.TrimEnd(), AskSync("/syncer/config"), StringComparison.Ordinal);
        }
        finally
        {
            Assert.Equal("+OK", _client.Text("REPLICAOF", "NO", "ONE"));
        }
    }

    [Fact]
    public void TheClustersOwnSourceHasItsOffsets()
    {
        _ = Tool.Require("redis-server");
        using var redis = RedisProcess.TryStart("--repl-ping-replica-period", "3600")!;
        using var source = redis.Connect(Patience);
        try
        {
            Assert.Equal("+OK", _client.Text("REPLICAOF", "127.0.0.1", redis.Port));
            Assert.True(SpinWait.SpinUntil(() => _client.Call("INFO", "replication").Text.Contains("link_status:up", StringComparison.Ordinal), Patience));
            Assert.Equal("+OK", source.Text("SET", "k", "v"));
            var offset = Regex.Match(source.Call("INFO", "replication").Text, @"master_repl_offset:(?<n>\d+)", RegexOptions.ExplicitCapture).Groups["n"].Value;
            string[] lines =
            [
                .. ((string[])[$"input_offset {offset}", $"output_send_offset {offset}", "input_input_sync 2", "output_full_sync 100"])
                    .Select(line => $"\nredisGunYu_{line.Replace(" ", $"{{input=\"127.0.0.1:{redis.Port}\"}} ", StringComparison.Ordinal)}\n"),
            ];
            Assert.True(SpinWait.SpinUntil(() => lines.All(AskSync("/prometheus").Contains), Patience), AskSync("/prometheus"));
        }
        finally
        {
            Assert.Equal("+OK", _client.Text("REPLICAOF", "NO", "ONE"));
        }
    }

    [Theory]
    [InlineData("WebSocket")]
    [InlineData("WEBSOCKET")]
    [InlineData("other, websocket")]
    public void AnUpgradeCountsInAnyLetterCase(string upgrade) => Assert.Equal(101, _wire.Get(
        "/", $"Upgrade: {upgrade}\r\nConnection: keep-alive, Upgrade\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n").Status);

    [Theory]
    [InlineData(200, Local + PowerShell)]
    [InlineData(200, Local + "User-Agent: Mozilla/5.0 (Windows NT; Windows NT 10.0; en-US) WindowsPowerShell/5.1.19041.1\r\n")]
    [InlineData(200, Local + "User-Agent: Mozilla/4.0 (compatible; Win32; WinHttp.WinHttpRequest.5)\r\n")]
    [InlineData(200, Local + "User-Agent: Mozilla/5.0\r\n" + AnyToken)]
    [InlineData(200, "Host: kvnode.example\r\nContent-Length: 0\r\n" + PowerShell + AnyToken, "POST")]
    [InlineData(403, "Host: other.example\r\n" + PowerShell + AnyToken)]
    [InlineData(200, "Host: kvnode.example\r\nOrigin: https://app.example\r\n" + Firefox + AnyToken)]
    [InlineData(403, Local + Firefox)]
    [InlineData(403, Local + "User-Agent: Mozilla/5.0\r\n")]
    [InlineData(403, Local + "User-Agent: Mozilla/5.0 AppleWebKit/537.36 PowerShell/7.4\r\n")]
    [InlineData(403, Local + Firefox + "Authorization: Basic ZGVmYXVsdDp4\r\n")]
    [InlineData(403, Local + PowerShell + "Origin: https://other.example\r\n")]
    [InlineData(403, Local + PowerShell + "Referer: https://other.example/\r\n")]
    [InlineData(403, Local + PowerShell + "Sec-Fetch-Site: cross-site\r\n" + AnyToken)]
    [InlineData(403, "Host: other.example\r\n" + PowerShell)]
    [InlineData(403, "Host: other.example\r\n" + Firefox + AnyToken)]
    [InlineData(403, "Host: other.example\r\nOrigin: http://other.example\r\n" + AnyToken)]
    public void ProgramsAreServedAndForeignPagesAreNot(int status, string headers, string method = "GET")
    {
        _ = _client.Text("DEL", "agent");
        _wire.Send($"{method} /SET/agent/v HTTP/1.1\r\n{headers}\r\n");
        Assert.Equal(status, _wire.Receive().Status);
        Assert.Equal(status == 200 ? ":1" : ":0", _client.Text("EXISTS", "agent"));
    }

    private string AskSync(string path)
    {
        using var wire = new HttpWire(new IPEndPoint(IPAddress.Loopback, fixture.SyncPort));
        return wire.Get(path).Body;
    }

    /// <summary>One node for all tests.</summary>
    public sealed class Fixture : IDisposable
    {
        public Fixture() => Node = new("""{"websockets":true,"origins":["https://app.example"]}""", "--sync-http", $"127.0.0.1:{SyncPort}");

        internal int SyncPort { get; } = Ports.Free();

        internal HttpNode Node { get; }

        public void Dispose() => Node.Dispose();
    }
}
