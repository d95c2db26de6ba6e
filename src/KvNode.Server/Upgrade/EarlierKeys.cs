using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Upgrade;

/// <summary>The keys of a store of release 0.1.0, in byte order. All are strings of database 0 that never expire.</summary>
/// <remarks>
/// PERSISTED. A value is the byte 0 and then the string. LMDB takes keys of 511 bytes at most, so a key K stands here:
/// <code>
/// K is empty         sys "empty"           value
/// |K| up to 510      d   K                 value
/// |K| from 511       d   K[0..511)         id of a bucket (8 bytes), with the rest R of K
/// |R| up to 502      x   id R              value
/// |R| from 503       x   id R[0..503)      id of the next bucket, and so on
/// </code>
/// </remarks>
internal sealed class EarlierKeys(RawStore store) : IRecordSource
{
    private const int LinkBytes = 511;
    private const int BucketIdBytes = 8;

    private readonly byte[] _key = new byte[StoreLimits.KeyBytesMax];
    private readonly byte[] _previous = new byte[StoreLimits.KeyBytesMax];

    // The table "d", and above it the buckets on the way to the present key.
    private readonly Stack<Bucket> _path = new();
    private int _keyLength = -1;
    private bool _hasBegun;

    public int Database => 0;

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    public KeyInfo Info => new(ValueKind.String, WriteView.FirstRevision, ExpireAtMs: 0);

    public ReadOnlySpan<byte> Value => Stored[1..];

    public int ValueLength => Value.Length;

    public long ItemCount => 0;

    public ReadOnlySpan<byte> ItemName => default;

    public ReadOnlySpan<byte> ItemValue => default;

    private ReadOnlySpan<byte> Stored => _keyLength == 0 && store.TryGet("sys"u8, "empty"u8, out var value) ? value : _path.Peek().Cursor.Value;

    public void CopyValue(int offset, Span<byte> target) => Value.Slice(offset, target.Length).CopyTo(target);

    /// <exception cref="DiskFormatException">The store is damaged.</exception>
    public bool MoveNext()
    {
        var previousLength = _keyLength;
        _key.AsSpan(0, Math.Max(previousLength, 0)).CopyTo(_previous);
        if (!TryBegin() && !TryAdvance())
        {
            return false;
        }

        Require(previousLength < 0 || _previous.AsSpan(0, previousLength).SequenceCompareTo(Key) < 0, "its keys are out of order");
        Require(Stored is [0, ..] && Value.Length <= StoreLimits.ValueBytesMax, "a value is no string");
        return true;
    }

    public bool MoveNextItem() => false;

    public void Dispose()
    {
        while (_path.TryPop(out var bucket))
        {
            bucket.Cursor.Dispose();
        }
    }

    /// <returns>True when the walk begins with the empty key.</returns>
    private bool TryBegin()
    {
        if (_hasBegun)
        {
            return false;
        }

        _hasBegun = true;
        _path.Push(new Bucket(store.OpenCursor("d"u8), id: [], keyOffset: 0));
        _keyLength = 0;
        return store.TryGet("sys"u8, "empty"u8, out _);
    }

    private bool TryAdvance()
    {
        while (_path.TryPeek(out var bucket))
        {
            if (!bucket.TryMove())
            {
                _path.Pop().Cursor.Dispose();
                continue;
            }

            var piece = bucket.Cursor.Key[bucket.Id.Length..];
            Require(piece.TryCopyTo(_key.AsSpan(bucket.KeyOffset)), "a key is too long");
            _keyLength = bucket.KeyOffset + piece.Length;
            if (bucket.Cursor.Key.Length < LinkBytes)
            {
                return true;
            }

            Require(bucket.Cursor.Value.Length == BucketIdBytes, "a long key does not lead to its rest");
            _path.Push(new Bucket(store.OpenCursor("x"u8), bucket.Cursor.Value.ToArray(), _keyLength));
        }

        return false;
    }

    private static void Require(bool isSound, string fault)
    {
        if (!isSound)
        {
            throw EarlierStore.Damaged(fault);
        }
    }

    /// <param name="id">The prefix of the bucket's records.</param>
    /// <param name="keyOffset">Bytes of the key that the links to this bucket hold.</param>
    private sealed class Bucket(RawCursor cursor, byte[] id, int keyOffset)
    {
        private bool _hasMoved;

        public RawCursor Cursor => cursor;

        public byte[] Id => id;

        public int KeyOffset => keyOffset;

        public bool TryMove()
        {
            var isFound = _hasMoved ? cursor.MoveNext() : cursor.Seek(id);
            _hasMoved = true;
            return isFound && cursor.Key.StartsWith(id);
        }
    }
}
