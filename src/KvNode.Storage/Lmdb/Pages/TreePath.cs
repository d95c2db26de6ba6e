using LightningDB;

namespace KvNode.Storage.Lmdb;

/// <summary>The way from the root of a tree to a leaf: the branches, and the node that is taken in each.</summary>
internal sealed class TreePath(TreeReader reader)
{
    private (Page Page, int Index)[] _branches = new (Page, int)[4];
    private int _depth;

    /// <summary>The page that the last branch leads to.</summary>
    public ulong Child => _branches[_depth - 1].Page[_branches[_depth - 1].Index].Child;

    public int Depth => _depth;

    /// <summary>See <see cref="Node.Extend"/>.</summary>
    public ulong Route
    {
        get
        {
            var route = 0UL;
            foreach (var (page, index) in Branches)
            {
                route = page[index].Extend(route);
            }

            return route;
        }
    }

    public ReadOnlySpan<(Page Page, int Index)> Branches => _branches.AsSpan(0, _depth);

    public void Clear() => _depth = 0;

    public void Push(Page branch, int index)
    {
        if (_depth == _branches.Length)
        {
            Array.Resize(ref _branches, TreeReader.DepthMax);
        }

        _branches[_depth++] = (branch, index);
    }

    public void CopyFrom(TreePath other)
    {
        Clear();
        foreach (var (page, index) in other.Branches)
        {
            Push(page, index);
        }
    }

    /// <summary>Goes to the way to a key, in a tree that is not empty.</summary>
    /// <returns>The leaf; <see cref="Page.IsMissing"/> if the reader must not wait for a page.</returns>
    public Page Descend(int tree, scoped ReadOnlySpan<byte> key)
    {
        Clear();
        var page = reader.TryRead(reader.RootOf(tree), 0);
        for (; page is { IsMissing: false, IsBranch: true }; page = reader.TryRead(Child, _depth))
        {
            Push(page, page.FindChild(key));
        }

        return page;
    }

    /// <summary>Goes to the way to the next leaf, and does not touch this leaf.</summary>
    /// <param name="direction">1 or -1.</param>
    /// <returns>Absent at the tree's end. After Cold the path leads nowhere.</returns>
    public Lookup Step(int direction)
    {
        var level = _depth - 1;
        while (level >= 0 && (uint)(_branches[level].Index + direction) >= (uint)_branches[level].Page.Count)
        {
            level--;
        }

        if (level < 0)
        {
            return Lookup.Absent;
        }

        _branches[level].Index += direction;
        for (; level + 1 < _depth; level++)
        {
            var page = reader.TryRead(_branches[level].Page[_branches[level].Index].Child, level + 1);
            if (page.IsMissing)
            {
                _depth = 0;
                return Lookup.Cold;
            }

            if (!page.IsBranch)
            {
                reader.ThrowDamaged(MDBResultCode.Corrupted);
            }

            _branches[level + 1] = (page, direction > 0 ? 0 : page.Count - 1);
        }

        return Lookup.Found;
    }
}
