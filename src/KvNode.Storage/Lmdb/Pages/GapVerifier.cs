using System.Numerics;
using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Throws if a record of a leaf is damaged.</summary>
/// <returns>False: that takes a cold page, and the reader must not wait.</returns>
internal delegate bool RecordVerifier(int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

/// <summary>The reason to verify a gap. It decides whether a neighbor's value is read if it has pages of its own, which may take a read of the disk.</summary>
internal enum GapUse : byte
{
    /// <summary>One key is missing. The value is read if the neighbor's name may be this key with a wrong bit.</summary>
    Lookup,

    /// <summary>A range begins or ends in the gap, and any name may have left the range. A long value is read only once.</summary>
    Walk,

    /// <summary>A key is written, and may come between a wrong name and its true place. A long or cold value is read only once.</summary>
    Change,
}

/// <summary>Verifies that no damage hides a key between two neighbors of a tree. Threads are as for its reader.</summary>
/// <remarks>A damaged key misleads a binary search only to its own side, so the search ends beside it. A damaged branch leads to the edge of a wrong leaf.</remarks>
internal sealed class GapVerifier(TreeReader reader, RecordVerifier verifyRecord)
{
    private const int SlotBits = 6;

    // Stands for a whole leaf in the place of a gap's index.
    private const int WholeLeaf = -1;

    private readonly TreePath _path = new(reader);

    // Hashes of gaps that were verified in this state. Ascending keys all miss in the same one.
    private readonly ulong[] _verified = new ulong[1 << SlotBits];

    // The present miss has left a value unread, so its gap is not verified for other keys.
    private bool _hasSkipped;

    public void Forget() => Array.Clear(_verified);

    /// <summary>A search has not found its key, and has ended before this index of the leaf.</summary>
    /// <param name="route">See <see cref="Node.Extend"/>.</param>
    /// <returns>False: a page is cold, and the reader must not wait.</returns>
    public bool TryVerifyMiss(int tree, scoped ReadOnlySpan<byte> key, ulong route, Page leaf, int index, GapUse use)
    {
        ref var slot = ref SlotOf(route, leaf, index, out var hash);
        if (slot == hash)
        {
            return true;
        }

        leaf.PrefetchAround(index);
        _hasSkipped = false;

        // All three are asked, so that the disk reads their cold pages together.
        var isDone = index == 0 || TryVerifyNeighbor(tree, key, leaf, index - 1, -1, use);
        isDone &= index == leaf.Count || TryVerifyNeighbor(tree, key, leaf, index, 1, use);
        isDone &= (index > 0 && index < leaf.Count) || TryVerifyEdge(tree, key, index == 0 ? -1 : 1, use);
        if (isDone && !_hasSkipped)
        {
            slot = hash;
        }

        return isDone;
    }

    /// <summary>Verifies the record that bounds a gap. Its offset may be that of another record, so the next one outward must be in order.</summary>
    /// <inheritdoc cref="TryVerifyRecord"/>
    public bool TryVerifyNeighbor(int tree, scoped ReadOnlySpan<byte> key, Page leaf, int index, int outward, GapUse use)
    {
        var node = leaf[index];
        Require(leaf.Holds(node, reader.File.PageBytes));
        var isDone = TryVerifyRecord(tree, key, node, use);
        Require((uint)(index + outward) >= (uint)leaf.Count || NameOrder.Compare(leaf[index + outward].Key, node.Key) * outward > 0);
        return isDone;
    }

    /// <summary>Verifies a record's checksum, unless its value has pages of its own that are not worth reading for this use.</summary>
    /// <param name="key">The missing one, for <see cref="GapUse.Lookup"/>.</param>
    /// <returns>False: the value is cold, and the reader must not wait.</returns>
    public bool TryVerifyRecord(int tree, scoped ReadOnlySpan<byte> key, Node node, GapUse use)
    {
        // This checks the numbers of such pages.
        var value = reader.ValueOf(node);
        if (node.HasOwnPages && !IsWorthReading(key, node.Key, value, use))
        {
            _hasSkipped = true;
            return true;
        }

        return (!node.HasOwnPages || reader.TryNeed(value)) && verifyRecord(tree, node.Key, value);
    }

    /// <summary>Verifies that a leaf shows all of its records, and belongs at the end of this path.</summary>
    public void VerifyLeaf(TreePath path, Page leaf)
    {
        ref var slot = ref SlotOf(path.Route, leaf, WholeLeaf, out var hash);
        if (slot != hash)
        {
            Require(leaf.IsWhole(reader.File.PageBytes));
            VerifyBranches(path, leaf);
            slot = hash;
        }
    }

    /// <summary>One wrong bit in the name or in its length would make one of these keys of the other.</summary>
    private static bool IsOneBitApart(ReadOnlySpan<byte> key, ReadOnlySpan<byte> name)
    {
        var same = key.CommonPrefixLength(name);
        if (key.Length != name.Length)
        {
            return same == Math.Min(key.Length, name.Length) && BitOperations.IsPow2(key.Length ^ name.Length);
        }

        return same < key.Length && BitOperations.IsPow2(key[same] ^ name[same]) && key[(same + 1)..].SequenceEqual(name[(same + 1)..]);
    }

    private bool IsWorthReading(scoped ReadOnlySpan<byte> key, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, GapUse use) => use switch
    {
        GapUse.Lookup => IsOneBitApart(key, name),
        GapUse.Walk => value.Length < StoreLimits.LongValueBytes || !reader.WasVerified(value),
        _ => !reader.WasVerified(value) || (value.Length < StoreLimits.LongValueBytes && reader.IsCached(value)) || IsOneBitApart(key, name),
    };

    private bool TryVerifyEdge(int tree, scoped ReadOnlySpan<byte> key, int direction, GapUse use)
    {
        var page = _path.Descend(tree, key);
        if (page.IsMissing)
        {
            return false;
        }

        VerifyLeaf(_path, page);
        if (_path.Step(direction) is var step and not Lookup.Found)
        {
            return step == Lookup.Absent;
        }

        var next = reader.TryRead(_path.Child, _path.Depth);
        if (next.IsMissing)
        {
            return false;
        }

        // A split may have put the leaf's edge between a damaged key and its true place.
        VerifyBranches(_path, next);
        return TryVerifyNeighbor(tree, key, next, direction > 0 ? 0 : next.Count - 1, direction, use);
    }

    private void VerifyBranches(TreePath path, Page leaf)
    {
        Require(leaf.IsLeaf);
        var isLast = true;
        for (var level = path.Depth - 1; level >= 0; level--)
        {
            var (branch, index) = path.Branches[level];
            if (index > 0)
            {
                // The first node has no key.
                Require(NameOrder.Compare(branch[index].Key, index > 1 ? branch[index - 1].Key : default) > 0);
                Require(NameOrder.Compare(branch[index].Key, leaf[0].Key) <= 0);
            }

            if (index + 1 < branch.Count)
            {
                isLast = false;
                Require(NameOrder.Compare(branch[index + 1].Key, leaf[leaf.Count - 1].Key) > 0);
            }

            Require(!isLast || branch.IsWhole(reader.File.PageBytes));
        }
    }

    private ref ulong SlotOf(ulong route, Page leaf, int index, out ulong hash)
    {
        hash = leaf[0].Extend(route + ((ulong)index << 48));
        return ref _verified[hash >> (64 - SlotBits)];
    }

    private void Require(bool isSound)
    {
        if (!isSound)
        {
            reader.ThrowDamaged(MDBResultCode.Corrupted);
        }
    }
}
