using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>A key in a write buffer; its bytes follow. Never moves, never changes but for <see cref="Newest"/>.</summary>
/// <remarks>An item of a collection has its link in the collection's <see cref="ItemList"/> in front of this.</remarks>
[StructLayout(LayoutKind.Explicit, Size = 16)]
internal unsafe struct BufferKey
{
    public const int LinkBytes = sizeof(long);

    /// <summary>The newest version; older ones hang behind it. Written by the writer, read by all. 0 when the key's writes
    /// were undone.</summary>
    [FieldOffset(0)]
    public nint Newest;

    [FieldOffset(8)]
    public int Length;

    /// <summary>Of a user key: a bit for each <see cref="LiveKeys"/> that has it. The writer does not touch it.</summary>
    [FieldOffset(12)]
    public byte Lists;

    /// <summary>Of a user key: the newest version is a value that does not expire. The writer's: a write that leaves it so cannot change the
    /// number of keys.</summary>
    [FieldOffset(13)]
    public bool IsLasting;

    /// <summary>Of an item. The writer's.</summary>
    [FieldOffset(13)]
    public ItemPlace Place;

    /// <summary>The table, big-endian and directly in front of the key's bytes: both together are what sorts.</summary>
    [FieldOffset(14)]
    public ushort SortedTable;

    public int Table
    {
        readonly get => BinaryPrimitives.ReverseEndianness(SortedTable);
        set => SortedTable = BinaryPrimitives.ReverseEndianness((ushort)value);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Bytes(BufferKey* key) => new((byte*)key + sizeof(BufferKey), key->Length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsBefore(BufferKey* item, ReadOnlySpan<byte> name) => NameOrder.Compare(Bytes(item), name) < 0;

    public static byte KindOf(BufferKey* item) => Bytes(item)[sizeof(ulong)];

    /// <summary>The next item of the list, or null.</summary>
    public static BufferKey* Next(BufferKey* item) => (BufferKey*)Volatile.Read(ref ((nint*)item)[-1]);

    public static void SetNext(BufferKey* item, BufferKey* next) => Volatile.Write(ref ((nint*)item)[-1], (nint)next);

    public static void LinkBehind(BufferKey* before, BufferKey* item)
    {
        SetNext(item, Next(before));
        SetNext(before, item);
    }

    /// <summary>Table and key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static ReadOnlySpan<byte> Sorted(BufferKey* key) => new(&key->SortedTable, key->Length + sizeof(ushort));

    /// <summary>Begins to fetch the record and the bytes of a short key.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static void Prefetch(BufferKey* key)
    {
        const int ShortKeyBytes = 24;
        CacheLine.Prefetch(key);
        CacheLine.Prefetch((byte*)(key + 1) + ShortKeyBytes - 1);
    }

    /// <summary>For each step of a walk over sorted keys, which lie anywhere in memory. It fetches keys and their newest versions in groups,
    /// so that their cache misses overlap.</summary>
    public static void FetchAhead(ReadOnlySpan<nint> keys, int at)
    {
        const int Group = 32;
        if (at % Group != 0)
        {
            return;
        }

        // The last call has fetched this group's keys.
        var next = Math.Min(at + Group, keys.Length);
        for (var i = at; i < next; i++)
        {
            CacheLine.PrefetchValue((byte*)((BufferKey*)keys[i])->Newest);
        }

        for (var i = next; i < Math.Min(next + Group, keys.Length); i++)
        {
            Prefetch((BufferKey*)keys[i]);
        }
    }

    /// <summary>Order of a key against one that stands elsewhere.</summary>
    public static int Compare(BufferKey* left, int table, ReadOnlySpan<byte> key) =>
        left->Table != table ? left->Table - table : Bytes(left).SequenceCompareTo(key);

    /// <summary>The version a reader at <paramref name="sequence"/> sees; null when the key came later.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static BufferVersion* VisibleAt(BufferKey* key, ulong sequence)
    {
        var version = (BufferVersion*)Volatile.Read(ref key->Newest);
        while (version != null && version->Sequence > sequence)
        {
            version = version->Older;
        }

        return version;
    }
}

/// <summary>Whether an <see cref="ItemList"/> needs an item after it was deleted.</summary>
internal enum ItemPlace : byte
{
    /// <summary>A lower layer may have the item. Its tombstone hides that one, and stays in the list.</summary>
    Covering,

    /// <summary>No lower layer has the item. Only views from before its deletion need it in the list.</summary>
    Fresh,

    /// <summary>The item was fresh, is deleted, and has left the list. The hash table still finds it.</summary>
    Unlinked,
}

/// <summary>One value a key has had; the value's bytes follow, or the address of a large one (<see cref="LargeValues"/>). Immutable once published.</summary>
[StructLayout(LayoutKind.Sequential)]
internal unsafe struct BufferVersion
{
    public const int Tombstone = -1;

    public BufferVersion* Older;
    public ulong Sequence;

    /// <summary>Bytes of the value, or <see cref="Tombstone"/>.</summary>
    public int Length;

    /// <summary>A value of up to so many bytes may take this one's place. 0: only one of the same length.</summary>
    public int Room;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static Span<byte> Value(BufferVersion* version) =>
        new(version->Length < LargeValues.BytesMin ? (byte*)(version + 1) : *(byte**)(version + 1), version->Length);
}
