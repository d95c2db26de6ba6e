using System.Buffers.Binary;
using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

// Keys of 511 bytes and more: chains of links through the buckets (see Layout).
internal sealed partial class DiskWriter
{
    // The path of a longer chain is not kept on the stack.
    private const int StackLinksMax = 256;

    private byte[] _firstKey = [];

    // The hash of the last key whose links this transaction has verified.
    private ulong _verifiedLong;

    /// <summary>The least key of a table that begins so.</summary>
    /// <param name="key">Copied out; valid until the next call.</param>
    public bool TryGetFirst(int table, ReadOnlySpan<byte> prefix, out ReadOnlySpan<byte> key)
    {
        if (Tables.IsFurther(table))
        {
            var isFound = TryGetFirst(Tables.Items, NameOf(table, prefix), out key);
            key = isFound ? key[FurtherKeys.PrefixBytes..] : default;
            return isFound;
        }

        key = default;
        if (prefix.IsEmpty && table < Tables.KeyTables && TryGet(table, default, out _))
        {
            return true;
        }

        var level = Cursor(table);
        if (prefix.IsEmpty ? !level.MoveFirst() : !level.SeekAtOrAfter(prefix) || !level.Records.Key.StartsWith(prefix))
        {
            return false;
        }

        var length = AppendFirst(level.Records.Key, 0);
        Span<byte> id = stackalloc byte[Layout.BucketIdBytes];
        while (Layout.IsLink(level.Records.Key))
        {
            BinaryPrimitives.WriteUInt64BigEndian(id, Layout.ReadId(level.Records.Value));
            level = Buckets;
            if (!level.SeekAtOrAfter(id) || !level.Records.Key.StartsWith(id))
            {
                throw new DiskFormatException($"long-key records are damaged: bucket {Layout.ReadId(id)} is empty");
            }

            length = AppendFirst(level.Records.Key[Layout.BucketIdBytes..], length);
        }

        key = _firstKey.AsSpan(0, length);
        return true;
    }

    /// <summary>Gives the last link of a path other bytes. All keys behind it get other names, and keep their checksums.</summary>
    /// <returns>False: there is no such link.</returns>
    public bool TryRenameLink(int table, ReadOnlySpan<byte> path, ReadOnlySpan<byte> truePath)
    {
        var level = table;
        var link = path[..Layout.LinkBytes].ToArray();
        for (var end = Layout.LinkBytes; Cursor(level).SeekExact(link); end += Layout.ChunkBytes)
        {
            var id = Cursor(level).Records.Value.ToArray();
            if (end == path.Length)
            {
                DeleteAtCursor(level);
                var chunkBytes = level == Tables.Buckets ? Layout.ChunkBytes : Layout.LinkBytes;
                truePath[^chunkBytes..].CopyTo(link.AsSpan(^chunkBytes..));
                PutPhysical(level, link, id);
                return true;
            }

            level = Tables.Buckets;
            _ = Layout.BucketPhysical(link, Layout.ReadId(id), path[end..]);
        }

        return false;
    }

    private int AppendFirst(ReadOnlySpan<byte> part, int at)
    {
        if (_firstKey.Length < at + part.Length)
        {
            Array.Resize(ref _firstKey, Math.Max(1024, 2 * (at + part.Length)));
        }

        part.CopyTo(_firstKey.AsSpan(at));
        return at + part.Length;
    }

    private bool TryGetLong(int table, scoped ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        VerifyLong(table, key);
        var cursor = Cursor(table);
        var link = Layout.FirstPhysical(key);
        if (!cursor.IsAboveAll(link) && cursor.SeekExact(link) && TryFindLong(key, Layout.ReadId(cursor.Records.Value), default, out _))
        {
            return Take(Buckets.Records, out value);
        }

        value = default;
        return false;
    }

    /// <summary>Verifies the links of a key before the transaction follows them: a wrong one may lead to another key with the same end. The reader
    /// verifies its own miss. A key is read before it is changed, so the second call for it does nothing.</summary>
    private void VerifyLong(int table, scoped ReadOnlySpan<byte> key)
    {
        var hash = KeyHash.Of(table, key);
        if (hash != _verifiedLong && Before.Links is not null && Before.Find(table, key, out var old) == Lookup.Found)
        {
            _ = Before.VerifyOrPass(table, key, old);
        }

        _verifiedLong = hash;
    }

    private void PutLong(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> tail)
    {
        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        Span<byte> idBytes = stackalloc byte[Layout.BucketIdBytes];
        var link = Layout.FirstPhysical(key);
        ulong id;
        var fresh = !Cursor(table).SeekExact(link);
        if (fresh)
        {
            id = _nextBucketId++;
            BinaryPrimitives.WriteUInt64BigEndian(idBytes, id);
            PutPhysical(table, link, idBytes);
        }
        else
        {
            VerifyLong(table, key);
            id = Layout.ReadId(Cursor(table).Records.Value);
        }

        var rest = key[Layout.LinkBytes..];
        while (true)
        {
            var target = Layout.BucketPhysical(physical, id, rest);
            if (!Layout.IsLink(target))
            {
                PutPhysical(Tables.Buckets, target, value, tail);
                return;
            }

            // A bucket made a moment ago holds nothing to look for.
            fresh = fresh || !Buckets.SeekExact(target);
            if (fresh)
            {
                id = _nextBucketId++;
                BinaryPrimitives.WriteUInt64BigEndian(idBytes, id);
                PutPhysical(Tables.Buckets, target, idBytes);
                WriteIfDue(0);
            }
            else
            {
                id = Layout.ReadId(Buckets.Records.Value);
            }

            rest = rest[Layout.ChunkBytes..];
        }
    }

    /// <summary>Follows a key's links from its first bucket on. When found, the bucket cursor stands on its record.</summary>
    /// <param name="path">Gets the ids of the buckets on the way; empty when nobody needs them.</param>
    private bool TryFindLong(ReadOnlySpan<byte> key, ulong id, Span<ulong> path, out int depth)
    {
        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        var rest = key[Layout.LinkBytes..];
        for (depth = 1; ; depth++)
        {
            if (!path.IsEmpty)
            {
                path[depth - 1] = id;
            }

            var target = Layout.BucketPhysical(physical, id, rest);
            if (!Buckets.SeekExact(target))
            {
                return false;
            }

            if (!Layout.IsLink(target))
            {
                return true;
            }

            id = Layout.ReadId(Buckets.Records.Value);
            rest = rest[Layout.ChunkBytes..];
        }
    }

    private bool DeleteLong(int table, ReadOnlySpan<byte> key)
    {
        if (!Cursor(table).SeekExact(Layout.FirstPhysical(key)))
        {
            return false;
        }

        VerifyLong(table, key);
        var links = Layout.LinksOf(key.Length);
        var path = links <= StackLinksMax ? stackalloc ulong[StackLinksMax] : new ulong[links];
        if (!TryFindLong(key, Layout.ReadId(Cursor(table).Records.Value), path, out var depth))
        {
            return false;
        }

        DeleteAtCursor(Tables.Buckets);
        DropEmptyBuckets(table, key, path[..depth]);
        return true;
    }

    /// <summary>From the innermost bucket outwards: as long as one is empty, its link goes too.</summary>
    private void DropEmptyBuckets(int table, ReadOnlySpan<byte> key, ReadOnlySpan<ulong> path)
    {
        Span<byte> physical = stackalloc byte[Layout.LinkBytes];
        for (var depth = path.Length; depth > 0; depth--)
        {
            var target = Layout.BucketPhysical(physical, path[depth - 1], default);
            if (Buckets.SeekAtOrAfter(target) && Buckets.Records.Key.StartsWith(target))
            {
                return;
            }

            var chunkAt = Layout.LinkBytes + ((depth - 2) * Layout.ChunkBytes);
            var level = depth == 1 ? table : Tables.Buckets;
            var link = depth == 1
                ? Layout.FirstPhysical(key)
                : Layout.BucketPhysical(physical, path[depth - 2], key.Slice(chunkAt, Layout.ChunkBytes));
            if (!Cursor(level).SeekExact(link))
            {
                throw new DiskFormatException($"long-key records are damaged: no link to bucket {path[depth - 1]}");
            }

            DeleteAtCursor(level);
            WriteIfDue(0);
        }
    }
}
