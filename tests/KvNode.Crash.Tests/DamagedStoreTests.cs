using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>The disk gives back something else than was written, while the node is stopped.</summary>
public sealed class DamagedStoreTests : IDisposable
{
    private readonly TempDirectory _directory = new("damage");

    private string Data => _directory.Sub("data");

    private string DataFile => Path.Combine(Data, "lmdb", "data.mdb");

    public void Dispose() => _directory.Dispose();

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

    /// <summary>The node dies before its flush, so the next start replays the write over the rotten records.</summary>
    [Theory]
    [InlineData("MSET k:string 1 k:head 1 k:items 1 k:list 1 k:long 1")]
    [InlineData("DEL k:string k:head k:items k:list k:long")]
    [InlineData("FLUSHALL")]
    public void AWriteOverRottenKeysLeavesASoundStore(string write)
    {
        using var data = new RottenData();
        data.Fill();
        data.Rot();
        using (var node = data.Start())
        using (var client = node.Connect())
        {
            Assert.DoesNotMatch("^-", client.Ask(write));
            node.Kill9();
        }

        using var again = data.Start();
        Assert.Equal(ExitCodes.Success, again.Terminate());
        Assert.Equal(ExitCodes.Success, Tool.Run(Repository.NodeBinary, ["check", data.Data]).ExitCode);
    }

    /// <summary>The program reads the store's format before it opens the store, so a test of the store alone does not meet all readers of these pages.</summary>
    [Theory]
    [InlineData(12, 2)]
    [InlineData(12, 4)]
    [InlineData(13, 7)]
    public void ADamagedPageOnTheWayToTheFormatCrashesNeitherTheCheckNorTheStart(int offset, int bit)
    {
        const int Branch = 1;
        const int FlagsAt = 10;
        Fill();
        var sound = File.ReadAllBytes(DataFile);
        var found = 0;
        for (var at = 0; at < sound.Length; at += Environment.SystemPageSize)
        {
            var page = sound.AsSpan(at, Environment.SystemPageSize);
            if (page[FlagsAt] != Branch && page.IndexOf("format"u8) < 0 && page.IndexOf("sys"u8) < 0)
            {
                continue;
            }

            byte[] damaged = [.. sound];
            damaged[at + offset] ^= (byte)(1 << bit);
            File.WriteAllBytes(DataFile, damaged);

            // The check passes if the page is a free one.
            if (Tool.Run(Repository.NodeBinary, ["check", Data]).ExitCode is not ExitCodes.Success and var code)
            {
                Assert.Equal(ExitCodes.BadData, code);
                Assert.Equal(ExitCodes.BadData, Assert.Throws<NodeStartException>(() => NodeProcess.Start(Data)).ExitCode);
                found++;
            }
        }

        Assert.InRange(found, 2, int.MaxValue);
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
