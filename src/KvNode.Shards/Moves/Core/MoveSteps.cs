using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Moves.Core;

/// <summary>The effect of each step of a move on one shard, without store or socket. An instance serves one command of the log: the caller runs a step,
/// and stores the properties that have changed.</summary>
/// <remarks>Two shards never serve one slot. The target serves only after TAKE, which is sent only after SEAL. The source serves again only after the
/// target has answered that it will never take this attempt.</remarks>
/// <param name="revision">The number of the present command.</param>
internal sealed class MoveSteps(MoveState state, SlotTable table, long revision, long clockMs)
{
    public MoveState State { get; private set; } = state;

    public SlotTable Table { get; private set; } = table;

    /// <summary>TAKE raises it.</summary>
    public long Revision { get; private set; } = revision;

    /// <summary>TAKE raises it.</summary>
    public long ClockMs { get; private set; } = clockMs;

    /// <summary>Notes jobs: all of them, or none.</summary>
    /// <param name="orders">Their slots do not overlap.</param>
    /// <returns>Null, or the reason why not.</returns>
    public string? AddJobs(IReadOnlyList<(ulong Target, string TargetNode, SlotSet Slots)> orders)
    {
        if (Table.IsSuspended)
        {
            return "this shard was recovered or restored, and waits for the other shards";
        }

        foreach (var (_, _, slots) in orders)
        {
            if (State.Jobs.Find(job => job.Phase < JobPhase.Trimming && job.Slots.Overlaps(slots)) is { } other)
            {
                return $"Slot {other.Slots.Intersect(slots).Ranges.First().First} is already being migrated";
            }

            if (!slots.IsSubsetOf(Table.Served))
            {
                return $"Slots are not served by this node: {slots.Except(Table.Served).Ranges.First()}";
            }
        }

        if (State.Jobs.Count(static job => !job.IsOver) + orders.Count > ShardLimits.MoveJobsMax)
        {
            return $"At most {ShardLimits.MoveJobsMax} migrations can wait";
        }

        var jobs = State.Jobs;
        foreach (var (target, node, slots) in orders)
        {
            jobs = jobs.Add(new MoveJob(jobs.IsEmpty ? 1 : jobs[^1].Id + 1, target, node, slots, ClockMs));
        }

        while (jobs.Count > ShardLimits.MoveJobsMax)
        {
            jobs = jobs.RemoveAt(jobs.FindIndex(static job => job.IsOver));
        }

        State = State with { Jobs = jobs };
        return null;
    }

    /// <returns>False: no job is before its hand-over.</returns>
    public bool Cancel()
    {
        var open = State.Jobs.FindAll(static job => job.Phase < JobPhase.Trimming);
        foreach (var job in open)
        {
            Put(job.Phase == JobPhase.Sealed ? job with { IsCancelling = true } : Cancelled(job));
        }

        return !open.IsEmpty;
    }

    /// <returns>The job's attempt after the step; 0: the step names another attempt or another phase, and has no effect.</returns>
    public long Apply(SourceStep step)
    {
        if (State.Current is not { } job || job.Id != step.Job || job.Attempt != step.Attempt)
        {
            return 0;
        }

        switch (step)
        {
            case SourceStep.Begin when job.Phase is JobPhase.Queued or JobPhase.Copying:
                Put(job with { Phase = JobPhase.Copying, Attempt = Revision });
                return Revision;
            case SourceStep.Seal when job.Phase == JobPhase.Copying:
                Table = Table.With(job.Slots, SlotState.Sealed, job.Target);
                Put(job with { Phase = JobPhase.Sealed, Seal = new Counters(Revision, ClockMs, Table.Epoch) });
                return job.Attempt;
            case SourceStep.End end when job.Phase is JobPhase.Queued or JobPhase.Copying:
                PutEnded(job, end);
                return job.Attempt;
            case SourceStep.End end when job.Phase == JobPhase.Sealed:
                return Unseal(job, end) ? job.Attempt : 0;
            default:
                return 0;
        }
    }

    /// <summary>Any step of the target but a piece.</summary>
    public TargetAnswer Apply(TargetStep step)
    {
        switch (step)
        {
            case TargetStep.Open open:
                return Open(open);
            case TargetStep.Drop drop:
                return Drop(drop);
            case TargetStep.Closing when OpenImportOf(step) is { } import:
                Table = Table.With(import.Slots, SlotState.Closing, import.Source);
                Put(import with { Status = ImportStatus.Closing });
                break;
            case TargetStep.Take take when OpenImportOf(step) is { } import && HasAllPieces(import, take):
                Take(import, take.Seal);
                break;
            default:
                break;
        }

        return AnswerTo(step);
    }

    /// <summary>Counts a piece if it stands at the expected offset. The caller then applies its changes, and calls <see cref="DropImport"/> if it cannot.</summary>
    /// <param name="bytes">The length of its changes.</param>
    /// <returns>Null: the piece does not count.</returns>
    public Import? Accept(TargetStep.Piece piece, int bytes)
    {
        if (OpenImportOf(piece) is not { } import || import.Offset != piece.Offset)
        {
            return null;
        }

        Put(import with { Offset = piece.Offset + bytes });
        return import;
    }

    public TargetAnswer AnswerTo(TargetStep step) => State.Imports.GetValueOrDefault(step.Source) is { } import && import.Attempt == step.Attempt
        ? new TargetAnswer(import.Status, import.Offset, import.Message)
        : new TargetAnswer(ImportStatus.Error, Message: "the target has a later attempt of this source, or has lost this one");

    /// <summary>The target decides against the open import, if it has one.</summary>
    /// <param name="status">Dropped, Refused or Void.</param>
    public void DropImport(ImportStatus status, string reason)
    {
        if (State.OpenImport is { } import)
        {
            Table = Table.With(import.Slots, SlotState.Foreign, import.Source);
            Put(import with { Status = status, Message = reason });
            AddLeftovers(import.Offset > 0 ? import.Slots : SlotSet.Empty);
        }
    }

    /// <summary>A walk has passed all keys, and has deleted those of this version of the leftovers.</summary>
    public void EndTrim(long version)
    {
        if (State.Leftovers.Version == version)
        {
            State = State with { Leftovers = State.Leftovers with { Slots = SlotSet.Empty } };
            if (State.Current is { Phase: JobPhase.Trimming } job)
            {
                Put(job with { Phase = JobPhase.Success });
            }
        }
    }

    /// <summary>The log may be older than what the others have seen of this shard, so all moves end. The shard must serve nothing until it has sent
    /// DROP to the others, and has given up what their records claim.</summary>
    public void Recover() => EndAll("the shard was recovered or restored");

    /// <summary>The shard leaves the others. All moves end, so that no late step gives it slots again. The keys of its slots are kept.</summary>
    public void Leave()
    {
        EndAll("the shard has left the others");
        Keep(Table.SlotsIn(SlotState.Served));
        Table = Table.WithoutSlots();
    }

    /// <summary>These slots have become foreign, and TRIM shall delete their keys.</summary>
    public void AddLeftovers(SlotSet slots) => State = State with { Leftovers = State.Leftovers.With(slots) };

    private static MoveJob Cancelled(MoveJob job) => job with { Phase = JobPhase.Cancelled, Message = "cancelled by CLUSTER CANCELSLOTMIGRATIONS" };

    private static bool HasAllPieces(Import import, TargetStep.Take take)
    {
#if PLANTED_BUGS
        if (PlantedInMoves.Is(MoveBug.TakesWithoutLastPiece))
        {
            return true;
        }
#endif
        return import.Offset == take.Offset;
    }

    private void EndAll(string reason)
    {
        DropImport(ImportStatus.Void, reason);
        foreach (var job in State.Jobs.FindAll(static job => job.Phase < JobPhase.Trimming))
        {
            Table = job.Phase == JobPhase.Sealed ? Table.With(job.Slots, SlotState.Served) : Table;
            Put(job with { Phase = JobPhase.Failed, Message = reason });
        }
    }

    private void Keep(SlotSet slots) => State = State with { Leftovers = State.Leftovers with { Kept = State.Leftovers.Kept.Union(slots) } };

    /// <summary>Only a decision ends the seal.</summary>
    private bool Unseal(MoveJob job, SourceStep.End end)
    {
        switch (end.Decision)
        {
            case Decision.Taken:
                Table = Table.With(job.Slots, SlotState.Foreign, job.Target);
                AddLeftovers(job.Slots);
                Put(job with { Phase = JobPhase.Trimming, Message = "" });
                return true;
            case Decision.Dropped:
                Table = Table.With(job.Slots, SlotState.Served);
                PutEnded(job, end);
                return true;
            case Decision.Lost:
                // The target may have acknowledged writes, or passed the slots on. So only the operator can say that the keys here are good enough.
                Table = Table.With(job.Slots, SlotState.Foreign);
                Keep(job.Slots);
                Put(job with
                {
                    Phase = JobPhase.Failed,
                    Message = "the target was lost during the hand-over: CLUSTER ADDSLOTSRANGE here serves the slots again, with their keys of that moment",
                });
                return true;
            default:
                return false;
        }
    }

    private void PutEnded(MoveJob job, SourceStep.End end) =>
        Put(job.IsCancelling ? Cancelled(job) : job with { Phase = end.Fails ? JobPhase.Failed : JobPhase.Queued, Message = end.Message });

    private TargetAnswer Open(TargetStep.Open open)
    {
        var last = State.Imports.GetValueOrDefault(open.Source);
#if PLANTED_BUGS
        if (PlantedInMoves.Is(MoveBug.RepeatedOpenReopens) && last is { IsOpen: false } && last.Attempt == open.Attempt)
        {
            (last, Table) = (null, Table.With(open.Slots, SlotState.Foreign, open.Source));
        }
#endif
        if (last is not null && last.Attempt >= open.Attempt)
        {
            if (OpenImportOf(open) is { } import)
            {
                Put(import);
            }

            return AnswerTo(open);
        }

        if (open.WasAnswered)
        {
            return Drop(new TargetStep.Drop(open.Source, open.Attempt, "the target was recovered or restored"));
        }

        if (last is { IsOpen: true })
        {
            // BEGIN is refused while sealed. So no TAKE for the earlier attempt can come any more.
            DropImport(ImportStatus.Dropped, "the source has begun another attempt");
        }

        if (open.Slots.Overlaps(Table.Served))
        {
            return new TargetAnswer(ImportStatus.Error, Message: $"the target serves slot {open.Slots.Intersect(Table.Served).Ranges.First().First} itself");
        }

        if (ObstacleTo(open.Slots) is { } obstacle)
        {
            return new TargetAnswer(ImportStatus.Busy, Message: obstacle);
        }

        Table = Table.With(open.Slots, SlotState.Imported, open.Source);
        Put(new Import(open.Source, open.Attempt, open.Job, open.Slots, ClockMs));
        return AnswerTo(open);
    }

    /// <summary>Says why an import of these slots must wait; null: it need not.</summary>
    private string? ObstacleTo(SlotSet slots)
    {
        // ADDSLOTS may have served some of the kept slots again.
        AddLeftovers(State.Leftovers.Kept.Overlaps(slots) ? State.Leftovers.Kept.Intersect(slots).Intersect(Table.SlotsIn(SlotState.Foreign)) : SlotSet.Empty);
        return Table.IsSuspended ? "the target was recovered or restored, and waits for the other shards"
            : State.OpenImport is not null ? "the target imports other slots"
            : State.Current is { Phase: JobPhase.Sealed } own && own.Slots.Overlaps(slots) ? "the target has not ended its own move of these slots"
            : State.Leftovers.Slots.Overlaps(slots) ? "the target deletes its old keys of these slots"
            : null;
    }

    private void Take(Import import, Counters seal)
    {
        Table = Table.With(import.Slots, SlotState.Served).WithEpoch(Math.Max(Table.Epoch, seal.Epoch) + 1);
        Put(import with { Status = ImportStatus.Taken });
#if PLANTED_BUGS
        seal = PlantedInMoves.Is(MoveBug.KeepsItsRevision) ? seal with { Revision = 0 } : seal;
#endif
        (Revision, ClockMs) = (Math.Max(Revision, seal.Revision), Math.Max(ClockMs, seal.ClockMs));
    }

    private TargetAnswer Drop(TargetStep.Drop drop)
    {
        var last = State.Imports.GetValueOrDefault(drop.Source);
        var isAny = drop.Attempt == TargetStep.Drop.AnyAttempt;
        if (last is { IsOpen: true } && (isAny || last.Attempt <= drop.Attempt))
        {
            DropImport(ImportStatus.Dropped, drop.Reason);
        }

        if (isAny)
        {
            return new TargetAnswer(ImportStatus.Dropped);
        }

        if (last is null || last.Attempt < drop.Attempt)
        {
            // Its OPEN may still arrive. If the source is sealed, the OPEN has arrived, and a restore has lost it.
            Put(new Import(drop.Source, drop.Attempt, Job: 0, SlotSet.Empty, ClockMs) { Status = ImportStatus.Void, Message = drop.Reason });
        }

        return AnswerTo(drop);
    }

    private Import? OpenImportOf(TargetStep step) =>
        State.Imports.GetValueOrDefault(step.Source) is { IsOpen: true } import && import.Attempt == step.Attempt ? import : null;

    private void Put(MoveJob job) =>
        State = State with { Jobs = State.Jobs.SetItem(State.Jobs.FindIndex(known => known.Id == job.Id), job with { UpdatedMs = ClockMs }) };

    private void Put(Import import) => State = State with { Imports = State.Imports.SetItem(import.Source, import with { UpdatedMs = ClockMs }) };
}
