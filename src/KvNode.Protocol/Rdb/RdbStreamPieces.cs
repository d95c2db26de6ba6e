using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>The content of one piece of a stream. A piece is the type byte, and then the bytes as the file has them.</summary>
internal enum StreamPiece
{
    /// <summary>The value is whole, or no stream.</summary>
    None,

    /// <summary>A count, and so many nodes of entries.</summary>
    Nodes,

    /// <summary>The stream's length and ids.</summary>
    Numbers,

    /// <summary>A group's name and position. The pieces up to <see cref="GroupEnd"/> belong to it.</summary>
    Group,

    /// <summary>A count, and so many pending entries with their times and delivery counts.</summary>
    Deliveries,

    /// <summary>A consumer's name and times.</summary>
    Consumer,

    /// <summary>A count, and so many ids that are pending for the last consumer.</summary>
    Owned,

    /// <summary>A count, and so many ids that XNACK has released.</summary>
    Released,

    GroupEnd,

    /// <summary>The two settings of IDMP.</summary>
    ProducerSettings,

    /// <summary>A producer's name.</summary>
    Producer,

    /// <summary>A count, and so many messages of the last producer.</summary>
    Messages,

    /// <summary>The two counters of IDMP.</summary>
    ProducerCounters,

    End,
}

/// <summary>Cuts the stream of a file into pieces, because each of its lists can be larger than the memory.</summary>
/// <param name="value">Holds the type byte. Each piece replaces what stands behind that.</param>
/// <param name="body">For the elements of a piece, whose count is known only at its end.</param>
internal sealed class RdbStreamPieces(RdbFile file, RdbInput input, RespWriter value, RespWriter body, int pieceBytes)
{
    private const int IdBytes = 16;

    private readonly byte _type = value.Written[0];

    /// <summary>Each step reads one piece. The last one is <see cref="StreamPiece.End"/>.</summary>
    public IEnumerable<StreamPiece> Read()
    {
        foreach (var piece in ReadList(StreamPiece.Nodes))
        {
            yield return piece;
        }

        value.Truncate(1);
        CopyNumbers(value, _type == RdbTypes.FirstStream ? 3 : 8);
        yield return StreamPiece.Numbers;
        for (var groups = file.ReadLength(); groups > 0; groups--)
        {
            foreach (var piece in ReadGroup())
            {
                yield return piece;
            }
        }

        foreach (var piece in _type >= RdbTypes.StreamWithProducers ? ReadProducers() : [])
        {
            yield return piece;
        }

        value.Truncate(1);
        yield return StreamPiece.End;
    }

    private IEnumerable<StreamPiece> ReadGroup()
    {
        BeginWithName();
        CopyNumbers(value, _type == RdbTypes.FirstStream ? 2 : 3);
        yield return StreamPiece.Group;
        foreach (var piece in ReadList(StreamPiece.Deliveries))
        {
            yield return piece;
        }

        for (var consumers = file.ReadLength(); consumers > 0; consumers--)
        {
            BeginWithName();
            input.CopyTo(value, _type >= RdbTypes.StreamWithActiveTimes ? 2 * sizeof(long) : sizeof(long));
            yield return StreamPiece.Consumer;
            foreach (var piece in ReadList(StreamPiece.Owned))
            {
                yield return piece;
            }
        }

        foreach (var piece in _type == RdbTypes.StreamWithReleasedEntries ? ReadList(StreamPiece.Released) : [])
        {
            yield return piece;
        }

        value.Truncate(1);
        yield return StreamPiece.GroupEnd;
    }

    private IEnumerable<StreamPiece> ReadProducers()
    {
        value.Truncate(1);
        CopyNumbers(value, 2);
        yield return StreamPiece.ProducerSettings;
        for (var producers = file.ReadLength(); producers > 0; producers--)
        {
            BeginWithName();
            yield return StreamPiece.Producer;
            foreach (var piece in ReadList(StreamPiece.Messages))
            {
                yield return piece;
            }
        }

        value.Truncate(1);
        CopyNumbers(value, 2);
        yield return StreamPiece.ProducerCounters;
    }

    private IEnumerable<StreamPiece> ReadList(StreamPiece kind)
    {
        var left = file.ReadLength();
        while (left > 0)
        {
            body.Reset();
            var count = 0L;
            for (; left > 0 && body.Length < pieceBytes; count++, left--)
            {
                CopyElement(kind);
            }

            value.Truncate(1);
            RdbWriter.WriteLength(value, count);
            value.Raw(body.Written);
            yield return kind;
        }
    }

    private void CopyElement(StreamPiece kind)
    {
        switch (kind)
        {
            case StreamPiece.Nodes:
                file.CopyString(body);
                file.CopyString(body);
                break;
            case StreamPiece.Deliveries:
                input.CopyTo(body, IdBytes + sizeof(long));
                CopyNumbers(body, 1);
                break;
            case StreamPiece.Messages:
                file.CopyString(body);
                CopyNumbers(body, 2);
                break;
            default:
                input.CopyTo(body, IdBytes);
                break;
        }
    }

    private void BeginWithName()
    {
        value.Truncate(1);
        file.CopyString(value);
    }

    private void CopyNumbers(RespWriter target, int count)
    {
        for (; count > 0; count--)
        {
            _ = file.CopyLength(target);
        }
    }
}
