using System.Collections.Immutable;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Range tombstones among random writes, undo and flushes: each view, and each store after a crash, shows its own moment.</summary>
public sealed class RangeTombstoneModelTests : IDisposable
{
    private const int Batches = 700;

    // In byte order. Some need links on disk, and the last ones have no key behind their prefix.
    private static readonly byte[][] Names =
    [
        [],
        .. Enumerable.Range(0, 300).Select(static i => Encoding.ASCII.GetBytes($"{i:d3}{(i % 37 == 0 ? new string('x', 600) : "")}")),
        .. Enumerable.Range(0, 10).Select(static i => new byte[] { 255, (byte)i }),
    ];

    private static readonly byte[][] Patterns =
        [.. "0* 1* 2* 01* 15** 29* *1 1?3* [02]* 0*5 1[0-6]? ?* * \u00ff*".Split(' ').Select(Encoding.Latin1.GetBytes)];

    private readonly DiskTestDirectory _directory = new();
    private readonly Dictionary<ulong, ImmutableDictionary<(int Database, int Name), Value>> _published = [];
    private readonly List<ExpiredKey> _expired = [];
    private readonly HeldFlushes _flushes = new();
    private ImmutableDictionary<(int Database, int Name), Value> _model = [];
    private int _ranges;

    private string Data => Path.Combine(_directory.Path, "data");

    public void Dispose()
    {
        _flushes.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void EachViewShowsItsOwnMoment(bool watchesExpiry)
    {
        var random = new Random(Seeds.Next(nameof(RangeTombstoneModelTests) + watchesExpiry));
        var old = new Queue<StoreReadView>();
        using (var store = Open())
        {
            _flushes.Hold(store);
            store.WatchExpiry(watchesExpiry);
            try
            {
                for (var index = 1UL; index <= Batches; index++)
                {
                    WriteBatch(store, index, random, watchesExpiry);
                    old.Enqueue(store.OpenView());
                    foreach (var view in old.OrderBy(_ => random.Next()).Take(2))
                    {
                        Compare(view, _published[view.Index], random);
                    }

                    while (old.Count > 8)
                    {
                        old.Dequeue().Dispose();
                    }

                    FlushOrCrash(store, random);
                }
            }
            finally
            {
                old.ToList().ForEach(static view => view.Dispose());
                _flushes.LetGo();
            }
        }

        Assert.InRange(_ranges, 50, int.MaxValue);
        CompareStopped(Data, random);
    }

    private static void Compare(KeyspaceView view, ImmutableDictionary<(int Database, int Name), Value> model, Random random)
    {
        var (database, clockMs) = (view.Database = random.Next(2), view.ClockMs);
        var live = Enumerable.Range(0, Names.Length).Where(name => model.GetValueOrDefault((database, name))?.IsLiveAt(clockMs) ?? false).ToList();
        if (random.Next(2) == 0)
        {
            Assert.Equal(new KeyCounts(live.Count, live.Count(name => model[(database, name)].ExpireAtMs != 0)), view.Counts);
        }

        var (from, to) = (random.Next(2) * random.Next(Names.Length), random.Next(2 * Names.Length));
        var range = new KeyRange { Start = Names[from], End = to < Names.Length ? Names[to] : default, HasEnd = to < Names.Length, Descending = random.Next(2) == 0 };
        var walked = new List<int>();
        using (var keys = view.Scan(range))
        {
            while (keys.MoveNext())
            {
                walked.Add(Array.BinarySearch(Names, keys.Key.ToArray(), KeyComparer.Instance));
            }
        }

        Assert.Equal(live.Where(name => name >= from && name < to), range.Descending ? Enumerable.Reverse(walked) : walked);
        for (var name = random.Next(5); name < Names.Length; name += 5)
        {
            Assert.Equal(live.BinarySearch(name) >= 0 ? model[(database, name)].Byte : -1, Read(view, Names[name]));
        }

        Assert.True(!view.TryDrawKey(random, out var drawn) || live.Contains(Array.BinarySearch(Names, drawn, KeyComparer.Instance)));
    }

    private static int Read(KeyspaceView view, byte[] key)
    {
        if (!view.TryGetStored(key, out var stored))
        {
            return -1;
        }

        return ValueHead.Kind(stored) == ValueKind.String ? ValueHead.Payload(stored)[0] : view.Map(key).TryGet("f"u8, out var value) ? value[0] : -2;
    }

    /// <summary>Its buffer never fills, so no batch waits for a flush that the test holds up.</summary>
    private Store Open() => Store.Open(Data, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    private void CompareStopped(string folder, Random random)
    {
        Assert.Empty(Store.Verify(folder, TestLayouts.All).Findings);
        using var store = NamedState.Open(folder);
        using var view = store.OpenView();
        for (var i = 0; i < 6; i++)
        {
            Compare(view, _published.GetValueOrDefault(view.Index) ?? [], random);
        }
    }

    private void FlushOrCrash(Store store, Random random)
    {
        if (random.Next(25) == 0)
        {
            store.RequestFlush();
        }

        if (random.Next(10) != 0 || !_flushes.TryFind())
        {
            return;
        }

        _flushes.Commit();
        if (random.Next(6) == 0)
        {
            var image = Path.Combine(_directory.Path, $"image{store.AppliedIndex}");
            NamedState.CopyDirectory(Data, image);
            CompareStopped(image, random);
        }
    }

    private void WriteBatch(Store store, ulong index, Random random, bool watchesExpiry)
    {
        using var batch = new TestBatch(store, index);
        var view = batch.View;
        view.Forms = view.Forms with { InlineItemsAndChunks = random.Next(2) == 0 };
        view.AdvanceClock(view.ClockMs + random.Next(3));
        for (var commands = random.Next(1, 5); commands > 0; commands--)
        {
            view.BeginCommand();
            var (before, mark) = (_model, random.Next(4) == 0 ? view.Mark() : (WriteMark?)null);
            for (var changes = random.Next(1, 3); changes > 0; changes--)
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

        if (watchesExpiry)
        {
            TakeExpired(view);
        }

        _published[index] = _model;
    }

    /// <summary>A key that expired before a tombstone is still found, and one that a tombstone deleted is not.</summary>
    private void TakeExpired(WriteView view)
    {
        var due = _model.Where(pair => !pair.Value.IsLiveAt(view.ClockMs)).Select(static pair => pair.Key).Order().ToList();
        _expired.Clear();
        view.TakeExpired(_expired, int.MaxValue);
        Assert.Equal(due, _expired.Select(static key => (key.Database, Array.BinarySearch(Names, key.Key, KeyComparer.Instance))).Order());
        _model = _model.RemoveRange(due);
    }

    private void Change(WriteView view, Random random)
    {
        var (database, first, kind) = (view.Database = random.Next(2), random.Next(Names.Length), random.Next(10));
        if (kind < 2)
        {
            RemoveMatching(view, Patterns[random.Next(Patterns.Length)], random.Next(3));
            return;
        }

        var value = new Value((byte)random.Next(256), kind == 2 ? view.ClockMs + random.Next(1, 20) : 0);
        foreach (var name in Enumerable.Range(first, Math.Min(Names.Length - first, random.Next(1, kind < 7 ? 120 : 10))))
        {
            var key = Names[name];
            if (kind < 6)
            {
                view.SetString(key, [value.Byte], value.ExpireAtMs);
                _model = _model.SetItem((database, name), value);
            }
            else if (kind == 6 && (!view.TryGetInfo(key, out var info) || info.Kind != ValueKind.String))
            {
                using var map = view.Map(key);
                _ = map.Set("f"u8, [value.Byte]);
                _model = _model.SetItem((database, name), value);
            }
            else if (kind == 7 && view.Remove(key))
            {
                _model = _model.Remove((database, name));
            }
            else if (kind == 8 && random.Next(Names.Length) is var target && view.Move(key, 1 - database, Names[target]))
            {
                _model = _model.SetItem((1 - database, target), _model[(database, name)]).Remove((database, name));
            }
            else if (kind == 9 && view.TrySetPart(key, 0, [value.Byte]))
            {
                _model = _model.SetItem((database, name), _model[(database, name)] with { Byte = value.Byte });
            }
        }
    }

    private void RemoveMatching(WriteView view, byte[] pattern, int singlesMin)
    {
        var (matcher, before) = (new KeyMatcher(pattern), view.Layers.Top.Ranges.Length);
        var matching = _model.Where(pair => pair.Key.Database == view.Database && pair.Value.IsLiveAt(view.ClockMs) && matcher.Matches(Names[pair.Key.Name]))
            .Select(static pair => pair.Key).ToList();
        Assert.Equal(matching.Count, view.RemoveMatching(pattern, singlesMin));
        _model = _model.RemoveRange(matching);
        _ranges += view.Layers.Top.Ranges.Length - before;
    }

    /// <param name="Byte">The string, or the one field of a map.</param>
    private sealed record Value(byte Byte, long ExpireAtMs)
    {
        public bool IsLiveAt(long clockMs) => ExpireAtMs == 0 || ExpireAtMs > clockMs;
    }
}
