using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>The disk gives back something else than was written, while the node is stopped.</summary>
public sealed class DamagedStoreTests : IDisposable
{
    private readonly TempDirectory _directory = new("damage");

    private string Data => _directory.Sub("data");

    private string DataFile => Path.Combine(Data, "lmdb", "data.mdb");

    public void Dispose() => _directory.Dispose();

    /// <summary>A read, a write that reads first, and a backup.</summary>
    [Theory]
    [InlineData("GET", "lock")]
    [InlineData("DELEX", "lock", "IFEQ", "worker 77")]
    [InlineData("HGET", "job", "owner")]
    [InlineData("RAFTSNAPSHOT")]
    public void ADamagedValueEndsTheNodeInsteadOfAnAnswer(params string[] command)
    {
        Fill();
        var data = File.ReadAllBytes(DataFile);
        var from = "worker 77"u8;
        for (var at = data.AsSpan().IndexOf(from); at >= 0; at = data.AsSpan().IndexOf(from))
        {
            data[at + from.Length - 1] = (byte)'8';
        }

        File.WriteAllBytes(DataFile, data);
        using var node = NodeProcess.Start(Data);
        using (var client = node.Connect())
        {
            Assert.NotNull(Record.Exception(() => client.Text([.. command.Select(static word => (RespArgument)word)])));
        }

        Assert.Equal(ExitCodes.BadData, node.WaitForExit());
        Assert.Matches("the store is damaged: .*key \"(lock|job)\" does not match its checksum", node.ErrorText);
    }

    [Fact]
    public void AStoreThatLostItsEndIsNotStartedOn()
    {
        Fill();
        using (var file = File.OpenWrite(DataFile))
        {
            file.SetLength(file.Length / 2);
        }

        var refused = Assert.Throws<NodeStartException>(() => NodeProcess.Start(Data));
        Assert.Equal(ExitCodes.BadData, refused.ExitCode);
        Assert.Contains("data.mdb is cut short", refused.Message, StringComparison.Ordinal);
    }

    private void Fill()
    {
        using var node = NodeProcess.Start(Data, "--compression", "false");
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "lock", "worker 77"));
        Assert.Equal(":1", client.Text("HSET", "job", "owner", "worker 77"));
        for (var i = 0; i < 100; i++)
        {
            Assert.Equal("+OK", client.Text("SET", $"key {i}", new string('x', 10_000)));
        }

        Assert.Equal(ExitCodes.Success, node.Terminate());
    }
}
