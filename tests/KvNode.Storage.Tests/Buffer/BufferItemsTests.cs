using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed class BufferItemsTests
{
    /// <summary>The guesses meet items of the other collection, swept items, and numbers that do not grow.</summary>
    [Fact]
    public void LongListsStayInOrderWhateverAnInsertGuesses()
    {
        var random = new Random(Seeds.Next(nameof(LongListsStayInOrderWhateverAnInsertGuesses)));
        var (buffer, model, sequence) = (new WriteBuffer(), new SortedSet<byte[]>(KeyComparer.Instance), 0UL);
        for (var i = 1; i <= 60_000; i++)
        {
            var (word, number) = (random.Next(random.Next(2) == 0 ? 20 : 20_000), random.Next(8) == 0 ? random.Next(i) : i);
            var name = Collection.NameItem(
                new byte[32], (ulong)random.Next(1, 3), Collection.Member, [(byte)(word >> 8), (byte)word, 0, (byte)(number >> 8), (byte)number]).ToArray();
            buffer.Items.Put(++sequence, name, default, isNew: model.Add(name));
            if (random.Next(2) == 0 && model.Remove(name))
            {
                buffer.Items.Delete(++sequence, name);
                buffer.Items.Sweep(sequence);
            }
        }

        var found = new List<string>();
        foreach (var items in (BufferCursor[])[buffer.Items.OpenCursor(sequence, 1)!, buffer.Items.OpenCursor(sequence, 2)!])
        {
            for (var isThere = items.SeekAtOrAfter([]); isThere; isThere = items.MoveNext())
            {
                found.AddRange(items.IsTombstone ? [] : [Convert.ToHexString(items.Key)]);
            }
        }

        Assert.Equal(model.Select(Convert.ToHexString), found);
        Assert.All(model, name => Assert.True(buffer.Items.OpenCursor(sequence, name[7]) is { } items && items.SeekAtOrAfter(name) && items.Key.SequenceEqual(name)));
        buffer.Pins.Retire();
    }
}
