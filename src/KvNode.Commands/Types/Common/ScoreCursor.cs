using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Commands.Types.Common;

/// <summary>Walks members by their scores, as they were when the walk was opened. One thread at a time; dispose
/// before the view.</summary>
internal readonly struct ScoreCursor : IDisposable
{
    private readonly ItemCursor? _items;

    public ScoreCursor(ItemCursor items) => _items = items;

    /// <summary>Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Member => _items!.Name[ScoreBytes.Length..];

    public double Score => ScoreBytes.Read(_items!.Name);

    /// <summary>Goes to the next member; false at the end. The first call goes to the first.</summary>
    public bool MoveNext() => _items is not null && _items.MoveNext();

    /// <inheritdoc cref="ItemCursor.Warm"/>
    public void Warm(long count) => _items?.Warm(count);

    public void Dispose() => _items?.Dispose();
}

/// <summary>Scores as eight bytes whose order is that of the numbers. PERSISTED.</summary>
internal static class ScoreBytes
{
    public const int Length = sizeof(ulong);

    private const ulong SignBit = 1UL << 63;

    /// <param name="steps">So many scores behind this one: 1 gives an exclusive bound.</param>
    public static void Write(Span<byte> target, double score, uint steps = 0)
    {
        // -0 has other bits than 0 and is equal to it.
        var bits = BitConverter.DoubleToUInt64Bits(score == 0 ? 0 : score);
        BinaryPrimitives.WriteUInt64BigEndian(target, ((bits & SignBit) != 0 ? ~bits : bits | SignBit) + steps);
    }

    public static double Read(ReadOnlySpan<byte> source)
    {
        var bits = BinaryPrimitives.ReadUInt64BigEndian(source);
        return BitConverter.UInt64BitsToDouble((bits & SignBit) != 0 ? bits & ~SignBit : ~bits);
    }
}
