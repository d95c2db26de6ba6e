using KvNode.Testing;
using Xunit;

namespace KvNode.Storage.Tests;

public sealed unsafe class KeySorterTests
{
    [Theory]
    [InlineData(KeyFamily.Random)]
    [InlineData(KeyFamily.SharedPrefix)]
    [InlineData(KeyFamily.EqualWindows)]
    [InlineData(KeyFamily.TrailingZeros)]
    [InlineData(KeyFamily.Mixed)]
    public void OrderIsThatOfWholeKeysComparedByteByByte(KeyFamily family) =>
        Seeds.Run(nameof(OrderIsThatOfWholeKeysComparedByteByByte), random =>
        {
            foreach (var count in (int[])[0, 1, 2, 3, 17, 512, 5000])
            {
                var keys = new HashSet<string>();
                for (var i = 0; i < count; i++)
                {
                    keys.Add(Convert.ToHexString(WriteBufferSupport.NextKey(random, family)));
                }

                CheckSort([.. keys.Select(Convert.FromHexString)]);
            }
        });

    [Fact]
    public void BytesThatVaryInFewBitsAreSorted() =>
        Seeds.Run(nameof(BytesThatVaryInFewBitsAreSorted), random =>
        {
            for (var round = 0; round < 20; round++)
            {
                var (stem, masks) = (WriteBufferSupport.Bytes(random, 20), WriteBufferSupport.Bytes(random, 20));
                masks = [.. masks.Select(mask => (byte)(mask >> random.Next(9)))];
                var keys = Enumerable.Range(0, 1000).Select(_ => Convert.ToHexString([.. stem.Zip(masks, (fix, mask) => (byte)(fix ^ (mask & random.Next())))]));
                CheckSort([.. keys.Distinct(StringComparer.Ordinal).Select(Convert.FromHexString)]);
            }
        });

    [Fact]
    public void KeysThatDifferOnlyInTrailingZerosAreOrderedByLength()
    {
        var keys = new byte[600][];
        for (var i = 0; i < keys.Length; i++)
        {
            keys[i] = new byte[(i * 7) % keys.Length];
        }

        CheckSort(keys);
    }

    [Fact]
    public void AKeyThatIsAllOfTheSharedPrefixComesFirst() =>
        CheckSort([[.. "prefix"u8, 0, 0], [.. "prefix"u8, 255], [.. "prefix"u8], [.. "prefix"u8, 0], [.. "prefix"u8, 0, 0, 0, 0, 0, 0, 0, 0, 1]]);

    [Fact]
    public void BytesAboveSevenBitsComeAfterThoseBelow() =>
        CheckSort([[0x80], [0x7F], [0xFF, 0xFF], [0xFF], [0x00], [0x7F, 0xFF], [0x80, 0, 0, 0, 0, 0, 0, 0, 0]]);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void SortedInputInEitherDirectionIsSorted(bool descending)
    {
        var keys = new byte[4096][];
        for (var i = 0; i < keys.Length; i++)
        {
            var number = descending ? keys.Length - i : i;
            keys[i] = [.. "user:"u8, (byte)(number >> 8), (byte)number];
        }

        CheckSort(keys);
    }

    [Theory]
    [InlineData(KeyFamily.SharedPrefix)]
    [InlineData(KeyFamily.TrailingZeros)]
    [InlineData(KeyFamily.Mixed)]
    public void AListOfCopiesIsSortedByTableAndKeyAndKeepsRepeatedKeys(KeyFamily family) =>
        Seeds.Run(nameof(AListOfCopiesIsSortedByTableAndKeyAndKeepsRepeatedKeys), random =>
        {
            int[] tables = [0, 1, 254, 255, 300];
            foreach (var count in (int[])[0, 1, 17, 5000])
            {
                var added = Enumerable.Range(0, count).Select(_ => (Table: tables[random.Next(tables.Length)], Key: WriteBufferSupport.NextKey(random, family))).ToList();
                added.AddRange(added.GetRange(0, count / 4));
                var list = new KeyList();
                added.ForEach(entry => list.Add(entry.Table, entry.Key));
                list.Sort();
                Assert.Equal(
                    added.OrderBy(entry => entry.Table).ThenBy(entry => entry.Key, KeyOrder.Instance).Select(entry => (entry.Table, Convert.ToHexString(entry.Key))),
                    Enumerable.Range(0, list.Count).Select(i => (list.TableAt(i), Convert.ToHexString(list.KeyAt(i)))));
            }
        });

    /// <summary>Each pair of lengths, and each place of a first difference, on both sides of the lengths at which the comparison takes another way.</summary>
    [Fact]
    public void NamesCompareAsTheirBytesDo()
    {
        const int BytesMax = 80;
        var left = WriteBufferSupport.Bytes(new Random(1), BytesMax);
        for (var differsAt = 0; differsAt < BytesMax; differsAt++)
        {
            byte[] right = [.. left[..differsAt], .. left[differsAt..].Select(value => (byte)~value)];
            for (var leftBytes = 0; leftBytes <= BytesMax; leftBytes++)
            {
                for (var rightBytes = 0; rightBytes <= BytesMax; rightBytes++)
                {
                    var expected = left.AsSpan(0, leftBytes).SequenceCompareTo(right.AsSpan(0, rightBytes));
                    Assert.Equal(Math.Sign(expected), Math.Sign(NameOrder.Compare(left.AsSpan(0, leftBytes), right.AsSpan(0, rightBytes))));
                }
            }
        }
    }

    private static void CheckSort(byte[][] keys)
    {
        using var memory = new Native.SpillingMemory(spill: null);
        var arena = new Arena(memory);
        var pointers = new nint[keys.Length];
        for (var i = 0; i < keys.Length; i++)
        {
            var key = (BufferKey*)arena.Allocate(sizeof(BufferKey) + keys[i].Length);
            key->Length = keys[i].Length;
            key->Table = 7;
            keys[i].CopyTo(new Span<byte>((byte*)key + sizeof(BufferKey), keys[i].Length));
            pointers[i] = (nint)key;
        }

        // Scratch may be longer than what is sorted, and holds what the sort before left in it.
        var windows = new ulong[KeySorter.ScratchWordsOf(keys.Length) + 5];
        windows.AsSpan().Fill(0xABCD);
        var added = pointers[..(pointers.Length / 3)];
        var others = pointers[added.Length..];
        KeySorter.Sort(pointers);
        KeySorter.Sort(added, windows);
        KeySorter.Sort(others, windows);
        Assert.Equal(pointers, KeySorter.Merge(others, added));
        var expected = keys.ToArray();
        Array.Sort(expected, KeyOrder.Instance);
        for (var i = 0; i < expected.Length; i++)
        {
            Assert.True(BufferKey.Bytes((BufferKey*)pointers[i]).SequenceEqual(expected[i]), $"key {i} of {expected.Length}");
        }
    }
}
