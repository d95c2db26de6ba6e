using System.Buffers.Binary;

namespace KvNode.Commands.Types.Streams;

/// <summary>Reads the deliveries of the entries that one walk over pending ids meets. The stream must not change meanwhile.</summary>
/// <remarks>A delivery is stored under its consumer, in the order of the ids. So a long walk over a group's ids keeps a cursor for each consumer,
/// and finds the next delivery of that consumer by one step in place of two lookups. The meter gets the price of the lookups either way.</remarks>
internal sealed class DeliveryReader : IDisposable
{
    private const int GroupsNameBytes = StreamValue.NumberBytes + StreamId.Bytes;
    private const int ConsumersNameBytes = GroupsNameBytes + StreamValue.NumberBytes;

    // A cursor costs several lookups to open. So the walk may open one for each so many entries that it has met, up to a bound.
    private const int EntriesPerCursor = 16;
    private const int CursorsMax = 1024;

    private readonly Dictionary<ulong, StreamCursor> _byConsumer = [];
    private long _entries;

    /// <param name="pending">Ascends through the ids of the group or of one of its consumers. The caller asks at each of its steps.</param>
    public StreamDelivery Read(in StreamValue stream, in StreamGroup group, in StreamCursor pending)
    {
        var name = pending.Name;
        var isOfConsumer = name.Length == ConsumersNameBytes;
        var consumer = BinaryPrimitives.ReadUInt64BigEndian(isOfConsumer ? name[StreamValue.NumberBytes..] : pending.Value);
        var records = pending;
        if (!isOfConsumer && !TryStep(stream, group, consumer, pending.Id, out records))
        {
            _ = stream.TryGetPending(group, pending.Id, out var delivery);
            return delivery;
        }

        var value = records.Value;
        stream.Meter.Lookup(GroupsNameBytes);
        stream.Meter.Read(StreamValue.NumberBytes);
        stream.Meter.Lookup(ConsumersNameBytes);
        stream.Meter.Read(value.Length);
        return StreamDelivery.Read(consumer, value);
    }

    public void Dispose()
    {
        foreach (var cursor in _byConsumer.Values)
        {
            cursor.Dispose();
        }
    }

    /// <summary>Moves the consumer's cursor to an id. A command with a budget has no such cursors: nobody would pay for the deleted records that they pass.</summary>
    private bool TryStep(in StreamValue stream, in StreamGroup group, ulong consumer, StreamId id, out StreamCursor records)
    {
        _entries++;
        if (!_byConsumer.TryGetValue(consumer, out records))
        {
            if (stream.Meter.IsOn || _byConsumer.Count >= Math.Min(_entries / EntriesPerCursor, CursorsMax))
            {
                return false;
            }

            using var paused = stream.Meter.Pause();
            _byConsumer[consumer] = records = stream.ScanPending(group, stream.ConsumerAt(group, consumer), id, StreamId.Last);
        }

        return records.MoveNext() && records.Id == id;
    }
}
