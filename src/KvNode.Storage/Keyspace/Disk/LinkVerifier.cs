using System.Buffers.Binary;
using System.Numerics;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Verifies that no damage hides a key which stands behind one link. Threads are as for its reader.</summary>
/// <remarks>A link has no checksum, and the checksum of a record in a bucket covers the whole key, of which its leaf has only the end. So the neighbors
/// in a leaf prove nothing. For example, with a wrong bit in a link's bucket id, a lookup searches another bucket and finds a sound gap there.
/// This class assembles whole names and verifies their records. Each method may throw <see cref="ColdPageException"/> if the reader must not wait.</remarks>
internal sealed class LinkVerifier(DiskReader reader)
{
    /// <summary>A longer key has several links, and its neighbors may have thousands.</summary>
    public const int KeyBytesMax = Layout.LinkBytes + Layout.ChunkBytes - 1;

    private readonly TreeCursor _buckets = reader.OpenTableCursor(Tables.Buckets, verifiesGaps: false);
    private readonly byte[] _name = new byte[KeyBytesMax];

    /// <summary>Verifies the two records of a bucket between which a seek ends.</summary>
    /// <param name="target">The bucket's id, and the rest of the key.</param>
    public void VerifyGap(int table, scoped ReadOnlySpan<byte> link, scoped ReadOnlySpan<byte> target)
    {
        var hasNext = _buckets.SeekAtOrAfter(target);
        if (hasNext && IdAtCursor() == Layout.ReadId(target))
        {
            VerifyAtCursor(table, link, StoreLimits.LongValueBytes);
        }

        var hasPrevious = hasNext ? _buckets.MovePrevious() : _buckets.SeekLast();
        if (hasPrevious && IdAtCursor() == Layout.ReadId(target))
        {
            VerifyAtCursor(table, link, StoreLimits.LongValueBytes);
        }
    }

    /// <summary>Verifies a link by the first record of its bucket.</summary>
    /// <param name="valueBytesMax">A longer value is read only once.</param>
    public void VerifyLink(int table, ReadOnlySpan<byte> link, ulong id, int valueBytesMax)
    {
        if (!SeekBucket(id) || IdAtCursor() != id)
        {
            throw reader.ReportDamage($"the link {KeyText.Show(link)} leads to no bucket");
        }

        VerifyAtCursor(table, link, valueBytesMax);
    }

    /// <summary>Verifies a link that a walk follows, and the records beside its bucket.</summary>
    /// <remarks>A wrong bit in its id moves the first or last record of a bucket into the next bucket, and keeps the order.</remarks>
    public void VerifyBucket(int table, ReadOnlySpan<byte> link, ulong id)
    {
        // A long value that was verified proves nothing here, because a wrong id leads to the values of another link.
        VerifyLink(table, link, id, valueBytesMax: int.MaxValue);
        if ((_buckets.MovePrevious() && IsAstray(link, id)) || (SeekBucket(id + 1) && IsAstray(link, id)))
        {
            throw reader.ReportDamage($"key {KeyText.Show(NameAtCursor(link))} has left its bucket");
        }
    }

    private void VerifyAtCursor(int table, scoped ReadOnlySpan<byte> link, int valueBytesMax)
    {
        if (!Layout.IsLink(_buckets.Key) && IsWorthReading(valueBytesMax))
        {
            _ = reader.VerifyOrPass(table, NameAtCursor(link), _buckets.Value);
        }
    }

    /// <summary>The record at the cursor belongs behind this link. Another table may have the same key, and then has its own link to the record's bucket.</summary>
    private bool IsAstray(ReadOnlySpan<byte> link, ulong id)
    {
        var mayBeAstray = IdAtCursor() is { } other && BitOperations.IsPow2(other ^ id) && !Layout.IsLink(_buckets.Key);
        if (!mayBeAstray || !IsWorthReading(ReadVerifier.ShortBytesMax))
        {
            return false;
        }

        reader.Need(_buckets.Value);
        if (!RecordChecksum.Matches(NameAtCursor(link), _buckets.Value))
        {
            return false;
        }

        for (var table = 0; table < Tables.Buckets; table++)
        {
            var links = reader.OpenTableCursor(table, verifiesGaps: false);
            if (links.SeekAtOrAfter(link) && links.Key.SequenceEqual(link) && links.Value.SequenceEqual(_buckets.Key[..Layout.BucketIdBytes]))
            {
                return false;
            }
        }

        return true;
    }

    private bool IsWorthReading(int valueBytesMax) => _buckets.Value.Length <= valueBytesMax || !reader.WasVerified(_buckets.Value);

    private bool SeekBucket(ulong id)
    {
        Span<byte> start = stackalloc byte[Layout.BucketIdBytes];
        BinaryPrimitives.WriteUInt64BigEndian(start, id);
        return _buckets.SeekAtOrAfter(start);
    }

    private ulong? IdAtCursor() => _buckets.Key.Length < Layout.BucketIdBytes ? null : Layout.ReadId(_buckets.Key);

    private ReadOnlySpan<byte> NameAtCursor(scoped ReadOnlySpan<byte> link)
    {
        var rest = _buckets.Key[Layout.BucketIdBytes..];
        link.CopyTo(_name);
        rest.CopyTo(_name.AsSpan(link.Length));
        return _name.AsSpan(0, link.Length + rest.Length);
    }
}
