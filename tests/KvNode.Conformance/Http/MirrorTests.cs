using System.Security.Cryptography;
using KvNode.Testing;

namespace KvNode.Conformance.Http;

/// <summary>RAFT MIRROR between two nodes, each a site of its own.</summary>
public sealed class MirrorTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private readonly HttpNode _here = new();
    private readonly HttpNode _there = new();
    private readonly RespClient _client;
    private readonly RespClient _other;

    public MirrorTests() => (_client, _other) = (_here.Node.Connect(Patience), _there.Node.Connect(Patience));

    private string Url => $"http://{_there.Address}";

    public void Dispose()
    {
        _client.Dispose();
        _other.Dispose();
        _here.Dispose();
        _there.Dispose();
    }

    [Fact]
    public void OneWayTheOtherSiteHasWhatThisOneHas()
    {
        _ = _client.Text("MSET", "ns:a", "1", "ns:b", "1", "mine", "1");
        _ = _other.Text("MSET", "ns:b", "old", "ns:old", "1", "own", "1");
        Assert.Equal("+OK", Add(Url, "ns:", "REPLACE"));
        Until("[\"ns:a\", \"ns:b\"]");
        Assert.Equal("[\"1\", \"1\", nil, \"1\"]", _other.Text("MGET", "ns:a", "ns:b", "mine", "own"));

        // A write there does not stay.
        _ = _other.Text("MSET", "ns:a", "x", "ns:x", "x");
        _ = _other.Text("DEL", "ns:b");
        _ = _client.Text("HSET", "ns:h", "f", "v");
        Until("[\"ns:a\", \"ns:b\", \"ns:h\"]");
        Assert.True(SpinWait.SpinUntil(() => _other.Text("MGET", "ns:a", "ns:b") == "[\"1\", \"1\"]", Patience));
        _ = _other.Text("FLUSHALL");
        Until("[\"ns:a\", \"ns:b\", \"ns:h\"]");
        _ = _client.Text("FLUSHALL");
        Until("[]");

        Assert.Equal(":1", _client.Text("RAFT", "MIRROR", "REMOVE", "ns:"));
        Assert.Equal(":0", _client.Text("RAFT", "MIRROR", "REMOVE", "ns:"));
        Assert.Equal("[]", _client.Text("RAFT", "MIRROR", "LIST"));
    }

    [Fact]
    public void AOneWayMirrorDeletesNoKeyThereWithoutReplace()
    {
        _ = _other.Text("MSET", "ns:a", "1", "own", "1");
        Assert.Matches("^-ERR the other site has keys with this prefix.*REPLACE", Add(Url, "ns:"));
        Assert.Matches("^-ERR the other site does not answer.*REPLACE", Add($"http://127.0.0.1:{Ports.Free()}", "new:"));
        Assert.Equal(("[]", ":2"), (_client.Text("RAFT", "MIRROR", "LIST"), _other.Text("DBSIZE")));

        // Keys that the mirror has brought are no reason to refuse another address of the same site.
        _ = _other.Text("DEL", "ns:a");
        _ = _client.Text("SET", "ns:b", "1");
        Assert.Equal("+OK", Add(Url, "ns:"));
        Until("[\"ns:b\"]");
        Assert.True(SpinWait.SpinUntil(() => Figure(_client, "site").Length > 0, Patience));
        Assert.Equal("+OK", Add($"http://127.0.0.1:{Ports.Free()},{_there.Address}", "ns:"));
    }

    [Fact]
    public void EvictionAndAMirrorToASiteThatKeepsItsKeysExcludeEachOther()
    {
        Assert.Equal("+OK", Evict(_other));
        Assert.StartsWith("-ERR the other site evicts", Add(Url, "ns:", "BOTH"), StringComparison.Ordinal);
        Assert.StartsWith("-ERR this site evicts", _other.Text("RAFT", "MIRROR", "ADD", $"http://{_here.Address}", "ns:"), StringComparison.Ordinal);

        // A cache may receive, and a policy without a limit evicts nothing.
        Assert.Equal("+OK", Add(Url, "ns:"));
        Assert.Matches("'maxmemory-policy'.*RAFT MIRROR REMOVE", Evict(_client));
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory-policy", "allkeys-lru"));
        Assert.Matches("'maxmemory'.*RAFT MIRROR REMOVE", Evict(_client));

        Assert.Equal((":1", "+OK"), (_client.Text("RAFT", "MIRROR", "REMOVE", "ns:"), Evict(_client)));
        _ = _client.Text("SET", "ns:a", "1");
        Assert.Equal("+OK", Add(Url, "ns:", "BOTH"));
        Until("[\"ns:a\"]");

        // One of the two caches now wants to keep its keys.
        Assert.Equal("+OK", _other.Text("CONFIG", "SET", "maxmemory-policy", "noeviction"));
        Assert.Contains("RAFT MIRROR REMOVE", Evict(_other), StringComparison.Ordinal);
        Assert.True(SpinWait.SpinUntil(() => Figure(_client, "problem").StartsWith("this site evicts", StringComparison.Ordinal), Patience));
        using var http = _here.Connect();
        Assert.Contains("\nkvnode_mirror_has_problem{prefix=\"ns:\"} 1\n", http.Get("/metrics").Body, StringComparison.Ordinal);
        _ = _client.Text("SET", "ns:b", "1");
        Assert.Equal("+OK", _client.Text("CONFIG", "SET", "maxmemory-policy", "noeviction"));
        Until("[\"ns:a\", \"ns:b\"]");

        static string Evict(RespClient site) => site.Text("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "allkeys-lru");
    }

    [Fact]
    public void AValueThatIsTooLargeIsNamedAndBlocksNothing()
    {
        Assert.Equal("+OK", _other.Text("CONFIG", "SET", "proto-max-bulk-len", "1mb"));
        Assert.Equal("+OK", Add(Url, "ns:"));
        _ = _client.Text("MSET", "ns:large", Convert.ToHexString(RandomNumberGenerator.GetBytes(1 << 20)), "ns:small", "1");
        Until("[\"ns:small\"]");

        _ = _there.Node.LogWith("the sites differ in \"ns:large\"");
        using var http = _there.Connect();
        Assert.Contains("\nkvnode_mirror_last_set_aside_timestamp_seconds{prefix=\"ns:\",key=\"ns:large\"} 1", http.Get("/metrics").Body, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("HERE", "here")]
    [InlineData("THERE", "there")]
    public void TheSiteThatWinsKeepsItsValues(string winner, string expected)
    {
        _ = _client.Text("SET", "ns:k", "here");
        _ = _other.Text("SET", "ns:k", "there");
        Assert.Equal("+OK", _client.Text("RAFT", "MIRROR", "ADD", Url, "ns:", "BOTH", "WINS", winner));
        Assert.True(SpinWait.SpinUntil(() => Figure(_client, "conflicts") == "1" && Figure(_other, "conflicts") == "1", Patience));
        Assert.Equal((expected, expected), (_client.Call("GET", "ns:k").Text, _other.Call("GET", "ns:k").Text));
        Assert.Contains("prefix=ns:,site=", _client.Call("INFO", "mirrors").Text, StringComparison.Ordinal);
        using var http = _here.Connect();
        Assert.Contains("\nkvnode_mirror_conflicts_total{prefix=\"ns:\",site=\"", http.Get("/metrics").Body, StringComparison.Ordinal);
    }

    [Fact]
    public void OnlyAnAdministratorMirrorsAndNobodySeesThePassword()
    {
        _ = _other.Text("ACL", "SETUSER", "weak", "on", ">quiet-word", "~*", "+@all", "-@admin");
        _ = _other.Text("ACL", "SETUSER", "strong", "on", ">quiet-word", "~*", "+@all");
        Assert.Contains("NOPERM", _client.Text("RAFT", "MIRROR", "ADD", $"http://weak:quiet-word@{_there.Address}", "ns:"), StringComparison.Ordinal);
        Assert.Contains("401", _client.Text("RAFT", "MIRROR", "ADD", $"http://strong:wrong@{_there.Address}", "ns:"), StringComparison.Ordinal);
        _ = _client.Text("CONFIG", "SET", "slowlog-log-slower-than", "0");
        Assert.Equal("+OK", _client.Text("RAFT", "MIRROR", "ADD", $"http://strong:quiet-word@{_there.Address}", "ns:"));
        _ = _client.Text("SET", "ns:a", "1");
        Until("[\"ns:a\"]");
        var shown = _client.Text("RAFT", "MIRROR", "LIST") + _client.Text("INFO", "everything") + _client.Text("SLOWLOG", "GET", "100") + _here.Node.ErrorText;
        Assert.Contains($"{_there.Address}", shown, StringComparison.Ordinal);
        Assert.DoesNotContain("quiet-word", shown, StringComparison.Ordinal);

        _ = _client.Text("ACL", "SETUSER", "weak", "on", ">quiet-word", "~*", "+@all", "-@admin");
        _ = _client.Text("AUTH", "weak", "quiet-word");
        foreach (var words in (string[][])[["ADD", Url, "x:"], ["LIST"], ["REMOVE", "ns:"], ["EXCHANGE", "x"]])
        {
            Assert.StartsWith("-NOPERM", _client.Text(["RAFT", "MIRROR", .. words.Select(static word => (RespArgument)word)]), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void WrongAddressesAndOptionsAreRefused()
    {
        Assert.Contains("is this cluster itself", Add($"http://{_here.Address}", "ns:"), StringComparison.Ordinal);
        Assert.Contains("-ERR a mirror needs the address", Add("redis://localhost", "ns:"), StringComparison.Ordinal);
        Assert.Equal("-ERR syntax error", Add(Url, "ns:", "WINS", "HERE"));
        Assert.Equal("-ERR syntax error", Add(Url, "ns:", "BOTH", "WINS"));
        Assert.Contains("unknown subcommand", _client.Text("RAFT", "MIRROR", "LOOK"), StringComparison.Ordinal);
        Assert.Equal("-ERR this is no message of a mirror", _client.Text("RAFT", "MIRROR", "EXCHANGE", "x"));
        Assert.Equal("-ERR this is no message of a mirror", _client.Text("RAFT", "MIRROR", "EXCHANGE", $"*1\r\n$2000\r\n{new string('p', 2000)}\r\n"));
        Assert.Equal("+OK", Add(Url, "ns:"));
        Assert.Contains("among", Add(Url, "ns:sub:"), StringComparison.Ordinal);
        Assert.Equal("+OK", Add(Url, "other:", "BOTH"));

        // The other site cannot have the same mirror the other way.
        Assert.True(SpinWait.SpinUntil(() => _other.Call("RAFT", "MIRROR", "LIST").Items!.Length == 2, Patience));
        Assert.Contains("mirrors these keys already", _other.Text("RAFT", "MIRROR", "ADD", $"http://{_here.Address}", "ns:"), StringComparison.Ordinal);
    }

    private string Add(params string[] words) => _client.Text(["RAFT", "MIRROR", "ADD", .. words.Select(static word => (RespArgument)word)]);

    private void Until(string keys) => Assert.True(
        SpinWait.SpinUntil(() => _other.Text("KEYS", "ns:*") == keys, Patience),
        $"{_other.Text("KEYS", "ns:*")} is not {keys}: {_client.Text("RAFT", "MIRROR", "LIST")}\n{_other.Text("RAFT", "MIRROR", "LIST")}\n{_here.Node.ErrorText}");

    private static string Figure(RespClient client, string name) =>
        client.Call("RAFT", "MIRROR", "LIST").Items is [var mirror, ..] ? mirror.Items!.SkipWhile(item => item.Text != name).ElementAt(1).Text : "";
}
