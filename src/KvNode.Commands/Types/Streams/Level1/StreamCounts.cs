namespace KvNode.Commands.Types.Streams.Level1;

/// <summary>How far a group has read at cluster level 1, as Redis 7.0 reckons it. PERSISTED: groups store the results.</summary>
internal static class StreamCounts
{
    /// <inheritdoc cref="ReadCounts.LagOf"/>
    public static long? LagOf(ref StreamValue stream, in StreamGroup group)
    {
        if (stream.EntriesAdded == 0)
        {
            return 0;
        }

        var read = IsExact(ref stream, group, group.LastId) ? group.EntriesRead : CountUpTo(ref stream, group.LastId);
        return read == StreamGroup.UnknownCount ? null : stream.EntriesAdded - read;
    }

    /// <summary>The group's count holds, because XDEL has deleted no entry from this id on.</summary>
    public static bool IsExact(ref StreamValue stream, in StreamGroup group, StreamId id) =>
        group.EntriesRead != StreamGroup.UnknownCount
        && (stream.Length == 0 || stream.GreatestDeletedId == default || stream.GreatestDeletedId < stream.FirstId || stream.GreatestDeletedId < id);

    /// <inheritdoc cref="ReadCounts.CountUpTo"/>
    public static long CountUpTo(ref StreamValue stream, StreamId id)
    {
        if (stream.EntriesAdded == 0)
        {
            return 0;
        }

        if (id == stream.LastId || (stream.Length == 0 && id < stream.LastId))
        {
            return stream.EntriesAdded;
        }

        if (id > stream.LastId || id > stream.FirstId || (stream.GreatestDeletedId != default && stream.GreatestDeletedId >= stream.FirstId))
        {
            return StreamGroup.UnknownCount;
        }

        return stream.EntriesAdded - stream.Length + (id == stream.FirstId ? 1 : 0);
    }
}
