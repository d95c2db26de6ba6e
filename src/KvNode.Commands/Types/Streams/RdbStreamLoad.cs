using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Stores one stream of a file piece by piece, with the result of <see cref="RdbStreamReader"/>. A batch may end between two pieces.</summary>
/// <remarks>The file lists a group's pending entries first, and names their consumers later. A table of them could outgrow the memory, so they wait in the
/// store under a temporary owner, from which each consumer claims its own. The bytes may come from anybody: methods return false when they are wrong.</remarks>
internal sealed class RdbStreamLoad(RdbRules rules)
{
    private const ulong Unassigned = StreamConsumer.Nobody - 1;

    private byte _type;
    private bool _hasNodes;
    private StreamGroup _group;
    private ulong _consumer;
    private byte[] _producer = [];
    private StreamProducers _producers;

    /// <summary>The key has no value before the first piece. After a failure the caller removes it.</summary>
    public bool TryStore(WriteView db, ReadOnlySpan<byte> key, StreamPiece piece, ReadOnlySpan<byte> bytes)
    {
        _type = bytes[0];
        var reader = new RdbReader(bytes[1..]);
        var stream = db.Stream(key);
        var isStored = piece switch
        {
            StreamPiece.Nodes => TryAddEntries(ref stream, bytes),
            StreamPiece.Numbers => TrySetIds(ref stream, ref reader),
            StreamPiece.Group => TryAddGroup(ref stream, ref reader),
            StreamPiece.Deliveries => TryAddDeliveries(ref stream, ref reader),
            StreamPiece.Consumer => TryAddConsumer(ref stream, ref reader),
            StreamPiece.Owned => TryAssign(ref stream, ref reader, _consumer),
            StreamPiece.Released => TryAssign(ref stream, ref reader, StreamConsumer.Nobody),
            StreamPiece.GroupEnd => TryEndGroup(ref stream),
            StreamPiece.ProducerSettings => RdbStreamProducers.TryConfigure(ref reader, ref stream, out _producers),
            StreamPiece.Producer => TryNoteProducer(ref reader),
            StreamPiece.Messages => RdbStreamProducers.TryStoreMessages(ref reader, ref stream, ref _producers, _producer),
            StreamPiece.ProducerCounters => RdbStreamProducers.TryStoreCounters(ref reader, ref stream, ref _producers),
            _ => true,
        };
        stream.Dispose();
        return isStored;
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
        _hasNodes = true;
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
        if (!reader.TryReadNumber(out var length) || (length != 0 && !_hasNodes) || !TryReadId(ref reader, out var last) || last < stream.LastId)
        {
            return false;
        }

        var deleted = default(StreamId);
        var added = (ulong)stream.Length;
        if (_type != RdbTypes.FirstStream
            && (!TryReadId(ref reader, out _) || !TryReadId(ref reader, out deleted) || !reader.TryReadNumber(out added) || added > long.MaxValue))
        {
            return false;
        }

        stream.SetIds(last, (long)added, deleted);
        return true;
    }

    private bool TryAddGroup(ref StreamValue stream, ref RdbReader reader)
    {
        using var scratch = new RdbScratch();
        if (!reader.TryReadString(scratch, out var name) || name.Length > rules.NameBytesMax || stream.TryGetGroup(name, out _) || !TryReadId(ref reader, out var last))
        {
            return false;
        }

        _group = stream.AddGroup(name);
        _group.LastId = last;
        var read = unchecked((ulong)stream.CountUpTo(last, rules.Level));
        var isRight = _type == RdbTypes.FirstStream || reader.TryReadNumber(out read);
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
        var isRight = _type < RdbTypes.StreamWithActiveTimes || TryReadTime(ref reader, stream.ClockOffset, out activeMs);
        var consumer = stream.AddConsumer(ref _group, name) with { SeenMs = seenMs, ActiveMs = activeMs };
        stream.Save(_group, ref consumer);
        _consumer = consumer.Number;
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
        stream.Save(ref _group);
        return isAssigned;
    }

    private bool TryNoteProducer(ref RdbReader reader)
    {
        using var scratch = new RdbScratch();
        var isRight = reader.TryReadString(scratch, out var name) && RdbStreamProducers.Fits(name);
        _producer = isRight ? name.ToArray() : [];
        return isRight;
    }
}
