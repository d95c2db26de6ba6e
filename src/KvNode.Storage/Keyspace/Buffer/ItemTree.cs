using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace KvNode.Storage;

/// <summary>A B+ tree over the keys of an <see cref="ItemList"/>. A node has four bytes of each key, so a search misses the CPU's cache about once for each level.</summary>
/// <remarks>One thread changes the nodes in place, and readers neither lock nor wait. They check a <see cref="Guess"/> against the list, and else use
/// <see cref="FindBefore"/>. That rests on three rules: each entry is valid at any moment, a node keeps its first entry, and entries move only to the right.</remarks>
internal static unsafe class ItemTree
{
    private const int Capacity = ItemNode.Capacity;

    // So many insertions side by side are likely to go on.
    private const int RunMin = 12;

    /// <summary>Makes a tree of full nodes.</summary>
    public static ItemNode* Build(BufferKey* list, ItemNodes nodes) => BuildAbove(BuildLevel((nint)list, 0, nodes), nodes);

    /// <summary>Adds keys that ascend to the tree and to its list.</summary>
    /// <param name="lastLeaf">A leaf of this tree, or 0. If keys have lately come side by side there, it is tried before the way from the root.</param>
    public static void Insert(ref nint root, ReadOnlySpan<nint> keys, ItemNodes nodes, ref nint lastLeaf)
    {
        var leaf = (ItemNode*)lastLeaf;
        if (leaf != null && (leaf->Run == 0 || !BufferKey.IsBefore(leaf->First, BufferKey.Bytes((BufferKey*)keys[0]))))
        {
            leaf = null;
        }

        foreach (var address in keys)
        {
            var key = (BufferKey*)address;
            var fitsLastLeaf = leaf != null && leaf->Count < Capacity && !IsBeyond(leaf, BufferKey.Bytes(key));
            if (InsertBelow(fitsLastLeaf ? leaf : (ItemNode*)root, key, nodes, out leaf) != null)
            {
                Volatile.Write(ref root, (nint)BuildAbove((ItemNode*)root, nodes));
            }
        }

        lastLeaf = (nint)leaf;
    }

    /// <summary>The last key before a name. It may be any key of the list if the writer interferes, or if the name is of another collection.</summary>
    public static BufferKey* Guess(ItemNode* node, ReadOnlySpan<byte> name, out LeafSlot slot)
    {
        var index = Search(node, name, out var entry);
        while (node->Level > 0)
        {
            node = (ItemNode*)entry;
            index = Search(node, name, out entry);
        }

        slot = new LeafSlot(node, index);
        return (BufferKey*)entry;
    }

    /// <summary>A key shortly before a name, or the list itself, whatever the writer does meanwhile. It compares only whole keys.</summary>
    public static BufferKey* FindBefore(ItemNode* node, ReadOnlySpan<byte> name, out LeafSlot slot)
    {
        while (true)
        {
            // A split may put a nearer node in between, whose first key is then before the name too.
            while (IsBeyond(node, name))
            {
                node = ItemNode.RightOf(node);
            }

            var index = SearchKeys(node, name, 1, Volatile.Read(ref node->Count), out var entry);
            if (node->Level == 0)
            {
                slot = new LeafSlot(node, index);
                return (BufferKey*)entry;
            }

            node = (ItemNode*)entry;
        }
    }

    private static bool IsBeyond(ItemNode* node, ReadOnlySpan<byte> name)
    {
        var right = ItemNode.RightOf(node);
        return right != null && BufferKey.IsBefore(right->First, name);
    }

    /// <summary>Finds the last entry before a name that is in the node's range.</summary>
    private static int Search(ItemNode* node, ReadOnlySpan<byte> name, out nint entry)
    {
        CacheLine.PrefetchValue((byte*)node->Entries);
        var count = Volatile.Read(ref node->Count);
        var head = HeadOf(name, node->PrefixBytes);
        var wanted = Vector128.Create(head);
        var less = Vector128<int>.Zero;
        var greater = Vector128<int>.Zero;
        for (var i = 0; i < Capacity; i += Vector128<int>.Count)
        {
            var heads = Vector128.Load(node->Heads + i);
            less -= Vector128.LessThan(heads, wanted);
            greater -= Vector128.GreaterThan(heads, wanted);
        }

        var low = Math.Max(Math.Min(Vector128.Sum(less), count), 1);
        return SearchKeys(node, name, low, Math.Min(Capacity - Vector128.Sum(greater), count), out entry);
    }

    /// <summary>The same by whole keys. Entries below <paramref name="low"/> are before the name, and those from <paramref name="high"/> on are not.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int SearchKeys(ItemNode* node, ReadOnlySpan<byte> name, int low, int high, out nint entry)
    {
        entry = ItemNode.EntryAt(node, low - 1);

        // Many names end with a growing number, so the last entry is tried first.
        for (var tried = high - 1; low < high; tried = (low + high) >> 1)
        {
            var candidate = ItemNode.EntryAt(node, tried);
            if (BufferKey.IsBefore(KeyOf(node, candidate), name))
            {
                entry = candidate;
                low = tried + 1;
            }
            else
            {
                high = tried;
            }
        }

        return low - 1;
    }

    /// <returns>The node's new right neighbor if it was split; else null.</returns>
    private static ItemNode* InsertBelow(ItemNode* node, BufferKey* key, ItemNodes nodes, out ItemNode* leaf)
    {
        var index = Search(node, BufferKey.Bytes(key), out var before) + 1;
        var entry = (nint)key;
        if (node->Level == 0)
        {
            leaf = node;
            BufferKey.LinkBehind((BufferKey*)before, key);
        }
        else
        {
            entry = (nint)InsertBelow((ItemNode*)before, key, nodes, out leaf);
            if (entry == 0)
            {
                return null;
            }
        }

        if (node->Count == Capacity)
        {
            return Split(node, index, entry, nodes);
        }

        Put(node, index, entry);
        return null;
    }

    private static void Put(ItemNode* node, int index, nint entry)
    {
        var continuesRun = index - node->LastPut is 0 or 1;
        node->Run = (short)(continuesRun ? Math.Min(node->Run + 1, RunMin) : 0);
        node->LastPut = (short)index;
        for (nint i = node->Count; i > index; i--)
        {
            node->Heads[i] = node->Heads[i - 1];
            Volatile.Write(ref node->Entries[i], node->Entries[i - 1]);
        }

        node->Heads[index] = HeadOf(BufferKey.Bytes(KeyOf(node, entry)), node->PrefixBytes);
        Volatile.Write(ref node->Entries[index], entry);
        Volatile.Write(ref node->Count, node->Count + 1);
    }

    /// <summary>Keys that come in order, as those of a list or a stream, leave full nodes behind.</summary>
    private static int SplitPointOf(ItemNode* node, int index)
    {
        var isAtEnd = index == Capacity && node->Right == 0;
        var ascends = node->Run == RunMin && index == node->LastPut + 1;
        var descends = node->Run == RunMin && index == node->LastPut && index < Capacity / 2;
        return isAtEnd || ascends || descends ? index : Capacity / 2;
    }

    private static ItemNode* Split(ItemNode* node, int index, nint entry, ItemNodes nodes)
    {
        var kept = SplitPointOf(node, index);
        var goesRight = index > kept || kept == Capacity;
        var right = nodes.Take(node->Level);
        right->Count = Capacity - kept;
        right->PrefixBytes = node->PrefixBytes;
        right->Right = node->Right;
        node->Run = 0;
        new Span<int>(node->Heads + kept, right->Count).CopyTo(new Span<int>(right->Heads, Capacity));
        new Span<long>(node->Entries + kept, right->Count).CopyTo(new Span<long>(right->Entries, Capacity));
        if (goesRight)
        {
            Put(right, index - kept, entry);
        }

        right->First = KeyOf(right, ItemNode.EntryAt(right, 0));
        FitPrefix(right);
        Volatile.Write(ref node->Right, (nint)right);
        Volatile.Write(ref node->Count, kept);
        new Span<int>(node->Heads + kept, Capacity - kept).Fill(ItemNode.NoHead);
        if (!goesRight)
        {
            Put(node, index, entry);
        }

        FitPrefix(node);
        return right;
    }

    private static ItemNode* BuildAbove(ItemNode* first, ItemNodes nodes)
    {
        while (first->Right != 0)
        {
            first = BuildLevel((nint)first, first->Level + 1, nodes);
        }

        return first;
    }

    /// <summary>Makes the nodes for a key or a node, and for all that follow it.</summary>
    private static ItemNode* BuildLevel(nint entry, int level, ItemNodes nodes)
    {
        var first = nodes.Take(level);
        first->First = KeyOf(first, entry);
        var node = first;
        while (entry != 0)
        {
            if (node->Count == Capacity)
            {
                var right = nodes.Take(level);
                right->First = KeyOf(right, entry);
                node->Right = (nint)right;
                FitPrefix(node);
                node = right;
            }

            node->Entries[node->Count++] = entry;
            entry = level == 0 ? (nint)BufferKey.Next((BufferKey*)entry) : ((ItemNode*)entry)->Right;
        }

        FitPrefix(node);
        return first;
    }

    /// <summary>Takes the heads from behind the bytes that the node's whole range has in common.</summary>
    private static void FitPrefix(ItemNode* node)
    {
        var right = ItemNode.RightOf(node);
        var prefixBytes = right == null ? sizeof(ulong) : BufferKey.Bytes(node->First).CommonPrefixLength(BufferKey.Bytes(right->First));
        if (prefixBytes == node->PrefixBytes)
        {
            return;
        }

        node->PrefixBytes = prefixBytes;
        for (var i = 0; i < node->Count; i++)
        {
            node->Heads[i] = HeadOf(BufferKey.Bytes(KeyOf(node, ItemNode.EntryAt(node, i))), prefixBytes);
        }
    }

    private static BufferKey* KeyOf(ItemNode* node, nint entry) => node->Level == 0 ? (BufferKey*)entry : ((ItemNode*)entry)->First;

    /// <summary>Four bytes of a name as a number in their order. Missing bytes count as zeros.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int HeadOf(ReadOnlySpan<byte> name, int offset)
    {
        if (name.Length <= offset)
        {
            return int.MinValue;
        }

        // The offset is behind the collection's id, so the name has four bytes.
        var from = Math.Min(offset, name.Length - sizeof(int));
        return (BinaryPrimitives.ReadInt32BigEndian(name[from..]) << (8 * (offset - from))) ^ int.MinValue;
    }
}
