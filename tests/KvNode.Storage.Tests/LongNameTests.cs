using System.Buffers.Binary;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Items whose names are longer than any key: their chains have thousands of links.</summary>
public sealed class LongNameTests : IDisposable
{
    private const int FirstLevelBytesMax = Layout.FirstLevelItemBytesMax - Layout.ItemPrefixBytes;

    // It ends exactly with a link, and its path is the longest that stays on the stack.
    private const int WholeLinks = Layout.LinkBytes + (255 * Layout.ChunkBytes) - Layout.ItemPrefixBytes;

    private readonly DiskTestDirectory _directory = new();

    private string Data => Path.Combine(_directory.Path, "data");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void NamesThatShareLongPrefixesKeepTheirOrderInEveryLayer()
    {
        int[] lengths = [1, FirstLevelBytesMax, FirstLevelBytesMax + 1, 80_000, WholeLinks - 1, WholeLinks, WholeLinks + Layout.ChunkBytes, 700_000, (1 << 20) + 1];
        var names = new SortedSet<byte[]>(lengths.SelectMany(static length => "amz".Select(last => Name(length, last))), KeyComparer.Instance);
        var gone = names.Where(static (_, i) => i % 4 == 1).ToArray();
        using (var store = NamedState.Open(Data))
        {
            Add(store, [.. names.Where(static (_, i) => i % 2 == 0)]);
            store.Checkpoint();
            Add(store, [.. names.Where(static (_, i) => i % 2 == 1)]);
            AssertHolds(store, names);
            store.Checkpoint();
            Remove(store, gone);
            names.ExceptWith(gone);
            AssertHolds(store, names, gone);
            store.Checkpoint();
        }

        Assert.Empty(Store.Verify(Data, TestLayouts.All).Findings);
        using var again = NamedState.Open(Data);
        AssertHolds(again, names, gone);
        again.Write(static view => view.Remove("k"u8));
        again.Checkpoint();
        CompactionSupport.Until(() => again.LiveBytes == 0);
    }

    [Theory]
    [InlineData(FirstLevelBytesMax, Layout.FirstLevel)]
    [InlineData(FirstLevelBytesMax + 1, Layout.SecondLevel)]
    [InlineData(700_000, Layout.SecondLevel)]
    public void AStoreItsCompactionAndItsSnapshotSayWhichProgramsCanReadThem(int length, uint level)
    {
        byte[][] names = [Name(1, 'a'), Name(length, 'b'), Name(length, 'c'), Name(2, 'z')];
        var other = Path.Combine(_directory.Path, "other");
        using (var store = NamedState.Open(Data))
        {
            Add(store, names[..2]);
            store.Checkpoint();
        }

        Assert.Equal(level, LevelOf(Data));
        using (var store = NamedState.Open(Data))
        using (var target = NamedState.Open(other))
        {
            // The copy has passed all tables, so these names reach it as changes.
            store.OnceAt(CompactionStep.PauseFlushes, () =>
            {
                Add(store, names[2..]);
                store.Checkpoint();
            });
            store.Compact();
            AssertHolds(store, names);
            var header = new SnapshotHeader(store.AppliedIndex, 1, 0, 0, []);
            using var install = StoreInstall.Begin(target, NamedState.Manifest(header));
            NamedState.Feed(install, SnapshotOf(store, header));
            install.Commit();
            AssertHolds(target, names);
        }

        Assert.Equal((level, level), (LevelOf(Data), LevelOf(other)));
        Assert.Empty(Store.Verify(other, TestLayouts.All).Findings);
    }

    [Fact]
    public void AThreadThatOthersWaitForDoesNotWalkMegabytesOfNames()
    {
        using var store = NamedState.Open(Data);
        Add(store, [Name(70_000, 'a'), Name(3 << 20, 'z')]);
        store.Checkpoint();
        using (var view = store.OpenView())
        {
            view.DeletedItemsMax = 1000;
            using var items = view.ItemsOf("k"u8).Members();
            Assert.True(items.MoveNext());
            _ = Assert.ThrowsAny<LongWalkException>(() => items.MoveNext());
        }

        AssertHolds(store, [Name(70_000, 'a'), Name(3 << 20, 'z')]);
    }

    [Theory]
    [InlineData(256u << 20, "truncated")]
    [InlineData(Collection.NameBytesMax + 1u, "over the limit")]
    public void AForgedLengthOfANameCostsNoMemory(uint length, string message)
    {
        using var store = NamedState.Open(Data);
        Add(store, ["the name"u8.ToArray()]);
        var content = SnapshotSupport.Decompress(SnapshotOf(store, new SnapshotHeader(1, 1, 0, 0, [])));
        BinaryPrimitives.WriteUInt32LittleEndian(content.AsSpan(content.AsSpan().IndexOf("the name"u8) - sizeof(uint)), length);
        var forged = new MemoryStream(SnapshotSupport.Compress(content));
        var before = Testing.Allocations.OfThread;
        using var reader = new SnapshotReader(forged, TestLayouts.All);
        Assert.True(reader.MoveNext());
        Assert.Contains(message, Assert.Throws<SnapshotFormatException>(() => reader.MoveNextItem()).Message, StringComparison.Ordinal);
        Assert.InRange(Testing.Allocations.OfThread - before, 0, 2 << 20);
    }

    private static byte[] Name(int length, char last)
    {
        var name = new byte[length];
        Array.Fill(name, (byte)'m');
        name[^1] = (byte)last;
        return name;
    }

    private static void Add(Store store, byte[][] names) => store.Write(view =>
    {
        using var map = view.Map("k"u8);
        foreach (var name in names)
        {
            Assert.True(map.Set(name, name.AsSpan(name.Length - 1)));
        }
    });

    private static void Remove(Store store, byte[][] names) => store.Write(view =>
    {
        using var map = view.Map("k"u8);
        foreach (var name in names)
        {
            Assert.True(map.Remove(name));
        }
    });

    private static void AssertHolds(Store store, IEnumerable<byte[]> names, params byte[][] absent)
    {
        using var view = store.OpenView();
        var items = view.ItemsOf("k"u8);
        Assert.DoesNotContain(absent, name => items.TryGetMember(name, out _));
        Assert.True(names.All(name => items.TryGetMember(name, out var value) && value[0] == name[^1]));
        foreach (var isDescending in (bool[])[false, true])
        {
            using var walk = items.Members(new KeyRange { Descending = isDescending });
            Assert.True((isDescending ? names.Reverse() : names).All(name => walk.MoveNext() && walk.Name.SequenceEqual(name) && walk.Value[0] == name[^1]));
            Assert.False(walk.MoveNext());
        }
    }

    private static byte[] SnapshotOf(Store store, SnapshotHeader header)
    {
        using var view = store.OpenView();
        using var stream = new SnapshotStream(header, new StoreRecordSource(view));
        var file = new byte[1 << 20];
        return file[..stream.Read(file)];
    }

    private static uint LevelOf(string directory)
    {
        using var raw = RawStore.Open(NamedState.FilesOf(directory));
        Assert.True(raw.TryGet(Layout.SystemRecords, Layout.LevelKey, out var level));
        return BinaryPrimitives.ReadUInt32BigEndian(level);
    }
}
