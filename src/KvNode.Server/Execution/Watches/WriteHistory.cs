using System.Buffers.Binary;
using System.Runtime.InteropServices;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The hashes of the keys that were stored last. It is replicated state, so all nodes decide alike whether an absent key came and
/// went while its EXEC was in flight. It runs only while clients watch absent keys. Apply thread.</summary>
/// <remarks>PERSISTED from cluster level 4 on, with its constants, in <see cref="KeyspaceView.SystemDatabase"/>, little-endian:
/// <code>
/// 'W'     -> i64 i64 i64 i64 u64 ...    offset, first, until, swapped at; the hashes of the ring's unfinished chunk
/// 'W' u16 -> u64 ...                    a chunk of the ring; its number is big-endian
/// </code></remarks>
internal sealed class WriteHistory
{
    /// <summary>A transaction that is in flight for more writes of keys is aborted.</summary>
    public const int Capacity = KeyJournal.Capacity;

    /// <summary>The history stops after so many writes without a transaction that needs it.</summary>
    public const int IdleWritesMax = 4 * Capacity;

    private const byte Letter = (byte)'W';
    private const int ChunkHashes = 32;
    private const int HeadNumbers = 4;

    // Null while the history is off.
    private ulong[]? _ring;

    // Writes before this offset are unknown.
    private long _first;

    // The history stops at this offset; 0 while it is off.
    private long _until;

    // The store's records are as of these.
    private long _savedOffset;
    private long _savedUntil;

    /// <summary>The offset of the next write. It only grows.</summary>
    public long Offset { get; private set; }

    /// <summary>The offset after the last swap of databases.</summary>
    public long SwappedAt { get; private set; }

    public bool IsOn => _ring is not null;

    /// <summary>It will cover a transaction that is proposed now.</summary>
    public bool IsReady => _until - Offset > Capacity;

    public bool IsUnsaved => Offset != _savedOffset || _until != _savedUntil;

    public void Load(KeyspaceView view)
    {
        var records = SystemDatabase.ReadAll(view, [Letter]);
        var head = MemoryMarshal.Cast<byte, long>(records.Count > 0 ? records[0].Value.AsSpan() : new byte[HeadNumbers * sizeof(long)]);
        Offset = _savedOffset = head[0];
        _first = head[1];
        _until = _savedUntil = head[2];
        SwappedAt = head[3];
        _ring = _until == 0 ? null : new ulong[Capacity];
        for (var i = 1; i < records.Count; i++)
        {
            records[i].Value.CopyTo(MemoryMarshal.AsBytes(Chunk(BinaryPrimitives.ReadUInt16BigEndian(records[i].Key.AsSpan(1)))));
        }

        head[HeadNumbers..].CopyTo(UnfinishedChunk());
    }

    /// <summary>Starts the history, or keeps it running.</summary>
    public void Renew()
    {
        if (_ring is null)
        {
            _ring = new ulong[Capacity];
            AddGap();
        }

        _until = Offset + IdleWritesMax;
    }

    public void Add(ReadOnlySpan<ulong> hashes)
    {
        if (_ring is { } ring)
        {
            foreach (var hash in hashes)
            {
                ring[Offset++ % Capacity] = hash;
            }
        }
    }

    /// <summary>Unknown keys may have come and gone.</summary>
    public void AddGap()
    {
        if (IsOn)
        {
            _first = ++Offset;
        }
    }

    /// <summary>Two swaps bring a key back with its revision. So this counts while the history is off, too.</summary>
    public void AddSwap() => SwappedAt = ++Offset;

    /// <summary>False: none of these keys was stored from the offset on.</summary>
    /// <param name="hashes">They get another order.</param>
    public bool MayHaveWritten(Span<ulong> hashes, long offset)
    {
        if (_ring is null || offset < Math.Max(_first, Offset - Capacity) || offset > Offset)
        {
            return true;
        }

        var start = (int)(offset % Capacity);
        var count = (int)(Offset - offset);
        var beforeWrap = Math.Min(count, Capacity - start);
        hashes.Sort();
        return ContainsAny(_ring.AsSpan(start, beforeWrap), hashes) || ContainsAny(_ring.AsSpan(0, count - beforeWrap), hashes);
    }

    /// <summary>Stores the changes of an entry.</summary>
    public void Save(WriteView view)
    {
        using var paused = view.Meter.Pause();
        using var system = new SystemDatabase(view);
        SaveChunks(view);
        SaveHead(view);
    }

    private static bool ContainsAny(ReadOnlySpan<ulong> written, ReadOnlySpan<ulong> sorted)
    {
        if (sorted.Length == 1)
        {
            return written.Contains(sorted[0]);
        }

        foreach (var hash in written)
        {
            if (sorted.BinarySearch(hash) >= 0)
            {
                return true;
            }
        }

        return false;
    }

    private Span<ulong> Chunk(int number) => _ring.AsSpan(number * ChunkHashes, ChunkHashes);

    private Span<long> UnfinishedChunk() =>
        IsOn ? MemoryMarshal.Cast<ulong, long>(Chunk((int)(Offset % Capacity / ChunkHashes))[..(int)(Offset % ChunkHashes)]) : default;

    private void SaveChunks(WriteView view)
    {
        if (!IsOn)
        {
            return;
        }

        if (Offset >= _until)
        {
            _ring = null;
            _until = 0;
            SystemDatabase.RemoveAll(view, [Letter]);
            return;
        }

        Span<byte> key = [Letter, 0, 0];
        for (var chunk = Math.Max(_savedOffset, Offset - Capacity) / ChunkHashes; chunk < Offset / ChunkHashes; chunk++)
        {
            var number = (ushort)(chunk % (Capacity / ChunkHashes));
            BinaryPrimitives.WriteUInt16BigEndian(key[1..], number);
            view.SetString(key, MemoryMarshal.AsBytes(Chunk(number)));
        }
    }

    private void SaveHead(WriteView view)
    {
        var hashes = UnfinishedChunk();
        Span<long> head = stackalloc long[HeadNumbers + hashes.Length];
        head[0] = _savedOffset = Offset;
        head[1] = _first;
        head[2] = _savedUntil = _until;
        head[3] = SwappedAt;
        hashes.CopyTo(head[HeadNumbers..]);
        view.SetString([Letter], MemoryMarshal.AsBytes(head));
    }
}
