using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Storage.Lmdb;

/// <summary>A branch or a leaf in LMDB's map. <see cref="PageFile"/> describes the bytes.</summary>
internal readonly unsafe struct Page(byte* start)
{
    public byte* Start { get; } = start;

    /// <summary>There is no page: it is cold, and the reader must not wait.</summary>
    public bool IsMissing => Start == null;

    public bool IsBranch => (Flags & PageFile.BranchPage) != 0;

    public bool IsLeaf => (Flags & PageFile.LeafPage) != 0;

    /// <summary>The number of its nodes.</summary>
    public int Count => (OffsetsEnd - PageFile.HeaderBytes) >> 1;

    public ulong Number => *(ulong*)Start;

    /// <summary>LMDB 1.0 takes a page of a later transaction than the last committed one for its own copy, and writes into the map.</summary>
    public bool IsNewerThan(ulong transaction) => Platform.IsPortable && ((ulong*)Start)[1] > transaction;

    public int NodesBegin => PageFile.OffsetsBase + *(ushort*)(Start + PageFile.NodesBeginAt);

    public ushort Flags => *(ushort*)(Start + PageFile.FlagsAt);

    private int OffsetsEnd => PageFile.OffsetsBase + *(ushort*)(Start + PageFile.OffsetsEndAt);

    public Node this[int index] => new(Start + PageFile.OffsetsBase + ((ushort*)(Start + PageFile.HeaderBytes))[index]);

    /// <summary>Of a branch: the node whose child holds a key. The first node has no key.</summary>
    public int FindChild(ReadOnlySpan<byte> key) => Find(key, 1, out var isEqual) - (isEqual ? 0 : 1);

    /// <summary>Of a leaf: the first node whose key is not less; <see cref="Count"/> if there is none.</summary>
    public int FindRecord(ReadOnlySpan<byte> key, out bool isEqual) => Find(key, 0, out isEqual);

    /// <returns>-1: the node is not one of this page.</returns>
    public int IndexOf(Node node) => new ReadOnlySpan<ushort>(Start + PageFile.HeaderBytes, Count).IndexOf((ushort)(node.Start - Start - PageFile.OffsetsBase));

    /// <summary>Of a leaf: a search for the key ends at this index, and the leaf alone shows that.</summary>
    public bool IsPlaceOf(int index, ReadOnlySpan<byte> key) =>
        index > 0 && NameOrder.Compare(this[index].Key, key) >= 0 && NameOrder.Compare(this[index - 1].Key, key) < 0;

    /// <summary>Of a leaf: the key is behind its first record, and not behind its last one.</summary>
    public bool Encloses(ReadOnlySpan<byte> key) => NameOrder.Compare(this[0].Key, key) < 0 && NameOrder.Compare(this[Count - 1].Key, key) >= 0;

    /// <summary>Begins to fetch the two records around the gap before an index, and the keys beside them.</summary>
    public void PrefetchAround(int index)
    {
        CacheLine.PrefetchValue(this[Math.Max(index - 1, 0)].Start);
        CacheLine.PrefetchValue(this[Math.Min(index, Count - 1)].Start);
        this[Math.Max(index - 2, 0)].Prefetch();
        this[Math.Min(index + 1, Count - 1)].Prefetch();
    }

    /// <summary>Of a leaf: the node lies among the page's nodes.</summary>
    public bool Holds(Node node, int pageBytes) => node.Start >= Start + NodesBegin && node.Start - Start + node.BytesInLeaf <= pageBytes;

    /// <summary>The offsets name each node once. LMDB leaves no space between nodes, so each end is another one's start, and their squares cancel out.</summary>
    public bool IsWhole(int pageBytes)
    {
        // LMDB would take a page with the flag "dirty" for its own copy, and write into the map.
        if (Flags is not (PageFile.BranchPage or PageFile.LeafPage) || OffsetsEnd % sizeof(ushort) != 0 || OffsetsEnd > NodesBegin || NodesBegin > pageBytes)
        {
            return false;
        }

        var rest = ((long)pageBytes * pageBytes) - ((long)NodesBegin * NodesBegin);
        var isLeaf = IsLeaf;
        for (var i = Count - 1; i >= 0; i--)
        {
            var node = this[i];
            var offset = node.Start - Start;
            if (offset > pageBytes - PageFile.NodeBytes)
            {
                return false;
            }

            var end = (offset + (isLeaf ? node.BytesInLeaf : PageFile.NodeBytes + node.KeyBytes) + 1) & ~1L;
            if (end > pageBytes || node.KeyBytes > PageFile.KeyBytesMax)
            {
                return false;
            }

            rest -= (end * end) - (offset * offset);
        }

        return rest == 0;
    }

    /// <summary>The page <see cref="IsWhole"/>, its keys ascend, and its records are plain ones. Not for LMDB's own trees.</summary>
    public bool IsSound(int pageBytes)
    {
        if (!IsWhole(pageBytes) || (IsBranch && Count < 2))
        {
            return false;
        }

        // The first node of a branch has no key, and no key is empty.
        var previous = default(ReadOnlySpan<byte>);
        for (var i = IsLeaf ? 0 : 1; i < Count; i++)
        {
            var node = this[i];
            if (NameOrder.Compare(node.Key, previous) <= 0 || (IsLeaf && node.Flags > PageFile.DataOnOwnPages))
            {
                return false;
            }

            previous = node.Key;
        }

        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private int Find(ReadOnlySpan<byte> key, int low, out bool isEqual)
    {
        for (var high = Count; low < high;)
        {
            var middle = (low + high) >> 1;

            // Each node is a cache miss. Both candidates for the next step are fetched during this one.
            this[(low + middle) >> 1].Prefetch();
            this[Math.Min((middle + 1 + high) >> 1, high - 1)].Prefetch();
            var order = NameOrder.Compare(this[middle].Key, key);
            if (order == 0)
            {
                isEqual = true;
                return middle;
            }

            (low, high) = order < 0 ? (middle + 1, high) : (low, middle);
        }

        isEqual = false;
        return low;
    }
}

/// <summary>A key in a page, with a child or a value.</summary>
internal readonly unsafe struct Node(byte* start)
{
    public byte* Start { get; } = start;

    public bool Exists => Start != null;

    public int KeyBytes => *(ushort*)(Start + PageFile.NodeBytes - sizeof(ushort));

    public ReadOnlySpan<byte> Key
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(Start + PageFile.NodeBytes, KeyBytes);
    }

    /// <summary>Of a branch.</summary>
    public ulong Child => Unsafe.ReadUnaligned<ulong>(Start) & ((1UL << 48) - 1);

    /// <summary>Of a leaf.</summary>
    public int ValueBytes => Unsafe.ReadUnaligned<int>(Start);

    /// <summary>Of a leaf.</summary>
    public ushort Flags => *(ushort*)(Start + PageFile.NodeFlagsAt);

    /// <summary>The value stands behind the header of <see cref="ValuePage"/>, and not in the leaf.</summary>
    public bool HasOwnPages => (Flags & PageFile.DataOnOwnPages) != 0;

    public ulong ValuePage => Unsafe.ReadUnaligned<ulong>(Data);

    /// <summary>LMDB 1.0 has the count of a value's own pages in the node too, behind their first number and their transaction.</summary>
    public bool DeniesValuePages(ulong count) => Platform.IsPortable && Unsafe.ReadUnaligned<ulong>(Data + (2 * sizeof(ulong))) != count;

    /// <summary>The value of a node without <see cref="HasOwnPages"/>.</summary>
    public ReadOnlySpan<byte> InlineValue
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => new(Data, ValueBytes);
    }

    public long BytesInLeaf => PageFile.NodeBytes + PageFile.RoomOfKey(KeyBytes) + (HasOwnPages ? PageFile.ValueLinkBytes : (long)(uint)ValueBytes);

    /// <summary>Of a branch: the hash of a way down the tree that goes on by this node.</summary>
    public ulong Extend(ulong route) => (route + (ulong)Start) * 0x9E3779B97F4A7C15;

    public void Prefetch() => CacheLine.Prefetch(Start);

    private byte* Data => Start + PageFile.NodeBytes + PageFile.RoomOfKey(KeyBytes);
}
