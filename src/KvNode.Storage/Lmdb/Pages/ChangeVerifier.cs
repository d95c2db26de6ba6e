using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>Verifies the pages of one tree that LMDB is about to search or change. It lives as long as the write transaction.</summary>
/// <remarks>LMDB trusts each page. With a wrong bit in a branch, it would insert a key into the wrong leaf, and the new record would make the misses
/// beside it look sound: hundreds of keys would be lost in silence. With a wrong offset it would move memory outside of the page. So each key goes down
/// the committed tree first, by the verifying reader. The transaction's own pages are copies of pages that have passed here.</remarks>
/// <param name="reader">Shows the state that the transaction began with, and waits for the disk.</param>
/// <param name="verifiesHits">False: the caller verifies each record that it replaces.</param>
internal sealed class ChangeVerifier(TreeReader reader, GapVerifier gaps, int tree, bool verifiesHits)
{
    // LMDB moves records between a leaf and its sibling when a deletion leaves less than this part of the leaf in use.
    private const int FillDivisor = 4;

    private readonly TreePath _path = new(reader);
    private readonly TreePath _sibling = new(reader);

    // The last key that was verified. A put follows the search for its key.
    private readonly byte[] _key = new byte[PageFile.KeyBytesMax];
    private int _keyBytes;

    // The leaf of the last key, and its bytes that no change has replaced.
    private Page _leaf;
    private long _keptBytes;
    private Siblings _siblings;

    // The index in that leaf of the first record after the last key.
    private int _next;

    // The nodes of branches between whose keys a search leads to that leaf; null: there is no bound.
    private Node? _lower;
    private Node? _upper;

    private enum Siblings : byte
    {
        Unread,
        CachedOnesRead,
        Read,
    }

    /// <summary>Verifies the way to a key, and its record or the gap in which it would stand.</summary>
    public void VerifyPlace(ReadOnlySpan<byte> key)
    {
        if (!key.SequenceEqual(_key.AsSpan(0, _keyBytes)) || _leaf.IsMissing)
        {
            VerifyWay(key);
            VerifyInLeaf(key);
        }
    }

    /// <summary>Verifies only the pages on the way to a key, so that LMDB can search them. <see cref="VerifyFound"/> or <see cref="VerifyInLeaf"/> must
    /// follow. Most keys of a flush exist, and LMDB's own search then spares the one here, which costs more than all the rest.</summary>
    public void VerifyWay(ReadOnlySpan<byte> key)
    {
        if (!IsInLeaf(key) && reader.RootOf(tree) != PageFile.NoPage)
        {
            EnterLeaf(key);
        }
    }

    /// <summary>LMDB has found the key after <see cref="VerifyWay"/>.</summary>
    public void VerifyFound(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (verifiesHits || reader.File.MayHaveOwnPages(value))
        {
            VerifyInLeaf(key);
            return;
        }

        _keptBytes -= PageFile.NodeBytes + key.Length + value.Length + 1;
        Remember(key);
    }

    /// <summary>Verifies the record of a key, or the gap in which it would stand, after <see cref="VerifyWay"/>.</summary>
    public void VerifyInLeaf(ReadOnlySpan<byte> key)
    {
        if (_leaf.IsMissing)
        {
            // The tree was empty.
            return;
        }

        var index = FindInLeaf(key, out var isFound);
        if (isFound)
        {
            VerifyHit(index);
        }
        else
        {
            _ = gaps.TryVerifyMiss(tree, key, _path.Route, _leaf, index, GapUse.Change);
        }

        Remember(key);
    }

    /// <summary>Verifies the same for a deletion, and the leaves with which LMDB may merge the key's leaf.</summary>
    public void VerifyDeletion(ReadOnlySpan<byte> key)
    {
        VerifyPlace(key);
        if (_leaf.IsMissing)
        {
            return;
        }

        var needed = _keptBytes * FillDivisor < reader.File.PageBytes ? Siblings.Read : Siblings.CachedOnesRead;
        if (_siblings < needed)
        {
            _siblings = needed;
            ReadSibling(-1, evenIfCold: needed == Siblings.Read);
            ReadSibling(1, evenIfCold: needed == Siblings.Read);
        }

        // After the last record of a leaf, LMDB's cursor moves to the next leaf, and its next search begins there.
        if (_siblings < Siblings.Read && NameOrder.Compare(key, _leaf[_leaf.Count - 1].Key) >= 0)
        {
            ReadSibling(1, evenIfCold: true);
        }
    }

    private bool IsInLeaf(ReadOnlySpan<byte> key) =>
        !_leaf.IsMissing && (_lower is not { } lower || NameOrder.Compare(key, lower.Key) >= 0) && (_upper is not { } upper || NameOrder.Compare(key, upper.Key) < 0);

    /// <summary>A flush goes in key order, and most changes of items are neighbors. So the place after the last key is tried before a search.</summary>
    private int FindInLeaf(ReadOnlySpan<byte> key, out bool isFound)
    {
        var index = _next;
        var order = index < _leaf.Count ? NameOrder.Compare(_leaf[index].Key, key) : 1;
        isFound = order == 0;
        var isInGap = order > 0 && index > 0 && NameOrder.Compare(_leaf[index - 1].Key, key) < 0;
        if (!isFound && !isInGap)
        {
            index = _leaf.FindRecord(key, out isFound);
        }

        _next = isFound ? index + 1 : index;
        return index;
    }

    private void Remember(ReadOnlySpan<byte> key)
    {
        key.CopyTo(_key);
        _keyBytes = key.Length;
    }

    private void EnterLeaf(ReadOnlySpan<byte> key)
    {
        _leaf = _path.Descend(tree, key);
        gaps.VerifyLeaf(_path, _leaf);
        (_lower, _upper) = (null, null);
        foreach (var (branch, index) in _path.Branches)
        {
            _lower = index > 0 ? branch[index] : _lower;
            _upper = index + 1 < branch.Count ? branch[index + 1] : _upper;
        }

        _keptBytes = reader.File.PageBytes - _leaf.NodesBegin;
        _siblings = Siblings.Unread;
        _next = 0;
    }

    private void VerifyHit(int index)
    {
        var node = _leaf[index];
        _keptBytes -= node.BytesInLeaf + 1;
        if (node.HasOwnPages)
        {
            reader.VerifyOwnPages(node);
        }

        if (verifiesHits)
        {
            _ = gaps.TryVerifyRecord(tree, default, node, GapUse.Change);
        }
    }

    /// <summary>The reader checks a page when it reads it first. One that it has checked may still be no leaf, but the first page of a value.</summary>
    private void ReadSibling(int direction, bool evenIfCold)
    {
        _sibling.CopyFrom(_path);
        if (_sibling.Step(direction) == Lookup.Found && (evenIfCold || reader.IsCached(_sibling.Child)) && !reader.TryRead(_sibling.Child, _sibling.Depth).IsLeaf)
        {
            reader.ThrowDamaged(MDBResultCode.Corrupted);
        }
    }
}
