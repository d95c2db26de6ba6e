using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The steps of a walk depend on the live records, not on the deleted ones.</summary>
public sealed class ChurnCostTests : IDisposable
{
    private const int Records = 20_000;
    private const int StepsMax = 2 * DeadRun.StepsMin;

    private static readonly byte[] Key = "map"u8.ToArray();

    private readonly DiskTestDirectory _directory = new();
    private readonly ManualResetEventSlim _mayFlush = new(initialState: true);
    private readonly Store _store;
    private ulong _index;

    public ChurnCostTests() => _store = Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _mayFlush.Set();
        _store.Dispose();
        _directory.Dispose();
        _mayFlush.Dispose();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(500)]
    public void TheFirstWalkDoesNotMeetItemsThatCameAndWent(int perBatch)
    {
        const int Live = 5;
        Write(view => Put(view, 0, Live));
        _store.Checkpoint();
        for (var first = 0; first < Records; first += perBatch)
        {
            Write(view =>
            {
                Put(view, first + Live, perBatch);
                Remove(view, first, perBatch);
            });
        }

        using var view = _store.OpenView();
        Assert.InRange(Steps(view, ofKeys: false), Live, StepsMax);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task OnlyOneWalkPassesRecordsThatWereDeletedFromTheDisk(bool ofKeys, bool descending)
    {
        Write(static view => Put(view, 0, Records));
        _store.Checkpoint();
        Write(static view => Remove(view, 1, Records - 1));
        AssertSecondWalkIsShort(ofKeys, descending);

        using var isFlushing = new ManualResetEventSlim();
        _mayFlush.Reset();
        _store.Flusher.Failpoint = () =>
        {
            isFlushing.Set();
            _mayFlush.Wait();
        };
        var flush = Task.Run(_store.Checkpoint, TestContext.Current.CancellationToken);
        isFlushing.Wait(TestContext.Current.CancellationToken);
        _store.Flusher.Failpoint = null;
        AssertSecondWalkIsShort(ofKeys, descending);
        _mayFlush.Set();
        await flush;
        using var view = _store.OpenView();
        Assert.Equal(1, Steps(view, ofKeys, descending));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void RecordsThatComeAndGoWithinAStretchDoNotBreakIt(bool ofKeys)
    {
        Write(static view => Put(view, 0, Records));
        _store.Checkpoint();
        Write(static view => Remove(view, 1, Records - 1));
        AssertSecondWalkIsShort(ofKeys, descending: false);
        for (var first = 100; first < Records; first += 100)
        {
            Write(view => Put(view, first, 10));
            Write(view => Remove(view, first, 10));
            using var view = _store.OpenView();
            Assert.InRange(Steps(view, ofKeys), 1, StepsMax);
        }
    }

    /// <summary>The names differ only at their ends. Beyond 128 KiB they are cut, and walks pass them one by one.</summary>
    [Theory]
    [InlineData(2000, true, false)]
    [InlineData(128 * 1024, true, false)]
    [InlineData(128 * 1024, true, true)]
    [InlineData((128 * 1024) + 1, false, false)]
    [InlineData((128 * 1024) + 1, false, true)]
    public void AStretchOfLongNamesHidesNoLiveOne(int nameBytes, bool isJumped, bool descending) => Write(view =>
    {
        const int Count = 100;
        var prefix = new byte[nameBytes - Collection.PrefixBytes - Name(0).Length];
        void Change(int number, bool isThere)
        {
            using var map = view.Map(Key);
            _ = isThere ? map.Set([.. prefix, .. Name(number)], default) : map.Remove([.. prefix, .. Name(number)]);
        }

        for (var number = 0; number < Count; number++)
        {
            Change(number, isThere: true);
            Change(number, isThere: number == 0);
        }

        Assert.Equal(Count, Steps(view, ofKeys: false, descending));
        Assert.Equal(isJumped, Steps(view, ofKeys: false, descending) < DeadRun.StepsMin);
        view.Database = 0;
        Change(Count / 2, isThere: true);
        using var items = new Collection(view, Key, TestLayouts.OfMaps.Tag).Scan(Collection.Member, new KeyRange { Descending = descending });
        foreach (var number in descending ? (int[])[Count / 2, 0] : [0, Count / 2])
        {
            Assert.True(items.MoveNext());
            Assert.True(items.Name.EndsWith(Name(number)));
        }

        Assert.False(items.MoveNext());
    });

    [Fact]
    public void OnlyOneWalkPassesExpiredKeys()
    {
        Write(static view =>
        {
            Put(view, 0, 1);
            view.Database = 1;
            for (var number = 1; number < Records; number++)
            {
                view.SetString(Name(number), default, expireAtMs: 5);
            }

            view.AdvanceClock(5);
        });
        AssertSecondWalkIsShort(ofKeys: true, descending: false);
    }

    /// <summary>A head of the same batch is written over in place, which no log tells of.</summary>
    [Fact]
    public void ACollectionThatTakesThePlaceOfAnExpiredKeyIsFound() => Write(static view =>
    {
        for (var number = 0; number < 100; number++)
        {
            // With its expiry this is as long as the head of a map.
            view.SetString(Name(number), new byte[8], expireAtMs: 5);
        }

        view.AdvanceClock(5);
        using (var none = view.Scan())
        {
            Assert.False(none.MoveNext());
        }

        using (var map = view.Map(Name(50)))
        {
            _ = map.Set(Key, default);
        }

        using var keys = view.Scan();
        Assert.True(keys.MoveNext());
    });

    [Fact]
    public void AQueueOnDiskPassesEachItemAFewTimes()
    {
        Write(static view => Put(view, 0, Records));
        _store.Checkpoint();
        Write(static view =>
        {
            for (var number = 0; number < Records - 1; number++)
            {
                Remove(view, number, 1);
                Assert.InRange(Steps(view, ofKeys: false, liveMax: 1), 1, StepsMax);
                Assert.InRange(Steps(view, ofKeys: true, liveMax: 1), 1, StepsMax);
            }
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void NotEvenTheFirstWalkPassesARun(bool descending)
    {
        const int Items = 1000;
        Write(static view => Put(view, 0, Items));
        _store.Checkpoint();
        using var before = _store.OpenView();
        Write(view =>
        {
            var map = new Collection(view, Key, TestLayouts.OfMaps.Tag);
            using (map.BeginRun(Collection.Member))
            {
                for (var i = 1; i < Items - 1; i++)
                {
                    map.DeleteKnown(Collection.Member, Name(descending ? Items - 1 - i : i));
                }
            }

            map.Save();
        });
        using var after = _store.OpenView();
        Assert.InRange(Steps(after, ofKeys: false), 2, DeadRun.StepsMin);
        after.Database = 0;
        Assert.Equal(Name(Items - 1), FirstName(after, rank: 1, descending: false));
        Assert.Equal(Name(0), FirstName(after, rank: 1, descending: true));
        Assert.Equal(Items, Steps(before, ofKeys: false));
    }

    /// <summary>Now and then an item comes beyond the queue's end, or back among the deleted ones.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void TheWriterPopsWithoutAWalkToTheStretch(bool descending)
    {
        const int Pops = 2000;
        const int Margin = 50;

        // A pop passes 4.5 deleted items on average. With a walk to the stretch it would pass 6.5.
        const double StepsPerPopMax = 6.5;
        Write(static view => Put(view, Margin, 2 * Pops));
        _store.Checkpoint();
        var model = new SortedSet<int>(Enumerable.Range(Margin, 2 * Pops));
        var random = new Random(Seeds.Next(nameof(TheWriterPopsWithoutAWalkToTheStretch)));
        Write(view =>
        {
            void Pop()
            {
                var number = descending ? model.Max : model.Min;
                Assert.Equal(Name(number), FirstName(view, rank: 0, descending));
                Remove(view, number, 1);
                _ = model.Remove(number);
            }

            var stepsBefore = view.Layers.Steps;
            for (var i = 0; i < Pops / 2; i++)
            {
                Pop();
            }

            Assert.InRange(view.Layers.Steps - stepsBefore, 0, Pops / 2 * StepsPerPopMax);
            for (var i = 0; i < Pops; i++)
            {
                Pop();
                var offset = random.Next(2 * Margin);
                var number = descending ? (2 * (Pops + Margin)) - offset : offset;
                if (random.Next(10) == 0 && model.Add(number))
                {
                    Put(view, number, 1);
                }
            }
        });
    }

    [Fact]
    public void AStretchThatSplitsIntoMoreThanABufferKeepsHidesNothing()
    {
        const int Apart = 5;
        Write(static view =>
        {
            Put(view, 0, Records * Apart);
            Remove(view, 1, (Records * Apart) - 1);
            _ = Steps(view, ofKeys: false);
            for (var number = Apart; number < Records * Apart; number += Apart)
            {
                Put(view, number, 1);
            }

            using var map = view.Map(Key);
            using var items = map.Scan();
            for (var number = 0; number < Records * Apart; number += Apart)
            {
                Assert.True(items.MoveNext());
                Assert.True(items.Name.SequenceEqual(Name(number)));
            }
        });
    }

    [Fact]
    public void WalksThatGiveUpLeaveLessForTheNextOne()
    {
        Write(static view => Put(view, 0, Records));
        _store.Checkpoint();
        Write(static view => Remove(view, 0, Records - 1));
        using var view = _store.OpenView();
        view.DeletedItemsMax = Records * 2 / 3;
        _ = Assert.Throws<LongWalkException>(() => FirstName(view, rank: 0, descending: false));
        Assert.Equal(Name(Records - 1), FirstName(view, rank: 0, descending: false));
    }

    /// <summary>Deleted items lie at the other end, so a walk from there would give up.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ARankIsFoundFromTheNearerEnd(bool descending)
    {
        const int Items = 1000;
        const int Deleted = 100;
        Write(static view => Put(view, 0, Items + Deleted));
        _store.Checkpoint();
        Write(view => Remove(view, descending ? Items - 1 : 1, Deleted));
        using var view = _store.OpenView();
        view.DeletedItemsMax = 0;
        foreach (var rank in (int[])[(Items / 2) + 1, Items - 2, Items - 1])
        {
            Assert.Equal(Name(descending ? Items - 1 - rank : rank + Deleted), FirstName(view, rank, descending));
        }
    }

    private static byte[] FirstName(KeyspaceView view, long rank, bool descending)
    {
        var map = new Collection(view, Key, TestLayouts.OfMaps.Tag);
        using var items = map.OrderOf(Collection.Member, map.Items).ScanFrom(rank, descending);
        Assert.True(items.MoveNext());
        return items.Name.ToArray();
    }

    private static byte[] Name(int number) => Encoding.ASCII.GetBytes($"{number:d8}");

    /// <summary>Each name is an item in database 0, and a key in database 1.</summary>
    private static void Put(WriteView view, int first, int count)
    {
        for (var number = first; number < first + count; number++)
        {
            view.Database = 1;
            view.SetString(Name(number), default);
            view.Database = 0;
            using var map = view.Map(Key);
            _ = map.Set(Name(number), default);
        }
    }

    private static void Remove(WriteView view, int first, int count)
    {
        for (var number = first; number < first + count; number++)
        {
            view.Database = 1;
            _ = view.Remove(Name(number));
            view.Database = 0;
            using var map = view.Map(Key);
            _ = map.Remove(Name(number));
        }
    }

    /// <summary>Records that a walk passes, dead ones included.</summary>
    private static int Steps(KeyspaceView view, bool ofKeys, bool descending = false, int liveMax = int.MaxValue)
    {
        var range = new KeyRange { Descending = descending };
        view.Database = 0;
        using var items = new Collection(view, Key, TestLayouts.OfMaps.Tag).Scan(Collection.Member, range);
        view.Database = 1;
        using var keys = view.Scan(range);
        var steps = 0;
        for (; liveMax > 0 && (ofKeys ? keys.Step() : items.Step()); steps++)
        {
            liveMax -= (ofKeys ? keys.IsLive : items.IsLive) ? 1 : 0;
        }

        return steps;
    }

    private void AssertSecondWalkIsShort(bool ofKeys, bool descending)
    {
        using (var first = _store.OpenView())
        {
            _ = Steps(first, ofKeys, descending);
        }

        using var second = _store.OpenView();
        Assert.InRange(Steps(second, ofKeys, descending), 1, StepsMax);
        Assert.InRange(Steps(second, ofKeys, !descending), 1, StepsMax);
    }

    private void Write(Action<WriteView> write)
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        write(batch.View);
    }
}
