using System.Buffers.Binary;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Types.Streams;

/// <summary>The end of a stream's payload from Redis 8.6 on: its <see cref="StreamProducers"/>.</summary>
/// <remarks><code>
/// duration | most messages | how many producers; each: name | how many messages; each: its id, the entry's id 2
/// messages added | duplicates
/// </code></remarks>
internal static class RdbStreamProducers
{
    public static void Write(RespWriter to, ref StreamValue stream)
    {
        var producers = StreamProducers.Of(ref stream);
        RdbWriter.WriteLength(to, producers.DurationSeconds);
        RdbWriter.WriteLength(to, producers.MessagesMax);
        RdbWriter.WriteLength(to, producers.Producers);
        using var items = StreamProducers.Scan(ref stream);
        while (items.MoveNext())
        {
            if (items.Name.Length == StreamProducers.ProducerNameBytes)
            {
                RdbWriter.WriteString(to, items.Value[StreamProducers.ProducerStateBytes..]);
                RdbWriter.WriteLength(to, BinaryPrimitives.ReadInt64BigEndian(items.Value));
            }
            else
            {
                RdbWriter.WriteString(to, items.Value);
                RdbStreamWriter.WriteId(to, StreamProducers.EntryOf(items.Name));
            }
        }

        RdbWriter.WriteLength(to, producers.Added);
        RdbWriter.WriteLength(to, producers.Duplicates);
    }

    /// <returns>False when the bytes are wrong.</returns>
    public static bool TryStore(ref RdbReader reader, ref StreamValue stream)
    {
        // A payload that ends here is refused before anything is written or charged.
        var ahead = reader;
        if (!ahead.TryReadNumber(out _) || !ahead.TryReadNumber(out _) || !ahead.TryReadCount(out _))
        {
            return false;
        }

        if (!TryConfigure(ref reader, ref stream, out var producers) || !reader.TryReadCount(out var count))
        {
            return false;
        }

        using var scratch = new RdbScratch();
        for (; count > 0; count--)
        {
            if (!reader.TryReadString(scratch, out var name) || !Fits(name) || !TryStoreMessages(ref reader, ref stream, ref producers, name))
            {
                return false;
            }
        }

        return TryStoreCounters(ref reader, ref stream, ref producers);
    }

    public static bool TryConfigure(ref RdbReader reader, ref StreamValue stream, out StreamProducers producers)
    {
        producers = default;
        if (!reader.TryReadNumber(out var duration) || duration is < 1 or > StreamProducers.DurationSecondsMax
            || !reader.TryReadNumber(out var most) || most is < 1 or > StreamProducers.MessagesMaxMax)
        {
            return false;
        }

        producers = StreamProducers.Of(ref stream);
        _ = producers.TryConfigure(ref stream, (long)duration, (long)most);
        return true;
    }

    public static bool TryStoreMessages(ref RdbReader reader, ref StreamValue stream, ref StreamProducers producers, ReadOnlySpan<byte> name)
    {
        using var scratch = new RdbScratch();
        if (!reader.TryReadCount(out var count))
        {
            return false;
        }

        for (; count > 0; count--)
        {
            if (!reader.TryReadString(scratch, out var message) || !Fits(message) || !reader.TryReadNumber(out var ms) || !reader.TryReadNumber(out var number))
            {
                return false;
            }

            producers.Add(ref stream, name, message, new StreamId(ms, number));
        }

        return true;
    }

    public static bool TryStoreCounters(ref RdbReader reader, ref StreamValue stream, ref StreamProducers producers)
    {
        if (!reader.TryReadNumber(out var added) || !reader.TryReadNumber(out var duplicates) || (added | duplicates) > long.MaxValue)
        {
            return false;
        }

        (producers.Added, producers.Duplicates) = ((long)added, (long)duplicates);
        if (!producers.IsUnused)
        {
            producers.Save(ref stream);
        }

        return true;
    }

    public static bool Fits(ReadOnlySpan<byte> name) => name.Length is > 0 and <= StreamProducers.NameBytesMax;
}
