using KvNode.Testing;
using static KvNode.Conformance.RedisServers;

namespace KvNode.Conformance;

/// <summary>Which clusters begin with <c>collection-order redis</c>, and which keep another order.</summary>
public sealed class DefaultOrderTests : IDisposable
{
    private readonly TempDirectory _directory = new("default-order");

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("", "redis")]
    [InlineData("--hold-cluster-level 7", "redis")]
    [InlineData("--collection-order redis", "redis")]
    [InlineData("--collection-order bytes", "bytes")]
    public void TheFirstOrderOutlastsItsFlag(string flags, string order)
    {
        using (var first = NodeProcess.Start(_directory.Sub("data"), flags.Split(' ', StringSplitOptions.RemoveEmptyEntries)))
        {
            Assert.Equal(order, OrderOf(first));
        }

        using var again = NodeProcess.Start(_directory.Sub("data"));
        Assert.Equal(order, OrderOf(again));
    }

    [Fact]
    public void AFailedFirstStartLeavesTheChoiceOpen()
    {
        File.WriteAllText(_directory.Sub("users"), "# nobody\n");
        _ = Assert.Throws<NodeStartException>(() => NodeProcess.Start(_directory.Sub("data"), "--acl-file", _directory.Sub("users")).Dispose());
        using var node = NodeProcess.Start(_directory.Sub("data"));
        Assert.Equal("redis", OrderOf(node));
    }

    [Fact]
    public void ANewMemberAndARestoredClusterKeepByteOrder()
    {
        using var old = NodeProcess.Start(_directory.Sub("old"), "--collection-order", "bytes");
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", $"127.0.0.1:{old.Port}", _directory.Sub("backup")]);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", _directory.Sub("backup"), "--data", _directory.Sub("restored")]);
        using var restored = NodeProcess.Start(_directory.Sub("restored"));
        using var member = NodeProcess.Start(_directory.Sub("member"), "--join", $"127.0.0.1:{old.Port}");
        Assert.Equal(("bytes", "bytes"), (OrderOf(restored), OrderOf(member)));
    }

    [Fact]
    public void ANewShardTakesTheOrderOfTheClusterThatItMeets()
    {
        using var old = NodeProcess.Start(_directory.Sub("old"), "--cluster-mode", "--collection-order", "bytes");
        using (var shard = NodeProcess.Start(_directory.Sub("shard"), "--cluster-mode"))
        using (var client = shard.Connect(Patience))
        {
            Assert.Equal("+OK", client.Text("CLUSTER", "MEET", "127.0.0.1", $"{old.Port}"));
            Assert.Equal("bytes", OrderOf(shard));
        }

        Assert.Equal("bytes", OrderOf(old));
    }

    [Fact]
    public void TheVotersOfAListBeginWithRedissOrder()
    {
        int[] ports = [Ports.Free(), Ports.Free()];
        string[] flags = ["--join", $"127.0.0.1:{ports[0]},127.0.0.1:{ports[1]}"];
        using var first = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub("1"), Arguments = flags }, ports[0]);
        using var second = NodeProcess.Spawn(new NodeOptions { DataDirectory = _directory.Sub("2"), Arguments = flags }, ports[1]);
        first.WaitUntilReady(Patience);
        second.WaitUntilReady(Patience);
        using var client = second.Connect(Patience);
        Assert.Equal(":2", client.Text("HSET", "h", "b", "1", "a", "2"));
        Assert.Equal(["b", "a"], client.Call("HKEYS", "h").Texts());
    }

    private static string OrderOf(NodeProcess node)
    {
        using var client = node.Connect(Patience);
        return client.Call("CONFIG", "GET", "collection-order")[1].Text;
    }
}
