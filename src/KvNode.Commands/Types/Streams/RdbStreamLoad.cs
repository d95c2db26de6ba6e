using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Stores one piece of a stream. All pieces together have the result of <see cref="RdbStreamReader"/>. A node may restart between two of them.</summary>
/// <remarks>The file lists a group's pending entries first, and names their consumers later. A table of them could outgrow the memory, so they wait in the
/// store under a temporary owner, from which each consumer claims its own. The bytes may come from anybody: methods return false when they are wrong.</remarks>
internal sealed class RdbStreamLoad(byte type, RdbRules rules)
{
    // PERSISTED.
    private const ulong Unassigned = StreamConsumer.Nobody - 1;

    private StreamGroup _group;

    /// <inheritdoc cref="IRdbCodec.TryStorePiece"/>
    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, ValuePiece piece, ReadOnlySpan<byte> bytes)
    {
        var reader = new RdbReader(bytes[1..]);
        var stream = db.Stream(key);
        var isStored = piece switch
        {
            _ when stream.IsWrongType || (!stream.Exists && piece is not (ValuePiece.Nodes or ValuePiece.Numbers)) => false,
            ValuePiece.Nodes => TryAddEntries(ref stream, bytes),
            ValuePiece.Numbers => TrySetIds(ref stream, ref reader),
            >= ValuePiece.Group and <= ValuePiece.GroupEnd => TryChangeGroup(ref stream, ref reader, piece),
            >= ValuePiece.ProducerSettings and <= ValuePiece.ProducerCounters => TryChangeProducers(ref stream, ref reader, piece),
            _ => piece == ValuePiece.End,
        };
        stream.Dispose();
        return isStored;
    }

    private static bool TryChangeProducers(ref StreamValue stream, ref RdbReader reader, ValuePiece piece)
    {
        using var scratch = new RdbScratch();
        var producers = StreamProducers.Of(ref stream);
        var isRight = piece switch
        {
            ValuePiece.ProducerSettings => RdbStreamProducers.TryConfigure(ref reader, ref stream, out producers),
            ValuePiece.Messages => reader.TryReadString(scratch, out var name) && RdbStreamProducers.Fits(name)
                && RdbStreamProducers.TryStoreMessages(ref reader, ref stream, ref producers, name),
            _ => RdbStreamProducers.TryStoreCounters(ref reader, ref stream, ref producers),
        };
        if (isRight && !producers.IsUnused)
        {
            producers.Save(ref stream);
        }

        return isRight;
    }

    private static bool TryReadId(ref RdbReader reader, out StreamId id)
    {
        var isRight = reader.TryReadNumber(out var ms) & reader.TryReadNumber(out var number);
        id = new StreamId(ms, number);
        return isRight;
    }

    private static bool TryReadTime(ref RdbReader reader, ClockOffset offset, out long timeMs)
    {
        var isRight = reader.TryReadBytes(sizeof(long), out var bytes);
        timeMs = isRight ? offset.FromWall(BinaryPrimitives.ReadInt64LittleEndian(bytes)) : 0;
        return isRight;
    }

    private bool TryAddEntries(ref StreamValue stream, ReadOnlySpan<byte> bytes)
    {
        if (!stream.Exists)
        {
            // The nodes may have only deleted entries, and the next piece needs the key.
            stream.SetIds(lastId: default, entriesAdded: 0, greatestDeletedId: default);
        }

        using var entries = new RdbStreamEntries(bytes, rules);
        while (entries.MoveNext())
        {
            if (entries.Id <= stream.LastId)
            {
                return false;
            }

            stream.Add(entries.Id, entries.Fields);
        }

        return entries.IsComplete;
    }

    private bool TrySetIds(ref StreamValue stream, ref RdbReader reader)
    {
        // Redis loads a stream whose stored length is wrong, unless it has no nodes.
        if (!reader.TryReadNumber(out var length) || (length != 0 && !stream.Exists) || !TryReadId(ref reader, out var last) || last < stream.LastId)
        {
            return false;
        }

        var deleted = default(StreamId);
        var added = (ulong)stream.Length;
        if (type != RdbTypes.FirstStream
            && (!TryReadId(ref reader, out _) || !TryReadId(ref reader, out deleted) || !reader.TryReadNumber(out added) || added > long.MaxValue))
        {
            return false;
        }

        stream.SetIds(last, (long)added, deleted);
        return true;
    }

    private bool TryChangeGroup(ref StreamValue stream, ref RdbReader reader, ValuePiece piece)
    {
        using var scratch = new RdbScratch();
        if (!reader.TryReadString(scratch, out var name) || name.Length > rules.NameBytesMax || stream.TryGetGroup(name, out _group) == (piece == ValuePiece.Group))
        {
            return false;
        }

        var isRight = piece switch
        {
            ValuePiece.Group => TryAddGroup(ref stream, ref reader, name),
            ValuePiece.Deliveries => TryAddDeliveries(ref stream, ref reader),
            ValuePiece.Consumer => TryAddConsumer(ref stream, ref reader),
            ValuePiece.Owned => reader.TryReadString(scratch, out var owner) && stream.TryGetConsumer(_group, owner, out var consumer)
                && TryAssign(ref stream, ref reader, consumer.Number),
            ValuePiece.Released => TryAssign(ref stream, ref reader, StreamConsumer.Nobody),
            _ => TryEndGroup(ref stream),
        };
        if (isRight)
        {
            stream.Save(ref _group);
        }

        return isRight;
    }

    private bool TryAddGroup(ref StreamValue stream, ref RdbReader reader, ReadOnlySpan<byte> name)
    {
        if (!TryReadId(ref reader, out var last))
        {
            return false;
        }

        _group = stream.AddGroup(name);
        _group.LastId = last;
        var read = unchecked((ulong)stream.CountUpTo(last, rules.Level));
        var isRight = type == RdbTypes.FirstStream || reader.TryReadNumber(out read);
        _group.EntriesRead = Math.Max(unchecked((long)read), StreamGroup.UnknownCount);
        return isRight;
    }

    private bool TryAddDeliveries(ref StreamValue stream, ref RdbReader reader)
    {
        var owner = stream.ConsumerAt(_group, Unassigned);
        var isRight = reader.TryReadCount(out var left);
        for (; left > 0; left--)
        {
            if (!reader.TryReadBytes(StreamId.Bytes, out var id) || !TryReadTime(ref reader, stream.ClockOffset, out var timeMs)
                || !reader.TryReadNumber(out var count) || count > long.MaxValue || stream.TryGetPending(_group, StreamId.Read(id), out _))
            {
                return false;
            }

            stream.SetPending(ref _group, ref owner, StreamId.Read(id), before: 0, timeMs, (long)count);
        }

        stream.Save(_group, ref owner);
        return isRight;
    }

    private bool TryAddConsumer(ref StreamValue stream, ref RdbReader reader)
    {
        using var scratch = new RdbScratch();
        if (!reader.TryReadString(scratch, out var name) || name.Length > rules.NameBytesMax || stream.TryGetConsumer(_group, name, out _)
            || !TryReadTime(ref reader, stream.ClockOffset, out var seenMs))
        {
            return false;
        }

        var activeMs = seenMs;
        var isRight = type < RdbTypes.StreamWithActiveTimes || TryReadTime(ref reader, stream.ClockOffset, out activeMs);
        var consumer = stream.AddConsumer(ref _group, name) with { SeenMs = seenMs, ActiveMs = activeMs };
        stream.Save(_group, ref consumer);
        return isRight;
    }

    private bool TryAssign(ref StreamValue stream, ref RdbReader reader, ulong number)
    {
        var owner = stream.ConsumerAt(_group, number);
        var isRight = reader.TryReadCount(out var left);
        for (; left > 0; left--)
        {
            if (!reader.TryReadBytes(StreamId.Bytes, out var id) || !stream.TryGetPending(_group, StreamId.Read(id), out var delivery) || delivery.Consumer != Unassigned)
            {
                return false;
            }

            stream.SetPending(ref _group, ref owner, StreamId.Read(id), Unassigned, number == StreamConsumer.Nobody ? 0 : delivery.TimeMs, delivery.Count);
        }

        stream.Save(_group, ref owner);
        return isRight;
    }

    private bool TryEndGroup(ref StreamValue stream)
    {
        var isAssigned = stream.ConsumerAt(_group, Unassigned).PendingCount == 0;
        stream.RemoveState(_group, Unassigned);
        return isAssigned;
    }
}
