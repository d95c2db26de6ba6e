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
        var walked = default(ByteCounts);
        using var view = store.OpenView();
        foreach (var database in Databases)
        {
            view.Database = database;
            using var keys = view.Scan();
            while (keys.MoveNext())
            {
                var head = HeadSize.Of(keys.Key.Length, keys.Records.StoredHead, Layouts);
                walked += ByteCounts.Of(head.Size + (head.Id == 0 ? default : Collection.MeasureItems(view, head.Id, head.Layout).Size), head.ExpireAtMs);
            }
        }

        Assert.Equal((walked.All, walked.Expiring), (store.Size.Bytes, store.Size.ExpiringBytes));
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
        view.UsesSecondLevelForms = true;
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
