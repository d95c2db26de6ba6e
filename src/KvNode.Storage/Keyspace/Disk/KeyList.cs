using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Copies of keys with their tables, which a writer wants to visit later and in order.</summary>
internal sealed class KeyList
{
    // An entry is the length of the rest (4), the table's number, and the key.
    private readonly List<byte> _bytes = [];

    // The offsets of the entries.
    private readonly List<int> _keys = [];

    public int Count => _keys.Count;

    /// <summary>The owner should work through the list and clear it now, so that its memory stays bounded.</summary>
    public bool IsFull => Bytes >= 4 << 20;

    public long Bytes => _bytes.Count + ((long)_keys.Count * sizeof(int));

    public int TableAt(int index) => ShortNumber.Read(BytesOf(_keys[index]));

    /// <summary>Valid until the next <see cref="Add"/>.</summary>
    public ReadOnlySpan<byte> KeyAt(int index) => BytesOf(_keys[index])[ShortNumber.BytesOf(TableAt(index))..];

    public void Add(int table, ReadOnlySpan<byte> key)
    {
        var length = ShortNumber.BytesOf(table) + key.Length;
        _keys.Add(_bytes.Count);
        _bytes.AddRange(MemoryMarshal.AsBytes(new ReadOnlySpan<int>(in length)));
        _bytes.AddRange(ShortNumber.Write(stackalloc byte[ShortNumber.BytesMax], table));
        _bytes.AddRange(key);
    }

    /// <summary>Brings the pages of <see cref="ColdPages.ReadsMax"/> keys into memory, all at the same time.</summary>
    /// <param name="keysMax">It goes on to so many keys while their cold pages are too few to keep the disk busy.</param>
    /// <returns>The number of keys that it has warmed.</returns>
    public int Warm(int first, DiskReader reader, ColdPages cold, int keysMax = ColdPages.ReadsMax)
    {
        var keys = Math.Min(keysMax, Count - first);
        reader.Cold = cold;
        for (var round = 0; cold.BeginRound(round); round++)
        {
            var done = 0;
            for (; done < keys && (done < ColdPages.ReadsMax || !cold.KeepsDiskBusy); done++)
            {
                _ = reader.Find(TableAt(first + done), KeyAt(first + done), out _);
            }

            keys = done;
        }

        reader.Cold = null;
        return keys;
    }

    public unsafe void Sort()
    {
        var entries = GC.AllocateUninitializedArray<nint>(Count);
        fixed (byte* start = CollectionsMarshal.AsSpan(_bytes))
        {
            for (var i = 0; i < entries.Length; i++)
            {
                entries[i] = (nint)start + _keys[i];
            }

            WindowSort<Entry>.Sort(entries);
            for (var i = 0; i < entries.Length; i++)
            {
                _keys[i] = (int)(entries[i] - (nint)start);
            }
        }
    }

    public void Clear()
    {
        _bytes.Clear();
        _keys.Clear();
    }

    private ReadOnlySpan<byte> BytesOf(int offset)
    {
        var entry = CollectionsMarshal.AsSpan(_bytes)[offset..];
        return entry.Slice(sizeof(int), MemoryMarshal.Read<int>(entry));
    }

    private readonly unsafe struct Entry : ISortedKey
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static ReadOnlySpan<byte> BytesAt(nint key) => new((byte*)key + sizeof(int), Unsafe.ReadUnaligned<int>((byte*)key));

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static void Prefetch(nint key, int offset) => CacheLine.Prefetch((byte*)key + sizeof(int) + offset);
    }
}
