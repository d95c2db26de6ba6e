namespace KvNode.Raft.Wal;

internal enum PieceStatus
{
    /// <summary>The next entry.</summary>
    Entry,

    /// <summary>More must be read: give up the payloads seen so far, then <see cref="PieceReader.Refill()"/>.</summary>
    NeedsRefill,

    /// <summary>There are no more.</summary>
    Done,

    /// <summary>The segment does not have what the map says.</summary>
    Broken,
}

/// <summary>Reads the entries of one <see cref="LogPiece"/> in order. One thread.</summary>
/// <param name="window">Memory to read into; payloads point into it. Larger frames get their own.</param>
internal sealed class PieceReader(IDiskFile file, ulong logId, LogPiece piece, byte[] window)
{
    private readonly SegmentReader _reader = new(file, logId, piece.Start.Segment, piece.Start.Offset, window);
    private ReadOnlyMemory<byte> _rest;
    private int _skip = piece.Start.Record;
    private ulong _next = piece.Start.Index;

    /// <summary>The reader's position, for messages.</summary>
    public long Offset => _reader.Offset;

    /// <summary>The fault at <see cref="Offset"/>, for the message of a caller that has met one.</summary>
    public string Reason => _reader.Reason.Length > 0 ? _reader.Reason : "an entry that the next segment builds on is missing";

    /// <summary>The position of the last entry's frame.</summary>
    public long FrameOffset => (long)_reader.Header.Place * WalFormat.SectorBytes;

    /// <inheritdoc cref="SegmentReader.BytesNeeded"/>
    public int BytesNeeded => _reader.BytesNeeded;

    /// <param name="record">Valid until <see cref="Refill()"/>.</param>
    public PieceStatus Next(out WalRecord record)
    {
        record = default;
        while (_next <= piece.Last)
        {
            while (!_rest.IsEmpty)
            {
                if (!WalRecord.TryDecode(ref _rest, out record))
                {
                    return PieceStatus.Broken;
                }

                if (_skip > 0)
                {
                    _skip--;
                    continue;
                }

                if (record.Kind == RecordKind.Entry)
                {
                    // Voided entries come only after those of the piece.
                    return record.Id.Index == _next++ ? PieceStatus.Entry : PieceStatus.Broken;
                }
            }

            switch (_reader.ReadFrame())
            {
                case FrameStatus.Sound:
                    _rest = _reader.Payload;
                    break;
                case FrameStatus.NeedsRefill:
                    return PieceStatus.NeedsRefill;
                default:
                    return PieceStatus.Broken;
            }
        }

        return PieceStatus.Done;
    }

    public void Refill() => _reader.Refill();

    /// <inheritdoc cref="SegmentReader.Refill(byte[])"/>
    public void Refill(byte[] window) => _reader.Refill(window);
}
