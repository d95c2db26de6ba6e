using System.Runtime.InteropServices;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The facts by which a leader on its reserve judges a payload.</summary>
/// <param name="IsLogAhead">See <see cref="DiskReserve.IsLogAhead"/>.</param>
internal readonly record struct ReserveState(ReserveUse Use, bool IsLogAhead);

/// <summary>Decides which writes a leader admits on its <see cref="DiskReserve"/>: those that free space, and those that workers need to drain a
/// queue. The leader looks into each payload, whichever member has forwarded it, and logs its <see cref="ReserveVerdicts"/>. So a worker's write
/// passes also if it shares its batch with a producer's.</summary>
/// <remarks>One thread at a time.</remarks>
internal sealed class ReserveAdmission(WorkerCredit credit, TimeProvider time)
{
    private readonly List<int> _verdicts = [];
    private long _registeredSince;
    private int _registeredBytes;

    /// <param name="payload">Empty, or one in which <see cref="EntryCheck"/> finds no fault. It gets the verdicts.</param>
    /// <returns>False: all its writes are refused, and it stays out of the log.</returns>
    public bool TryAdmit(ref ReadOnlyMemory<byte> payload, ReserveState state)
    {
        if (payload.IsEmpty)
        {
            return false;
        }

        if (EntryHeader.MarksVerdicts(payload.Span))
        {
            // Its node has judged it as the last leader.
            return true;
        }

        var creditBytes = EntryHeader.Read(payload.Span).CreditBytes;
        _verdicts.Clear();
        for (var rest = EntryHeader.CommandsOf(payload.Span); !rest.IsEmpty;)
        {
            var step = credit.TakeStep(ref rest);
            var isOfWorker = IsOfWorker(step, creditBytes, state);
            _verdicts.Add(isOfWorker ? AllowanceOf(step) : VerdictWithoutCredit(step, state));
        }

        var verdicts = CollectionsMarshal.AsSpan(_verdicts);
        if (!verdicts.ContainsAnyExcept(ReserveVerdicts.Refused))
        {
            return false;
        }

        if (payload.Length < CommandLimits.LargeCommandBytes || verdicts.ContainsAnyExcept(ReserveVerdicts.Unlimited))
        {
            payload = ReserveVerdicts.Insert(payload.Span, verdicts);
        }

        return true;
    }

    private static int AllowanceOf(in ReserveStep step) => (int)SpaceTally.AllowanceFor(step.Raw.Length);

    private bool IsOfWorker(in ReserveStep step, long creditBytes, ReserveState state)
    {
        if (step.OnlyFrees || step.IsOfNodes || step.Raw.Length > EntryHeader.CreditBytesMax || state.Use == ReserveUse.Most)
        {
            return false;
        }

        return step.Raw.Length <= creditBytes || credit.Jobs.TryCharge(step.Raw);
    }

    private int VerdictWithoutCredit(in ReserveStep step, ReserveState state)
    {
        if (step.OnlyFrees)
        {
            return step.MayBlock && state.Use >= ReserveUse.Much ? ReserveVerdicts.Refused : ReserveVerdicts.Unlimited;
        }

        if (!step.Has(SpaceUse.Adds) && !step.Has(SpaceUse.Delegates) && state.Use == ReserveUse.Little && TryRegister(step.Raw.Length))
        {
            return AllowanceOf(step);
        }

        // The step may earn its allowance by taking a job. Otherwise it is undone, and has only taken space in the log.
        var mayEarn = !step.IsOfNodes && (step.Has(SpaceUse.Takes) || step.Has(SpaceUse.Delegates));
        var hasRoom = state is { Use: < ReserveUse.Much, IsLogAhead: false } && step.Raw.Length < CommandLimits.LargeCommandBytes;
        return mayEarn && hasRoom ? 0 : ReserveVerdicts.Refused;
    }

    private bool TryRegister(int bytes)
    {
        if (time.GetElapsedTime(_registeredSince) >= TimeSpan.FromSeconds(1))
        {
            _registeredSince = time.GetTimestamp();
            _registeredBytes = 0;
        }

        if (bytes > Limits.RegistrationBytesMax || _registeredBytes > Limits.RegistrationBytesPerSecond)
        {
            return false;
        }

        _registeredBytes += bytes;
        return true;
    }
}
