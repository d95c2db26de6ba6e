using System.Collections.Immutable;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>The counts of stretches give the ranks of a plain set, and a search passes few items.</summary>
public sealed class RankModelTests : IDisposable
{
    private const int Items = 20_000;
    private const int Gap = 10_000;

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private ImmutableSortedSet<int> _model = [];
    private ulong _index;

    public RankModelTests()
    {
        _store = Store.Open(_directory.Path, new StoreOptions
        {
            Layouts = TestLayouts.All,
            FlushInterval = TimeSpan.FromDays(1),
            Fatal = static e => throw new InvalidOperationException("the store gave up", e),
        });
        Write(Enumerable.Range(0, Items).Select(static i => i * Gap));
    }

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task EveryViewHasItsOwnRanks()
    {
        var random = new Random(Seeds.Next(nameof(EveryViewHasItsOwnRanks)));
        var others = new List<Task>();
        try
        {
            for (var round = 0; round < 120; round++)
            {
                others.Add(CompareMeanwhile(_store.OpenView(), _model, random.Next()));
                using var before = _store.OpenView();
                var modelBefore = _model;
                WriteSome(random);
                _ = Compare(before, modelBefore, random);
                if (random.Next(20) == 0)
                {
                    others.Add(Task.Run(_store.Checkpoint, TestContext.Current.CancellationToken));
                }
            }
        }
        finally
        {
            await Task.WhenAll(others);
        }
    }

    [Fact]
    public void ASearchIsShortBesideALargeBatch()
    {
        var random = new Random(1);
        var model = _model;
        using var view = _store.OpenView();
        _ = Compare(view, model, random);
        using var batch = new TestBatch(_store, ++_index);
        Toggle(batch.View, Enumerable.Range(0, 2 * ItemRanks.ChangesMax).Select(static i => (i * Gap) + 1));
        Assert.InRange(Compare(view, model, random), 1, ItemRanks.FineStretchItems);
    }

    [Fact]
    public void ACountOutlastsTheWritesBesideIt()
    {
        var random = new Random(1);
        using var view = _store.OpenView();
        var model = _model;
        var ranks = view.Layers.Top.Notes.Ranked.Watch(Layout.FirstId, Collection.Member, writer: null);
        ranks.Hold();
        for (var round = 1; round <= 4; round++)
        {
            Write(Enumerable.Range(0, ItemRanks.ChangesMax).Select(i => (i * Gap) + round));
        }

        _ = Compare(view, model, random);
        ranks.Release();
        Write([7]);
        using var later = _store.OpenView();
        Assert.False(ranks.Reaches(view.Layers.Sequence));
        Assert.InRange(Compare(later, _model, random), 1, 6 * ItemRanks.FineStretchItems);
    }

    [Fact]
    public void AQueueKeepsItsCountsAndDropsItsEmptyStretches()
    {
        const int Moved = 5000;
        var random = new Random(1);
        ItemRanks? ranks = null;
        for (var round = 0; round < 16; round++)
        {
            Write([.. Enumerable.Range(_model.Max + 1, Moved), .. _model.Take(Moved)]);
            using var view = _store.OpenView();
            _ = Compare(view, _model, random);
            ranks ??= view.Layers.Top.Notes.Ranked.Watch(Layout.FirstId, Collection.Member, writer: null);
            Assert.True(ranks.IsCountedAt(view.Layers.Sequence));
            Assert.InRange(ranks.Stretches, Items / ItemRanks.FineStretchItems / 2, 3 * Items / ItemRanks.FineStretchItems);
        }
    }

    [Fact]
    public void ACopyOfNamesServesOnlyViewsThatHaveTheseNames()
    {
        using var old = _store.OpenView();
        Assert.Equal(Name(Gap), SecondName(old));
        Write([Gap, Gap + 1]);
        using var now = _store.OpenView();
        Assert.Equal(Name(Gap + 1), SecondName(now));
        Assert.Equal(Name(Gap), SecondName(old));
        using var batch = new TestBatch(_store, ++_index);
        var mark = batch.View.Mark();
        Toggle(batch.View, [Gap + 1, Gap + 2]);
        Assert.Equal(Name(Gap + 2), SecondName(batch.View));
        batch.View.UndoTo(mark);
        Assert.Equal(Name(Gap + 1), SecondName(batch.View));

        // The first reads after a write may make no copy.
        static byte[]? SecondName(KeyspaceView view)
        {
            var order = new Collection(view, "map"u8, TestLayouts.OfMaps.Tag).OrderOf(Collection.Member, Items);
            return Enumerable.Range(0, 20).Select(_ => order.TryGetNames(1, out var names, out var index) ? names[index].ToArray() : null).ToList()[^1];
        }
    }

    [Fact]
    public void CopiesOfNamesStayWithinTheirMemory()
    {
        using var view = _store.OpenView();
        _ = Compare(view, _model, new Random(1));
        var ranked = view.Layers.Top.Notes.Ranked;
        var ranks = ranked.Watch(Layout.FirstId, Collection.Member, writer: null);
        Assert.True(ranks.TryFind([], rank: 0, view.Layers.Sequence, out var stretch));
        ranks.KeepNames(stretch, new byte[RankedCollections.NameBytesMax], view.Layers.Sequence);
        Assert.False(ranked.TryAdmitNames(Items));
        Assert.Equal(1, Enumerable.Range(0, RankedCollections.RefusalsMax).Count(_ => ranked.TryAdmitNames(1)));
        Assert.True(ranks.TryFind([], rank: 0, view.Layers.Sequence, out stretch));
        Assert.Null(stretch.Names);
    }

    [Theory]
    [InlineData(1_000_000, ItemRanks.FineStretchItems)]
    [InlineData(42_000_000, 100)]
    [InlineData(2_000_000_000, ItemRanks.StretchItems)]
    public void AHugeCollectionGetsLongerStretches(long items, int stretchItems) => Assert.Equal(stretchItems, new RankedCollections().ChooseStretchItems(items));

    private static byte[] Name(int number) => [(byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number, .. new byte[number % 997 == 5 ? 3000 : 0]];

    private static Task CompareMeanwhile(StoreReadView view, ImmutableSortedSet<int> model, int seed) => Task.Run(() =>
    {
        using (view)
        {
            _ = Compare(view, model, new Random(seed));
        }
    }, CancellationToken.None);

    /// <returns>The mean number of records that a search has met.</returns>
    private static long Compare(KeyspaceView view, ImmutableSortedSet<int> model, Random random)
    {
        const int Ranks = 10;
        var steps = view.Layers.Steps;
        var order = new Collection(view, "map"u8, TestLayouts.OfMaps.Tag).OrderOf(Collection.Member, model.Count);
        for (var i = 0; i < Ranks; i++)
        {
            var rank = random.Next(model.Count);
            var name = Name(model[rank]);
            Assert.Equal(rank, order.CountBefore(name));
            Assert.Equal(rank + 1, order.CountBefore([.. name, 0]));
            Assert.True(!order.TryGetNames(rank, out var names, out var index) || names[index].SequenceEqual(name));
            using var forward = order.ScanFrom(rank, descending: false);
            using var backward = order.ScanFrom(model.Count - 1 - rank, descending: true);
            Assert.True(forward.MoveNext() && forward.Name.SequenceEqual(name));
            Assert.True(backward.MoveNext() && backward.Name.SequenceEqual(name));
        }

        return (view.Layers.Steps - steps) / (5 * Ranks);
    }

    private void WriteSome(Random random)
    {
        using var batch = new TestBatch(_store, ++_index);
        batch.View.BeginCommand();
        var before = _model;
        var mark = batch.View.Mark();
        var count = random.Next(random.Next(8) == 0 ? 6000 : 300);
        Toggle(batch.View, random.Next(3) switch
        {
            0 => Enumerable.Range(random.Next(Items * Gap), count),
            1 => _model.Skip(random.Next(2) * random.Next(_model.Count)).Take(Math.Min(count, _model.Count / 2)),
            _ => Enumerable.Range(0, count).Select(_ => random.Next(Items * Gap)),
        });
        _ = Compare(batch.View, _model, random);
        if (random.Next(4) == 0)
        {
            batch.View.UndoTo(mark);
            _model = before;
        }
    }

    private void Write(IEnumerable<int> numbers)
    {
        using var batch = new TestBatch(_store, ++_index);
        Toggle(batch.View, numbers);
    }

    private void Toggle(WriteView view, IEnumerable<int> numbers)
    {
        var model = _model.ToBuilder();
        using var map = view.Map("map"u8);
        foreach (var number in numbers)
        {
            Assert.True(model.Add(number) ? map.Set(Name(number), default) : model.Remove(number) && map.Remove(Name(number)));
        }

        _model = model.ToImmutable();
    }
}
