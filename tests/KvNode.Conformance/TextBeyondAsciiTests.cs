using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>Settings, prefixes and names come back as a person has typed them.</summary>
public sealed class TextBeyondAsciiTests : IDisposable
{
    private const string Word = "gr\u00f6\u00dfe\u6f22";

    private readonly TempDirectory _directory = new("text");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void SettingsKeepTheirBytesThroughARewriteAndARestart()
    {
        File.WriteAllText(_directory.Sub("kvnode.conf"), $"loose-keys {Word}:*\nspread-keys other:*\n");
        for (var start = 0; start < 2; start++)
        {
            using var node = NodeProcess.Start(_directory.Sub(Word), "--config", _directory.Sub("kvnode.conf"));
            using var client = node.Connect();
            if (start == 0)
            {
                Assert.Equal("+OK", client.Text("CONFIG", "SET", "spread-keys", $"{Word}:*", "masteruser", Word));
                Assert.Equal("+OK", client.Text("CONFIG", "REWRITE"));
            }

            string[] names = ["loose-keys", "spread-keys", "masteruser", "dir"];
            Assert.Equal([$"{Word}:*", $"{Word}:*", Word, _directory.Sub(Word)], names.Select(name => client.Call("CONFIG", "GET", name)[1].Text));
            Assert.Contains($"'--{Word}'", client.Call("CONFIG", "SET", "sync-pairs", $"a:1 b:1 --{Word}").Text, StringComparison.Ordinal);
            Assert.Equal(0, node.Terminate());
        }
    }

    [Fact]
    public void TheToolsShowPrefixesAndErrors()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"), "--spread-keys", $"{Word}:* {Word}2:*", "--loose-keys", $"{Word}2:*");
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("MSET", $"{Word}:a", "1", $"{Word}:b", "1"));
        var check = Tool.Run(Repository.NodeBinary, ["shards", "check", $"127.0.0.1:{node.Port}"]).Text;
        Assert.All(
            [$"spread-keys: {Word}2:* {Word}:*", $"loose-keys:  {Word}2:*", $"MSET {Word}:*", $"the prefix {Word}2:*"],
            text => Assert.Contains(text, check, StringComparison.Ordinal));

        Assert.Equal("+OK", client.Text("ACL", "SETUSER", Word, "on", ">word", "+ping"));
        var backup = Tool.Run(Repository.NodeBinary, ["backup", $"redis://{Word}:word@127.0.0.1:{node.Port}", _directory.Sub("state.bin")]);
        Assert.Contains($"NOPERM User {Word} ", backup.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public void AUserIsListedAndKilledByItsName()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using RespClient admin = node.Connect(), user = node.Connect();
        Assert.Equal(("+OK", "+OK"), (admin.Text("ACL", "SETUSER", Word, "on", ">word", "+@all"), user.Text("AUTH", Word, "word")));
        Assert.Equal("+OK", admin.Text("ACL", "SETUSER", Word, "~*"));
        Assert.Equal("+OK", user.Text("SET", "key", "1"));
        Assert.True(user.Call("PUBLISH", "news", "1").IsError);
        Assert.Contains($" user={Word} ", admin.Call("ACL", "LOG")[0].Field("client-info")!.Text, StringComparison.Ordinal);
        Assert.Contains($" user={Word} ", admin.Call("CLIENT", "LIST").Text, StringComparison.Ordinal);
        Assert.Equal(":1", admin.Text("CLIENT", "KILL", "USER", Word));
    }
}
