using System.Runtime.InteropServices;
using System.Text;
using KvNode.Commands.Table.Values;

namespace KvNode.Commands.Types.Streams;

/// <summary>The effect of an entry's deletion on the groups that have it pending, or have not read it.</summary>
internal enum ReferenceMode
{
    /// <summary>No option was given. The entry stays pending.</summary>
    None,

    /// <summary>KEEPREF: the same.</summary>
    Keep,

    /// <summary>DELREF: the entry is no longer pending in any group.</summary>
    Delete,

    /// <summary>ACKED: the entry stays in the stream unless all groups have read and acknowledged it.</summary>
    Acknowledged,
}

/// <summary>The groups of a stream, for a command that deletes entries. <see cref="Save"/> writes those that it has changed.</summary>
internal readonly struct StreamReferences
{
    private const int GroupBytes = 192;

    private readonly List<(StreamGroup Group, bool IsChanged)> _groups = [];

    public StreamReferences(ref StreamValue stream)
    {
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            stream.Items.Meter.Hold(GroupBytes);
            var group = stream.GroupAt(groups.Number);
            _groups.Add((group, false));
            ReadByAll = group.LastId < ReadByAll ? group.LastId : ReadByAll;
        }
    }

    /// <summary>All groups have read the entries up to this id.</summary>
    private StreamId ReadByAll { get; } = StreamId.Last;

    /// <returns><see cref="ReferenceMode.None"/> for any other word.</returns>
    public static ReferenceMode ModeOf(ReadOnlySpan<byte> word) =>
        Ascii.EqualsIgnoreCase(word, "KEEPREF"u8) ? ReferenceMode.Keep
        : Ascii.EqualsIgnoreCase(word, "DELREF"u8) ? ReferenceMode.Delete
        : Ascii.EqualsIgnoreCase(word, "ACKED"u8) ? ReferenceMode.Acknowledged : ReferenceMode.None;

    /// <summary>Trims as <see cref="StreamValue.RemoveFirst"/> does, in any mode.</summary>
    public static long Trim(ref StreamValue stream, ReferenceMode mode, long most, StreamId last, int level)
    {
        if (mode is ReferenceMode.None or ReferenceMode.Keep || stream.GroupCount == 0 || most <= 0)
        {
            return stream.RemoveFirst(most, last);
        }

        var references = new StreamReferences(ref stream);
        if (mode == ReferenceMode.Acknowledged)
        {
            return references.TrimAcknowledged(ref stream, most, last < references.ReadByAll ? last : references.ReadByAll, level);
        }

        using (var entries = stream.Scan(default, last))
        {
            for (var left = most; left > 0 && entries.MoveNext(); left--)
            {
                references.Remove(ref stream, entries.Id);
            }
        }

        references.Save(ref stream);
        return stream.RemoveFirst(most, last);
    }

    /// <summary>Some group has not read the entry, or has it pending.</summary>
    public bool Has(ref StreamValue stream, StreamId id)
    {
        stream.Items.Meter.Compute(_groups.Count);
        var has = id > ReadByAll;
        for (var i = 0; !has && i < _groups.Count; i++)
        {
            ref var group = ref CollectionsMarshal.AsSpan(_groups)[i].Group;
            has = MayHave(group, id) && stream.TryGetPending(group, id, out _);
        }

        return has;
    }

    /// <summary>Ends that an entry is pending in any group.</summary>
    public void Remove(ref StreamValue stream, StreamId id)
    {
        stream.Items.Meter.Compute(_groups.Count);
        foreach (ref var one in CollectionsMarshal.AsSpan(_groups))
        {
            one.IsChanged |= MayHave(one.Group, id) && stream.TryAcknowledge(ref one.Group, id);
        }
    }

    public void Save(ref StreamValue stream)
    {
        foreach (ref var one in CollectionsMarshal.AsSpan(_groups))
        {
            if (one.IsChanged)
            {
                stream.Save(ref one.Group);
            }
        }
    }

    private static bool MayHave(in StreamGroup group, StreamId id) => group.PendingCount > 0 && id >= group.Pending.First;

    private long TrimAcknowledged(ref StreamValue stream, long most, StreamId last, int level)
    {
        // The entries before the first pending one go as in any trim, so replicas get one command for them.
        var firstPending = StreamId.Last;
        foreach (var (group, _) in _groups)
        {
            using var pending = stream.ScanPending(group, stream.FirstId, last);
            firstPending = pending.MoveNext() && pending.Id < firstPending ? pending.Id : firstPending;
        }

        var removed = firstPending == default ? 0 : stream.RemoveFirst(most, firstPending > last ? last : firstPending.Previous);
        var length = stream.Length;
        using var entries = stream.Scan(firstPending, last);
        while (removed < most && entries.MoveNext())
        {
            if (!Has(ref stream, entries.Id))
            {
                stream.RemoveTrimmed(entries.Id);
                removed++;
            }
        }

        if (stream.Length < length && level >= Since.ExactReplicas)
        {
            // XDEL has made them deleted ones at a replica, which then knows no group's lag. XSETID ignores 0-0, and 0-1 has the same effect.
            var deleted = stream.GreatestDeletedId;
            stream.Items.Changes?.SetIds(stream.Items.Key, stream.LastId, stream.EntriesAdded, deleted == default ? deleted.Next : deleted);
        }

        return removed;
    }
}
