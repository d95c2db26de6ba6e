using System.Runtime.CompilerServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Neighbors in one leaf that are short, sound and not expired. One loop verifies them all, so their cache misses and checksums overlap.
/// A walk then reads them without a call to any layer.</summary>
/// <remarks>A run reports no damage. It ends before a record that does not match its checksum, and the walk's next ordinary step meets that record.</remarks>
internal struct LeafRun
{
    /// <summary>A walk that only counts would lose time if it verified longer records as it passes them.</summary>
    public const int RecordBytesMax = 256;

    private Page _leaf;
    private int _direction;
    private int _index;

    /// <summary>The records that are still to come.</summary>
    public int Left { readonly get; private set; }

    /// <summary>None before the first move.</summary>
    public Node Current { readonly get; private set; }

    /// <summary>No further run can follow, because the leaf ends here or its next record does not belong into one.</summary>
    public bool IsLast { readonly get; private set; }

    /// <summary>Takes the records that follow an index.</summary>
    /// <param name="direction">1 or -1.</param>
    /// <param name="bound">The run ends before this key; empty: there is none.</param>
    /// <param name="clockMs">It ends before a key that has expired by this time; 0: the records have no times.</param>
    public void Take(Page leaf, int index, int direction, int most, ReadOnlySpan<byte> bound, long clockMs)
    {
        var countMax = Math.Min(most, direction > 0 ? leaf.Count - 1 - index : index);
        var count = 0;
        for (var at = index + direction; count < countMax; count++, at += direction)
        {
            var node = leaf[at];
            var key = node.Key;
            if (node.HasOwnPages || (uint)node.ValueBytes > RecordBytesMax || key.Length > Layout.ShortKeyBytesMax
                || (!bound.IsEmpty && NameOrder.Compare(key, bound) * direction >= 0))
            {
                break;
            }

            var record = node.InlineValue;
            if (!RecordChecksum.Matches(key, record) || (clockMs != 0 && ValueHead.IsDue(record, clockMs)))
            {
                break;
            }
        }

        _leaf = leaf;
        _index = index;
        _direction = direction;
        Left = count;
        IsLast = count < most;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool MoveNext()
    {
        if (Left == 0)
        {
            return false;
        }

        Left--;
        _index += _direction;
        Current = _leaf[_index];
        return true;
    }
}
