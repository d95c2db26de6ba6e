namespace KvNode.Storage;

/// <summary>Tombstones of items that nobody looks at before <see cref="Write"/>. Writer only.</summary>
/// <remarks>Each new tombstone takes a random slot of the buffer's hash table, which is a cache miss. A tombstone that waits here has its slot fetched
/// meanwhile, so the misses of a run of deletions overlap.</remarks>
internal sealed class WaitingTombstones
{
    private const int NamesBytesMax = 4096;

    private readonly byte[] _names = new byte[NamesBytesMax];
    private readonly Tombstone[] _tombstones = new Tombstone[BufferTable.SlotsAhead];
    private int _count;
    private int _namesBytes;

    /// <param name="buffer">The same until <see cref="Write"/>.</param>
    public void Add(WriteBuffer buffer, ulong sequence, ReadOnlySpan<byte> name)
    {
        if (name.Length > NamesBytesMax)
        {
            buffer.Items.Delete(sequence, name);
            return;
        }

        if (_count == _tombstones.Length || _namesBytes + name.Length > NamesBytesMax)
        {
            Write(buffer);
        }

        var hash = KeyHash.Of(Tables.Items, name);
        buffer.Index.PrefetchSlot(hash);
        name.CopyTo(_names.AsSpan(_namesBytes));
        _tombstones[_count++] = new Tombstone(sequence, hash, _namesBytes, name.Length);
        _namesBytes += name.Length;
    }

    public void Write(WriteBuffer buffer)
    {
        var tombstones = _tombstones.AsSpan(0, _count);
        _count = 0;
        _namesBytes = 0;
        foreach (ref readonly var tombstone in tombstones)
        {
            buffer.Items.Delete(tombstone.Sequence, _names.AsSpan(tombstone.NameStart, tombstone.NameBytes), tombstone.Hash);
        }
    }

    private readonly record struct Tombstone(ulong Sequence, ulong Hash, int NameStart, int NameBytes);
}
