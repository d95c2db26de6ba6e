using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>Writes a whole stream as commands: its entries, its ids, then each group with its consumers and what is pending for them, then
/// the messages of its producers.</summary>
/// <remarks>Replicas get groups and consumers in the order of their names. A snapshot can be read only in the order of their numbers.</remarks>
internal static class StreamRewrite
{
    public static void FromView(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink) => FromView(db, key, sink, sink.TakesStandIns);

    /// <summary>Writes a stream anew that was written step by step, if the reader has lost pending entries of it.</summary>
    public static void Mend(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        using var paused = db.Meter.Pause();
        var stream = db.Stream(key);
        if (stream.Items.Changes is { } sink && StandIns.AreNeeded(ref stream))
        {
            sink.Begin("DEL"u8, 1)?.Bulk(key);
            FromView(db, key, sink, hasStandIns: true);
        }
    }

    private static void FromView(KeyspaceView db, ReadOnlySpan<byte> key, ICommandSink sink, bool hasStandIns)
    {
        var stream = db.Stream(key);
        if (hasStandIns && StandIns.AreNeeded(ref stream))
        {
            StandIns.WriteWithEntries(ref stream, key, sink);
            WriteGroups(ref stream, key, sink);
            StandIns.Remove(ref stream, key, sink);
        }
        else
        {
            WriteEntries(ref stream, key, sink);
            WriteGroups(ref stream, key, sink);
        }

        byte[] producer = [];
        using var items = stream.Items.Scan(StreamProducers.Kind, default);
        while (items.MoveNext() && items.Name[0] <= StreamProducers.ProducerMark)
        {
            WriteProducerItem(key, items.Name, items.Value, ref producer, sink);
        }
    }

    public static void FromItems<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink, SnapshotStandIns? standIns = null)
        where T : IItemSource, allows ref struct
    {
        var stream = ReadMetadata(items.Metadata);
        if (stream.Length == 0 && standIns is null)
        {
            sink.AddEmpty(key, stream.LastId);
        }

        var hasMore = items.MoveNext();
        for (; hasMore && items.Kind == StreamValue.EntryKind; hasMore = items.MoveNext())
        {
            standIns?.WriteBefore(StreamId.Read(items.Name), key, sink);
            var words = ReadNumber(ref items);
            for (var command = sink.BeginEntry(key, StreamId.Read(items.Name), words, items.ValueLength); command is not null && words > 0; words--)
            {
                items.CopyTo(command, ReadNumber(ref items));
            }
        }

        if (standIns is null)
        {
            sink.SetIds(key, stream.LastId, stream.EntriesAdded, stream.GreatestDeletedId);
        }

        standIns?.WriteBefore(entry: null, key, sink);
        hasMore = hasMore && WriteGroupItems(key, ref items, sink, standIns);
        standIns?.Remove(key, stream, sink);
        for (byte[] producer = []; hasMore && items.Kind == StreamProducers.Kind && items.Name[0] <= StreamProducers.ProducerMark; hasMore = items.MoveNext())
        {
            var name = items.Name.ToArray();
            WriteProducerItem(key, name, items.Read(items.ValueLength), ref producer, sink);
        }
    }

    /// <returns>Other items follow.</returns>
    private static bool WriteGroupItems<T>(ReadOnlySpan<byte> key, ref T items, ICommandSink sink, SnapshotStandIns? standIns)
        where T : IItemSource, allows ref struct
    {
        byte[] group = [], consumer = [];
        var hasMore = true;
        var released = new ReleasedEntries();
        for (; hasMore && items.Kind == StreamValue.GroupKind; hasMore = items.MoveNext())
        {
            // The name of an item has the group's number, then the consumer's. Its length tells what the item is.
            var value = items.Read(items.ValueLength);
            switch (items.Name.Length)
            {
                case StreamValue.NumberBytes:
                    var name = value.ToArray();
                    Release(key, group, released.Take(), sink);
                    group = name;
                    break;
                case StreamValue.NumberBytes + 1:
                    var (lastId, entriesRead) = (StreamId.Read(value), BinaryPrimitives.ReadInt64BigEndian(value[(2 * StreamId.Bytes)..]));
                    sink.AddGroup(key, group, lastId, entriesRead);
                    standIns?.NoteGroup(group, lastId, entriesRead);
                    break;
                case 2 * StreamValue.NumberBytes:
                    consumer = value.ToArray();
                    sink.AddConsumer(key, group, consumer);
                    break;
                case (2 * StreamValue.NumberBytes) + StreamId.Bytes:
                    var delivery = StreamDelivery.Read(BinaryPrimitives.ReadUInt64BigEndian(items.Name[StreamValue.NumberBytes..]), value);
                    var id = StreamId.Read(items.Name[^StreamId.Bytes..]);
                    if (delivery.IsReleased)
                    {
                        released.Add(id, delivery);
                    }
                    else
                    {
                        sink.SetPending(key, group, consumer, id, delivery);
                    }

                    break;
            }
        }

        Release(key, group, released.Take(), sink);
        return hasMore;
    }

    private static void WriteEntries(ref StreamValue stream, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        if (stream.Length == 0)
        {
            sink.AddEmpty(key, stream.LastId);
        }

        using (var entries = stream.Scan(default, StreamId.Last))
        {
            while (entries.MoveNext())
            {
                sink.AddEntry(key, entries.Id, entries.Value);
            }
        }

        sink.SetIds(key, stream.LastId, stream.EntriesAdded, stream.GreatestDeletedId);
    }

    private static void WriteGroups(ref StreamValue stream, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            sink.AddGroup(key, groups.Name, group.LastId, group.EntriesRead);
            using var consumers = stream.ScanConsumers(group);
            while (consumers.MoveNext())
            {
                sink.AddConsumer(key, groups.Name, consumers.Name);
                using var pending = stream.ScanPending(group, stream.ConsumerAt(group, consumers.Number), default, StreamId.Last);
                using var deliveries = new DeliveryReader();
                while (pending.MoveNext())
                {
                    sink.SetPending(key, groups.Name, consumers.Name, pending.Id, deliveries.Read(stream, group, pending));
                }
            }

            Release(key, groups.Name, ReleasedEntries.Of(ref stream, group), sink);
        }
    }

    private static void Release(ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, (StreamId Id, StreamDelivery Delivery)[] entries, ICommandSink sink)
    {
        foreach (var (id, delivery) in entries)
        {
            sink.Release(key, group, id, delivery.Count);
        }
    }

    /// <param name="producer">The name from the last item of a producer.</param>
    private static void WriteProducerItem(ReadOnlySpan<byte> key, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, ref byte[] producer, ICommandSink sink)
    {
        if (name.Length > StreamProducers.ProducerNameBytes)
        {
            sink.AddMessage(key, producer, value, StreamProducers.EntryOf(name));
        }
        else if (name[0] == StreamProducers.ProducerMark)
        {
            producer = value[StreamProducers.ProducerStateBytes..].ToArray();
        }
        else if (StreamProducers.Read(value) is { HasDefaultSettings: false } settings)
        {
            sink.Configure(key, settings.DurationSeconds, settings.MessagesMax);
        }
    }

    public static (StreamId LastId, StreamId GreatestDeletedId, long EntriesAdded, long Length) ReadMetadata(ReadOnlySpan<byte> metadata) =>
        (StreamId.Read(metadata[StreamValue.LastIdAt..]), StreamId.Read(metadata[StreamValue.GreatestDeletedIdAt..]),
        BinaryPrimitives.ReadInt64BigEndian(metadata[StreamValue.EntriesAddedAt..]), BinaryPrimitives.ReadInt64BigEndian(metadata[StreamValue.LengthAt..]));

    /// <summary>Reads a number as <see cref="StreamFields"/> writes it.</summary>
    private static int ReadNumber<T>(ref T items)
        where T : IItemSource, allows ref struct
    {
        var first = items.Read(1)[0];
        return StreamFields.IsLong(first) ? StreamFields.ReadNumber([first, .. items.Read(StreamFields.NumberBytesMax - 1)]) : first;
    }
}
