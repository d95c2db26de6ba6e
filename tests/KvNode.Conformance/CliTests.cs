using System.Security.Cryptography;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary><c>kvnode cli</c>, with the variables with which its node was started.</summary>
public sealed class CliTests : IDisposable
{
    private const int ErrorReply = 1;

    private readonly TempDirectory _directory = new("cli");
    private readonly Dictionary<string, string> _variables = new(StringComparer.Ordinal);
    private readonly int _port = Ports.Free();

    public CliTests() => (_variables["KVNODE_DATA"], _variables["KVNODE_ADDR"]) = (_directory.Sub("data"), $"127.0.0.1:{_port}");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void RepliesAreThoseOfRedisCliAndEachWordBehindTheCommandIsAnArgument()
    {
        _variables["KVNODE_ADDR"] = $":{_port}";
        using var node = Start();
        Assert.Equal("7\n", Ok("RPUSH", "l", "--help", "-1", "--addr=x", "", "--config", "a:\u00e4 b", "cli"));
        string[][] commands = [["LRANGE", "l", "0", "-1"], ["GET", "none"], ["KEYS", "none"], ["EVAL", "return {1, {'a', {}, false}, 'b'}", "0"]];
        Assert.All(commands, command => Assert.Equal(Tool.RunOk("redis-cli", ["-p", $"{_port}", .. command]).Text, Ok(command)));
        Assert.Equal("7\n", Ok("-h", "127.0.0.1", "-p", $"{_port}", "LLEN", "l"));
        Assert.Equal("--help\n-1\n--addr=x\n\n--config\na:\u00e4 b\ncli\n", Ok("LRANGE", "l", "0", "-1"));
        var binary = Tool.RunOk("sh", ["-c", """exec "$0" cli "$1" ECHO "$(printf '\377\376a')" """, Repository.NodeBinary, $"127.0.0.1:{_port}"]);
        Assert.Equal([0xFF, 0xFE, (byte)'a', (byte)'\n'], binary.Output);
        Fails(ErrorReply, "WRONGTYPE", "GET", "l");

        node.Signal(Posix.SignalStop);
        Assert.True(SpinWait.SpinUntil(() => node.IsStopped, TimeSpan.FromMinutes(1)));
        Fails(ExitCodes.InputOutput, "no reply within 1 s", "--wait=1", "PING");
        node.Signal(Posix.SignalContinue);

        Assert.Equal("", Ok("SHUTDOWN"));
        Assert.Equal(0, node.WaitForExit(TimeSpan.FromMinutes(1)));
        Fails(ExitCodes.InputOutput, $"127.0.0.1:{_port}: Connection refused", "SHUTDOWN");
    }

    [Fact]
    public void ItUsesTheNodesPasswordAndACertificateThatDoesNotNameLocalhost()
    {
        const string Commands = """
            cd "$0"
            new="openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
            $new -x509 -subj /CN=authority -keyout ca.key -out ca.pem
            $new -x509 -subj /CN=stranger -keyout stranger.key -out stranger.pem
            for name in node renewed; do
                $new -subj /CN=node -addext subjectAltName=DNS:kvnode-0.example -keyout $name.key | openssl x509 -req -copy_extensions copy -CA ca.pem -CAkey ca.key -out $name.pem
            done
            """;
        _ = Tool.Require("openssl");
        _ = Tool.RunOk("sh", ["-ec", Commands, _directory.Path]);
        (_variables["KVNODE_ADDR"], _variables["KVNODE_REQUIREPASS"], _variables["KVNODE_TLS_REQUIRE_CLIENT_CERT"]) = ($"0.0.0.0:{_port}", "p\u00e4ss", "true");
        UseCertificate("node", "ca");
        using var node = Start();
        Assert.Equal("PONG\n", Ok("PING"));
        Assert.Equal("PONG\n", Ok($"rediss://127.0.0.1:{_port}?sni=kvnode-0.example", "PING"));
        Fails(ExitCodes.InputOutput, "does not name '127.0.0.1'", $"127.0.0.1:{_port}", "PING");
        Fails(ExitCodes.InputOutput, "perhaps it expects TLS", $"redis://127.0.0.1:{_port}", "SHUTDOWN");

        // The files are renewed, and the node has not read them yet.
        UseCertificate("renewed", "ca");
        Assert.Equal("OK\n", Ok("CONFIG", "SET", "requirepass", "changed"));
        Fails(ErrorReply, "WRONGPASS", "PING");
        _variables["REDISCLI_AUTH"] = "changed";
        Assert.Equal("PONG\n", Ok("PING"));

        UseCertificate("renewed", "stranger");
        Fails(ExitCodes.InputOutput, "its certificate is not trusted", "PING");
        UseCertificate("node", "stranger");
        Assert.Equal("PONG\n", Ok("PING"));

        void UseCertificate(string name, string authority) => (_variables["KVNODE_TLS_CERT"], _variables["KVNODE_TLS_KEY"], _variables["KVNODE_TLS_CA"]) =
            (_directory.Sub($"{name}.pem"), _directory.Sub($"{name}.key"), _directory.Sub($"{authority}.pem"));
    }

    [Fact]
    public void ItFindsAUnixSocketAndTheUsersOfAFile()
    {
        var (config, users, socket) = (_directory.Sub("redis.conf"), _directory.Sub("users.acl"), _directory.Sub("s"));
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.ASCII.GetBytes("hidden")));
        File.WriteAllText(users, $"user default on >first +@all\nuser probe on >second +acl|whoami # >comment\nuser admin on #{hash} +@all\n");
        File.WriteAllText(config, $"port 0\nunixsocket {socket}\naclfile {users}\n");
        _ = _variables.Remove("KVNODE_ADDR");
        using var node = Start("--config", config);
        Assert.Equal("default\n", Ok("--config", config, "ACL", "WHOAMI"));
        Fails(ErrorReply, "NOAUTH", socket, "PING");

        (_variables["KVNODE_CONFIG"], _variables["KVNODE_CLI_USER"]) = (config, "probe");
        Assert.Equal("probe\n", Ok("ACL", "WHOAMI"));
        Fails(ExitCodes.Usage, "no password of the user 'admin'", "--user", "admin", "PING");
        _variables["REDISCLI_AUTH"] = "hidden";
        Assert.Equal("admin\n", Ok("--user", "admin", "ACL", "WHOAMI"));
    }

    [Theory]
    [InlineData("", "needs a command")]
    [InlineData("127.0.0.1:1 --wait 1 PING", "its flags come first")]
    [InlineData("-a hunter PING", "has no flag '-a'")]
    [InlineData("--wait soon PING", "--wait: 'soon'")]
    [InlineData("http://:hunter@127.0.0.1:1 PING", "not with http://")]
    [InlineData("PING", "listens on port 0")]
    public void AWrongLineIsRefusedWithItsReason(string line, string reason)
    {
        _variables["KVNODE_ADDR"] = "127.0.0.1:0";
        Fails(ExitCodes.Usage, reason, line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
    }

    private ChildProcess Start(params string[] arguments)
    {
        var node = new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = arguments, Environment = _variables });
        _ = node.LogWith("Listening on");
        Assert.True(SpinWait.SpinUntil(() => Run([.. arguments, "DBSIZE"]).ExitCode == 0, TimeSpan.FromMinutes(1)), node.ErrorText);
        return node;
    }

    private ToolResult Run(string[] words) =>
        Tool.Run("env", [.. _variables.Select(static pair => $"{pair.Key}={pair.Value}"), Repository.NodeBinary, "cli", .. words]);

    private string Ok(params string[] words)
    {
        var result = Run(words);
        Assert.Equal((0, ""), (result.ExitCode, result.Errors));
        return result.Text;
    }

    private void Fails(int code, string reason, params string[] words)
    {
        var result = Run(words);
        Assert.Contains(reason, result.Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("hunter", result.Errors, StringComparison.Ordinal);
        Assert.Equal((code, ""), (result.ExitCode, result.Text));
    }
}
