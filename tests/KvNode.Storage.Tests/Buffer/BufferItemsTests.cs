using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class BufferItemsTests : IDisposable
{
    private readonly WriteBuffer _buffer = new();
    private ulong _sequence;

    public void Dispose() => _buffer.Pins.Retire();

    /// <summary>Names have few different bytes, so many are the beginning of another one, and many heads are equal.</summary>
    [Theory]
    [InlineData(8)]
    [InlineData(40)]
    [InlineData(1500)]
    [InlineData(60_000)]
    public void ListsAreInTheOrderOfAPlainSet(int writes)
    {
        var random = new Random(Seeds.Next(nameof(ListsAreInTheOrderOfAPlainSet) + writes));
        SortedSet<byte[]>[] models = [new(KeyComparer.Instance), new(KeyComparer.Instance)];
        for (var i = 0; i < writes; i++)
        {
            var name = RandomName(random, i % 2);
            _buffer.Items.Put(++_sequence, name, default, isNew: models[i % 2].Add(name));
            if (random.Next(3) == 0 && models[i % 2].Remove(name))
            {
                _buffer.Items.Delete(++_sequence, name);
                _buffer.Items.Sweep(_sequence);
            }
        }

        for (var id = 0; id < models.Length; id++)
        {
            Compare(id, [.. models[id]], random);
        }
    }

    [Fact]
    public void FillsGoIntoAListThatHasItems()
    {
        var random = new Random(Seeds.Next(nameof(FillsGoIntoAListThatHasItems)));
        var model = new SortedSet<byte[]>(KeyComparer.Instance);
        foreach (var items in (int[])[3, 100, 5000, 5000])
        {
            _buffer.Items.BeginFill();
            foreach (var name in Enumerable.Range(0, items).Select(_ => RandomName(random, 1)).Where(model.Add))
            {
                _buffer.Items.Put(++_sequence, name, default, isNew: true);
            }

            _buffer.Items.EndFill();
            Compare(1, [.. model], random);
        }
    }

    /// <summary>A fill of 256 items stays out of the hash table.</summary>
    [Theory]
    [InlineData(255, 0)]
    [InlineData(256, 256)]
    public void FilledItemsAreFoundAndChanged(int items, int unhashed)
    {
        _buffer.Items.BeginFill();
        for (var number = 0; number < items; number++)
        {
            _buffer.Items.Put(++_sequence, Name(2, 2 * number), [1], isNew: true);
        }

        _buffer.Items.EndFill();
        var filled = _sequence;
        Assert.Equal(unhashed, _buffer.Items.Unhashed);
        for (var number = 0; number < items; number++)
        {
            if (number % 3 == 0)
            {
                _buffer.Items.Delete(++_sequence, Name(2, 2 * number));
            }
            else if (number % 3 == 1)
            {
                _buffer.Items.Put(++_sequence, Name(2, 2 * number), [2], isNew: false);
            }
        }

        Assert.Equal(items + 1, _buffer.Records);
        for (var number = 0; number < items; number++)
        {
            Assert.Equal(1, ValueOf(filled, Name(2, 2 * number)));
        }

        _buffer.Items.Sweep(_sequence);
        for (var number = 0; number < items; number++)
        {
            Assert.Equal(((int[])[-1, 2, 1])[number % 3], ValueOf(_sequence, Name(2, 2 * number)));
            Assert.Equal(-1, ValueOf(_sequence, Name(2, (2 * number) + 1)));
            Assert.Equal(-1, ValueOf(_sequence, Name(3, 2 * number)));
        }

        int ValueOf(ulong sequence, byte[] name) =>
            _buffer.TryGet(sequence, Tables.Items, name, KeyHash.Of(Tables.Items, name), out var value) == BufferLookup.Value ? value[0] : -1;
    }

    /// <summary>The writer adds and sweeps items between those that stay. It splits nodes, and uses those of old trees again for the other list.</summary>
    [Fact]
    public async Task ReadersFindTheirItemsWhileTheTreesChange()
    {
        const int Staying = 200;
        const int Gap = 1000;
        var seed = Seeds.Next(nameof(ReadersFindTheirItemsWhileTheTreesChange));
        for (var i = 0; i < Staying; i++)
        {
            _buffer.Items.Put(++_sequence, Name(1, i * Gap), default, isNew: true);
        }

        var shown = _sequence;
        var writer = Task.Run(() => Churn(new Random(seed), Staying * Gap, rounds: 500), TestContext.Current.CancellationToken);
        try
        {
            for (var random = new Random(seed + 1); !writer.IsCompleted;)
            {
                var pin = _buffer.Pins.ForView;
                Assert.True(_buffer.Pins.TryTake(pin));
                var at = random.Next(2, Staying - 1) * Gap;
                var items = _buffer.Items.OpenCursor(shown, 1)!;
                Assert.True(items.SeekAtOrAfter(Name(1, at - random.Next(Gap))) && items.Key.SequenceEqual(Name(1, at)));
                Assert.True(items.MoveNext() && items.Key.SequenceEqual(Name(1, at + Gap)));
                Assert.True(items.SeekBefore(Name(1, at - random.Next(Gap))) && items.Key.SequenceEqual(Name(1, at - Gap)));
                Assert.True(items.MovePrevious() && items.Key.SequenceEqual(Name(1, at - (2 * Gap))));
                _buffer.Pins.Release(pin);
            }
        }
        finally
        {
            await writer;
        }
    }

    [Fact]
    public unsafe void ATreeIsUsedAgainOnlyAfterItsLastView()
    {
        using var memory = new Native.SpillingMemory(null);
        var nodes = new ItemNodes(new Arena(memory));
        var root = nodes.Take(level: 0);
        nodes.Retire(root, lastView: 7);
        nodes.Reclaim(oldestView: 7);
        Assert.NotEqual((nint)root, (nint)nodes.Take(level: 0));
        nodes.Reclaim(oldestView: 8);
        Assert.Equal((nint)root, (nint)nodes.Take(level: 0));
    }

    private static byte[] Name(int id, int number) => [0, 0, 0, 0, 0, 0, 0, (byte)id, Collection.Member, (byte)(number >> 16), (byte)(number >> 8), (byte)number];

    private static byte[] RandomName(Random random, int id) =>
        [.. Name(id, 0)[..Collection.PrefixBytes], .. new byte[20 * random.Next(2)], .. random.GetItems<byte>([0, 0x80, 0xff], random.Next(14))];

    private void Churn(Random random, int numbers, int rounds)
    {
        for (var round = 0; round < rounds; round++)
        {
            var names = Enumerable.Range(0, 400).Select(_ => random.Next(numbers) | 1).Distinct().Select(number => Name(1 + (round % 2), number)).ToList();
            names.ForEach(name => _buffer.Items.Put(++_sequence, name, default, isNew: true));
            names.ForEach(name => _buffer.Items.Delete(++_sequence, name));
            _buffer.Items.Sweep(_sequence);
        }
    }

    private void Compare(int id, List<byte[]> model, Random random)
    {
        var items = _buffer.Items.OpenCursor(_sequence, (ulong)id)!;
        Follow(items.SeekAtOrAfter([]), 0, 1, int.MaxValue);
        Follow(items.SeekLast(), model.Count - 1, -1, int.MaxValue);
        for (var seeks = 0; seeks < 2000; seeks++)
        {
            // Some names are of other collections.
            var name = RandomName(random, random.Next(20) == 0 ? random.Next(3) : id);
            var found = model.BinarySearch(name, KeyComparer.Instance);
            var first = found < 0 ? ~found : found;
            Follow(items.SeekAtOrAfter(name), first, 1, 3);
            Follow(items.SeekBefore(name), first - 1, -1, 3);
        }

        void Follow(bool isThere, int index, int direction, int steps)
        {
            for (; isThere && steps > 0; isThere = direction > 0 ? items.MoveNext() : items.MovePrevious())
            {
                if (!items.IsTombstone)
                {
                    Assert.True(items.Key.SequenceEqual(model[index]));
                    index += direction;
                    steps--;
                }
            }

            Assert.True(steps == 0 || index < 0 || index == model.Count);
        }
    }
}
