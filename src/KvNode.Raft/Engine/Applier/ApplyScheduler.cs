using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>
/// Decides which thread applies what a turn has committed, and answers the proposals that have become ready. The turn's own thread saves a
/// hop, which a single client feels in each SET. But that thread may be the one that serves all clients and sends the heartbeats. A command
/// that deletes a million keys, or a page that must come from the disk, would hold up all of them. Such work goes to the apply thread.
/// </summary>
/// <remarks>Within a turn.</remarks>
internal sealed class ApplyScheduler(DriverOptions options, ApplyStage apply, IReplicatedStateMachine machine, Mailbox mailbox, PendingProposals pending)
{
    // The work that was handed over since the last Run: whether there is any, and its size.
    private bool _isDue;
    private bool _isLong;
    private long _bytes;

    public ulong AppliedIndex => apply.AppliedIndex;

    /// <summary>Hands committed entries over, for <see cref="Run"/>.</summary>
    /// <param name="mayApplyAtOnce">No message must leave first, and the turn has no further event in its hands.</param>
    /// <returns>True: they were applied at once.</returns>
    public bool Add(ReadOnlySpan<LogEntry> committed, bool mayApplyAtOnce)
    {
        foreach (ref readonly var entry in committed)
        {
            EstimateCost(entry);
        }

        if (mayApplyAtOnce && MayApplyHere && apply.TryRunHere(committed))
        {
            _bytes = 0;
            return true;
        }

        apply.HandOver(committed);
        _isDue = true;
        return false;
    }

    /// <summary>Proposals have become ready that need no entry.</summary>
    public void AnswerSoon()
    {
        apply.HandOverAnswers();
        _isDue = true;
    }

    /// <summary>Lets reads pass the writes that wait for a late commit.</summary>
    public void FreeReadsSoon()
    {
        apply.RequestFreeReads();
        AnswerSoon();
    }

    /// <summary>At the end of a turn, after the messages to the others have left.</summary>
    public void Run()
    {
        if (!_isDue)
        {
            return;
        }

        _isDue = false;
        if (!MayApplyHere || !apply.TryRunHere())
        {
            apply.Wake();
        }

        _isLong = false;
        _bytes = 0;
    }

    /// <summary>The work is short, nothing else waits for the turn, and nothing will wait for a disk.</summary>
    private bool MayApplyHere =>
        options.ApplyInline && !_isLong && !mailbox.HasWork(wantsProposals: true) && pending.LongReads == 0 && !machine.ApplyMayWait;

    private void EstimateCost(in LogEntry entry)
    {
        _bytes += entry.Payload.Length;
        _isLong |= _bytes > options.ApplyHereBytesMax;
        if (entry.Kind != EntryKind.Normal)
        {
            return;
        }

        var payload = entry.Payload;
        _ = EntryStamp.Read(ref payload);
        while (!_isLong && EntryPart.TryRead(ref payload, out var part))
        {
            _isLong = machine.IsLong(part.Payload.Span);
        }
    }
}
