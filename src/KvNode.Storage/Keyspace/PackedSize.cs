using System.Numerics;
using System.Runtime.Intrinsics;

namespace KvNode.Storage;

/// <summary>How <c>maxmemory</c> counts the items of a type that Redis packs into one block of memory.</summary>
/// <remarks>
/// People bring their <c>maxmemory</c> from Redis, where a member of a small sorted set takes 5 bytes. Its two records here take about 90.
/// A limit on those would evict most of a cache that fits into Redis, so an item counts about what it takes there, and rather less than more.
/// PERSISTED: see <see cref="RecordSizes"/>.
/// </remarks>
/// <param name="OfItem">A damaged value must not make it throw.</param>
/// <param name="ItemsMax">In a larger collection each item also counts <see cref="RecordSizes.ItemOverhead"/>, as Redis then keeps a hash table.</param>
public sealed record PackedSize(PackedItemSize OfItem, long ItemsMax = long.MaxValue)
{
    /// <summary>The longest text that Redis packs as an integer.</summary>
    public const int IntegerBytesMax = 20;

    /// <summary>The bytes that a field, a value, a member or an element counts.</summary>
    public static long OfText(ReadOnlySpan<byte> text) => text.Length > IntegerBytesMax ? text.Length : OfShortTexts(text);

    /// <summary>The same for any number of short texts. A digit counts a third of a byte, because ten digits can be an integer of four bytes.</summary>
    public static long OfShortTexts(ReadOnlySpan<byte> texts)
    {
        var (digits, rest) = (0, texts.Length % Vector128<byte>.Count);
        for (var at = rest; at < texts.Length; at += Vector128<byte>.Count)
        {
            var isDigit = Vector128.LessThan(Vector128.Create(texts[at..]) - Vector128.Create((byte)'0'), Vector128.Create((byte)10));
            digits += BitOperations.PopCount(isDigit.ExtractMostSignificantBits());
        }

        foreach (var character in texts[..rest])
        {
            digits += char.IsAsciiDigit((char)character) ? 1 : 0;
        }

        return texts.Length - (digits * 2 / 3);
    }
}

/// <summary>The bytes that one item counts.</summary>
public delegate long PackedItemSize(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value);
