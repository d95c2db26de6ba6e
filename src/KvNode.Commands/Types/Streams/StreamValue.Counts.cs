namespace KvNode.Commands.Types.Streams;

// How far a group has read, as Redis reckons it: exact as long as no entry in the middle was deleted.
internal ref partial struct StreamValue
{
    /// <summary>How many entries a group has still to read; null when nobody can tell.</summary>
    public long? LagOf(in StreamGroup group)
    {
        if (EntriesAdded == 0)
        {
            return 0;
        }

        var read = group.EntriesRead != StreamGroup.UnknownCount && !HasDeletedFrom(group.LastId) ? group.EntriesRead : CountUpTo(group.LastId);
        return read == StreamGroup.UnknownCount ? null : EntriesAdded - read;
    }

    /// <summary>Notes that a group has read an entry. Entries come in order.</summary>
    public void CountRead(ref StreamGroup group, StreamId id)
    {
        if (group.EntriesRead != StreamGroup.UnknownCount && !HasDeletedFrom(id))
        {
            group.EntriesRead++;
        }
        else if (EntriesAdded != 0)
        {
            group.EntriesRead = CountUpTo(id);
        }

        group.LastId = id;
    }

    /// <summary>How many entries were added up to an id, or <see cref="StreamGroup.UnknownCount"/>.</summary>
    public long CountUpTo(StreamId id)
    {
        if (EntriesAdded == 0)
        {
            return 0;
        }

        if (id == LastId || (Length == 0 && id < LastId))
        {
            return EntriesAdded;
        }

        if (id > LastId || id > FirstId || (GreatestDeletedId != default && GreatestDeletedId >= FirstId))
        {
            return StreamGroup.UnknownCount;
        }

        return EntriesAdded - Length + (id == FirstId ? 1 : 0);
    }

    /// <summary>An entry with this id or a later one may have been deleted by XDEL.</summary>
    private bool HasDeletedFrom(StreamId id) =>
        Length != 0 && GreatestDeletedId != default && GreatestDeletedId >= FirstId && GreatestDeletedId >= id;
}
