using KvNode.Testing;
using static KvNode.Conformance.RedisServers;
using static KvNode.Conformance.SampleKeys;

namespace KvNode.Conformance;

/// <summary>URLs as people write them, and the passwords in them.</summary>
public sealed class AddressTests(NodeFixture fixture) : IClassFixture<NodeFixture>, IDisposable
{
    // Each password here has these two halves.
    private const string Halves = "4711|hunter";

    private readonly RedisServers _servers = new();
    private readonly TempDirectory _directory = new("address");

    private string Node => $"127.0.0.1:{fixture.Node.Port}";

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void TheUrlOfAnApplicationIsAnAddress()
    {
        using var client = fixture.ConnectEmptied();
        var redis = _servers.Start();
        using (var admin = redis.Connect())
        {
            Assert.Equal("+OK", admin.Text("SET", "a", "1"));
            Assert.Equal("+OK", admin.Text("ACL", "SETUSER", "default", ">pw", ">a/b@c+\u00e4%"));
        }

        _ = Program(0, "sync", $"redis://:pw@{Address(redis)}/0", $"redis://{Node}/0", "--once");
        Assert.Equal("\"1\"", client.Text("GET", "a"));
        foreach (var url in (string[])[$"redis://:a%2Fb%40c+%C3%A4%25@{Address(redis)}/0", $"valkey://default:pw@{Address(redis)}/?db=0", $"redis://{Address(redis)}?password=pw"])
        {
            Assert.StartsWith("1 keys compared", Program(0, "compare", url, Node), StringComparison.Ordinal);
        }

        _ = Tool.RunOk("env", ["KVNODE_SOURCE_PASSWORD=a/b@c+\u00e4%", Repository.NodeBinary, "sync", Address(redis), Node, "--scan"]);
        Assert.Contains("are the same server", Program(ExitCodes.Usage, "sync", Node, $"redis://{Node}/0", "--flush"), StringComparison.Ordinal);
        _ = Program(0, "backup", $"redis://{Node}/0", _directory.Sub("state.bin"));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", $"redis://:pw@{Address(redis)}/0 {Node} --rename a=b"));
        Until(() => client.Text("GET", "b") == "\"1\"");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", $"redis://:a%2Fb%40c+\u00e4%25@{Address(redis)} {Node} --keep-extra --rename a=voil\u00e0"));
        Until(() => client.Text("GET", "voil\u00e0") == "\"1\"");
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "sync-pairs", ""));
    }

    [Fact]
    public void CompareSendsThePasswordOfTheVariableOnlyToTheOneServerThatAsks()
    {
        var (own, other) = (_servers.Start(), _servers.Start());
        using RespClient ownAdmin = own.Connect(), otherAdmin = other.Connect();
        Assert.Equal(0, Compare(Address(own), Address(other)).ExitCode);
        Assert.Equal("+OK", ownAdmin.Text("CONFIG", "SET", "requirepass", "own"));
        Assert.Equal(0, Compare(Address(own), Address(other)).ExitCode);
        Assert.Equal(0, Compare(Address(other), Address(own)).ExitCode);

        Assert.Equal("+OK", otherAdmin.Text("CONFIG", "SET", "requirepass", "other"));
        Assert.Contains("both answer NOAUTH", Compare(Address(other), Address(own)).Errors, StringComparison.Ordinal);
        Assert.DoesNotContain("cmdstat_auth", otherAdmin.Call("INFO", "commandstats").Text, StringComparison.Ordinal);
        Assert.Equal(0, Compare($"redis://:other@{Address(other)}", Address(own)).ExitCode);
        Assert.Contains("cmdstat_auth:calls=1,", otherAdmin.Call("INFO", "commandstats").Text, StringComparison.Ordinal);

        static ToolResult Compare(string first, string second) => Tool.Run("env", ["REDISCLI_AUTH=own", Repository.NodeBinary, "compare", first, second]);
    }

    [Theory]
    [InlineData("redis://:4711/hunter@NODE", "%2F for /")]
    [InlineData("redis://localhost:4711?hunter@NODE", "%3F for ?")]
    [InlineData("redis://localhost:4711#hunter@NODE", "%23 for #")]
    [InlineData(":4711 /hunter@NODE", "%2F for /")]
    [InlineData("redis://:4711hunter@NODE/3", "it names database 3")]
    [InlineData("rediss://NODE?db=3&password=4711hunter", "it names database 3")]
    [InlineData("http://app:4711hunter@NODE", "not with http://")]
    public void AWrongAddressIsRefusedWithItsReasonAndWithoutItsPassword(string form, string reason)
    {
        var url = form.Replace("NODE", Node, StringComparison.Ordinal);
        using var client = fixture.Node.Connect();
        List<string> texts = [Program(64, "sync", url, Node), Program(64, "sync", Node, url), Program(74, "compare", Node, url), Program(64, "backup", url, _directory.Sub("x"))];
        texts.AddRange(url.Contains(' ') ? [] : [client.Text("CONFIG", "SET", "sync-pairs", $"{url} {Node}")]);
        Assert.All(texts, text => Assert.Contains(reason, text, StringComparison.Ordinal));
        Assert.All(texts, RequireNoPassword);
    }

    [Theory]
    [InlineData("sync NODE NODE URL")]
    [InlineData("sync NODE NODE --source=URL")]
    [InlineData("sync NODE NODE --password=4711hunter")]
    [InlineData("compare NODE NODE URL")]
    [InlineData("backup NODE URL")]
    [InlineData("move-slots URL NODE")]
    [InlineData("move-slots NODE 4711hunter@NODE")]
    [InlineData("check URL")]
    [InlineData("restore URL")]
    [InlineData("log URL")]
    [InlineData("URL")]
    [InlineData("--replicaof=URL")]
    [InlineData("--requirepas=4711hunter")]
    [InlineData("--join URL")]
    [InlineData("--addr :4711hunter@NODE")]
    [InlineData("--parse-snapshot URL")]
    [InlineData("--max-value 0 --backup-to URL")]
    [InlineData("--config replicaof")]
    [InlineData("--config bind")]
    [InlineData("--config join")]
    [InlineData("KVNODE_JOIN=URL")]
    public void ALoginInTheWrongPlaceIsNotPrinted(string line)
    {
        var url = $"redis://:4711/hunter@{Node}";
        var words = line.Replace("URL", url, StringComparison.Ordinal).Replace("NODE", Node, StringComparison.Ordinal).Split(' ');
        if (words is ["--config", var name])
        {
            File.WriteAllText(words[1] = _directory.Sub("kvnode.conf"), $"{name} {url}\n");
        }

        var result = line.StartsWith("KVNODE_", StringComparison.Ordinal) ? Tool.Run("env", [$"KVNODE_JOIN={url}", Repository.NodeBinary]) : Tool.Run(Repository.NodeBinary, words);
        Assert.Equal(ExitCodes.Usage, result.ExitCode);
        RequireNoPassword(result.Text + result.Errors);
    }

    [Fact]
    public void AServerThatQuotesTheLoginIsNotRepeated()
    {
        var redis = _servers.Start("--rename-command", "AUTH", "");
        var url = $"4711hunter@{Address(redis)}";
        Assert.All(
            [Program(74, "sync", url, Node), Program(74, "sync", Node, url), Program(74, "compare", url, Node), Program(74, "backup", url, _directory.Sub("x"))],
            static text => Assert.EndsWith("ERR unknown command 'AUTH'\n", text, StringComparison.Ordinal));
    }

    [Fact]
    public void ANodeShowsNoPasswordOfAUrlThatItRefuses()
    {
        using var client = fixture.Node.Connect();
        var url = $"redis://:4711hunter@{Node}";
        var cut = $"http://localhost:4711/hunter@{Node}";
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "slowlog-log-slower-than", "0"));
        string[] replies =
        [
            client.Text("REPLICAOF", url, "6379"), client.Text("RAFT", "FOLLOW", url, "6379"), client.Text("RAFT", "MIRROR", "ADD", cut, "p"),
            client.Text("RAFT", "MIRROR", cut, "p"), client.Text("CONFIG", "SET", "sync-pairs", $"{Node} {Node} {url}"),
        ];
        Assert.All(replies, static reply => Assert.StartsWith("-ERR", reply, StringComparison.Ordinal));
        Assert.All(replies, RequireNoPassword);
        Assert.All(
            [client.Text("SLOWLOG", "GET", "100"), client.Text("INFO", "everything"), client.Text("RAFT", "MIRROR", "LIST"), fixture.Node.ErrorText],
            static text => Assert.DoesNotContain("hunter", text, StringComparison.Ordinal));
    }

    /// <summary>A port or the name of a directory may have the same digits.</summary>
    private void RequireNoPassword(string text) =>
        Assert.DoesNotMatch(Halves, text.Replace(Node, "", StringComparison.Ordinal).Replace(_directory.Path, "", StringComparison.Ordinal));
}
