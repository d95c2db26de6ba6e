using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A quota that statfs does not show: the file system has 4 GB, and a write beyond 150 MB gets EDQUOT.</summary>
public sealed class QuotaTests : IDisposable
{
    private const int ValueBytes = 500_000;

    private readonly BtrfsDisk _disk = new();

    public void Dispose() => _disk.Dispose();

    /// <summary>The second filling overwrites the pages of the first one, which takes new space on btrfs.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ASubvolumeWithAQuotaKeepsItsReserveAndTakesWritesAgainAfterFlushAll(bool isShard)
    {
        _disk.Mount();
        _disk.Limit("150M");
        using var node = NodeProcess.Start(Path.Combine(_disk.Subvolume, "data"), isShard ? ["--cluster-mode"] : []);
        using var client = node.Connect();
        for (var filling = 0; filling < 2; filling++)
        {
            // A refusal ends again while the log gives up segments.
            var stored = 0;
            Waiting.Until(
                () =>
                {
                    Assert.EndsWith("kept for commands that delete", FillUntilRefused(client, ref stored), StringComparison.Ordinal);
                    return stored * ValueBytes > 90 << 20;
                },
                "the node refuses writes long before its quota",
                seconds: 180);
            Assert.Equal(":1", client.Text("DEL", "0"));
            Assert.Equal("+OK", client.Text("FLUSHALL"));
            Waiting.Until(() => client.Text("SET", "resumed", "1") == "+OK", "writes do not resume", seconds: 180);
        }

        Assert.DoesNotContain("quota exceeded", node.ErrorText, StringComparison.OrdinalIgnoreCase);
    }

    [Fact]
    public void AQuotaThatTheNodeCannotSeeIsAFullDiskAndLosesNothing()
    {
        _disk.Mount();
        _disk.LimitFromAbove("60M");
        using var node = NodeProcess.Start(Path.Combine(_disk.Subvolume, "data"), "--wal-segment-size", "4mb");
        using var client = node.Connect();
        var stored = 0;
        _ = FillUntilRefused(client, ref stored);
        Assert.StartsWith("-", client.Text("RAFTSHRINKLOG"), StringComparison.Ordinal);
        Assert.Equal($":{stored}", client.Text("DBSIZE"));
        _disk.LimitFromAbove("400M");
        Waiting.Until(() => client.Text("SET", "resumed", "1") == "+OK", "writes do not resume", seconds: 180);
        Assert.Equal(Value(stored - 1), client.Call("GET", $"{stored - 1}").Bytes);
    }

    /// <summary>LMDB reports a write that a quota has cut short as EIO, like a broken disk, for which the second failed flush ends the node.</summary>
    [Fact]
    public void AShortWriteOfTheStoreIsAFullDiskIfNoFileFindsRoom()
    {
        using var directory = new TempDirectory("quota");
        var faults = new FaultControl(directory, directory.Sub("data/lmdb"));
        using var node = NodeProcess.Start(new NodeOptions { DataDirectory = directory.Sub("data"), Environment = faults.Environment });
        using var client = node.Connect();
        faults.Set("write=EIO allocate=ENOSPC");
        Assert.Equal("+OK", client.Text("SET", "key", "value"));
        Assert.All(Enumerable.Range(0, 3), _ => Assert.Contains("no space left for the data file", client.Text("RAFTSHRINKLOG"), StringComparison.Ordinal));
        faults.Set("");
        Waiting.Until(() => client.Text("RAFTSHRINKLOG") == "+OK", "the store does not flush again");
    }

    /// <returns>The refusal.</returns>
    private static string FillUntilRefused(RespClient client, ref int stored)
    {
        string reply;
        while ((reply = client.Text("SET", $"{stored}", Value(stored))) == "+OK")
        {
            Assert.InRange(++stored, 1, (150 << 20) / ValueBytes);
        }

        Assert.StartsWith("-MISCONF ", reply, StringComparison.Ordinal);
        return reply;
    }

    private static byte[] Value(int number)
    {
        var value = new byte[ValueBytes];
        new Random(number).NextBytes(value);
        return value;
    }
}
