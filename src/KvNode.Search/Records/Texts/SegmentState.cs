namespace KvNode.Search.Records.Texts;

/// <summary>How far the <see cref="SegmentPacker"/> has come in an index with a text field. PERSISTED: <see cref="Packed"/> numbers, in this order.</summary>
/// <param name="GapStart">The documents from this number on and below <paramref name="GapEnd"/> may be too old to have a <see cref="WordSequence"/>.</param>
/// <param name="NextSegment">The segments below it have been packed.</param>
/// <param name="PauseEndMs">No stale segment is packed before this time.</param>
internal readonly record struct SegmentState(long GapStart, long GapEnd, long NextSegment, long PauseEndMs)
{
    /// <summary>This state has no record.</summary>
    public static SegmentState None => new(0, long.MaxValue, 0, 0);

    public bool HasGap => GapEnd != 0;

    public static SegmentState Read(ReadOnlySpan<byte> stored)
    {
        var record = new Packed(stored);
        return record.HasMore ? new SegmentState(record.Number(), record.Number(), record.Number(), record.Number()) : None;
    }

    public ReadOnlySpan<byte> Write(List<byte> target)
    {
        target.Clear();
        if (this != None)
        {
            foreach (var number in (ReadOnlySpan<long>)[GapStart, GapEnd, NextSegment, PauseEndMs])
            {
                target.AddNumber(number);
            }
        }

        return target.AsSpan();
    }
}
