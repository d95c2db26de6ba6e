using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;

namespace KvNode.Server.Tools;

/// <summary>The writes at which the cluster has stopped its paced batches after an entry that a restore skips.</summary>
/// <remarks>Without that entry the loads differ. An earlier stop would lose acknowledged writes, and a later one would run postponed writes twice.
/// So a first replay with the entry records the stops, and the second one repeats them.</remarks>
internal sealed class BatchStops
{
    // Both replays number the writes that their paced batches reach.
    private readonly HashSet<long> _stops = [];
    private long _recorded;
    private long _repeated;

    /// <summary>The loads of the second replay would have given other stops.</summary>
    public bool HaveDiffered { get; private set; }

    /// <summary>Finds the last entry that can stop. A batch always runs its first write.</summary>
    /// <returns>0: none follows the skipped one.</returns>
    public static ulong FindLastIndex(RestorePlan plan, EntryId skipped)
    {
        var browser = new LogBrowser();
        var last = 0UL;
        foreach (var entry in plan.Entries.Where(entry => entry.Id.Index > skipped.Index))
        {
            if (browser.ProposalsOf(entry).Exists(static payload => EntryHeader.Read(payload.Span) is { IsPaced: true, Count: > 1 }))
            {
                last = entry.Id.Index;
            }
        }

        return last;
    }

    /// <summary>The <see cref="Executor.StopRule"/> of the first replay.</summary>
    public bool Record(bool isAtBound)
    {
        _recorded++;
        if (isAtBound)
        {
            _ = _stops.Add(_recorded);
        }

        return isAtBound;
    }

    /// <summary>The <see cref="Executor.StopRule"/> of the second replay.</summary>
    public bool Repeat(bool isAtBound)
    {
        var stops = _stops.Contains(++_repeated);
        HaveDiffered |= stops != isAtBound;
        return stops;
    }
}
