namespace KvNode.Storage;

/// <summary>Keys of one table that a salvage could not copy.</summary>
/// <param name="After">The last sound key before them; null: there is none.</param>
/// <param name="Before">The first sound key behind them; null: there is none.</param>
/// <param name="Key">If it is one record whose name can be read. That name may be damaged too, so all keys between the bounds count as unknown.</param>
internal sealed record LostRange(int Table, byte[]? After, byte[]? Before, byte[]? Key = null)
{
    /// <summary>The key's head is sound, and only items are missing. So no other key is in doubt.</summary>
    public bool IsOfItems { get; init; }

    public bool Covers(ReadOnlySpan<byte> key) => IsOfItems ? key.SequenceEqual(Key) : IsAfterFirst(key) && IsBeforeLast(key);

    public bool Overlaps(in KeyRange range)
    {
        if (IsOfItems)
        {
            return range.Start.SequenceCompareTo(Key) <= 0 && (!range.HasEnd || range.End.SequenceCompareTo(Key) >= 0);
        }

        return IsBeforeLast(range.Start) && (!range.HasEnd || IsAfterFirst(range.End));
    }

    private bool IsAfterFirst(ReadOnlySpan<byte> key) => After is null || key.SequenceCompareTo(After) > 0;

    private bool IsBeforeLast(ReadOnlySpan<byte> key) => Before is null || key.SequenceCompareTo(Before) < 0;
}

/// <summary>The keys that are missing in a salvaged store. For its writer they are damaged and not absent: a replayed INCR of a lost counter would
/// otherwise store 1, which that key has never held.</summary>
public sealed class LostKeys
{
    internal List<LostRange> Ranges { get; } = [];

    internal bool Covers(int table, ReadOnlySpan<byte> key)
    {
        foreach (var range in Ranges)
        {
            if (range.Table == table && range.Covers(key))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The disk does not have this key.</summary>
    /// <exception cref="DiskFormatException">It may be lost.</exception>
    internal void VerifyMiss(int table, ReadOnlySpan<byte> key)
    {
        if (Covers(table, key))
        {
            throw new DiskFormatException($"it needs key {KeyText.Show(key)}, which may be lost");
        }
    }

    /// <exception cref="DiskFormatException">A walk over these keys may miss one.</exception>
    internal void VerifyWalk(int table, in KeyRange keys)
    {
        foreach (var range in Ranges)
        {
            if (range.Table == table && range.Overlaps(keys))
            {
                throw new DiskFormatException("it walks over lost keys");
            }
        }
    }
}
