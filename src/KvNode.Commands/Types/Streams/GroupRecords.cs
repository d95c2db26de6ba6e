using System.Buffers.Binary;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The <see cref="RecordFinder"/>s of the writes to consumer groups.</summary>
/// <remarks>A name leads to a number, and that to a state, so these finders need several rounds.</remarks>
internal static class GroupRecords
{
    private const int NameBytes = (2 * StreamValue.NumberBytes) + StreamId.Bytes;

    /// <summary>For XGROUP with a group, and with or without a consumer.</summary>
    /// <param name="removes">The command removes the one that it names.</param>
    public static RecordFinder OfGroup(bool hasConsumer, bool removes = false) => (args, keyAt, view) =>
    {
        var stream = view.Stream(args[keyAt]);
        if (!TryOpen(ref stream, args[3], out var group))
        {
            return;
        }

        if (hasConsumer && Open(ref stream, group, args[4]) is var consumer && removes)
        {
            WarmPending(ref stream, group, stream.ScanPending(group, consumer, default, StreamId.Last), long.MaxValue);
        }
        else if (!hasConsumer && removes)
        {
            foreach (var kind in (ReadOnlySpan<byte>)[StreamValue.GroupKind, StreamValue.PendingKind, StreamValue.NameKind, DeliveryQueues.Kind])
            {
                stream.ScanNumber(kind, group.Number).Warm();
            }
        }
    };

    /// <summary>For XACK.</summary>
    public static void OfAcknowledge(CommandArgs args, int keyAt, KeyspaceView view)
    {
        var stream = view.Stream(args[keyAt]);
        if (TryOpen(ref stream, args[2], out var group))
        {
            WarmPending(ref stream, group, args, idsFrom: 3);
        }
    }

    /// <summary>For XCLAIM, and for XNACK, which gives the entries to nobody.</summary>
    public static RecordFinder OfClaim(bool hasConsumer) => (args, keyAt, view) =>
    {
        const int IdsFrom = 5;
        var stream = view.Stream(args[keyAt]);
        StreamRecords.WarmEntries(ref stream, args, IdsFrom);
        if (TryOpen(ref stream, args[2], out var group))
        {
            var taker = hasConsumer ? Open(ref stream, group, args[3]) : stream.ConsumerAt(group, StreamConsumer.Nobody);
            WarmPending(ref stream, group, args, IdsFrom, taker.Number);
        }
    };

    /// <summary>For XAUTOCLAIM.</summary>
    /// <param name="most">It looks at so many pending entries at most.</param>
    public static void WarmClaims(StreamValue stream, CommandArgs args, StreamId first, long most)
    {
        if (TryOpen(ref stream, args[2], out var group))
        {
            WarmPending(ref stream, group, stream.ScanPending(group, first, StreamId.Last), most, Open(ref stream, group, args[3]).Number);
        }
    }

    /// <summary>For XREADGROUP.</summary>
    public static void OfDeliveries(CommandArgs args, int keyAt, KeyspaceView view)
    {
        using var nobody = new RespWriter();
        var stream = view.Stream(args[keyAt]);
        if (!StreamReadRequest.TryRead(args, nobody, isGroup: true, ClusterLevel.OfThisProgram, out var request) || keyAt + request.Streams >= args.Count
            || !TryOpen(ref stream, args[request.GroupAt], out var group))
        {
            return;
        }

        var consumer = Open(ref stream, group, args[request.GroupAt + 1]);
        if (!StreamReadCommands.IsNew(args[keyAt + request.Streams], out var after))
        {
            WarmPending(ref stream, group, stream.ScanPending(group, consumer, after.Next, StreamId.Last), request.Count, consumer.Number);
            return;
        }

        // The new entries become pending side by side, after all others.
        StreamReadCommands.NewEntries(ref stream, group).Warm(request.Count);
        WarmPending(ref stream, group, group.LastId.Next, consumer.Number);
        if (request.ClaimIdleMs >= 0)
        {
            // The first CLAIM of a group sorts all its pending entries.
            var owned = group.Queues.HasOwned ? group.Queues.Scan(stream.Items, group.Number, isReleased: false) : stream.ScanPending(group, default, StreamId.Last);
            WarmPending(ref stream, group, owned, group.Queues.HasOwned ? request.Count : long.MaxValue, consumer.Number);
            WarmPending(ref stream, group, group.Queues.Scan(stream.Items, group.Number, isReleased: true), request.Count, consumer.Number);
        }
    }

    /// <summary>Names the items of the pending entries among the arguments. Each argument from one on that reads as an id counts as one.</summary>
    /// <param name="taker">The consumer that gets them; 0: none does.</param>
    public static void WarmPending(ref StreamValue stream, in StreamGroup group, CommandArgs args, int idsFrom, ulong taker = 0)
    {
        for (var at = idsFrom; at < args.Count; at++)
        {
            if (StreamIds.TryParse(args[at], missing: 0, out var id))
            {
                WarmPending(ref stream, group, id, taker);
            }
        }

        WarmFirst(ref stream, group, args.Count);
    }

    /// <summary>The same for the first ids of a walk, which it disposes. A taker also reads the entries.</summary>
    public static void WarmPending(ref StreamValue stream, in StreamGroup group, StreamCursor ids, long most, ulong taker = 0)
    {
        var count = 0L;
        using (ids)
        {
            for (; ids.MoveNext() && count < most; count++)
            {
                WarmPending(ref stream, group, ids.Id, taker);
                if (taker != 0)
                {
                    StreamRecords.WarmEntry(ref stream, ids.Id);
                }
            }
        }

        WarmFirst(ref stream, group, count + 1);
    }

    private static void WarmPending(ref StreamValue stream, in StreamGroup group, StreamId id, ulong taker)
    {
        Span<byte> name = stackalloc byte[NameBytes];
        if (taker != 0)
        {
            _ = stream.Items.Warm(StreamValue.GroupKind, StreamValue.NamePending(name, group, taker, id));
        }

        var ofGroup = StreamValue.NamePending(name, group, id);
        if (!stream.Items.Warm(StreamValue.PendingKind, ofGroup) || !stream.Items.TryGet(StreamValue.PendingKind, ofGroup, out var number))
        {
            return;
        }

        // A consumer's state lies before its pending entries.
        var owner = BinaryPrimitives.ReadUInt64BigEndian(number);
        var isStateCached = stream.Items.Warm(StreamValue.GroupKind, StreamValue.NamePending(name, group, owner, default)[..((2 * StreamValue.NumberBytes) + 1)]);
        if (!stream.Items.Warm(StreamValue.GroupKind, StreamValue.NamePending(name, group, owner, id)) || !isStateCached)
        {
            return;
        }

        if (stream.ConsumerAt(group, owner) is var consumer && consumer.Pending.First == id)
        {
            stream.ScanPending(group, consumer, id, StreamId.Last).Warm(2);
        }

        if (group.Queues.Takes(owner) && stream.TryGetPending(group, id, out var delivery))
        {
            DeliveryQueues.Warm(stream.Items, group.Number, id, delivery);
        }
    }

    /// <summary>A group that loses its first pending entries looks for the next one.</summary>
    private static void WarmFirst(ref StreamValue stream, in StreamGroup group, long count)
    {
        stream.ScanPending(group, default, StreamId.Last).Warm(count);
        group.Queues.Scan(stream.Items, group.Number, isReleased: true).Warm(count);
        group.Queues.Scan(stream.Items, group.Number, isReleased: false).Warm(count);
    }

    /// <summary>The start of each kind of item has the first groups and their names, and lies beside the items of a new group.</summary>
    private static bool TryOpen(ref StreamValue stream, ReadOnlySpan<byte> name, out StreamGroup group)
    {
        _ = stream.Items.View.Warm(stream.Items.Key, out _);
        group = default;
        return stream.Exists && stream.TryGetGroup(name, out group);
    }

    /// <returns>A new consumer has a number after those of all others.</returns>
    private static StreamConsumer Open(ref StreamValue stream, in StreamGroup group, ReadOnlySpan<byte> name)
    {
        if (stream.TryGetConsumer(group, name, out var consumer))
        {
            return consumer;
        }

        return stream.ConsumerAt(group, StreamConsumer.Nobody - 1);
    }
}
