using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Throws if a record of a leaf is damaged.</summary>
internal delegate void RecordVerifier(int tree, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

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

    public void Forget() => Array.Clear(_verified);

    /// <summary>A search has not found its key, and has ended before this index of the leaf.</summary>
    /// <param name="route">See <see cref="Node.Extend"/>.</param>
    /// <returns>False: the next leaf is cold, and the reader must not wait.</returns>
    public bool TryVerifyMiss(int tree, scoped ReadOnlySpan<byte> key, ulong route, Page leaf, int index)
    {
        ref var slot = ref SlotOf(route, leaf, index, out var hash);
        if (slot == hash)
        {
            return true;
        }

        leaf.PrefetchAround(index);
        if (index > 0)
        {
            VerifyNeighbor(tree, leaf, index - 1, -1);
        }

        if (index < leaf.Count)
        {
            VerifyNeighbor(tree, leaf, index, 1);
        }

        if ((index == 0 || index == leaf.Count) && !TryVerifyEdge(tree, key, index == 0 ? -1 : 1))
        {
            return false;
        }

        slot = hash;
        return true;
    }

    /// <summary>Verifies the record that bounds a gap. Its offset may be that of another record, so the next one outward must be in order.</summary>
    /// <remarks>It reads no value that has pages of its own: a miss would wait for the disk twice more.</remarks>
    public void VerifyNeighbor(int tree, Page leaf, int index, int outward)
    {
        var node = leaf[index];
        Require(leaf.Holds(node, reader.File.PageBytes));

        // This checks the numbers of such pages.
        var value = reader.ValueOf(node);
        if (!node.HasOwnPages)
        {
            verifyRecord(tree, node.Key, value);
        }

        Require((uint)(index + outward) >= (uint)leaf.Count || leaf[index + outward].Key.SequenceCompareTo(node.Key) * outward > 0);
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

    private bool TryVerifyEdge(int tree, scoped ReadOnlySpan<byte> key, int direction)
    {
        _path.Clear();
        var page = reader.TryRead(reader.RootOf(tree), 0);
        for (; page is { IsMissing: false, IsBranch: true }; page = reader.TryRead(_path.Child, _path.Depth))
        {
            _path.Push(page, page.FindChild(key));
        }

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
        if (!next.IsMissing)
        {
            VerifyBranches(_path, next);
        }

        return !next.IsMissing;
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
                Require(branch[index].Key.SequenceCompareTo(index > 1 ? branch[index - 1].Key : default) > 0);
                Require(branch[index].Key.SequenceCompareTo(leaf[0].Key) <= 0);
            }

            if (index + 1 < branch.Count)
            {
                isLast = false;
                Require(branch[index + 1].Key.SequenceCompareTo(leaf[leaf.Count - 1].Key) > 0);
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
