using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>A node of an <see cref="ItemTree"/>. Its range of names goes from its first key to that of its right neighbor.</summary>
internal unsafe struct ItemNode
{
    public const int Capacity = 32;

    /// <summary>The head of an unused entry.</summary>
    public const int NoHead = int.MaxValue;

    public BufferKey* First;

    /// <summary>The next node of this level, or 0.</summary>
    public nint Right;

    /// <summary>The entries of level 0 are keys. The others are nodes of the level below.</summary>
    public int Level;

    public int Count;

    /// <summary>All names of the range share so many bytes. A head is the four bytes after them.</summary>
    public int PrefixBytes;

    /// <summary>The position of the last insertion, and how many in a row came beside the one before. Writer only.</summary>
    public short LastPut;

    /// <inheritdoc cref="LastPut"/>
    public short Run;

    public fixed int Heads[Capacity];
    public fixed long Entries[Capacity];

    public static ItemNode* RightOf(ItemNode* node) => (ItemNode*)Volatile.Read(ref node->Right);

    public static nint EntryAt(ItemNode* node, int index) => (nint)Volatile.Read(ref node->Entries[index]);
}

/// <summary>The memory of the trees of one buffer. Each sweep replaces a tree, so a queue would otherwise fill the buffer with nodes. Writer only.</summary>
internal sealed unsafe class ItemNodes(Arena arena)
{
    private readonly Queue<(nint Root, ulong LastView)> _retired = [];
    private readonly Stack<nint> _free = [];

    public ItemNode* Take(int level)
    {
        var node = _free.TryPop(out var free) ? (ItemNode*)free : (ItemNode*)arena.Allocate(sizeof(ItemNode));
        *node = default;
        node->Level = level;
        new Span<int>(node->Heads, ItemNode.Capacity).Fill(ItemNode.NoHead);
        return node;
    }

    /// <param name="lastView">Views up to this sequence number may still use the tree.</param>
    public void Retire(ItemNode* root, ulong lastView) => _retired.Enqueue(((nint)root, lastView));

    /// <param name="oldestView">No view shows less than this sequence number.</param>
    public void Reclaim(ulong oldestView)
    {
        while (_retired.TryPeek(out var tree) && tree.LastView < oldestView)
        {
            Free((ItemNode*)_retired.Dequeue().Root);
        }
    }

    private void Free(ItemNode* node)
    {
        _free.Push((nint)node);
        for (var i = 0; node->Level > 0 && i < node->Count; i++)
        {
            Free((ItemNode*)ItemNode.EntryAt(node, i));
        }
    }
}

/// <summary>The place of a walk in the leaves of an <see cref="ItemTree"/>, from which it fetches keys ahead. It is a hint, because the writer moves entries.</summary>
internal unsafe struct LeafSlot(ItemNode* leaf, int index)
{
    private const int FetchedAhead = 8;

    // Null: there is no tree, or no further leaf. In a walk forward this is the slot that was fetched last.
    private ItemNode* _leaf = leaf;
    private int _index = index;

    /// <summary>Begins to fetch the key at the slot, and the next ones of the walk.</summary>
    public void PrefetchFirst(bool isForward)
    {
        Prefetch(_index);
        for (var i = 1; i <= FetchedAhead; i++)
        {
            if (isForward)
            {
                StepForward();
            }
            else
            {
                Prefetch(Math.Max(_index - i, 0));
            }
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void StepForward()
    {
        if (_leaf != null && ++_index >= _leaf->Count)
        {
            _leaf = ItemNode.RightOf(_leaf);
            _index = 0;
        }

        if (_leaf != null)
        {
            Prefetch(_index);
        }
    }

    /// <returns>A key of the list, most likely the one before; null at the start of the leaf.</returns>
    public BufferKey* StepBack()
    {
        if (_index == 0)
        {
            return null;
        }

        _index--;
        Prefetch(Math.Max(_index - FetchedAhead, 0));
        return (BufferKey*)ItemNode.EntryAt(_leaf, _index);
    }

    /// <summary>Fetches the link, a short name, and the first version.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly void Prefetch(int at)
    {
        var link = (byte*)ItemNode.EntryAt(_leaf, at) - BufferKey.LinkBytes;
        CacheLine.Prefetch(link);
        CacheLine.Prefetch(link + 64);
    }
}
