using KvNode.Commands.Table.Features;

namespace KvNode.Server.Execution;

/// <summary>The <see cref="ReserveVerdicts"/> of the entry that is being applied. Apply thread.</summary>
internal sealed class EntryVerdicts(SpaceTally tally, WorkerCredit credit)
{
    // Of the remaining commands. Empty unless the leader was on its disk reserve.
    private ReadOnlyMemory<int> _verdicts;

    public void Begin(ReadOnlySpan<byte> payload, EntryHeader header)
    {
        _verdicts = ReserveVerdicts.Read(payload, header);
        tally.Jobs = credit;
        credit.EarnedBytes = 0;
    }

    /// <summary>Gives the next write, script or transaction its allowance.</summary>
    /// <returns>False: the leader has refused it.</returns>
    public bool TryBeginStep()
    {
        tally.EndLimit();
        credit.BeginStep();
        if (_verdicts.IsEmpty)
        {
            return true;
        }

        var verdict = _verdicts.Span[0];
        _verdicts = _verdicts[1..];
        if (verdict != ReserveVerdicts.Unlimited)
        {
            tally.Limit(verdict);
        }

        return verdict != ReserveVerdicts.Refused;
    }
}
