using KvNode.Storage.Lmdb;

namespace KvNode.Storage;

/// <summary>The disk's work for the pages of one step, with the gaps between them that are worth a bridge.</summary>
/// <param name="LongestGap">All gaps of fewer pages get a bridge.</param>
/// <param name="LongestGaps">So many gaps of that length get one too.</param>
internal readonly record struct StepPlan(long Requests, long Bytes, int LongestGap = 0, long LongestGaps = 0)
{
    /// <inheritdoc cref="StepSize.CostOf"/>
    public long Cost => StepSize.CostOf(Requests, Bytes);

    /// <summary>Bridges the shortest gaps first, until requests and bytes run out together. No bridge costs more than the request that it saves.</summary>
    /// <param name="runs">Ascending.</param>
    public static StepPlan Of(ReadOnlySpan<PageRun> runs, int pageBytes, bool mayBridge)
    {
        Span<int> gapsByLength = stackalloc int[(StepSize.RequestBytes / pageBytes) + 1];
        gapsByLength.Clear();
        var pages = 0L;
        for (var i = 0; i < runs.Length; i++)
        {
            pages += runs[i].Count;
            if (i > 0 && runs[i].First - runs[i - 1].End is var gap && gap < gapsByLength.Length)
            {
                gapsByLength[(int)gap]++;
            }
        }

        var plan = new StepPlan(runs.Length - gapsByLength[0], pages * pageBytes);
        for (var gap = 1; mayBridge && gap < gapsByLength.Length; gap++)
        {
            var spareBytes = (plan.Requests * StepSize.RequestBytes) - plan.Bytes;
            var bridges = Math.Min(gapsByLength[gap], spareBytes / (StepSize.RequestBytes + (gap * pageBytes)));
            if (bridges > 0)
            {
                plan = new StepPlan(plan.Requests - bridges, plan.Bytes + (bridges * gap * pageBytes), gap, bridges);
            }
        }

        return plan;
    }
}
