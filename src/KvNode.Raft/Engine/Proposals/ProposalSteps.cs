using KvNode.Raft.Core;

namespace KvNode.Raft.Engine;

/// <summary>Tells this node's proposals of each <see cref="ProposalStep"/>. They read the clock themselves, so the driver needs none.</summary>
/// <remarks>Within a turn. Nothing that the engine decides depends on it.</remarks>
internal sealed class ProposalSteps(PendingProposals pending, NodeStart start)
{
    private Mark _durable;
    private Mark _committed;

    /// <summary>These entries go to this node's log now.</summary>
    public void OnLogged(ReadOnlySpan<LogEntry> entries)
    {
        for (var i = 0; i < entries.Length && pending.Writes > 0; i++)
        {
            if (entries[i].Kind == EntryKind.Normal && OwnPartsOf(entries[i].Payload) is { Last: > 0 } own)
            {
                pending.VisitWrites((own.First, own.Last, entries[i].Id.Index, Done: _committed.Sequence), static (entry, ref write) =>
                {
                    // A write may be in the log twice. The first copy counts.
                    if (write.Sequence >= entry.First && write.Sequence <= entry.Last && write.Sequence > entry.Done)
                    {
                        write.Index = entry.Index;
                        write.Proposal.OnStep(ProposalStep.Logged);
                    }

                    return write.Sequence < entry.Last;
                });
            }
        }
    }

    /// <summary>The core may have moved its indexes.</summary>
    public void Advance(ulong durable, ulong commit)
    {
        Advance(ref _durable, durable, ProposalStep.Durable);
        Advance(ref _committed, Math.Min(durable, commit), ProposalStep.Committed);
    }

    private void Advance(ref Mark mark, ulong index, ProposalStep step)
    {
        var before = mark;
        mark = before with { Index = index };
        if (index <= before.Index || pending.Count == 0)
        {
            return;
        }

        pending.VisitWrites(new Move(before, ref mark, step), static (move, ref write) =>
        {
            if (write.Index > move.Before.Index && write.Index <= move.Now.Index)
            {
                move.Now = move.Now with { Sequence = write.Sequence };
                write.Proposal.OnStep(move.Step);
            }

            return true;
        });

        // A confirmed read still waits for its index, and for this node's writes before it.
        pending.VisitReads((before, step), static (move, ref read) =>
        {
            if (read.Progress == ReadProgress.Confirmed && (read.Index > move.before.Index || read.After > move.before.Sequence))
            {
                read.Proposal.OnStep(move.step);
            }

            return true;
        });
    }

    private (ulong First, ulong Last) OwnPartsOf(ReadOnlyMemory<byte> payload)
    {
        var (first, last) = (ulong.MaxValue, 0UL);
        _ = EntryStamp.Read(ref payload);
        while (EntryPart.TryRead(ref payload, out var part))
        {
            if (part.Origin == start.NodeId && part.Incarnation == start.Incarnation)
            {
                (first, last) = (Math.Min(first, part.Sequence), Math.Max(last, part.Sequence));
            }
        }

        return (first, last);
    }

    /// <summary>How far a step has come: in the log, and among this node's writes.</summary>
    private readonly record struct Mark(ulong Index, ulong Sequence);

    private readonly ref struct Move(Mark before, ref Mark now, ProposalStep step)
    {
        private readonly ref Mark _now = ref now;

        public Mark Before { get; } = before;

        public ProposalStep Step { get; } = step;

        public ref Mark Now => ref _now;
    }
}
