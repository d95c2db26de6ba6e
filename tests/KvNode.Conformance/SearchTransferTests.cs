using KvNode.Conformance.Codis;
using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>A source's search indexes stop no copy. No package has RediSearch, so a fake sends its kinds of data.</summary>
public sealed class SearchTransferTests : IDisposable
{
    // The module type scdtype00 has data before the keys: numbers, a string, a double and a float. Then comes the key "a".
    private static readonly string Dump = "REDIS0009" + CodisVectors.Text(Convert.FromHexString(
        "f781b1c76dca97b4d002" + "0201" + "0101" + "0503696478" + "04000000000000f03f" + "030000803f" + "00" + "0001610131" + "ff0000000000000000"));

    private static readonly string Writes = string.Concat(((string[])
    [
        "FT._CREATEIFNX i SCHEMA t TAG", "ft.create j SCHEMA t TAG", "FT.CREATE k SCHEMA t TAG", "FT.ALIASDEL", "MULTI", "INCR a", "_FT._DROPINDEXIFX i _FORCEKEEPDOCS", "EXEC",
    ]).Select(static command => command.Split(' ')).Select(static words => $"*{words.Length}\r\n{string.Concat(words.Select(Bulk))}"));

    private readonly TempDirectory _directory = new("search");
    private readonly NodeProcess _node;
    private readonly FakeTarget _source = new(static command => command switch
    {
        ["PSYNC", ..] => $"+FULLRESYNC {new string('a', 40)} 0\r\n${Dump.Length}\r\n{Dump}{Writes}",
        ["REPLCONF", "ACK", ..] => "",
        ["PING"] => "+PONG\r\n",
        ["INFO", ..] => Bulk($"role:master\r\nmaster_replid:{new string('a', 40)}\r\nmaster_repl_offset:{Writes.Length}\r\n"),
        _ => "-ERR unknown command\r\n",
    });

    public SearchTransferTests() => _node = NodeProcess.Start(_directory.Sub("node"), "--durability", "low");

    public void Dispose()
    {
        _node.Dispose();
        _source.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AClusterThatFollowsSkipsThem()
    {
        using var client = _node.Connect(Patience);
        Assert.Equal("+OK", client.Text("REPLICAOF", "127.0.0.1", _source.Start().Port));
        Until(() => client.Text("GET", "a") == "\"2\"", () => _node.ErrorText);
        AssertSkipped(_node.LogWith("_FT._DROPINDEXIFX"));
    }

    [Fact]
    public void SyncSkipsThoseOfAServer() => AssertSkipped(SampleKeys.Program(0, "sync", $"127.0.0.1:{_source.Start().Port}", $"127.0.0.1:{_node.Port}", "--once"));

    [Fact]
    public void SyncSkipsThoseOfAFile()
    {
        var file = _directory.Sub("appendonly.aof");
        File.WriteAllBytes(file, CodisVectors.Bytes(Dump + Writes));
        AssertSkipped(SampleKeys.Program(0, "sync", file, $"127.0.0.1:{_node.Port}"));
    }

    private static string Bulk(string word) => $"${word.Length}\r\n{word}\r\n";

    private void AssertSkipped(string log)
    {
        using var client = _node.Connect(Patience);
        Assert.Equal("\"2\"", client.Text("GET", "a"));
        Assert.Empty(client.Call("FT._LIST").Texts());
        Assert.All((string[])["scdtype00", "FT._CREATEIFNX", "FT.CREATE", "_FT._DROPINDEXIFX"], name => Assert.True(log.Split(name).Length == 2, log));
    }
}
