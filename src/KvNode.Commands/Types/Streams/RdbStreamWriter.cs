using System.Buffers.Binary;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Writes a stream as Redis 7.0, 7.2 or 8.8 does.</summary>
/// <remarks>
/// <code>
/// nodes       how many; each: string of 16 bytes, the id that the node's entries are relative to | string, a list pack
/// list pack   entries, deleted ones, fields that entries share, those fields, 0
///             each entry: flags, ms, number, how many fields, field, value, ..., how many elements
///             with the flag 2 it has the shared fields: flags, ms, number, value, ..., how many elements
/// stream      length | last id 2 | first id 2 | greatest deleted id 2 | entries added           all as lengths are written
/// groups      how many; each: name | last id 2 | entries read | how many pending; each: id 16, time 8, deliveries
///             how many consumers; each: name | seen at 8 | from type 21 on: active at 8 | how many pending; each: id 16
///             in type 27: how many released entries; each: id 16
/// producers   from type 26 on, see <see cref="RdbStreamProducers"/>
/// </code>
/// Ids of 16 bytes are big-endian, times of 8 little-endian. Before type 27 the released entries belong to a consumer with an empty name.
/// Type 15 lacks the first id, the greatest deleted id, the entries added and the entries read.
/// </remarks>
internal static class RdbStreamWriter
{
    /// <summary>PERSISTED. Behind a value of type 19 these bytes may stand, then the active time of each consumer. Redis ignores them.</summary>
    public static ReadOnlySpan<byte> ActiveTimesMark => "KVAT"u8;

    /// <summary>The oldest type that holds all of a stream.</summary>
    public static byte TypeOf(ref StreamValue stream)
    {
        var type = StreamProducers.Of(ref stream).IsUnused ? RdbTypes.Stream : RdbTypes.StreamWithReleasedEntries;
        using var groups = stream.ScanGroups();
        while (type != RdbTypes.StreamWithReleasedEntries && groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            type = ReleasedEntries.CountOf(stream, group) > 0 ? RdbTypes.StreamWithReleasedEntries : type;
            using var consumers = stream.ScanConsumers(group);
            while (type == RdbTypes.Stream && consumers.MoveNext())
            {
                var consumer = stream.ConsumerAt(group, consumers.Number);
                type = consumer.ActiveMs == consumer.SeenMs ? type : RdbTypes.StreamWithActiveTimes;
            }
        }

        return type;
    }

    /// <summary>Writes what follows <see cref="ActiveTimesMark"/>, and the mark.</summary>
    public static void WriteActiveTimes(RespWriter to, in StreamValue stream)
    {
        to.Raw(ActiveTimesMark);
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            var group = stream.GroupAt(groups.Number);
            using var consumers = stream.ScanConsumers(group);
            while (consumers.MoveNext())
            {
                WriteTime(to, stream, stream.ConsumerAt(group, consumers.Number).ActiveMs);
            }
        }
    }

    /// <summary>Writes the value without its type byte.</summary>
    /// <param name="type">15, 19, 21 or 27.</param>
    /// <param name="isPacked">See <see cref="RdbStreamNode"/>.</param>
    /// <param name="written">Called after each small step, and may take the bytes out of the writer. Then only one node is in memory, and the
    /// entries are read twice, because the number of nodes stands first.</param>
    public static void Write(RespWriter to, ref StreamValue stream, byte type, bool isPacked, Action? written)
    {
        using (var nodes = new RespWriter { BytesMax = to.BytesMax })
        {
            RdbWriter.WriteLength(to, WriteNodes(nodes, ref stream, isPacked, written is null ? null : nodes.Reset + written));
            to.Raw(nodes.Written);
        }

        if (written is not null)
        {
            _ = WriteNodes(to, ref stream, isPacked, written);
        }

        WriteRest(to, ref stream, type, written);
        if (type == RdbTypes.StreamWithReleasedEntries)
        {
            RdbStreamProducers.Write(to, ref stream);
        }
    }

    public static void WriteId(RespWriter to, StreamId id)
    {
        RdbWriter.WriteNumber(to, id.Ms);
        RdbWriter.WriteNumber(to, id.Number);
    }

    /// <returns>The number of nodes.</returns>
    private static long WriteNodes(RespWriter nodes, ref StreamValue stream, bool isPacked, Action? written)
    {
        using var node = new RdbStreamNode(nodes.BytesMax, isPacked);
        using var entries = stream.Scan(default, StreamId.Last);
        var count = 0L;
        var hasMore = entries.MoveNext();
        while (hasMore)
        {
            node.Add(entries.Id, entries.Value);
            hasMore = entries.MoveNext();
            if (!hasMore || node.IsFull)
            {
                RdbWriter.WriteLength(nodes, StreamId.Bytes);
                WritePlainId(nodes, node.First);
                node.Close(nodes);
                count++;
                written?.Invoke();
            }
        }

        return count;
    }

    /// <summary>Writes what stands behind the nodes.</summary>
    private static void WriteRest(RespWriter to, ref StreamValue stream, byte type, Action? written)
    {
        RdbWriter.WriteLength(to, stream.Length);
        WriteId(to, stream.LastId);
        if (type != RdbTypes.FirstStream)
        {
            WriteId(to, stream.FirstId);
            WriteId(to, stream.GreatestDeletedId);
            RdbWriter.WriteLength(to, stream.EntriesAdded);
        }

        RdbWriter.WriteLength(to, stream.GroupCount);
        using var groups = stream.ScanGroups();
        while (groups.MoveNext())
        {
            RdbWriter.WriteString(to, groups.Name);
            var group = stream.GroupAt(groups.Number);
            WriteGroup(to, stream, group, type, written);
            WriteConsumers(to, ref stream, group, type, written);
            written?.Invoke();
        }
    }

    private static void WriteGroup(RespWriter to, in StreamValue stream, in StreamGroup group, byte type, Action? written)
    {
        WriteId(to, group.LastId);
        if (type != RdbTypes.FirstStream)
        {
            RdbWriter.WriteNumber(to, unchecked((ulong)group.EntriesRead));
        }

        RdbWriter.WriteLength(to, group.PendingCount);
        using var pending = stream.ScanPending(group, default, StreamId.Last);
        using var deliveries = new DeliveryReader();
        while (pending.MoveNext())
        {
            var delivery = deliveries.Read(stream, group, pending);
            WritePlainId(to, pending.Id);
            WriteTime(to, stream, delivery.TimeMs);
            RdbWriter.WriteLength(to, delivery.Count);
            written?.Invoke();
        }
    }

    private static void WriteConsumers(RespWriter to, ref StreamValue stream, in StreamGroup group, byte type, Action? written)
    {
        var released = ReleasedEntries.Of(ref stream, group);
        var nameless = type == RdbTypes.StreamWithReleasedEntries ? [] : released;
        var addsNameless = nameless.Length > 0 && !stream.TryGetConsumer(group, default, out _);
        RdbWriter.WriteLength(to, group.ConsumerCount + (addsNameless ? 1 : 0));
        if (addsNameless)
        {
            RdbWriter.WriteString(to, default);
            WriteConsumer(to, stream, group, default, nameless, type, written);
        }

        using var consumers = stream.ScanConsumers(group);
        while (consumers.MoveNext())
        {
            RdbWriter.WriteString(to, consumers.Name);
            WriteConsumer(to, stream, group, stream.ConsumerAt(group, consumers.Number), consumers.Name.IsEmpty ? nameless : [], type, written);
        }

        if (type == RdbTypes.StreamWithReleasedEntries)
        {
            RdbWriter.WriteLength(to, released.Length);
            WriteIds(to, released);
        }
    }

    /// <param name="further">They count as its pending entries too.</param>
    private static void WriteConsumer(
        RespWriter to, in StreamValue stream, in StreamGroup group, in StreamConsumer consumer, (StreamId Id, StreamDelivery)[] further, byte type, Action? written)
    {
        WriteTime(to, stream, consumer.SeenMs);
        if (type >= RdbTypes.StreamWithActiveTimes)
        {
            WriteTime(to, stream, consumer.ActiveMs);
        }

        RdbWriter.WriteLength(to, consumer.PendingCount + further.Length);
        using var pending = stream.ScanPending(group, consumer, default, StreamId.Last);
        while (pending.MoveNext())
        {
            WritePlainId(to, pending.Id);
            written?.Invoke();
        }

        WriteIds(to, further);
        written?.Invoke();
    }

    private static void WriteIds(RespWriter to, (StreamId Id, StreamDelivery)[] entries)
    {
        foreach (var (id, _) in entries)
        {
            WritePlainId(to, id);
        }
    }

    private static void WritePlainId(RespWriter to, StreamId id)
    {
        Span<byte> bytes = stackalloc byte[StreamId.Bytes];
        id.Write(bytes);
        to.Raw(bytes);
    }

    private static void WriteTime(RespWriter to, in StreamValue stream, long timeMs)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, stream.ClockOffset.ToWall(timeMs));
        to.Raw(bytes);
    }
}
