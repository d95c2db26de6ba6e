namespace KvNode.Commands.Types.Streams;

/// <summary>The entries of a group that XNACK has released. A copy of the group keeps their order, because CLAIM takes them in it.</summary>
internal sealed class ReleasedEntries
{
    private const int EntryBytes = 64;

    private readonly List<(StreamId Id, StreamDelivery Delivery)> _entries = [];

    public static long CountOf(in StreamValue stream, in StreamGroup group) =>
        group.Queues.IsUsed ? stream.ConsumerAt(group, StreamConsumer.Nobody).PendingCount : 0;

    public static (StreamId Id, StreamDelivery Delivery)[] Of(ref StreamValue stream, in StreamGroup group)
    {
        if (!group.Queues.IsUsed)
        {
            return [];
        }

        var released = new ReleasedEntries();
        using var pending = stream.ScanPending(group, stream.ConsumerAt(group, StreamConsumer.Nobody), default, StreamId.Last);
        while (pending.MoveNext())
        {
            stream.Items.Meter.Hold(EntryBytes);
            released.Add(pending.Id, StreamDelivery.Read(StreamConsumer.Nobody, pending.Value));
        }

        return released.Take();
    }

    public void Add(StreamId id, in StreamDelivery delivery) => _entries.Add((id, delivery));

    /// <summary>Returns the entries in the order of their release, and forgets them.</summary>
    public (StreamId Id, StreamDelivery Delivery)[] Take()
    {
        _entries.Sort(static (left, right) => left.Delivery.Order.CompareTo(right.Delivery.Order));
        var entries = _entries.ToArray();
        _entries.Clear();
        return entries;
    }
}
