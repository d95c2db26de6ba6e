using System.Buffers.Binary;
using System.Numerics;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>Verifies that no damage hides a key which stands behind links. Threads are as for its reader.</summary>
/// <remarks>
/// <para>A link has no checksum, and the checksum of a record in a bucket covers the whole key, of which its leaf has only the end. So the neighbors
/// in a leaf prove nothing. For example, with a wrong bit in a link's bucket id, a lookup searches another bucket and finds a sound gap there.
/// This class assembles whole names and verifies their records: the least key behind a link proves all links on its way.</para>
/// <para>A <c>path</c> is the beginning of a key that the links to a bucket consume. A chain may have a million links, so each is followed only once
/// after a start. Each method may throw <see cref="ColdPageException"/> if the reader must not wait.</para>
/// </remarks>
internal sealed class LinkVerifier(DiskReader reader, ReadVerifier verifier)
{
    // A name up to this length has one link.
    private const int OneLinkBytesMax = Layout.LinkBytes + Layout.ChunkBytes - 1;

    private readonly TreeCursor _buckets = reader.OpenTableCursor(Tables.Buckets, verifiesGaps: false);
    private readonly byte[] _shortName = new byte[2 * OneLinkBytesMax];

    /// <summary>Verifies the two records of a bucket between which a seek ends.</summary>
    /// <param name="target">The bucket's id, and the rest of the key or its next chunk.</param>
    public void VerifyGap(int table, scoped ReadOnlySpan<byte> path, scoped ReadOnlySpan<byte> target)
    {
        var id = Layout.ReadId(target);
        var hasNext = _buckets.SeekAtOrAfter(target) && IdAtCursor() == id;
        if (hasNext)
        {
            VerifyAtCursor(table, path);
        }

        if (SeekBefore(target) && IdAtCursor() == id)
        {
            VerifyAtCursor(table, path);
        }
        else if (!hasNext)
        {
            throw LeadsNowhere(path);
        }
    }

    /// <summary>Verifies the links of a path by the least key behind them.</summary>
    /// <param name="valueBytesMax">A longer value is read only once, if its name has one link.</param>
    public void VerifyLink(int table, scoped ReadOnlySpan<byte> path, ulong id, int valueBytesMax)
    {
        var hash = KeyHash.Of(table, path) + id;
        if (verifier.Chains.Contains(hash))
        {
            return;
        }

        if (!SeekFirstOf(id) || !TryReadName(table, path, out var name))
        {
            throw LeadsNowhere(path);
        }

        if (VerifyRecord(table, name, valueBytesMax) && name.Length > OneLinkBytesMax)
        {
            verifier.Chains.Add(hash);
        }
    }

    /// <summary>Verifies a bucket that a walk enters. The walk itself verifies the inner links, by the record at which it arrives.</summary>
    public void VerifyBucket(int table, scoped ReadOnlySpan<byte> path, ulong id)
    {
        var isInner = path.Length > Layout.LinkBytes;
        if (!isInner)
        {
            // A long value that was verified proves nothing here, because a wrong id leads to the values of another link.
            VerifyLink(table, path, id, valueBytesMax: int.MaxValue);
        }
        else if (verifier.Buckets.Contains(id))
        {
            return;
        }

        // A wrong bit in its id moves the first or last record of a bucket into the next bucket, and keeps the order.
        if (SeekBefore(StartOf(id, stackalloc byte[Layout.BucketIdBytes])) && LinkAtCursor() != id)
        {
            VerifyNotAstray(table, path, id);
        }

        if (SeekFirstOf(id + 1, orLater: true) && !IsOnlyRecordOfChild())
        {
            VerifyNotAstray(table, path, id);
        }

        if (isInner)
        {
            verifier.Buckets.Add(id);
        }
    }

    private static ReadOnlySpan<byte> StartOf(ulong id, Span<byte> buffer)
    {
        BinaryPrimitives.WriteUInt64BigEndian(buffer, id);
        return buffer;
    }

    /// <summary>The cursor may move.</summary>
    private void VerifyAtCursor(int table, scoped ReadOnlySpan<byte> path)
    {
        if (Layout.IsLink(_buckets.Key))
        {
            byte[] longer = [.. path, .. _buckets.Key[Layout.BucketIdBytes..]];
            VerifyLink(table, longer, LinkAtCursor() ?? throw LeadsNowhere(longer), StoreLimits.LongValueBytes);
        }
        else if (TryReadName(table, path, out var name))
        {
            _ = VerifyRecord(table, name, StoreLimits.LongValueBytes);
        }
        else
        {
            throw LeadsNowhere(path);
        }
    }

    /// <returns>False: the record is rotten, and the flush may go on.</returns>
    private bool VerifyRecord(int table, scoped ReadOnlySpan<byte> name, int valueBytesMax) =>
        !IsWorthReading(name, valueBytesMax) || reader.VerifyOrPass(table, name, _buckets.Value);

    /// <summary>Throws if the record at the cursor, which is of another bucket, belongs behind this path. The cursor may move.</summary>
    private void VerifyNotAstray(int table, scoped ReadOnlySpan<byte> path, ulong id)
    {
        if (IdAtCursor() is not { } other || !BitOperations.IsPow2(other ^ id))
        {
            return;
        }

        var hash = KeyHash.Of(table, _buckets.Key) + id;
        var isLink = Layout.IsLink(_buckets.Key);
        if (isLink && verifier.Chains.Contains(hash))
        {
            return;
        }

        if (TryReadName(table, path, out var name) && IsWorthReading(name, ReadVerifier.ShortBytesMax) && IsLostRecord(table, name, _buckets.Value))
        {
            throw reader.ReportDamage($"key {KeyText.Show(name)} has left its bucket");
        }

        if (isLink)
        {
            verifier.Chains.Add(hash);
        }
    }

    /// <summary>The record is sound under this name, and no table leads to it. Another table may have the same key.</summary>
    private bool IsLostRecord(int table, scoped ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        reader.Need(record);
        return verifier.IsSound(reader, table, name, record)
            && !reader.TryPeek(table, name, out _)
            && !SharedRecords.HasOtherOwner(reader, table, name, record, tablesEnd: Tables.Buckets);
    }

    /// <summary>The record before the cursor is a link to the cursor's bucket, which has one record. No bucket is empty, so that record is in its place.
    /// Without this rule, each link of a chain would have the rest of the chain read.</summary>
    private bool IsOnlyRecordOfChild()
    {
        if (IdAtCursor() is not { } id)
        {
            return false;
        }

        var isChild = _buckets.MovePrevious() && LinkAtCursor() == id;
        if (isChild && _buckets.MoveNext() && !(_buckets.MoveNext() && IdAtCursor() == id))
        {
            return true;
        }

        _ = SeekFirstOf(id);
        return false;
    }

    /// <summary>Follows the links from the cursor to the least record behind them.</summary>
    /// <param name="name">Valid until the next call.</param>
    /// <returns>False: they are malformed, or the name is too long for the table.</returns>
    private bool TryReadName(int table, scoped ReadOnlySpan<byte> path, out ReadOnlySpan<byte> name)
    {
        name = default;
        var bytes = _shortName;
        var length = Append(ref bytes, 0, path);
        for (var links = 1; IdAtCursor() is { } bucket; links++)
        {
            length = Append(ref bytes, length, _buckets.Key[Layout.BucketIdBytes..]);
            if (length > Layout.KeyBytesMaxOf(table))
            {
                return false;
            }

            if (!Layout.IsLink(_buckets.Key))
            {
                name = bytes.AsSpan(0, length);
                return true;
            }

            if (links > DiskCursor.PromptLinksMax)
            {
                reader.EndWalkIfPrompt();
            }

            if (LinkAtCursor() is not { } id || id <= bucket)
            {
                return false;
            }

            // A step finds the next bucket of a chain faster than a search, and reads ahead.
            var hasStepped = id == bucket + 1 && _buckets.MoveNext() && IdAtCursor() == id;
            if (!hasStepped && !SeekFirstOf(id))
            {
                return false;
            }
        }

        return false;
    }

    private static int Append(ref byte[] bytes, int length, scoped ReadOnlySpan<byte> part)
    {
        if (length + part.Length > bytes.Length)
        {
            Array.Resize(ref bytes, 2 * (length + part.Length));
        }

        part.CopyTo(bytes.AsSpan(length));
        return length + part.Length;
    }

    /// <summary>A long value that was verified with its name proves nothing about the inner links that have led to it now.</summary>
    private bool IsWorthReading(scoped ReadOnlySpan<byte> name, int valueBytesMax) =>
        name.Length > OneLinkBytesMax || _buckets.Value.Length <= valueBytesMax || !reader.WasVerified(_buckets.Value);

    private bool SeekFirstOf(ulong id, bool orLater = false) =>
        _buckets.SeekAtOrAfter(StartOf(id, stackalloc byte[Layout.BucketIdBytes])) && (orLater || IdAtCursor() == id);

    private bool SeekBefore(scoped ReadOnlySpan<byte> target) => _buckets.SeekAtOrAfter(target) ? _buckets.MovePrevious() : _buckets.SeekLast();

    private ulong? IdAtCursor() => _buckets.Key.Length < Layout.BucketIdBytes ? null : Layout.ReadId(_buckets.Key);

    /// <returns>The bucket to which the record leads; null: it is no link.</returns>
    private ulong? LinkAtCursor() => Layout.IsLink(_buckets.Key) && _buckets.Value.Length == Layout.BucketIdBytes ? Layout.ReadId(_buckets.Value) : null;

    private DiskFormatException LeadsNowhere(scoped ReadOnlySpan<byte> path) => reader.ReportDamage($"the link {KeyText.Show(path)} leads to no key");
}
