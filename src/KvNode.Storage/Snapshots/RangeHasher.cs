using System.Buffers.Binary;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage.Snapshots;

/// <summary>Hashes the state of a view range by range, for the scrub. It reads the same records as a snapshot, and so verifies their checksums. Two
/// nodes at the same log position get the same digest and the same end of the range, whatever forms they store: a range ends after so many records
/// or bytes of the logical state. It may end within a large collection, because a view that stayed open for a whole one would make the file grow.</summary>
/// <remarks>
/// <para>ON THE WIRE, and in the log: a position is the database (4 bytes), the key's length (4), the key, and the name of an item or nothing.
/// The numbers are big-endian. The empty position is the start of the state, and as a range's end it is the end of the state.</para>
/// <para>All that goes into a digest, and the limits of a range, are a part of cluster level 5. One thread at a time.</para>
/// </remarks>
public sealed class RangeHasher
{
    private const int RecordsMax = 8192;
    private const int BytesMax = 4 << 20;
    private const int PositionHeadBytes = 2 * sizeof(int);

    // A smaller collection is hashed whole. So it does not matter whether a node has its items inline.
    private const int WholeItemsMax = 1024;

    // Other threads get the processor after so many records.
    private const int RecordsPerYield = 128;

    private readonly XxHash3 _hash = new();
    private readonly byte[] _piece = new byte[64 << 10];
    private long _records;
    private long _bytes;

    // The pages of the last range. A walk reads ahead, so the next range needs some of them.
    private BorrowedPages? _borrowed;

    // The record of the index of expiry with which the next range goes on; null: this pass has verified all.
    private byte[]? _nextExpiry;

    /// <summary>The keys of the last range.</summary>
    public KeyHashes Keys { get; } = new();

    private bool IsFull => _records >= RecordsMax || _bytes >= BytesMax;

    public static bool IsPosition(ReadOnlySpan<byte> bytes) => bytes.IsEmpty || (bytes.Length >= PositionHeadBytes
        && BinaryPrimitives.ReadInt32BigEndian(bytes) is >= 0 and <= KeyspaceView.SystemDatabase
        && BinaryPrimitives.ReadUInt32BigEndian(bytes[sizeof(int)..]) <= bytes.Length - PositionHeadBytes);

    /// <summary>Bytes that sort as the key does in the order of the scrub.</summary>
    public static byte[] PlaceOf(int database, ReadOnlySpan<byte> key)
    {
        byte[] place = [.. new byte[sizeof(int)], .. key];
        BinaryPrimitives.WriteInt32BigEndian(place, database);
        return place;
    }

    /// <summary>The places of the key at a position, and of the first whole key from there on. They differ if the position is within a collection.</summary>
    public static (byte[] Key, byte[] WholeKey) PlacesAround(ReadOnlySpan<byte> position)
    {
        var (database, key, item) = Parse(position);
        var place = PlaceOf(database, key);
        return (place, item.Length == 0 ? place : [.. place, 0]);
    }

    /// <summary>Hashes the range that begins at a position. Pages that it reads from the disk leave the page cache again after the next range.</summary>
    /// <exception cref="IOException">It has met damage.</exception>
    public RangeDigest Hash(StoreReadView view, ReadOnlySpan<byte> start)
    {
        var disk = view.Layers.Disk;
        if (start.IsEmpty)
        {
            disk.ForgetVerified();
            _nextExpiry = [];
        }

        // A compaction or an install may have closed the file of the last range.
        var earlier = _borrowed?.File == disk.File ? _borrowed : null;
        disk.Borrowed = _borrowed = new BorrowedPages(disk.File);
        var hasNext = false;
        try
        {
            var range = HashRecords(view, start);
            VerifyExpiries(disk, recordsMax: range.End.Length > 0 ? RecordsMax : long.MaxValue);
            hasNext = range.End.Length > 0;
            return range;
        }
        finally
        {
            disk.Borrowed = null;
            earlier?.GiveBack();
            if (!hasNext)
            {
                _borrowed.GiveBack();
            }
        }
    }

    private RangeDigest HashRecords(StoreReadView view, ReadOnlySpan<byte> start)
    {
        (_records, _bytes) = (0, 0);
        Keys.Clear();
        var (database, key, item) = Parse(start);
        using var source = new StoreRecordSource(view);
        source.SkipTo(database, key);
        byte[]? end = null;
        while (end is null && source.MoveNext())
        {
            var isFirst = _records == 0 && source.Database == database && source.Key.SequenceEqual(key);
            end = IsFull ? PositionOf(source, item: default) : HashKey(source, isFirst ? item : default);
        }

        _hash.Reset();
        Append(Keys.Bytes);

        // In each range they would hide the range with the key that tells the operator what has happened.
        if (end is null)
        {
            Append(view.Revision);
            Append(view.ClockMs);
        }

        return new RangeDigest(_hash.GetCurrentHashAsUInt64(), end ?? [], _records);
    }

    /// <summary>The index of expiry is no part of the digest, and has another order than the keys. It has at most one record for each key, so each
    /// range takes as many of them as it can have keys. A record without a checksum takes a lookup of its key. In a cold store it is left to the reader that needs it.</summary>
    private void VerifyExpiries(DiskReader disk, long recordsMax)
    {
        using var index = disk.OpenCursor(Tables.Expiry);
        var more = _nextExpiry is not null && index.SeekAtOrAfter(_nextExpiry);
        for (var records = 0L; more && records < recordsMax; records++, more = index.MoveNext())
        {
            if (!index.Value.IsEmpty || !disk.HasColdPages)
            {
                index.VerifyShort();
            }
        }

        _nextExpiry = more ? index.Key.ToArray() : null;
    }

    private static (int Database, byte[] Key, byte[] Item) Parse(ReadOnlySpan<byte> position)
    {
        if (position.IsEmpty)
        {
            return (0, [], []);
        }

        var keyEnd = PositionHeadBytes + BinaryPrimitives.ReadInt32BigEndian(position[sizeof(int)..]);
        return (BinaryPrimitives.ReadInt32BigEndian(position), position[PositionHeadBytes..keyEnd].ToArray(), position[keyEnd..].ToArray());
    }

    private static byte[] PositionOf(StoreRecordSource source, ReadOnlySpan<byte> item)
    {
        byte[] position = [.. new byte[PositionHeadBytes], .. source.Key, .. item];
        BinaryPrimitives.WriteInt32BigEndian(position, source.Database);
        BinaryPrimitives.WriteInt32BigEndian(position.AsSpan(sizeof(int)), source.Key.Length);
        return position;
    }

    /// <returns>The end of the range, if that is within this key.</returns>
    private byte[]? HashKey(StoreRecordSource source, ReadOnlySpan<byte> firstItem)
    {
        var info = source.Info;
        _hash.Reset();
        Append(source.Key);
        Append((long)info.Kind);
        Append(info.Revision);
        Append(info.ExpireAtMs);
        CountRecord();
        byte[]? end = null;
        if (info.Kind == ValueKind.String)
        {
            HashString(source);
        }
        else
        {
            end = HashItems(source, firstItem);
        }

        Keys.Add(source.Database, source.Key, _hash.GetCurrentHashAsUInt64());
        return end;
    }

    private void HashString(StoreRecordSource source)
    {
        var length = source.ValueLength;
        _bytes += length;
        for (var offset = 0; offset < length; offset += _piece.Length)
        {
            var piece = _piece.AsSpan(0, Math.Min(_piece.Length, length - offset));
            source.CopyValue(offset, piece);
            _hash.Append(piece);
        }
    }

    private byte[]? HashItems(StoreRecordSource source, ReadOnlySpan<byte> firstItem)
    {
        Append(source.ItemCount);
        Append(source.Metadata);
        Append(source.Order);
        var isLarge = source.ItemCount > WholeItemsMax;
        if (isLarge && !firstItem.IsEmpty)
        {
            source.SkipToItem(firstItem);
        }

        // Each range takes at least one item, or the next one would begin at the same position.
        for (var isFirst = true; source.MoveNextItem(); isFirst = false)
        {
            if (isLarge && IsFull && !isFirst && source.ItemName.Length <= StoreLimits.KeyBytesMax)
            {
                return PositionOf(source, source.ItemName);
            }

            Append(source.ItemName);
            Append(source.ItemValue);
            CountRecord();
        }

        return null;
    }

    private void CountRecord()
    {
        if (++_records % RecordsPerYield == 0)
        {
            _ = Thread.Yield();
        }
    }

    // All supported processors are little-endian.
    private void Append(long number) => _hash.Append(MemoryMarshal.AsBytes(new ReadOnlySpan<long>(in number)));

    private void Append(ReadOnlySpan<byte> bytes)
    {
        Append(bytes.Length);
        _hash.Append(bytes);
        _bytes += bytes.Length;
    }
}

/// <param name="Value">That of the last range also covers the state's revision and clock.</param>
/// <param name="End">The position at which the next range begins; empty: there is none.</param>
/// <param name="Records">The keys and items in the range.</param>
public readonly record struct RangeDigest(ulong Value, byte[] End, long Records);
