using System.Buffers.Binary;
using System.Text;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Small collections in their heads. The server's InlineFormTests compare them with records, for each type of value.</summary>
public sealed class InlineItemsTests : IDisposable
{
    private static readonly ValueLayout Maps = new((ValueKind)1) { ItemKinds = "m", Packing = ItemPacking.ByName };
    private static readonly ValueLayout Rows = new((ValueKind)2) { ItemKinds = "l", MetadataBytes = 8, Packing = ItemPacking.Numbered };
    private static readonly ValueLayout Pairs = new((ValueKind)4) { ItemKinds = "ms", Packing = ItemPacking.ByValue };
    private static readonly ValueLayout TimedMaps = new(ItemTimes.Tag)
    {
        PlainTag = Maps.Tag,
        ItemKinds = ItemTimes.Kinds,
        MetadataBytes = ItemTimes.MetadataBytes,
        Packing = ItemPacking.Timed,
    };

    private static readonly ValueLayouts Layouts = new(Maps, Rows, Pairs, TimedMaps);

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;

    public InlineItemsTests() => _store = Open("data");

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EachPackingIsOnDiskAsTheReadmeSays()
    {
        Write(static view =>
        {
            Set(view, "map", ("b", "fifteen letters"), ("a", "1"));
            PutRows(view, first: 7, 8, 7);
            var pairs = new Collection(view, "pairs"u8, Pairs.Tag);
            foreach (var (name, value) in ((byte, byte)[])[(0xaa, 2), (0xbb, 1)])
            {
                pairs.Put(Collection.Member, [name], [value], isNew: true);
                pairs.Put((byte)'s', [value, name], default, isNew: true);
            }

            pairs.Save();
        });
        _store.Checkpoint();
        using var view = _store.OpenView();
        Assert.Equal("21 0000000000000001 02 11 31 61 f1 00 6669667465656e206c657474657273 62".Replace(" ", ""), Stored(view, "map"));
        Assert.Equal("22 0000000000000001 02 0000000000000007 10 07 10 08".Replace(" ", ""), Stored(view, "rows"));
        Assert.Equal("24 0000000000000001 04 11 01 bb 11 02 aa".Replace(" ", ""), Stored(view, "pairs"));
    }

    [Theory]
    [InlineData(StoreLimits.InlineEntriesMax, 0, true)]
    [InlineData(StoreLimits.InlineEntriesMax + 1, 0, false)]
    [InlineData(StoreLimits.InlineBytesMax / 16, 13, true)]
    [InlineData((StoreLimits.InlineBytesMax / 16) + 1, 13, false)]
    [InlineData(1, 270, true)]
    [InlineData(1, 271, false)]
    public void ACommandAndAnInstallPutTheSameCollectionsInline(int fields, int valueBytes, bool isInline)
    {
        Write(view => Set(view, "map", Fields(fields, valueBytes)));
        foreach (var isSecondLevel in (bool[])[false, true])
        {
            using (var target = Open($"{isSecondLevel}"))
            {
                Install(target, isSecondLevel);
                Assert.Equal((isInline, isInline && isSecondLevel), (IsInline(_store, "map"), IsInline(target, "map")));
                Assert.Equal(_store.ComputeDigest(), target.ComputeDigest());
            }

            Assert.Equal(isInline && isSecondLevel ? Layout.SecondLevel : Layout.FirstLevel, LevelOf($"{isSecondLevel}"));
            Assert.Empty(Store.Verify(Path.Combine(_directory.Path, $"{isSecondLevel}"), Layouts).Findings);
        }
    }

    // The key has 3 bytes, and an entry 3 or 4 more than its value.
    [Theory]
    [InlineData(StoreLimits.WholeInlineItemsMax, 0, 0, true)]
    [InlineData(StoreLimits.WholeInlineItemsMax + 1, 0, 0, false)]
    [InlineData(20, 96, 89, true)]
    [InlineData(20, 96, 90, false)]
    public void FromLevel7OnACollectionThatIsWrittenWholeHasALongerHead(int fields, int valueBytes, int lastBytes, bool isInline)
    {
        WriteAtLevel7(view => Set(view, "map", [.. Fields(fields - 1, valueBytes), ("zz", new string('v', lastBytes))]));
        foreach (var isSeventhLevel in (bool[])[false, true])
        {
            using (var target = Open($"{isSeventhLevel}"))
            {
                Install(target, isSecondLevel: true, isSeventhLevel);
                Assert.Equal((isInline, isInline && isSeventhLevel), (IsInline(_store, "map"), IsInline(target, "map")));
                Assert.Equal(_store.ComputeDigest(), target.ComputeDigest());
            }

            Assert.Empty(Store.Verify(Path.Combine(_directory.Path, $"{isSeventhLevel}"), Layouts).Findings);
        }
    }

    [Fact]
    public void TheLongestHeadLiesInALeaf()
    {
        const int Keys = 100;
        WriteAtLevel7(static view =>
        {
            view.Database = 20;
            for (var key = 0; key < Keys; key++)
            {
                Set(view, $"k{key:x2}", [.. Fields(19, 96), ("zz", new string('v', 89))]);
                Assert.True(view.SetExpiry(Encoding.ASCII.GetBytes($"k{key:x2}"), 1L << 40));
                Assert.True(ValueHead.IsInline(Convert.FromHexString(Stored(view, $"k{key:x2}"))));
            }
        });
        _store.Checkpoint();
        using var view = _store.OpenView();
        Assert.InRange(view.Layers.Disk.LiveBytes, Keys * 2000, Keys * 3000);
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    [InlineData(19, false)]
    [InlineData(20, true)]
    public void ALongHeadStaysForARemovalAndForAWriteOfHalfOfIt(int written, bool isInline)
    {
        WriteAtLevel7(static view => Set(view, "map", Fields(41, 20)));
        WriteAtLevel7(static view =>
        {
            var map = new Collection(view, "map"u8, Maps.Tag);
            Assert.True(map.Delete(Collection.Member, "28"u8));
            map.Save();
        });
        WriteAtLevel7(view => Set(view, "map", Fields(written, 20)));
        using var view = _store.OpenView();
        Assert.Equal((isInline, 40), (IsInline(_store, "map"), view.CountItems("map"u8)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void FromLevel7OnTimesFollowTheEntries(bool isSeventhLevel)
    {
        Write(view =>
        {
            view.Forms = view.Forms with { CompactCollections = isSeventhLevel };
            SetWithTime(view, "map", "b", timeMs: 0x77, ("b", "2"), ("a", "1"));
        });
        using var target = Open("other");
        Install(target, isSecondLevel: true, isSeventhLevel);
        Assert.Equal((isSeventhLevel, isSeventhLevel), (IsInline(_store, "map"), IsInline(target, "map")));
        using var view = target.OpenView();
        var expected = "26 0000000000000001 05 0000000000000000 0000000000000077 0000000000000077 0000000000000002 0000000000000001 113161 113262 0000000000000000 0000000000000077";
        Assert.Equal(isSeventhLevel, Stored(view, "map") == expected.Replace(" ", ""));
    }

    /// <summary>The buffer reuses the memory of long values that their own batch has replaced, and the count of keys looks back at their heads.</summary>
    [Fact]
    public void TheCountOfKeysLooksBackAtALongHeadWithTimes() => WriteAtLevel7(static view =>
    {
        for (var i = 0; i < 200; i++)
        {
            view.BeginCommand();
            _ = view.Remove("map"u8);
            SetWithTime(view, "map", "00", timeMs: 0x77, Fields(40, 20));
            Assert.True(ValueHead.IsInline(Convert.FromHexString(Stored(view, "map"))));
            var sequence = view.Sequence;
            view.SetString("map"u8, new byte[100_000]);
            view.BeginCommand();
            Assert.True(view.Layers.TryGetKey(0, "map"u8, sequence, out var stored));
            Assert.Equal(1, TimedIndex.CountOf(stored).Keys);
        }
    });

    [Theory]
    [InlineData(false, Layout.FirstLevel)]
    [InlineData(true, Layout.SecondLevel)]
    public void AStoreAndItsCompactionSayWhichProgramsCanReadThem(bool isSecondLevel, uint level)
    {
        using (var store = Open("other"))
        {
            store.Write(view =>
            {
                view.Forms = view.Forms with { InlineItemsAndChunks = isSecondLevel };
                Set(view, "map", ("a", "1"));
            });
            store.Checkpoint();
        }

        Assert.Equal(level, LevelOf("other"));
        using (var store = Open("other"))
        {
            store.Compact();
            Assert.Equal(isSecondLevel, IsInline(store, "map"));
        }

        Assert.Equal(level, LevelOf("other"));
    }

    [Theory]
    [InlineData('m', Layout.FirstLevel)]
    [InlineData('i', Layout.SecondLevel)]
    [InlineData('q', Layout.SecondLevel)]
    public void AnItemOfANewKindKeepsOlderProgramsOut(char kind, uint level)
    {
        using (var store = Open("other"))
        {
            store.Write(view =>
            {
                view.Forms = view.Forms with { InlineItemsAndChunks = false };
                Set(view, "map", ("a", "1"));
                Assert.True(view.TryGetInfo("map"u8, out var info));
                var items = new Collection(view, "map"u8, info.Kind);
                _ = items.Put((byte)kind, "b"u8, default);
                items.Save();
            });
            store.Checkpoint();
        }

        Assert.Equal(level, LevelOf("other"));
    }

    [Fact]
    public void SpansAndCursorsKeepTheirMoment() => Write(static view =>
    {
        using var map = view.Map("map"u8);
        _ = map.Set("a"u8, "1"u8);
        Assert.True(map.TryGet("a"u8, out var ofDraft));
        using var overDraft = map.Scan();
        _ = map.Set("a"u8, "2"u8);
        map.Dispose();
        Assert.True(map.TryGet("a"u8, out var ofHead));
        using var overHead = map.Scan();

        // The next heads have the same length, in both forms, and their drafts take the same memory.
        Set(view, "map", ("a", "3"));
        Set(view, "other", ("b", "4"));
        Assert.Equal("1 2 a=1 a=2", $"{Text(ofDraft)} {Text(ofHead)} {Text(overDraft)} {Text(overHead)}");

        Set(view, "map", ("a", "as long as id"));
        using var overLast = view.ItemsOf("map"u8).Scan();
        Set(view, "map", ("b", new string('v', 300)));
        Assert.Equal("a=as long as id", Text(overLast));
    });

    [Theory]
    [InlineData(true, 5L, 6L, 5L)]
    [InlineData(false, 5L, 5L, 7L)]
    [InlineData(false, 4L, 5L, 6L)]
    public void NumbersThatAHeadCannotHoldGetRecords(bool isInline, long first, long one, long other)
    {
        Write(view => PutRows(view, first, one, other));
        using var target = Open("other");
        Install(target, isSecondLevel: true);
        Assert.Equal((isInline, isInline), (IsInline(_store, "rows"), IsInline(target, "rows")));
        using var view = target.OpenView();
        using var rows = view.ItemsOf("rows"u8).Scan();
        Assert.All(((long[])[one, other]).Order(), number => Assert.True(rows.MoveNext() && BinaryPrimitives.ReadInt64BigEndian(rows.Name) == number));
    }

    [Fact]
    public void ABatchThatChangesOneHeadWithoutEndGivesItRecords()
    {
        const int Changes = 200_000;
        Write(static view =>
        {
            Set(view, "map", ("a", new string('v', 250)), ("b", new string('v', 250)));
            for (var i = 0; i < Changes; i++)
            {
                Set(view, "map", ("c", "1"));
            }

            Assert.InRange(view.Layers.Top.Bytes, 0, StoreLimits.ReplacedInlineBytesMax + (Changes * 64));
            Set(view, "other", ("a", "1"));
        });
        Assert.Equal((false, true), (IsInline(_store, "map"), IsInline(_store, "other")));
    }

    [Fact]
    public void ReadsAllocateNothing()
    {
        Write(static view => Set(view, "map", ("a", "1"), ("b", "2")));
        using var view = _store.OpenView();
        _ = Read();
        Assert.Equal(0, Read());

        long Read()
        {
            var before = Testing.Allocations.OfThread;
            var map = new Collection(view, "map"u8, Maps.Tag);
            bool isFound;
            using (var items = map.OrderOf(Collection.Member, map.Items).ScanFrom(1, descending: false))
            {
                isFound = items.MoveNext() && map.TryGet(Collection.Member, items.Name, out _);
            }

            return isFound ? Testing.Allocations.OfThread - before : -1;
        }
    }

    [Theory]
    [InlineData("02 113161 113262", true)]
    [InlineData("02 113262 113161", false)]
    [InlineData("02 113161 113161", false)]
    [InlineData("03 113161 113262", false)]
    [InlineData("01 113161 113262", false)]
    [InlineData("01 f1", false)]
    [InlineData("01 f1ff 000102030405060708090a0b0c0d0e0f", false)]
    [InlineData("00", false)]
    public void ACheckFindsMalformedItems(string payload, bool isSound)
    {
        var directory = Path.Combine(_directory.Path, "other");
        using (var disk = DiskKeyspace.Open(NamedState.FilesOf(directory), new DiskOptions()))
        {
            using var writer = disk.BeginWrite();
            writer.PutStored(0, "map"u8, Convert.FromHexString($"21 0000000000000001 {payload}".Replace(" ", "")));
            writer.SetCount(1);
            writer.Commit();
        }

        Assert.Equal(isSound ? 0 : 1, Store.Verify(directory, Layouts).Findings.Count);
    }

    [Theory]
    [InlineData("05", "0000000000000002", "0000000000000077", null)]
    [InlineData("04", "0000000000000002", "0000000000000077", "malformed")]
    [InlineData("05", "0000000000000002", "0000000000000078", "malformed")]
    [InlineData("05", "0000000000000001", "0000000000000077", "malformed")]
    [InlineData("05", "0000000000000003", "0000000000000077", "does not know")]
    public void ACheckFindsTimesThatContradictTheirHead(string items, string members, string time, string? finding)
    {
        var directory = Path.Combine(_directory.Path, "other");
        using (var disk = DiskKeyspace.Open(NamedState.FilesOf(directory), new DiskOptions()))
        {
            using var writer = disk.BeginWrite();
            var metadata = $"0000000000000000 0000000000000077 0000000000000077 {members} 0000000000000001";
            writer.PutStored(0, "map"u8, Convert.FromHexString($"26 0000000000000001 {items} {metadata} 113161 113262 0000000000000000 {time}".Replace(" ", "")));
            writer.SetCount(1);
            writer.Commit();
        }

        // The index of such keys is missing here.
        var findings = Store.Verify(directory, Layouts).Findings.Where(static line => !line.Contains("index", StringComparison.Ordinal)).ToArray();
        Assert.True(finding is null ? findings is [] : findings.Any(line => line.Contains(finding, StringComparison.Ordinal)), string.Join('\n', findings));
    }

    private static void Set(WriteView view, string key, params (string Name, string Value)[] items)
    {
        using var map = view.Map(Encoding.ASCII.GetBytes(key));
        foreach (var (name, value) in items)
        {
            _ = map.Set(Encoding.ASCII.GetBytes(name), Encoding.ASCII.GetBytes(value));
        }
    }

    private static (string Name, string Value)[] Fields(int count, int valueBytes) => [.. Enumerable.Range(0, count).Select(i => ($"{i:x2}", new string('v', valueBytes)))];

    private static void SetWithTime(WriteView view, string key, string member, long timeMs, params (string Name, string Value)[] items)
    {
        var map = new Collection(view, Encoding.ASCII.GetBytes(key), Maps.Tag);
        foreach (var item in items)
        {
            _ = map.Put(Collection.Member, Encoding.ASCII.GetBytes(item.Name), Encoding.ASCII.GetBytes(item.Value));
        }

        var name = Encoding.ASCII.GetBytes(member);
        var time = ItemTimes.WriteNumber(new byte[sizeof(long)], timeMs);
        map.SetTimes(new ItemTimes(timeMs, timeMs, map.Items, Timed: 1));
        map.Put(ItemTimes.ByMember, name, time, isNew: true);
        map.Put(ItemTimes.ByTime, [.. time, .. name], default, isNew: true);
        map.Put(ItemTimes.CountByTime, time, ItemTimes.WriteNumber(new byte[sizeof(long)], 1), isNew: true);
        map.Save();
    }

    private static void PutRows(WriteView view, long first, params long[] numbers)
    {
        var rows = new Collection(view, "rows"u8, Rows.Tag);
        BinaryPrimitives.WriteInt64BigEndian(rows.Metadata, first);
        var name = new byte[sizeof(long)];
        foreach (var number in numbers)
        {
            BinaryPrimitives.WriteInt64BigEndian(name, number);
            _ = rows.Put((byte)'l', name, [(byte)number]);
        }

        rows.Save();
    }

    private static string Text(ReadOnlySpan<byte> bytes) => Encoding.ASCII.GetString(bytes);

    private static string Text(ItemCursor items) => items.MoveNext() ? $"{Text(items.Name)}={Text(items.Value)}{Text(items)}" : "";

    private static string Stored(KeyspaceView view, string key) =>
        view.TryGetStored(Encoding.ASCII.GetBytes(key), out var stored) ? Convert.ToHexStringLower(stored) : "";

    private static bool IsInline(Store store, string key)
    {
        using var view = store.OpenView();
        return ValueHead.IsInline(Convert.FromHexString(Stored(view, key)));
    }

    private Store Open(string name) =>
        Store.Open(Path.Combine(_directory.Path, name), new StoreOptions { Layouts = Layouts, Fatal = static e => Assert.Fail($"{e}") });

    private void Write(Action<WriteView> write) => _store.Write(view =>
    {
        view.Forms = view.Forms with { InlineItemsAndChunks = true };
        view.BeginCommand();
        write(view);
    });

    private void WriteAtLevel7(Action<WriteView> write) => Write(view =>
    {
        view.Forms = view.Forms with { CompactCollections = true };
        write(view);
    });

    private void Install(Store target, bool isSecondLevel, bool isSeventhLevel = false)
    {
        using var view = _store.OpenView();
        var header = new SnapshotHeader(view.Index, view.Term, view.ClockMs, view.Revision, []);
        using var stream = new SnapshotStream(header, new StoreRecordSource(view));
        var forms = new StoredForms { InlineItemsAndChunks = isSecondLevel, CompactCollections = isSeventhLevel };
        using var install = StoreInstall.Begin(target, NamedState.Manifest(header) with { Forms = forms });
        NamedState.Feed(install, SnapshotSupport.ReadAll(stream, 1000));
        install.Commit();
    }

    private uint LevelOf(string name)
    {
        using var raw = RawStore.Open(NamedState.FilesOf(Path.Combine(_directory.Path, name)));
        Assert.True(raw.TryGet(Layout.SystemRecords, Layout.LevelKey, out var level));
        return BinaryPrimitives.ReadUInt32BigEndian(level);
    }
}
