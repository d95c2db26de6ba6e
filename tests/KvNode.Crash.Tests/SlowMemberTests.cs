using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>A follower stays connected and takes no entry, because another program has filled its disk. Meanwhile the log would outgrow the others' disks.</summary>
public sealed class SlowMemberTests : IDisposable
{
    // Together they are twice a disk.
    private const int Writes = 500;
    private const int ValueBytes = 270_000;

    private readonly SmallDisks _disks = new();
    private volatile int _written;

    public void Dispose() => _disks.Dispose();

    [Fact]
    public void TheLeaderGivesUpItsEntriesBeforeItsOwnDiskIsFull()
    {
        _disks.LeaderWaitMilliseconds = 10_000;
        _disks.Start(members: 3);
        _ = FillDiskOf(_disks.Nodes[2]);
        Overwrite();
        Assert.DoesNotContain("No space left", _disks.Nodes[0].ErrorText, StringComparison.Ordinal);
    }

    [Fact]
    public async Task WritesWaitSoThatItNeedsNoSnapshot()
    {
        _disks.Start(members: 3);
        var filler = FillDiskOf(_disks.Nodes[2]);
        var writing = Task.Factory.StartNew(Overwrite, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        for (var before = -1; before != _written;)
        {
            before = _written;
            await Task.Delay(1000, TestContext.Current.CancellationToken);
        }

        Assert.False(writing.IsCompleted, $"the leader has not waited: {writing.Exception?.Message}");
        File.Delete(filler);
        await writing;
        using var follower = _disks.Nodes[2].Connect();
        Assert.Equal($":{ValueBytes}", follower.Text("STRLEN", "key"));
        Assert.DoesNotContain("snapshot", _disks.Nodes[2].ErrorText, StringComparison.OrdinalIgnoreCase);
    }

    private static string FillDiskOf(NodeProcess node)
    {
        var path = Path.Combine(Path.GetDirectoryName(node.Options.DataDirectory)!, "filler");
        _ = Assert.Throws<IOException>(() => File.WriteAllBytes(path, new byte[64 << 20]));
        return path;
    }

    private void Overwrite()
    {
        using var client = _disks.Nodes[0].Connect(TimeSpan.FromMinutes(3));
        var value = new byte[ValueBytes];
        for (var i = 0; i < Writes; _written = ++i)
        {
            new Random(i).NextBytes(value);
            Assert.Equal("+OK", client.Text("SET", "key", value));
        }
    }
}
