using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>Brings the groups of a payload to a server if their pending entries are too many for one RESTORE. An instance walks the groups once.</summary>
/// <remarks>XCLAIM makes only an existing entry pending, and a stream may have lost the entry. So the commands run while the stream is empty: each id gets
/// a stand-in, which XTRIM removes again. The consumers then count as just seen. Entries that XNACK has released have no consumer, and stay in the payload.
/// Each method throws an <see cref="RdbFormatException"/> where the bytes are wrong.</remarks>
/// <param name="groups">The payload from the number of its groups on.</param>
internal ref struct RdbStreamPending(byte type, ReadOnlySpan<byte> groups)
{
    // The index has the offset of one in so many pending entries.
    private const int IndexStep = 32;
    private const int StandInsMax = 100;

    private readonly List<int> _index = [];
    private RdbStreamParts _parts = new(groups);

    // The pending entries of the group in hand, in the order of their ids.
    private ReadOnlySpan<byte> _deliveries;

    /// <summary>Writes the rest of a payload in which no consumer has a pending entry.</summary>
    public void WriteWithout(RespWriter to)
    {
        using var consumers = new RespWriter { BytesMax = int.MaxValue };
        for (var left = CopyCount(to); left > 0; left--)
        {
            to.Raw(ReadGroup());
            consumers.Reset();
            for (var count = CopyCount(consumers); count > 0; count--)
            {
                consumers.Raw(ReadConsumer(out _));
                RdbWriter.WriteLength(consumers, 0);
            }

            var start = _parts.Position;
            var released = ReadReleased();
            RdbWriter.WriteLength(to, released.Length / StreamId.Bytes);
            for (; !released.IsEmpty; released = released[StreamId.Bytes..])
            {
                to.Raw(Find(released[..StreamId.Bytes]));
            }

            to.Raw(consumers.Written);
            to.Raw(_parts.Since(start));
        }

        to.Raw(_parts.Rest);
    }

    /// <summary>Writes the commands that add what <see cref="WriteWithout"/> has left out. The stream has no entries before and after them.</summary>
    public void Rewrite(ReadOnlySpan<byte> key, ICommandSink sink)
    {
        for (var left = _parts.Count(); left > 0; left--)
        {
            var group = NameIn(ReadGroup());
            for (var count = _parts.Count(); count > 0; count--)
            {
                var consumer = NameIn(ReadConsumer(out var ids));
                while (!ids.IsEmpty)
                {
                    var some = ids[..Math.Min(ids.Length, StandInsMax * StreamId.Bytes)];
                    Claim(key, group, consumer, some, sink);
                    ids = ids[some.Length..];
                }
            }

            _ = ReadReleased();
        }
    }

    private static byte[] NameIn(ReadOnlySpan<byte> bytes)
    {
        using var scratch = new RdbScratch();
        return new RdbReader(bytes).TryReadString(scratch, out var name) ? name.ToArray() : throw RdbStreamParts.Damaged();
    }

    private readonly void Claim(ReadOnlySpan<byte> key, byte[] group, byte[] consumer, ReadOnlySpan<byte> ids, ICommandSink sink)
    {
        for (; !ids.IsEmpty; ids = ids[StreamId.Bytes..])
        {
            var found = new RdbStreamParts(Find(ids[..StreamId.Bytes]));
            var id = StreamId.Read(found.Take(StreamId.Bytes));
            var timeMs = BinaryPrimitives.ReadInt64LittleEndian(found.Take(sizeof(long)));
            sink.BeginEntry(key, id, words: 2, bytes: 2)?.Pair("x"u8, "y"u8);
            sink.SetPending(key, group, consumer, id, new StreamDelivery(Consumer: 0, timeMs, long.CreateSaturating(found.Number()), Order: 0));
        }

        sink.KeepEntries(key, count: 0);
        sink.SetLastId(key, lastId: default);
    }

    private long CopyCount(RespWriter to)
    {
        var count = _parts.Count();
        RdbWriter.WriteLength(to, count);
        return count;
    }

    /// <summary>Goes to the number of the group's consumers.</summary>
    /// <returns>The group's name and position.</returns>
    private ReadOnlySpan<byte> ReadGroup()
    {
        var start = _parts.Position;
        _ = _parts.Text();
        _parts.SkipNumbers(type == RdbTypes.FirstStream ? 2 : 3);
        var group = _parts.Since(start);
        var count = _parts.Count();
        start = _parts.Position;
        _index.Clear();
        for (var i = 0; i < count; i++)
        {
            if (i % IndexStep == 0)
            {
                _index.Add(_parts.Position - start);
            }

            _ = _parts.Delivery();
        }

        _deliveries = _parts.Since(start);
        return group;
    }

    /// <returns>The consumer's name and times.</returns>
    private ReadOnlySpan<byte> ReadConsumer(out ReadOnlySpan<byte> ids)
    {
        var start = _parts.Position;
        _ = _parts.Text();
        _ = _parts.Take(type >= RdbTypes.StreamWithActiveTimes ? 2 * sizeof(long) : sizeof(long));
        var consumer = _parts.Since(start);
        ids = _parts.Ids();
        return consumer;
    }

    private ReadOnlySpan<byte> ReadReleased() => type == RdbTypes.StreamWithReleasedEntries ? _parts.Ids() : default;

    /// <returns>The <see cref="RdbStreamParts.Delivery"/> of an id.</returns>
    private readonly ReadOnlySpan<byte> Find(ReadOnlySpan<byte> id)
    {
        var (low, high) = (0, _index.Count - 1);
        while (low < high)
        {
            var middle = (low + high + 1) / 2;
            (low, high) = _deliveries.Slice(_index[middle], StreamId.Bytes).SequenceCompareTo(id) <= 0 ? (middle, high) : (low, middle - 1);
        }

        var near = new RdbStreamParts(_index.Count == 0 ? default : _deliveries[_index[low]..]);
        for (var i = 0; i < IndexStep; i++)
        {
            if (near.Delivery() is var delivery && delivery.StartsWith(id))
            {
                return delivery;
            }
        }

        throw RdbStreamParts.Damaged();
    }
}
