using System.Net;
using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>DNS is stale or slow. All names lead to the loopback address.</summary>
public sealed class NameTests : IDisposable
{
    private const string IsVoter = "is a voter of cluster";

    // The timeout of one name server is 5 s.
    private const int SlowSeconds = 6;

    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _folder = new("names");
    private readonly List<NodeProcess> _nodes = [];

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _folder.Dispose();
    }

    [Fact]
    public void AnEmptyNodeAtTheIpAddressOfAnotherClustersMemberJoinsItsOwnList()
    {
        DnsEndPoint[] theirs = [Name("a0"), Name("a1"), Name("a2")];
        var members = Array.ConvertAll(theirs, name => Spawn(name, "--join", Text(theirs)));
        Until(() => Ask(members[0], "SET", "theirs", "1") == "+OK");
        members[2].Kill9();

        DnsEndPoint[] ours = [new(Name("b0").Host, theirs[2].Port), Name("b1")];
        var heir = Spawn(ours[0], "--join", Text(ours));
        Until(() => Says(heir, "ignores the call of a") || Says(heir, "enters cluster"));
        Assert.False(Says(heir, "enters cluster"), heir.ErrorText);
        _ = Spawn(ours[1], "--join", Text(ours));
        Until(() => Ask(heir, "SET", "ours", "1") == "+OK");
        Assert.Equal(":0", Ask(heir, "EXISTS", "theirs"));
    }

    [Fact]
    public void ASlowLookupKeepsNoNodeFromJoiningOrBeingAdded()
    {
        var (first, second, third) = (Name("a", SlowSeconds), Name("b", SlowSeconds), Name("c", SlowSeconds));
        var (leader, joiner, added) = (Spawn(first), Spawn(second, "--join", Text(first)), Spawn(third, "--join", "wait"));
        var log = joiner.LogWith(IsVoter);
        Assert.Contains($"The DNS lookup of {first.Host} is slow", log, StringComparison.Ordinal);

        _ = added.LogWith("Listening on");
        Assert.DoesNotMatch("^-", Ask(leader, "RAFT", "SERVER", "ADD", Text(third)));
        _ = added.LogWith(IsVoter);
    }

    [Fact]
    public void AListFormsItsClusterAndReplacesADiskWhileEachLookupIsSlow()
    {
        DnsEndPoint[] list = [Name("a", SlowSeconds), Name("b", SlowSeconds), Name("c", SlowSeconds)];
        var members = Array.ConvertAll(list, name => Spawn(name, "--join", Text(list)));
        Until(() => Ask(members[0], "SET", "key", "1") == "+OK");
        members[0].Kill9();
        var empty = Spawn(list[0], "--join", Text(list));
        Until(() => Ask(empty, "EXISTS", "key") == ":1");
    }

    [Fact]
    public void ANodeFindsItsOwnNameByASlowLookup()
    {
        var own = Name("a", SlowSeconds);
        using var node = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = ["--addr", $":{own.Port}", "--data", _folder.Sub("data"), "--join", Text(own)],
            Environment = Variables(),
        });
        _ = node.LogWith(IsVoter);
    }

    [Fact]
    public void ACallUsesTheLastSlowLookupOnlyUntilANewerOneEnds()
    {
        var (node, name) = (Spawn(Name("a")), Name("target", seconds: 1));
        Until(() => Ask(node, "SET", "key", "1") == "+OK");
        var refused = Add();
        Assert.Contains("refused", refused, StringComparison.Ordinal);

        // No name server answers from now on.
        File.WriteAllText(_folder.Sub(name.Host), "20");
        Assert.Equal(refused, Add());
        Until(() => Add().Contains("no name server answers", StringComparison.Ordinal));
        _ = Name("target");
        Until(() => Add() == refused);

        string Add() => Ask(node, "RAFT", "SERVER", "ADD", Text(name));
    }

    private static string Text(params DnsEndPoint[] names) => string.Join(',', names.Select(static name => $"{name.Host}:{name.Port}"));

    private static bool Says(NodeProcess node, string text) => node.ErrorText.Contains(text, StringComparison.Ordinal);

    private static string Ask(NodeProcess node, params ReadOnlySpan<RespArgument> words)
    {
        try
        {
            using var client = node.Connect(Patience);
            return client.Text(words);
        }
        catch (Exception e) when (e is IOException or SocketException or TimeoutException)
        {
            return $"-{e.Message}";
        }
    }

    private void Until(Func<bool> isSo)
    {
        for (var end = Environment.TickCount64 + Patience.TotalMilliseconds; !isSo(); Thread.Sleep(200))
        {
            Assert.True(Environment.TickCount64 < end, string.Join('\n', _nodes.Select(static node => node.ErrorText)));
        }
    }

    private DnsEndPoint Name(string label, int seconds = 0)
    {
        var host = $"{label}.listed.test";
        File.WriteAllText(_folder.Sub(host), $"{seconds} 127.0.0.1");
        return new DnsEndPoint(host, Ports.Free());
    }

    private Dictionary<string, string> Variables() => new(StringComparer.Ordinal)
    {
        ["LD_PRELOAD"] = Shim.Resolver,
        ["KVRESOLVER_NAMES"] = _folder.Path,
        ["KVNODE_CLUSTER_SECRET"] = "the-secret-of-all-clusters",
    };

    /// <summary>On a new directory.</summary>
    private NodeProcess Spawn(DnsEndPoint name, params string[] flags)
    {
        var options = new NodeOptions { DataDirectory = _folder.Sub($"node-{_nodes.Count}"), Arguments = ["--advertise", Text(name), .. flags], Environment = Variables() };
        _nodes.Add(NodeProcess.Spawn(options, name.Port));
        return _nodes[^1];
    }
}
