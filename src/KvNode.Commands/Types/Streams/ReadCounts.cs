using KvNode.Commands.Types.Streams.Level1;

namespace KvNode.Commands.Types.Streams;

/// <summary>How far a group has read, as Redis reckons it: exact as long as no entry in the middle was deleted.</summary>
internal static class ReadCounts
{
    /// <summary>How many entries a group has still to read; null when nobody can tell.</summary>
    public static long? LagOf(this ref StreamValue stream, in StreamGroup group, int level)
    {
        if (level < Since.Redis8StreamCounters)
        {
            return StreamCounts.LagOf(ref stream, group);
        }

        if (stream.EntriesAdded == 0 || stream.Length == 0)
        {
            return 0;
        }

        if (group.LastId < stream.FirstId && stream.GreatestDeletedId < stream.FirstId)
        {
            return stream.Length;
        }

        var read = IsExact(ref stream, group) ? group.EntriesRead : stream.CountUpTo(group.LastId, level);
        return read == StreamGroup.UnknownCount ? null : stream.EntriesAdded - read;
    }

    /// <summary>Notes that a group has read an entry. Entries come in order.</summary>
    public static void CountRead(this ref StreamValue stream, ref StreamGroup group, StreamId id, int level)
    {
        if (level < Since.Redis8StreamCounters ? StreamCounts.IsExact(ref stream, group, id) : group.LastId >= stream.FirstId && IsExact(ref stream, group))
        {
            group.EntriesRead++;
        }
        else if (stream.EntriesAdded != 0)
        {
            group.EntriesRead = stream.CountUpTo(id, level);
        }

        group.LastId = id;
    }

    /// <summary>How many entries were added up to an id, or <see cref="StreamGroup.UnknownCount"/>.</summary>
    public static long CountUpTo(this ref StreamValue stream, StreamId id, int level)
    {
        if (level < Since.Redis8StreamCounters)
        {
            return StreamCounts.CountUpTo(ref stream, id);
        }

        var deleted = stream.GreatestDeletedId;
        return stream.EntriesAdded == 0 || (stream.Length == 0 && id <= stream.LastId) ? stream.EntriesAdded
            : id != default && id < deleted ? StreamGroup.UnknownCount
            : id == stream.LastId ? stream.EntriesAdded
            : id > stream.LastId || id > stream.FirstId || (deleted != default && deleted >= stream.FirstId) ? StreamGroup.UnknownCount
            : stream.EntriesAdded - stream.Length + (id == stream.FirstId ? 1 : 0);
    }

    /// <summary>The group's count holds, because XDEL has deleted no entry from its position on.</summary>
    private static bool IsExact(ref StreamValue stream, in StreamGroup group) =>
        group.EntriesRead != StreamGroup.UnknownCount && (stream.Length == 0 || stream.GreatestDeletedId == default || stream.GreatestDeletedId < group.LastId);
}
