using System.Collections.Immutable;
using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Moves.Core;

/// <summary>PERSISTED.</summary>
internal enum JobPhase : byte
{
    /// <summary>The job waits for its turn, or for its next attempt.</summary>
    Queued = 0,
    Copying = 1,
    Sealed = 2,

    /// <summary>The target serves the slots, and the source deletes their keys.</summary>
    Trimming = 3,
    Success = 4,
    Failed = 5,
    Cancelled = 6,
}

/// <summary>The state of an attempt at its target. PERSISTED; Busy and Error are only answers.</summary>
internal enum ImportStatus : byte
{
    Open = 0,
    Closing = 1,

    /// <summary>A decision: the target serves the slots.</summary>
    Taken = 2,

    /// <summary>A decision: the target will never take this attempt. Another attempt may work.</summary>
    Dropped = 3,

    /// <summary>A decision as <see cref="Dropped"/>, for a reason that another attempt would meet too.</summary>
    Refused = 4,

    /// <summary>The target cannot open the attempt yet.</summary>
    Busy = 5,

    /// <summary>The target has not carried out the step, and will not. This is no decision.</summary>
    Error = 6,

    /// <summary>The target will never take this attempt, but cannot say that it never has: a restore may have undone its TAKE.</summary>
    Void = 7,
}

/// <summary>The counters of the source at its SEAL. TAKE raises the target's to them.</summary>
internal readonly record struct Counters(long Revision, long ClockMs, ulong Epoch);

/// <summary>An order to move slots to another shard, as its source keeps it.</summary>
/// <param name="Id">Counts the jobs of this shard, from 1.</param>
/// <param name="TargetNode">The id by which the client has named the target.</param>
internal sealed record MoveJob(long Id, ulong Target, string TargetNode, SlotSet Slots, long CreatedMs)
{
    public JobPhase Phase { get; init; }

    /// <summary>The revision of the last BEGIN; 0: there was none.</summary>
    public long Attempt { get; init; }

    public Counters Seal { get; init; }

    /// <summary>A client has cancelled the job while its slots were sealed. The target's decision comes first.</summary>
    public bool IsCancelling { get; init; }

    public long UpdatedMs { get; init; } = CreatedMs;

    /// <summary>Says why the job or its last attempt has failed.</summary>
    public string Message { get; init; } = "";

    public bool IsOver => Phase >= JobPhase.Success;

    public bool IsAt(long attempt) => Attempt == attempt && Phase is JobPhase.Copying or JobPhase.Sealed;
}

/// <summary>The last attempt of one source, as its target keeps it.</summary>
/// <param name="Job">The source's <see cref="MoveJob.Id"/>.</param>
/// <param name="Slots">Empty if a DROP has come before the OPEN.</param>
internal sealed record Import(ulong Source, long Attempt, long Job, SlotSet Slots, long CreatedMs)
{
    public ImportStatus Status { get; init; }

    /// <summary>The bytes of all pieces that have counted.</summary>
    public long Offset { get; init; }

    /// <summary>The time of the source's last step.</summary>
    public long UpdatedMs { get; init; } = CreatedMs;

    public string Message { get; init; } = "";

    public bool IsOpen => Status is ImportStatus.Open or ImportStatus.Closing;
}

/// <summary>The foreign slots that may still have keys here.</summary>
/// <param name="Slots">TRIM deletes their keys. No import and no command may serve them before.</param>
/// <param name="Version">Grows when slots are added, so that a walk that began earlier does not count for them.</param>
/// <param name="Kept">They were sealed when their target was lost, or served when this shard left the others. Their keys may be the only copy,
/// and stay until an import needs the place.</param>
internal sealed record Leftovers(SlotSet Slots, long Version, SlotSet Kept)
{
    public static Leftovers None { get; } = new(SlotSet.Empty, Version: 0, SlotSet.Empty);

    public Leftovers With(SlotSet slots) => slots.IsEmpty ? this : new(Slots.Union(slots), Version + 1, Kept.Except(slots));
}

/// <summary>The replicated state of a shard's moves, beside its <see cref="SlotTable"/>. It never changes.</summary>
/// <param name="Jobs">The oldest first. Invariant: only the first one that is not over has an attempt.</param>
/// <param name="Imports">By source. Invariant: at most one is open.</param>
internal sealed record MoveState(ImmutableList<MoveJob> Jobs, ImmutableSortedDictionary<ulong, Import> Imports, Leftovers Leftovers)
{
    public static MoveState Empty { get; } = new([], ImmutableSortedDictionary<ulong, Import>.Empty, Leftovers.None);

    /// <summary>The job whose turn it is; null: all are over.</summary>
    public MoveJob? Current => Jobs.Find(static job => !job.IsOver);

    public Import? OpenImport => Imports.Values.FirstOrDefault(static import => import.IsOpen);

    /// <summary>The pieces whose keys are here and are not served: those of the open import, and those of dropped ones until they are trimmed.</summary>
    public long ImportedBytes =>
        Imports.Values.Where(import => import.IsOpen || (import.Status != ImportStatus.Taken && import.Slots.Overlaps(Leftovers.Slots))).Sum(static import => import.Offset);
}
