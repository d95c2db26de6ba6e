using KvNode.Commands.Table.Values;

namespace KvNode.Commands.Types.Streams;

/// <summary>Entries that stand in for deleted ones while a stream is written as commands. A deleted entry stays pending, but XCLAIM makes
/// only an entry pending that is there.</summary>
internal static class StandIns
{
    /// <summary>Some pending entry is deleted.</summary>
    public static bool AreNeeded(ref StreamValue stream)
    {
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            using var pending = ScanPending(ref stream, groups.Number);
            while (pending.MoveNext())
            {
                if (!stream.TryGet(pending.Id, out _))
                {
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>Writes the entries and the stand-ins in the order of their ids.</summary>
    public static void WriteWithEntries(ref StreamValue stream, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        List<StreamCursor> cursors = [];
        try
        {
            var pending = new PriorityQueue<StreamCursor, StreamId>();
            using var groups = stream.ScanGroups();
            while (groups.MoveNext())
            {
                cursors.Add(ScanPending(ref stream, groups.Number));
                Advance(pending, cursors[^1]);
            }

            var written = default(StreamId);
            using var entries = stream.Scan(default, StreamId.Last);
            for (var hasEntry = entries.MoveNext(); hasEntry || pending.Count > 0;)
            {
                if (!pending.TryPeek(out _, out var id) || (hasEntry && entries.Id <= id))
                {
                    sink.AddEntry(key, written = entries.Id, entries.Value);
                    hasEntry = entries.MoveNext();
                    continue;
                }

                if (id > written)
                {
                    Write(key, written = id, sink);
                }

                Advance(pending, pending.Dequeue());
            }
        }
        finally
        {
            cursors.ForEach(static cursor => cursor.Dispose());
        }
    }

    public static void Write(ReadOnlySpan<byte> key, StreamId id, ICommandSink sink) => sink.BeginEntry(key, id, words: 2, bytes: 2)?.Pair("x"u8, "y"u8);

    /// <summary>Removes the stand-ins, and sets the counters that they have changed.</summary>
    public static void Remove(ref StreamValue stream, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        // Stand-ins before the first entry are trimmed: XDEL would raise the greatest deleted id, and no command sets that back to 0-0.
        using (var groups = stream.ScanGroups())
        {
            while (stream.Length > 0 && groups.MoveNext())
            {
                using var pending = ScanPending(ref stream, groups.Number);
                while (pending.MoveNext())
                {
                    if (pending.Id > stream.FirstId && !stream.TryGet(pending.Id, out _))
                    {
                        sink.RemoveEntry(key, pending.Id);
                    }
                }
            }
        }

        sink.KeepEntries(key, stream.Length);
        sink.SetIds(key, stream.LastId, stream.EntriesAdded, stream.GreatestDeletedId);

        // Newer servers have cut each group's count of read entries to the entries that they had then.
        using var again = stream.ScanGroups();
        while (again.MoveNext())
        {
            var group = stream.GroupAt(again.Number);
            sink.SetGroup(key, again.Name, group.LastId, group.EntriesRead);
        }
    }

    /// <summary>XSETID can put the last id before a pending one. A stand-in behind entries could not be removed then.</summary>
    private static StreamCursor ScanPending(ref StreamValue stream, ulong group) =>
        stream.ScanPending(stream.GroupAt(group), default(StreamId).Next, stream.Length > 0 ? stream.LastId : StreamId.Last);

    private static void Advance(PriorityQueue<StreamCursor, StreamId> pending, StreamCursor cursor)
    {
        if (cursor.MoveNext())
        {
            pending.Enqueue(cursor, cursor.Id);
        }
    }
}
