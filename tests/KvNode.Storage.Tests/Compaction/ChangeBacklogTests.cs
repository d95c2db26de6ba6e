using Xunit;
using static KvNode.Storage.Tests.CompactionSupport;

namespace KvNode.Storage.Tests;

public sealed class ChangeBacklogTests : IDisposable
{
    // Each such change is a block of its own.
    private const int ValueBytes = 8 << 20;

    private readonly DiskTestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void KeysComeBackInOrderAndOnlyOneBlockStaysInMemory()
    {
        var keys = Enumerable.Range(0, 3000).Select(static i => i % 10 == 0 ? new byte[Layout.TableKeyBytesMax] : i % 10 == 1 ? [] : Key(i)).ToArray();
        var before = Testing.Allocations.OfThread;
        using var changes = new ChangedKeys(_directory.Path) { Flush = 1 };
        foreach (var (i, key) in keys.Index())
        {
            changes.Add((byte)i, key, valueBytes: i);
        }

        Assert.InRange(Testing.Allocations.OfThread - before, 0, 1 << 20);
        Assert.Empty(Directory.GetFiles(_directory.Path));
        var (count, bytes) = (0, 0L);
        foreach (var block in changes.ReadBlocks())
        {
            bytes += block.Bytes;
            for (var rest = block.Keys.Span; !rest.IsEmpty; count++)
            {
                Assert.True(ChangedKeys.Take(ref rest, out var table).SequenceEqual(keys[count]));
                Assert.Equal((byte)count, table);
            }
        }

        Assert.Equal((keys.Length, changes.Bytes), (count, bytes));
    }

    [Fact]
    public void AnErrorOfTheFileReachesTheCompactionAndNotTheFlush()
    {
        using var changes = new ChangedKeys(Path.Combine(_directory.Path, "absent")) { Flush = 1 };
        changes.Add(0, Key(0), ValueBytes);
        changes.Add(0, Key(1), ValueBytes);
        _ = Assert.Throws<DirectoryNotFoundException>(() => changes.ReadBlocks().ToList());
    }

    [Fact]
    public void AFlushAdvancesByOneBlockForEachThatIsWorkedOff()
    {
        const int Blocks = 4;
        using var backlog = new ChangeBacklog(_directory.Path, fullBytes: 1000);
        var done = 0;
        Flush();
        var second = new Thread(Flush);
        second.Start();
        Assert.True(backlog.TryPeek(out var first));
        foreach (var (i, block) in first.ReadBlocks().Index())
        {
            Until(() => Volatile.Read(ref done) >= Blocks + i && second.ThreadState == ThreadState.WaitSleepJoin);
            Assert.Equal(Blocks + i, Volatile.Read(ref done));
            backlog.WorkOff(block);
        }

        Assert.True(second.Join(Patience));
        backlog.RemoveOldest();
        Assert.Equal((false, true), (backlog.HasChangesUpTo(1), backlog.HasChangesUpTo(2)));

        void Flush()
        {
            backlog.Begin();
            for (var i = 0; i < Blocks; i++)
            {
                backlog.Change(0, Key(i), ValueBytes);
                _ = Interlocked.Increment(ref done);
            }

            backlog.Committed();
        }
    }
}
