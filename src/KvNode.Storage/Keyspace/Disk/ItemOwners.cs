using System.Collections.Concurrent;
using System.Diagnostics;

namespace KvNode.Storage;

/// <summary>Finds the key of a damaged item, for the message. Any thread.</summary>
/// <remarks>An item has only the id of its collection, so the search walks all keys. Clients may ask for a damaged item thousands of times a second,
/// on threads that others wait for. So each collection is searched once.</remarks>
internal sealed class ItemOwners
{
    // With so much damage, further items go by the id of their collection.
    private const int CollectionsMax = 64;

    private static readonly TimeSpan SearchMax = TimeSpan.FromSeconds(2);

    // A null key: the search has found none in time.
    private readonly ConcurrentDictionary<ulong, (int Table, byte[]? Key)> _found = [];

    /// <returns>Null: the key is not known.</returns>
    public byte[]? Find(DiskReader reader, ulong id)
    {
        var isKnown = _found.TryGetValue(id, out var owner);
        if (isKnown && (owner.Key is null || StillOwns(reader, owner.Table, owner.Key, id)))
        {
            return owner.Key;
        }

        if (!isKnown && _found.Count >= CollectionsMax)
        {
            return null;
        }

        owner = Search(reader, id);
        _found[id] = owner;
        return owner.Key;
    }

    private static bool StillOwns(DiskReader reader, int table, byte[] key, ulong id)
    {
        using var cursor = reader.OpenCursor(table);
        return cursor.SeekAtOrAfter(key) && cursor.Key.SequenceEqual(key) && IsHeadOf(cursor, id);
    }

    private static (int Table, byte[]? Key) Search(DiskReader reader, ulong id)
    {
        var began = Stopwatch.GetTimestamp();
        for (var table = 0; table < reader.Counts.End; table = Tables.After(table))
        {
            using var cursor = reader.OpenCursor(table);
            for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
            {
                if (IsHeadOf(cursor, id))
                {
                    return (table, cursor.Key.ToArray());
                }

                if (Stopwatch.GetElapsedTime(began) > SearchMax)
                {
                    return default;
                }
            }
        }

        return default;
    }

    private static bool IsHeadOf(DiskCursor cursor, ulong id)
    {
        var record = cursor.Value;
        return record.Length is <= ReadVerifier.ShortBytesMax and >= ValueHead.CollectionBytesMin + RecordChecksum.Bytes
            && RecordChecksum.Matches(cursor.Name, record) && ValueHead.CollectionId(record) == id;
    }
}
