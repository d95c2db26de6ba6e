using System.Net.Sockets;
using System.Text;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>One member of two finds damage during a write. It executes itself again, and restarts once more after the repair.</summary>
public sealed class RestartSettingsTests : IDisposable
{
    private const string Value = "a value that is easy to find";
    private const string Secret = "the secret of both members";
    private const string Files = "--cluster-secret-file etc/secret --backup-key-file etc/key --http-config etc/webdis.json";

    private readonly RedisLine _first = new(isRedis: false);
    private readonly RedisLine _second = new(isRedis: false);
    private readonly IssuedCertificate _authority = IssuedCertificate.Authority("ca");

    public void Dispose()
    {
        _first.Dispose();
        _second.Dispose();
    }

    [Theory]
    [InlineData($"redis-server - {Files} --requirepass pw < <(cat etc/main)")]
    [InlineData("redis-server <(cat etc/main) --cluster-secret-file <(cat etc/secret) --backup-key-file <(cat etc/key) --http-config <(echo {}) --aclfile <(cat etc/users)")]
    [InlineData($"redis-server etc/main {Files} --acl-file etc/users")]
    public void ARestartNeedsNoFileOrPipeAgain(string line) => Repair(line, whileRunning: _ =>
    {
        Directory.Delete(_second.Directory.Sub("etc"), recursive: true);
        File.Delete(_second.Directory.Sub("tls.key"));
    }, expected: "77 5");

    [Fact]
    public void ARestartKeepsChangesAtRunTimeAndTakesNoEdit() => Repair($"redis-server etc/main {Files} --requirepass pw", whileRunning: node =>
    {
        IssuedCertificate.Leaf(_authority).WriteTo(_second.Directory, _authority.Pem);
        File.Move(_second.Directory.Sub("tls.key"), _second.Directory.Sub("next.key"));
        Assert.Equal("+OK", Ask(_second, "CONFIG", "SET", "tls-key-file", _second.Directory.Sub("next.key"), "slowlog-max-len", "6"));
        Assert.Equal("+OK", Ask(_second, "CONFIG", "REWRITE"));
        Assert.Equal("+OK", Ask(_second, "CONFIG", "SET", "maxclients", "88", "slowlog-max-len", "7"));
        File.Delete(_second.Directory.Sub("next.key"));
        File.WriteAllText(_second.Directory.Sub("etc/main"), "half an edit");
        File.WriteAllText(_second.Directory.Sub("etc/later.conf"), "half an edit");
        File.WriteAllText(_second.Directory.Sub("etc/secret"), "short");
        node.Signal(Posix.SignalHangUp);
        _ = node.LogWith("needs at least");
    }, expected: "88 7");

    private static string Ask(RedisLine line, params RespArgument[] command)
    {
        try
        {
            using var client = new RespClient(line.Port, RedisLine.Patience);
            _ = client.Text("AUTH", "pw");
            return client.Text(command);
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            return e.Message;
        }
    }

    /// <summary>The flags keep a node that has lost its other settings away from Redis's default address.</summary>
    private static ChildProcess Start(RedisLine line, string words) => RedisLine.WhenReady(new ChildProcess(new ChildStart
    {
        Program = "bash",
        Arguments = ["-c", $"exec \"$0\" {words} --bind 127.0.0.1 --port {line.Port}", line.Program],
        WorkingDirectory = line.Directory.Path,
    }));

    /// <param name="expected">The values of <c>maxclients</c> and <c>slowlog-max-len</c> afterwards.</param>
    private void Repair(string line, Action<ChildProcess> whileRunning, string expected)
    {
        var tlsPort = Ports.Free();
        WriteFiles(_first, $"tls-port {tlsPort}");
        WriteFiles(_second, $"tls-port {Ports.Free()}\njoin 127.0.0.1:{tlsPort}\nreplica-priority 0");
        using var first = Start(_first, $"redis-server etc/main {Files} --requirepass pw");
        using (var joined = Start(_second, line))
        {
            // A start looks at the first key. It must not find the damage, or the repair would begin before the test is ready.
            RedisLine.Until(() => File.Exists(_second.Directory.Sub("own/position")) && Ask(_second, "MSET", "first", "1", "next", "2", "victim", Value) == "+OK", () => joined.ErrorText);
            joined.Signal(Posix.SignalTerminate);
            _ = joined.WaitForExit(RedisLine.Patience);
        }

        var store = _second.Directory.Sub("own/lmdb/data.mdb");
        File.WriteAllText(store, File.ReadAllText(store, Encoding.Latin1).Replace(Value, Value.ToUpperInvariant(), StringComparison.Ordinal), Encoding.Latin1);
        using var second = Start(_second, line);
        whileRunning(second);
        RedisLine.Until(() => Ask(_first, "SETRANGE", "victim", "0", "a") == $":{Value.Length}", () => first.ErrorText);
        _ = second.LogWith("The node restarts");
        _ = second.LogWith("The store is repaired");
        RedisLine.Until(() => Ask(_second, "GET", "victim") == $"\"{Value}\"", () => second.ErrorText);
        Assert.StartsWith("-NOAUTH", _second.Ask("GET", "victim"), StringComparison.Ordinal);
        string[] names = ["maxclients", "slowlog-max-len"];
        Assert.Equal(expected, string.Join(' ', names.Select(name => Ask(_second, "CONFIG", "GET", name).Split('"')[^2])));
    }

    private void WriteFiles(RedisLine line, string own)
    {
        var folder = line.Directory;
        IssuedCertificate.Leaf(_authority).WriteTo(folder, _authority.Pem);
        _ = Directory.CreateDirectory(folder.Sub("etc"));
        File.WriteAllText(folder.Sub("etc/secret"), Secret);
        File.WriteAllText(folder.Sub("etc/key"), new string('7', 64));
        File.WriteAllText(folder.Sub("etc/webdis.json"), "{}");
        File.WriteAllText(folder.Sub("etc/users"), "user default on >pw ~* &* +@all");
        File.WriteAllText(folder.Sub("etc/more.conf"), "maxclients 77");
        File.WriteAllText(folder.Sub("etc/main"), $"""
            {own}
            include etc/*.conf
            data own
            scrub-interval 0
            slowlog-max-len 5
            backup-to {_first.Directory.Sub("archive")}
            tls-cert-file tls.crt
            tls-key-file tls.key
            tls-ca-cert-file ca.crt
            """);
    }
}
