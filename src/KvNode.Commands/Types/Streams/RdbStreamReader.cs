using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Reads the stream of a payload: what <see cref="RdbStreamWriter"/> writes, and the forms of Redis 5 and 8.6.</summary>
/// <remarks>The bytes may come from anybody. Methods return false when they are wrong.</remarks>
internal ref struct RdbStreamReader(ReadOnlySpan<byte> bytes, RdbRules rules, WorkMeter meter, ClockOffset offset)
{
    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private readonly byte _type = bytes[0];

    // The numbers of each consumer's group and its own, in the order of the payload.
    private readonly List<(ulong Group, ulong Consumer)> _consumers = [];
    private RdbReader _reader;

    /// <summary>Fills a stream that is empty. When this fails, the caller takes back what was written.</summary>
    public bool TryStore(ref StreamValue stream)
    {
        if ((_type > RdbTypes.StreamWithActiveTimes && rules.Level < Since.Redis88Payloads)
            || !TryReadEntries(ref stream) || !_reader.TryReadNumber(out var length) || !Accepts(length, stream.Length)
            || !TryReadId(out var last) || last < stream.LastId)
        {
            return false;
        }

        var (deleted, added) = (default(StreamId), (ulong)stream.Length);
        if (_type != RdbTypes.FirstStream && (!TryReadId(out _) || !TryReadId(out deleted) || !_reader.TryReadNumber(out added) || added > long.MaxValue))
        {
            return false;
        }

        stream.SetIds(last, (long)added, deleted);
        var isRight = _reader.TryReadCount(out var groups);
        for (; isRight && groups > 0; groups--)
        {
            isRight = TryReadGroup(ref stream);
        }

        return isRight && (_type < RdbTypes.StreamWithProducers || RdbStreamProducers.TryStore(ref _reader, ref stream))
            && (_reader.IsAtEnd || TryReadActiveTimes(ref stream));
    }

    /// <summary>See <see cref="RdbStreamWriter.ActiveTimesMark"/>.</summary>
    private bool TryReadActiveTimes(ref StreamValue stream)
    {
        var mark = RdbStreamWriter.ActiveTimesMark;
        if (_type != RdbTypes.Stream || rules.Level < Since.Redis8StreamCounters || !_reader.TryReadBytes(mark.Length, out var found) || !found.SequenceEqual(mark)
            || _reader.BytesLeft != (long)_consumers.Count * sizeof(long))
        {
            return false;
        }

        foreach (var (number, consumerNumber) in _consumers)
        {
            var group = new StreamGroup { Number = number };
            _ = TryReadTime(out var activeMs);
            var consumer = stream.ConsumerAt(group, consumerNumber) with { ActiveMs = activeMs };
            stream.Save(group, ref consumer);
        }

        return true;
    }

    /// <summary>Redis 7.0 loads a stream whose stored length is wrong, unless it has no nodes. The entries count, and not that number.</summary>
    private readonly bool Accepts(ulong stored, long entries) => stored == (ulong)entries || (rules.Level >= Since.Redis88Payloads && _bytes[1] != 0);

    private bool TryReadEntries(ref StreamValue stream)
    {
        using var entries = new RdbStreamEntries(_bytes, rules, meter);
        while (entries.MoveNext())
        {
            stream.Add(entries.Id, entries.Fields);
        }

        _reader = entries.Rest;
        return entries.IsComplete;
    }

    private bool TryReadGroup(ref StreamValue stream)
    {
        using var scratch = new RdbScratch();
        if (!_reader.TryReadString(scratch, out var name) || name.Length > rules.NameBytesMax || stream.TryGetGroup(name, out _)
            || !TryReadId(out var last))
        {
            return false;
        }

        var group = stream.AddGroup(name);
        group.LastId = last;
        var read = unchecked((ulong)stream.CountUpTo(last, rules.Level));
        if (_type != RdbTypes.FirstStream && !_reader.TryReadNumber(out read))
        {
            return false;
        }

        group.EntriesRead = Math.Max(unchecked((long)read), StreamGroup.UnknownCount);
        var deliveries = new Dictionary<StreamId, (long TimeMs, long Count)>();
        var consumers = 0L;
        var isRight = TryReadDeliveries(deliveries) && _reader.TryReadCount(out consumers);
        for (; isRight && consumers > 0; consumers--)
        {
            isRight = TryReadConsumer(ref stream, ref group, deliveries);
        }

        isRight = isRight && (_type != RdbTypes.StreamWithReleasedEntries || TryReadReleased(ref stream, ref group, deliveries));
        stream.Save(ref group);
        return isRight && deliveries.Count == 0;
    }

    private bool TryReadDeliveries(Dictionary<StreamId, (long TimeMs, long Count)> deliveries)
    {
        var isRight = _reader.TryReadCount(out var pending);
        for (; isRight && pending > 0; pending--)
        {
            isRight = TryReadPlainId(out var id) && TryReadTime(out var timeMs) && _reader.TryReadNumber(out var count)
                && count <= long.MaxValue && deliveries.TryAdd(id, (timeMs, (long)count));
        }

        return isRight;
    }

    private bool TryReadConsumer(ref StreamValue stream, ref StreamGroup group, Dictionary<StreamId, (long TimeMs, long Count)> deliveries)
    {
        using var scratch = new RdbScratch();
        if (!_reader.TryReadString(scratch, out var name) || name.Length > rules.NameBytesMax || stream.TryGetConsumer(group, name, out _)
            || !TryReadTime(out var seenMs))
        {
            return false;
        }

        var activeMs = seenMs;
        if ((_type >= RdbTypes.StreamWithActiveTimes && !TryReadTime(out activeMs)) || !_reader.TryReadCount(out var pending))
        {
            return false;
        }

        var consumer = stream.AddConsumer(ref group, name) with { SeenMs = seenMs, ActiveMs = rules.Level < Since.Redis8StreamCounters ? seenMs : activeMs };
        _consumers.Add((group.Number, consumer.Number));
        return TryReadPending(ref stream, ref group, consumer, pending, deliveries);
    }

    private bool TryReadReleased(ref StreamValue stream, ref StreamGroup group, Dictionary<StreamId, (long TimeMs, long Count)> deliveries) =>
        _reader.TryReadCount(out var released)
        && (released == 0 || TryReadPending(ref stream, ref group, new StreamConsumer { Number = StreamConsumer.Nobody }, released, deliveries));

    /// <summary>Reads the ids that are pending for a consumer, and saves it.</summary>
    private bool TryReadPending(
        ref StreamValue stream, ref StreamGroup group, StreamConsumer consumer, long pending, Dictionary<StreamId, (long TimeMs, long Count)> deliveries)
    {
        for (; pending > 0; pending--)
        {
            if (!TryReadPlainId(out var id) || !deliveries.Remove(id, out var delivery))
            {
                return false;
            }

            stream.SetPending(ref group, ref consumer, id, before: 0, consumer.Number == StreamConsumer.Nobody ? 0 : delivery.TimeMs, delivery.Count);
        }

        stream.Save(group, ref consumer);
        return true;
    }

    private bool TryReadId(out StreamId id)
    {
        var isRight = _reader.TryReadNumber(out var ms) & _reader.TryReadNumber(out var number);
        id = new StreamId(ms, number);
        return isRight;
    }

    private bool TryReadPlainId(out StreamId id)
    {
        var isRight = _reader.TryReadBytes(StreamId.Bytes, out var bytes);
        id = isRight ? StreamId.Read(bytes) : default;
        return isRight;
    }

    private bool TryReadTime(out long timeMs)
    {
        var isRight = _reader.TryReadBytes(sizeof(long), out var bytes);
        timeMs = isRight ? offset.FromWall(BinaryPrimitives.ReadInt64LittleEndian(bytes)) : 0;
        return isRight;
    }
}
