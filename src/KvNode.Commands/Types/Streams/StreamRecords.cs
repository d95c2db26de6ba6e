using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The <see cref="RecordFinder"/>s of the writes to the entries of streams.</summary>
internal static class StreamRecords
{
    /// <summary>For XADD and XTRIM.</summary>
    public static RecordFinder OfAdd(bool isAdd) => (args, keyAt, view) =>
    {
        using var nobody = new RespWriter();
        var stream = view.Stream(args[keyAt]);
        if (!stream.Exists || !StreamAddOptions.TryRead(args, nobody, isAdd, ClusterLevel.OfThisProgram, out var options))
        {
            return;
        }

        if (isAdd)
        {
            WarmEntry(ref stream, stream.LastId.Next);
        }

        if (options is { ProducerAt: > 0, IdAt: > 0 })
        {
            var message = options.IsMessageAutomatic ? StreamProducers.IdOfFields(args, options.IdAt + 1) : args[options.ProducerAt + 1];
            StreamProducers.Warm(ref stream, args[options.ProducerAt], message, view.WallMs);
        }

        if (options.Trims && options.Removed(stream.Length + (isAdd ? 1 : 0)) is var (most, last) && most > 0)
        {
            WarmTrim(ref stream, Math.Min(most, stream.Length), last, options.Mode);
        }
    };

    /// <summary>For XDEL, XDELEX and XACKDEL. Each argument from one on that reads as an id counts as one.</summary>
    public static RecordFinder OfDelete(int idsFrom) => (args, keyAt, view) =>
    {
        var stream = view.Stream(args[keyAt]);
        if (!stream.Exists)
        {
            return;
        }

        WarmEntries(ref stream, args, idsFrom);

        // The stream looks for its new first entry.
        stream.Scan(default, StreamId.Last).Warm(args.Count);
        if (args.HasWord(2, "DELREF"u8) || args.HasWord(2, "ACKED"u8))
        {
            using var groups = stream.ScanGroups();
            while (groups.MoveNext())
            {
                GroupRecords.WarmPending(ref stream, stream.GroupAt(groups.Number), args, idsFrom);
            }
        }
        else if (idsFrom > 2 && stream.TryGetGroup(args[2], out var group))
        {
            GroupRecords.WarmPending(ref stream, group, args, idsFrom);
        }
    };

    public static void OfSetId(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var stream = view.Stream(args[keyAt]);
        if (stream.Exists && StreamIds.TryParse(args[2], missing: 0, out var id) && id < stream.LastId)
        {
            stream.Scan(id.Next, StreamId.Last).Warm(1);
        }
    }

    /// <summary>For XCFGSET, which forgets all messages of producers.</summary>
    public static void OfConfigure(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var stream = view.Stream(args[keyAt]);
        stream.Items.Scan(StreamProducers.Kind, default).Warm();
    }

    /// <summary>For XIDMPRECORD.</summary>
    public static void OfMessage(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var stream = view.Stream(args[keyAt]);
        if (stream.Exists)
        {
            WarmEntries(ref stream, args, idsFrom: 4);
            StreamProducers.Warm(ref stream, args[2], args[3], view.WallMs);
        }
    }

    public static void WarmEntry(ref StreamValue stream, StreamId id)
    {
        Span<byte> name = stackalloc byte[StreamId.Bytes];
        id.Write(name);
        _ = stream.Items.Warm(StreamValue.EntryKind, name);
    }

    public static void WarmEntries(ref StreamValue stream, CommandArgs args, int idsFrom)
    {
        for (var at = idsFrom; at < args.Count; at++)
        {
            if (StreamIds.TryParse(args[at], missing: 0, out var id))
            {
                WarmEntry(ref stream, id);
            }
        }
    }

    private static void WarmTrim(ref StreamValue stream, long most, StreamId last, ReferenceMode mode)
    {
        if (mode is ReferenceMode.Delete or ReferenceMode.Acknowledged)
        {
            most = WarmReferences(ref stream, most, last, skipsPending: mode == ReferenceMode.Acknowledged);
        }

        // The entry after the removed ones becomes the first.
        stream.Scan(last, StreamId.Last).Warm(2);
        stream.Scan(default, last).Warm(most + 1);

        // A trim of many entries may copy all other items instead.
        if (most > StreamValue.FewEntries && stream.CountOf(default, last, most) is > StreamValue.FewEntries and var removed && stream.Items.Items < 3 * removed)
        {
            RecordFinders.WarmItems(stream.Items.View, stream.Items.Key);
        }
    }

    /// <summary>Names the pending entries of all groups that a trim meets.</summary>
    /// <returns>The entries that it passes at most.</returns>
    private static long WarmReferences(ref StreamValue stream, long most, StreamId last, bool skipsPending)
    {
        var passed = most;
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            if (group.PendingCount > 0 && group.Pending.First <= last && stream.CountOf(default, group.Pending.First, most + 2) <= most + 1)
            {
                passed += skipsPending ? group.PendingCount : 0;
                GroupRecords.WarmPending(ref stream, group, stream.ScanPending(group, default, last), passed);
            }
            else
            {
                stream.ScanPending(group, default, last).Warm(1);
            }
        }

        return passed;
    }
}
