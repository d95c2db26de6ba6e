namespace KvNode.Search.Records.Statistics;

/// <summary>Says which documents are in the counts and the norms of an index. PERSISTED: <see cref="Packed"/> numbers, in this order.</summary>
/// <remarks>Only an index with a text field has statistics, from cluster level 4 on. The leader's steps add the documents that it had before.</remarks>
/// <param name="GapStart">The documents from this number on and below <paramref name="GapEnd"/> are not counted yet.</param>
/// <param name="Length">Of all counted documents.</param>
internal readonly record struct StatisticsState(long GapStart, long GapEnd, long Length)
{
    /// <summary>No document is counted. This state has no record.</summary>
    public static StatisticsState None => new(0, long.MaxValue, 0);

    public bool IsComplete => GapEnd == 0;

    public static StatisticsState Read(ReadOnlySpan<byte> stored)
    {
        var record = new Packed(stored);
        return record.HasMore ? new StatisticsState(record.Number(), record.Number(), record.Number()) : None;
    }

    public bool Counts(long number) => number < GapStart || number >= GapEnd;

    public ReadOnlySpan<byte> Write(List<byte> target)
    {
        target.Clear();
        if (this != None)
        {
            target.AddNumber(GapStart);
            target.AddNumber(GapEnd);
            target.AddNumber(Length);
        }

        return target.AsSpan();
    }
}
