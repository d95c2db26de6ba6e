using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The count of live bytes equals a walk over all keys and items.</summary>
public sealed class LiveSizeTests : IDisposable
{
    private const int Batches = 500;
    private const int Keys = 40;

    private static readonly int[] Databases = [0, 1, 300];

    private static readonly ValueLayouts Layouts = new(new ValueLayout(TestLayouts.OfMaps.Tag)
    {
        ItemKinds = "m",
        Packing = ItemPacking.ByName,
        PackedSize = new(static (_, name, value) => PackedSize.OfText(name) + PackedSize.OfText(value), ItemsMax: DiskSizes.WalkedItemsMax / 2),
    });

    private readonly DiskTestDirectory _directory = new();
    private readonly HeldFlushes _flushes = new();
    private bool _isFlushHeld;

    public void Dispose()
    {
        _flushes.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void EachBatchCountsAtOnceWhateverIsFlushed()
    {
        var random = new Random(Seeds.Next(nameof(LiveSizeTests)));
        var exact = 0;
        using (var store = Open())
        {
            _flushes.Hold(store);
            try
            {
                for (var index = 1UL; index <= Batches; index++)
                {
                    store.Size.CountsWrites = index % 100 > 20;
                    WriteBatch(store, index, random);
                    if (store.Size.IsExact && random.Next(3) > 0)
                    {
                        AssertCounted(store);
                        exact++;
                    }

                    MoveFlushOn(store, random);
                }
            }
            finally
            {
                _flushes.LetGo();
            }
        }

        Assert.InRange(exact, Batches / 10, Batches);
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
        using var again = Open();
        Assert.True(again.Size.IsExact);
        AssertCounted(again);
    }

    /// <summary>Collections move between the groups and change in the same buffer, and the groups change too.</summary>
    [Fact]
    public void EachGroupCountsAtOnceWhateverIsFlushedOrDefined()
    {
        var random = new Random(Seeds.Next(nameof(EachGroupCountsAtOnceWhateverIsFlushedOrDefined)));
        var exact = 0;
        using (var store = Open())
        {
            _flushes.Hold(store);
            try
            {
                for (var index = 1UL; index <= Batches; index++)
                {
                    store.Size.CountsWrites = index % 200 > 120;
                    store.Size.Groups = index % 50 == 1 ? DrawGroups(random) : store.Size.Groups;
                    WriteBatch(store, index, random);
                    exact += AssertGroupsCounted(store);
                    MoveFlushOn(store, random);
                }
            }
            finally
            {
                _flushes.LetGo();
            }
        }

        Assert.True(exact > Batches / 2, $"{exact} counts were exact");
        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    [Fact]
    public void ANewPrefixIsCountedInStepsWhileTheOtherCountsStayExactAndSurvivesARestart()
    {
        var groups = new KeyGroups([new KeyGroup(0, ["m"u8.ToArray()], IsLimited: true), new KeyGroup(0, ["z"u8.ToArray()], IsLimited: true)]);
        var random = new Random(Seeds.Next(nameof(ANewPrefixIsCountedInStepsWhileTheOtherCountsStayExactAndSurvivesARestart)));
        using (var store = Open())
        {
            Fill(store, index: 1, keys: (2 * FlushSizes.CountedMax) + 2000);
            store.Checkpoint();
            store.Size.CountsWrites = true;
            var wasCounting = false;
            store.Flusher.Flushed = () => wasCounting |= store.Size is { IsCounted: true, Parts.OfGroups: [{ State: SizeState.Counting }, _] };
            store.Size.Groups = groups;
            for (var index = 2UL; store.Size.Parts.OfGroups.Any(static part => part.State != SizeState.Exact); index++)
            {
                WriteBatch(store, index, random);
                store.Checkpoint();
            }

            Assert.True(wasCounting);
        }

        using var again = Open();
        again.Size.Groups = groups;
        Assert.Equal(2, AssertGroupsCounted(again));
    }

    [Fact]
    public void ASweepMeetsTheKeysOfItsScopeAndNoOthersOnDiskAndInTheBuffer()
    {
        var random = new Random(Seeds.Next(nameof(ASweepMeetsTheKeysOfItsScopeAndNoOthersOnDiskAndInTheBuffer)));
        using var store = Open();
        for (var index = 1UL; index <= 100; index++)
        {
            WriteBatch(store, index, random);
            if (index % 7 == 0)
            {
                store.Checkpoint();
            }

            var groups = DrawGroups(random);
            using var view = store.OpenView();
            for (var group = KeyGroups.Rest; group < groups.All.Count; group++)
            {
                var scope = group;
                var wanted = Walk(view).Where(key => groups.FindLimited(key.Database, key.Name) == scope).Select(static key => Show(key.Database, key.Name)).ToHashSet();
                if (group == KeyGroups.Rest || groups.All[group].IsLimited)
                {
                    AssertSweep(view, new KeySweep(onlyExpiring: false, isByExpiry: false, new SweepScope(groups, group)), wanted, random);
                }
            }
        }
    }

    [Fact]
    public void ASweepOfASmallGroupDoesNotPayForTheOtherKeys()
    {
        using var store = Open();
        Fill(store, index: 1, keys: 20_000);
        store.Checkpoint();
        Fill(store, index: 2, keys: 10_000);
        var sweep = new KeySweep(onlyExpiring: false, isByExpiry: false, new SweepScope(new KeyGroups([new KeyGroup(0, ["m499"u8.ToArray(), "m599"u8.ToArray()], IsLimited: true)]), 0));
        using var view = store.OpenView();
        Assert.False(sweep.Walk(view, static (_, _, in _) => SweepVerdict.Taken));
        Assert.InRange(sweep.Steps, 22, 100);
    }

    [Fact]
    public void WithoutALimitTheFlushCounts()
    {
        using var store = Open();
        Fill(store, index: 1, keys: 100);
        Assert.Equal((0, false), (store.Size.Bytes, store.Size.IsExact));
        store.Checkpoint();
        AssertCounted(store);
    }

    /// <summary>By the counted size, a compaction would promise room that it cannot free, and run again and again.</summary>
    [Fact]
    public void ACompactionIsPredictedByTheStoredSize()
    {
        using var store = Open();
        using (var batch = new TestBatch(store, index: 1))
        {
            for (var i = 0; i < 20_000; i++)
            {
                using var map = batch.View.Map(BitConverter.GetBytes(i / 20));
                _ = map.Set([(byte)(i % 20)], "v"u8);
            }
        }

        store.Checkpoint();
        Assert.InRange(store.CompactedBytes, 5 * store.Size.Bytes, store.Size.StoredBytes);
    }

    /// <summary>An earlier program knows nothing of the sizes, and leaves them as they were.</summary>
    [Fact]
    public void DataOfAnEarlierProgramIsCountedInStepsWhileItChanges()
    {
        const int Many = 2 * FlushSizes.CountedMax;
        using (var store = Open())
        {
            Fill(store, index: 1, Many);
            WriteBatch(store, index: 2, new Random(1));
        }

        using (var disk = DiskKeyspace.Open(Store.FolderIn(_directory.Path), new DiskOptions()))
        {
            using var writer = disk.BeginWrite();
            DiskSizes.WriteItems(writer, Layout.FirstId, new RecordSize(1, 1));
            writer.SetState(writer.Before.State with { AppliedIndex = 3 });
            writer.Commit();
        }

        var random = new Random(Seeds.Next(nameof(DataOfAnEarlierProgramIsCountedInStepsWhileItChanges)));
        using (var store = Open())
        {
            store.Size.CountsWrites = true;
            for (var index = 4UL; !store.Size.IsExact; index++)
            {
                WriteBatch(store, index, random);
                store.Checkpoint();
            }

            AssertCounted(store);
        }

        Assert.Empty(Store.Verify(_directory.Path, Layouts).Findings);
    }

    private static void AssertCounted(Store store)
    {
        store.Size.Expire(store.ClockMs, enoughBytes: 0);
        using var view = store.OpenView();
        var walked = Walk(view).Aggregate(default(ByteCounts), static (sum, key) => sum + key.Counts);
        Assert.Equal((walked.All, walked.Expiring), (store.Size.Bytes, store.Size.ExpiringBytes));
    }

    private static KeyGroups DrawGroups(Random random)
    {
        string[][] prefixes = [["a1", "a4"], ["a2", "z"], ["a3"]];
        var groups = prefixes.Select(some => new KeyGroup(0, Array.ConvertAll(some, Encoding.ASCII.GetBytes), IsLimited: random.Next(4) > 0))
            .Append(new KeyGroup(Databases[1], [[]], IsLimited: true)).Append(new KeyGroup(Databases[2], ["z"u8.ToArray()], IsLimited: true));
        return new KeyGroups([.. groups.Where(_ => random.Next(4) > 0)]);
    }

    private static string Show(int database, ReadOnlySpan<byte> key) => $"{database} {Encoding.ASCII.GetString(key)}";

    private static void AssertSweep(StoreReadView view, KeySweep sweep, HashSet<string> wanted, Random random)
    {
        var met = new HashSet<string>();
        sweep.Sample(view, count: 50, random, (database, key, in _, _, _) => met.Add(Show(database, key)));
        Assert.Subset(wanted, met);
        Assert.True(met.Count > 0 || wanted.Count < 10, "the sample is empty");
        met.Clear();
        _ = sweep.Walk(view, (database, key, in _) => met.Add(Show(database, key)) ? SweepVerdict.Taken : SweepVerdict.Passed);
        Assert.Equal(wanted.Order(), met.Order());
    }

    private static List<(int Database, byte[] Name, ByteCounts Counts)> Walk(StoreReadView view)
    {
        var found = new List<(int, byte[], ByteCounts)>();
        foreach (var database in Databases)
        {
            view.Database = database;
            using var keys = view.Scan();
            while (keys.MoveNext())
            {
                var head = HeadSize.Of(keys.Key.Length, keys.Records.StoredHead, Layouts);
                found.Add((database, keys.Key.ToArray(), head.With(head.Id == 0 ? default : Collection.MeasureItems(view, head.Id, head.Layout).Size)));
            }
        }

        return found;
    }

    /// <returns>The number of groups whose count is exact.</returns>
    private static int AssertGroupsCounted(Store store)
    {
        store.Size.Expire(store.ClockMs, enoughBytes: -1);
        using var view = store.OpenView();
        var (parts, keys) = (store.Size.Parts, Walk(view));
        var exact = parts.OfGroups.Index().Where(static part => part.Item.State == SizeState.Exact).ToList();
        exact.ForEach(part => AssertPart(part.Item, group => group == part.Index));
        if (parts.Rest.State == SizeState.Exact)
        {
            AssertPart(parts.Rest, group => group < 0 || !parts.IsApart(group));
        }

        return exact.Count;

        void AssertPart(SizePart part, Func<int, bool> isMeant)
        {
            var walked = keys.Where(key => isMeant(parts.Groups.Find(key.Database, key.Name))).Aggregate(default(ByteCounts), static (sum, key) => sum + key.Counts);
            Assert.Equal((walked.All, walked.Expiring, walked.Keys), (part.Bytes, part.ExpiringBytes, part.Keys));
        }
    }

    private static byte[] KeyOf(int number) => Encoding.ASCII.GetBytes($"{(number % 2 == 0 ? 'a' : 'z')}{number}{new string('x', number == 7 ? 600 : 0)}");

    private static void Fill(Store store, ulong index, int keys)
    {
        using var batch = new TestBatch(store, index);
        using var map = batch.View.Map("large"u8);
        for (var i = 0; i < keys / 2; i++)
        {
            _ = map.Set(BitConverter.GetBytes(i), "v"u8);
            batch.View.SetString(Encoding.ASCII.GetBytes($"m{i}"), "v"u8);
        }
    }

    private static void WriteBatch(Store store, ulong index, Random random)
    {
        using var batch = new TestBatch(store, index);
        var view = batch.View;
        view.Forms = view.Forms with { InlineItemsAndChunks = true };
        view.AdvanceClock(view.ClockMs + random.Next(20));
        for (var commands = random.Next(1, 8); commands > 0; commands--)
        {
            view.BeginCommand();
            var mark = random.Next(5) == 0 ? view.Mark() : (WriteMark?)null;
            for (var changes = random.Next(1, 4); changes > 0; changes--)
            {
                Change(view, random);
            }

            if (mark is { } undone)
            {
                view.UndoTo(undone);
            }
        }
    }

    private static void Change(WriteView view, Random random)
    {
        view.Database = random.Next(2) * Databases[random.Next(Databases.Length)];
        var (key, other) = (KeyOf(random.Next(Keys)), KeyOf(Keys + random.Next(3)));
        (key, other) = random.Next(6) == 0 ? (other, key) : (key, other);
        var expireAtMs = random.Next(2) == 0 ? 0 : view.ClockMs + (random.Next(4) == 0 ? 1 << 30 : 1 + random.Next(300));
        switch (random.Next(100))
        {
            case < 15:
                view.SetString(key, Enumerable.Repeat((byte)1, random.Next(20) == 0 ? 20_000 : random.Next(100)).ToArray(), expireAtMs);
                break;
            case < 30:
                _ = view.SetExpiry(key, expireAtMs);
                break;
            case < 45:
                _ = random.Next(2) == 0 ? view.Move(key, Databases[random.Next(Databases.Length)], other) : view.Copy(key, Databases[random.Next(Databases.Length)], other);
                break;
            case < 50:
                _ = view.Remove(key);
                break;
            case 50:
                _ = view.RemoveMatching(random.Next(2) == 0 ? "a*"u8 : "z*1"u8, singlesMin: 0);
                break;
            case 51:
                view.SwapDatabases(Databases[1], Databases[2]);
                break;
            case 52 when view.Database > 0:
                view.Clear();
                break;
            default:
                ChangeMap(view, key, random);
                break;
        }
    }

    private static void ChangeMap(WriteView view, byte[] key, Random random)
    {
        if (view.TryGetInfo(key, out var info) && info.Kind == ValueKind.String)
        {
            return;
        }

        using var map = view.Map(key);
        for (var count = random.Next(60); count > 0; count--)
        {
            var name = BitConverter.GetBytes(random.Next(3 * DiskSizes.WalkedItemsMax));
            _ = random.Next(3) == 0 ? map.Remove(name) : map.Set(name, new byte[random.Next(50)]);
        }
    }

    /// <summary>A flush ends some batches after it has begun.</summary>
    private void MoveFlushOn(Store store, Random random)
    {
        if (random.Next(4) > 0)
        {
            return;
        }

        if (_isFlushHeld)
        {
            _flushes.Commit();
        }
        else
        {
            store.RequestFlush();
            _ = _flushes.TryFind(Timeout.Infinite);
        }

        _isFlushHeld = !_isFlushHeld;
    }

    private Store Open() => Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = Layouts,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });
}
