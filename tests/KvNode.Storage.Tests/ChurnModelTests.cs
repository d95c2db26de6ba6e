using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

/// <summary>Walks jump over dead stretches, and the writer sweeps deleted items out of their lists. Every view still shows its own moment:
/// the writer's, those of readers on other threads, and old ones.</summary>
public sealed class ChurnModelTests : IDisposable
{
    private const int Names = 600;
    private const int Batches = 1500;
    private const int KeptItem = 0;

    private static readonly byte[] MapKey = "map"u8.ToArray();
    private static readonly byte[][] Name = [.. Enumerable.Range(0, Names).Select(MakeName)];

    private readonly DiskTestDirectory _directory = new();
    private readonly Store _store;
    private readonly ConcurrentDictionary<ulong, Model> _published = new() { [0] = Model.Empty };
    private Model _model = Model.Empty;
    private volatile bool _isDone;

    public ChurnModelTests() => _store = Store.Open(_directory.Path, new StoreOptions
    {
        Layouts = TestLayouts.All,
        FlushInterval = TimeSpan.FromDays(1),
        Fatal = static e => throw new InvalidOperationException("the store gave up", e),
    });

    public void Dispose()
    {
        _store.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task EveryWalkShowsItsOwnMoment(int readers)
    {
        var seed = Seeds.Next(nameof(EveryWalkShowsItsOwnMoment) + readers);
        var others = Enumerable.Range(1, readers).Select(i => Start(() => Read(new Random(seed + i)))).ToList();
        try
        {
            Write(new Random(seed), others);
        }
        finally
        {
            _isDone = true;
            await Task.WhenAll(others);
        }
    }

    private static Task Start(Action action) => Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>In the order of their numbers. Some are around the length at which a stretch cuts its bounds, and differ only behind it.</summary>
    private static byte[] MakeName(int number) => (number / 50) switch
    {
        3 => Encoding.ASCII.GetBytes($"0150{new string('x', 1100)}{number:d4}"),
        7 => [.. Encoding.ASCII.GetBytes($"{number:d4}"), .. Enumerable.Repeat(byte.MaxValue, 990 + (number % 50))],
        _ => Encoding.ASCII.GetBytes($"{number:d4}"),
    };

    private static void Compare(KeyspaceView view, Model model, Random random)
    {
        var from = random.Next(2) * random.Next(Names);
        var to = random.Next(2) == 0 ? Names : random.Next(from, Names);
        var range = new KeyRange { Start = Name[from], End = to < Names ? Name[to] : default, HasEnd = to < Names, Descending = random.Next(2) == 0 };
        var numbers = range.Descending ? Enumerable.Range(from, to - from).Reverse() : Enumerable.Range(from, to - from);

        // Some walks end among dead records.
        var steps = random.Next(4) == 0 ? random.Next(100) : int.MaxValue;
        view.Database = 1;
        using (var keys = view.Scan(range))
        {
            var clockMs = view.ClockMs;
            Follow(numbers.Where(number => model.Keys.GetValueOrDefault(number) > clockMs), steps, keys.Step, () => keys.IsLive ? keys.Key.ToArray() : null);
        }

        view.Database = 0;
        using var items = new Collection(view, MapKey, TestLayouts.OfMaps.Tag).Scan(Collection.Member, range);
        Follow(numbers.Where(model.Items.Contains), steps, items.Step, () => items.IsLive ? items.Name.ToArray() : null);
    }

    private static void Follow(IEnumerable<int> numbers, int steps, Func<bool> step, Func<byte[]?> liveName)
    {
        using var expected = numbers.GetEnumerator();
        for (; steps > 0 && step(); steps--)
        {
            if (liveName() is { } name)
            {
                Assert.True(expected.MoveNext(), "the walk shows too much");
                Assert.True(Name[expected.Current].AsSpan().SequenceEqual(name), $"the walk does not show {expected.Current}");
            }
        }

        Assert.False(steps > 0 && expected.MoveNext(), "the walk ends early");
    }

    private void Read(Random random)
    {
        while (!_isDone)
        {
            using (var view = _store.OpenView())
            {
                view.ShowTime(view.ClockMs + (random.Next(2) * random.Next(20)));
                for (var walks = random.Next(1, 4); walks > 0; walks--)
                {
                    Compare(view, _published[view.Index], random);
                }
            }

            // The writer sweeps only while no view is open.
            Thread.Sleep(random.Next(2));
        }
    }

    private void Write(Random random, List<Task> others)
    {
        var old = new Queue<StoreReadView>();
        try
        {
            for (var index = 1UL; index <= Batches; index++)
            {
                WriteBatch(index, random);
                old.Enqueue(_store.OpenView());
                foreach (var view in old.OrderBy(_ => random.Next()).Take(2))
                {
                    Compare(view, _published[view.Index], random);
                }

                while (old.Count > (index % 100 < 30 ? 10 : 0))
                {
                    old.Dequeue().Dispose();
                }

                if (random.Next(60) == 0)
                {
                    others.Add(Start(_store.Checkpoint));
                }
            }
        }
        finally
        {
            old.ToList().ForEach(static view => view.Dispose());
        }
    }

    private void WriteBatch(ulong index, Random random)
    {
        using var batch = new TestBatch(_store, index);
        var view = batch.View;
        for (var commands = random.Next(1, 5); commands > 0; commands--)
        {
            view.AdvanceClock(view.ClockMs + random.Next(3));
            view.BeginCommand();
            var (before, mark) = (_model, view.Mark());
            Change(view, random);
            if (random.Next(2) == 0)
            {
                Compare(view, _model, random);
            }

            if (random.Next(5) == 0)
            {
                view.UndoTo(mark);
                _model = before;
                Compare(view, _model, random);
            }
        }

        _published[index] = _model;
    }

    private void Change(WriteView view, Random random)
    {
        var (first, isPut) = (random.Next(1, Names), random.Next(5) < 2);
        var numbers = Enumerable.Range(first, Math.Min(Names - first, random.Next(2) == 0 ? 1 : random.Next(isPut ? 120 : 300))).ToList();
        var expireAtMs = random.Next(2) == 0 ? 0 : view.ClockMs + random.Next(1, 30);
        view.Database = 1;
        foreach (var number in numbers)
        {
            if (isPut)
            {
                view.SetString(Name[number], "v"u8, expireAtMs);
            }

            if (isPut || view.Remove(Name[number]))
            {
                _model = _model with { Keys = _model.Keys.SetItem(number, !isPut ? 0 : expireAtMs == 0 ? long.MaxValue : expireAtMs) };
            }
        }

        // One item stays, so the collection keeps its id.
        view.Database = 0;
        using var map = view.Map(MapKey);
        _ = map.Set(Name[KeptItem], default);
        foreach (var number in numbers)
        {
            _ = isPut ? map.Set(Name[number], default) : map.Remove(Name[number]);
        }

        _model = _model with { Items = (isPut ? _model.Items.Union(numbers) : _model.Items.Except(numbers)).Add(KeptItem) };
    }

    /// <param name="Keys">The time at which each key is absent.</param>
    private sealed record Model(ImmutableDictionary<int, long> Keys, ImmutableHashSet<int> Items)
    {
        public static Model Empty { get; } = new([], []);
    }
}
