using System.Collections.Immutable;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Range tombstones of items among random writes, undo and flushes: each view shows its own moment.</summary>
/// <remarks>The collection is built like a sorted set: <c>m name</c> has a score of one byte, and is the twin of <c>s score name</c>.</remarks>
public sealed class ItemRunModelTests : IDisposable
{
    private const int Batches = 600;
    private const int Names = 300;
    private const byte ByScore = (byte)'s';

    private static readonly ValueLayout Layout = new((ValueKind)1) { ItemKinds = "ms" };

    private readonly DiskTestDirectory _directory = new();
    private readonly Dictionary<ulong, ImmutableDictionary<int, byte>> _published = [];
    private readonly HeldFlushes _flushes = new();
    private ImmutableDictionary<int, byte> _model = [];
    private int _ranges;

    public void Dispose()
    {
        _flushes.Dispose();
        _directory.Dispose();
    }

    /// <param name="oldViews">Without any, the writer sweeps its lists.</param>
    [Theory]
    [InlineData(0)]
    [InlineData(6)]
    public void EachViewShowsItsOwnMoment(int oldViews)
    {
        var random = new Random(Seeds.Next(nameof(ItemRunModelTests) + oldViews));
        var old = new Queue<StoreReadView>();
        using (var store = Open())
        {
            _flushes.Hold(store);
            try
            {
                for (var index = 1UL; index <= Batches; index++)
                {
                    WriteBatch(store, index, random);
                    old.Enqueue(store.OpenView());
                    old.OrderBy(_ => random.Next()).Take(2).ToList().ForEach(view => Compare(view, _published[view.Index], random));
                    while (old.Count > oldViews)
                    {
                        old.Dequeue().Dispose();
                    }

                    if (random.Next(8) == 0 && _flushes.TryFind())
                    {
                        _flushes.Commit();
                    }
                }
            }
            finally
            {
                old.ToList().ForEach(static view => view.Dispose());
                _flushes.LetGo();
            }
        }

        Assert.InRange(_ranges, 100, int.MaxValue);
        Assert.Empty(Store.Verify(_directory.Path, new ValueLayouts(Layout)).Findings);
        using var again = Open();
        using var last = again.OpenView();
        Compare(last, _model, random);
    }

    // Some need links on disk.
    private static byte[] NameOf(int name) => Encoding.ASCII.GetBytes($"{name:d3}{(name % 37 == 0 ? new string('x', 600) : "")}");

    private static int NumberOf(ReadOnlySpan<byte> name) => int.Parse(name[..3], System.Globalization.CultureInfo.InvariantCulture);

    private static void Compare(KeyspaceView view, ImmutableDictionary<int, byte> model, Random random)
    {
        var items = new Collection(view, "z"u8, Layout.Tag);
        Assert.Equal(2 * model.Count, items.Items);
        for (var name = random.Next(5); name < Names; name += 5)
        {
            Assert.Equal(model.TryGetValue(name, out var score) ? score : -1, items.TryGet(Collection.Member, NameOf(name), out var value) ? value[0] : -1);
        }

        var (isDescending, from) = (random.Next(2) == 0, (byte)(random.Next(2) * random.Next(20)));
        var byName = Walk(items, Collection.Member, new KeyRange { Descending = isDescending }, static item => (item.Value[0], NumberOf(item.Name)));
        var byScore = Walk(items, ByScore, new KeyRange { Start = [from], Descending = isDescending }, static item => (item.Name[0], NumberOf(item.Name[1..])));
        var members = model.Select(static pair => (Score: pair.Value, Name: pair.Key)).ToList();
        Assert.Equal(members.OrderBy(static member => member.Name), byName);
        Assert.Equal(members.Where(member => member.Score >= from).Order(), byScore);
    }

    /// <returns>In ascending order.</returns>
    private static List<(byte, int)> Walk(scoped in Collection items, byte kind, scoped in KeyRange range, Func<ItemCursor, (byte, int)> read)
    {
        var walked = new List<(byte, int)>();
        using var cursor = items.Scan(kind, range);
        while (cursor.MoveNext())
        {
            walked.Insert(range.Descending ? 0 : walked.Count, read(cursor));
        }

        return walked;
    }

    private Store Open() => Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = new ValueLayouts(Layout),
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    private void WriteBatch(Store store, ulong index, Random random)
    {
        using var batch = new TestBatch(store, index);
        var view = batch.View;
        for (var commands = random.Next(1, 4); commands > 0; commands--)
        {
            view.BeginCommand();
            var (before, mark) = (_model, random.Next(4) == 0 ? view.Mark() : (WriteMark?)null);
            for (var changes = random.Next(1, 4); changes > 0; changes--)
            {
                Change(view, random);
                Compare(view, _model, random);
            }

            if (mark is { } undone)
            {
                view.UndoTo(undone);
                _model = before;
                Compare(view, _model, random);
            }
        }

        _published[index] = _model;
    }

    private void Change(WriteView view, Random random)
    {
        var items = new Collection(view, "z"u8, Layout.Tag);
        var kind = random.Next(8);
        for (var count = kind == 0 ? 0 : random.Next(60); count > 0; count--)
        {
            var name = random.Next(Names);
            Remove(ref items, name);
            if (kind > 2)
            {
                var score = (byte)random.Next(20);
                items.Put(Collection.Member, NameOf(name), [score], isNew: true);
                items.Put(ByScore, [score, .. NameOf(name)], [], isNew: true);
                _model = _model.Add(name, score);
            }
        }

        if (kind == 0)
        {
            var before = view.Layers.Top.ItemRanges.Length;
            var members = _model.OrderBy(static pair => (pair.Value, pair.Key)).Select(static pair => pair.Key)
                .Skip(random.Next(2) * random.Next(_model.Count + 1)).Take(random.Next(250)).ToList();
            view.Removal.SinglesMin = random.Next(5) == 0 ? 100 : random.Next(2);
            using (items.BeginRun(ByScore, new ItemTwins(Collection.Member, ValueBytes: 1)))
            {
                foreach (var name in random.Next(2) == 0 ? members : Enumerable.Reverse(members))
                {
                    Remove(ref items, name);
                }
            }

            _ranges += view.Layers.Top.ItemRanges.Length - before;
        }

        items.Save();
    }

    private void Remove(ref Collection items, int name)
    {
        if (_model.TryGetValue(name, out var score))
        {
            items.DeleteKnown(ByScore, [score, .. NameOf(name)]);
            items.DeleteKnown(Collection.Member, NameOf(name));
            _model = _model.Remove(name);
        }
    }
}
