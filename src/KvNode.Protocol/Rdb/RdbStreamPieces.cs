using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>Cuts the stream of a file into pieces, because each of its lists can be larger than the memory.</summary>
/// <param name="value">Holds the type byte. Each piece replaces what stands behind that.</param>
/// <param name="body">For the elements of a piece, whose count is known only at its end.</param>
internal sealed class RdbStreamPieces(RdbFile file, RdbInput input, RespWriter value, RespWriter body, int pieceBytes)
{
    private const int IdBytes = 16;

    private readonly byte _type = value.Written[0];

    /// <summary>Each step reads one piece. The last one is <see cref="ValuePiece.End"/>.</summary>
    public IEnumerable<ValuePiece> Read()
    {
        foreach (var piece in ReadList(ValuePiece.Nodes, at: 1))
        {
            yield return piece;
        }

        value.Truncate(1);
        CopyNumbers(value, _type == RdbTypes.FirstStream ? 3 : 8);
        yield return ValuePiece.Numbers;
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
        yield return ValuePiece.End;
    }

    private IEnumerable<ValuePiece> ReadGroup()
    {
        var ofGroup = CopyName(at: 1);
        CopyNumbers(value, _type == RdbTypes.FirstStream ? 2 : 3);
        yield return ValuePiece.Group;
        foreach (var piece in ReadList(ValuePiece.Deliveries, ofGroup))
        {
            yield return piece;
        }

        for (var consumers = file.ReadLength(); consumers > 0; consumers--)
        {
            var ofConsumer = CopyName(ofGroup);
            input.CopyTo(value, _type >= RdbTypes.StreamWithActiveTimes ? 2 * sizeof(long) : sizeof(long));
            yield return ValuePiece.Consumer;
            foreach (var piece in ReadList(ValuePiece.Owned, ofConsumer))
            {
                yield return piece;
            }
        }

        foreach (var piece in _type == RdbTypes.StreamWithReleasedEntries ? ReadList(ValuePiece.Released, ofGroup) : [])
        {
            yield return piece;
        }

        value.Truncate(ofGroup);
        yield return ValuePiece.GroupEnd;
    }

    private IEnumerable<ValuePiece> ReadProducers()
    {
        value.Truncate(1);
        CopyNumbers(value, 2);
        yield return ValuePiece.ProducerSettings;
        for (var producers = file.ReadLength(); producers > 0; producers--)
        {
            foreach (var piece in ReadList(ValuePiece.Messages, CopyName(at: 1)))
            {
                yield return piece;
            }
        }

        value.Truncate(1);
        CopyNumbers(value, 2);
        yield return ValuePiece.ProducerCounters;
    }

    /// <param name="at">So many bytes of the last piece stay: the type and the names.</param>
    private IEnumerable<ValuePiece> ReadList(ValuePiece kind, int at)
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

            value.Truncate(at);
            RdbWriter.WriteLength(value, count);
            value.Raw(body.Written);
            yield return kind;
        }
    }

    private void CopyElement(ValuePiece kind)
    {
        switch (kind)
        {
            case ValuePiece.Nodes:
                file.CopyString(body);
                file.CopyString(body);
                break;
            case ValuePiece.Deliveries:
                input.CopyTo(body, IdBytes + sizeof(long));
                CopyNumbers(body, 1);
                break;
            case ValuePiece.Messages:
                file.CopyString(body);
                CopyNumbers(body, 2);
                break;
            default:
                input.CopyTo(body, IdBytes);
                break;
        }
    }

    /// <returns>The offset behind the name.</returns>
    private int CopyName(int at)
    {
        value.Truncate(at);
        file.CopyString(value);
        return value.Length;
    }

    private void CopyNumbers(RespWriter target, int count)
    {
        for (; count > 0; count--)
        {
            _ = file.CopyLength(target);
        }
    }
}
