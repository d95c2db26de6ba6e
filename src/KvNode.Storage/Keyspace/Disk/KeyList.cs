using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Copies of keys with their tables, which a writer wants to visit later and in order.</summary>
internal sealed class KeyList
{
    // Each key stands behind its table's number.
    private readonly List<byte> _bytes = [];
    private readonly List<(int Start, int Length)> _keys = [];

    public int Count => _keys.Count;

    /// <summary>The owner should work through the list and clear it now, so that its memory stays bounded.</summary>
    public bool IsFull => Bytes >= 4 << 20;

    public long Bytes => _bytes.Count + (_keys.Count * 2L * sizeof(int));

    public int TableAt(int index) => ShortNumber.Read(BytesOf(_keys[index]));

    /// <summary>Valid until the next <see cref="Add"/>.</summary>
    public ReadOnlySpan<byte> KeyAt(int index) => BytesOf(_keys[index])[ShortNumber.BytesOf(TableAt(index))..];

    public void Add(int table, ReadOnlySpan<byte> key)
    {
        _keys.Add((_bytes.Count, ShortNumber.BytesOf(table) + key.Length));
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

    public void Sort() => _keys.Sort((left, right) => BytesOf(left).SequenceCompareTo(BytesOf(right)));

    public void Clear()
    {
        _bytes.Clear();
        _keys.Clear();
    }

    private ReadOnlySpan<byte> BytesOf((int Start, int Length) key) => CollectionsMarshal.AsSpan(_bytes).Slice(key.Start, key.Length);
}
