using KvNode.Raft.Wal;

namespace KvNode.Raft.Engine;

/// <summary>The committed entries of a running node, for a reader beside the engine. Any thread that may block.</summary>
public sealed class CommittedLog
{
    private readonly WriteAheadLog _log;
    private readonly ApplyStage _apply;
    private readonly IReplicatedStateMachine _machine;
    private readonly OldLog _old;

    internal CommittedLog(WriteAheadLog log, ApplyStage apply, IReplicatedStateMachine machine, OldLog old) => (_log, _apply, _machine, _old) = (log, apply, machine, old);

    /// <summary>The last entry that the log does not have any more.</summary>
    public EntryId BeforeFirst => _log.BeforeFirst;

    /// <summary>The last applied entry. Null for a moment after a snapshot was installed: the log may still have void entries up to there.</summary>
    public EntryId? Last
    {
        get
        {
            // In this order: an install moves the machine, then the applied index, then the log.
            var applied = _apply.AppliedIndex;
            var installed = _machine.InstalledAt;
            var continues = installed.Index <= _log.BeforeFirst.Index || TermOf(installed.Index) == installed.Term;
            return continues && TermOf(applied) is { } term ? new EntryId(term, applied) : null;
        }
    }

    /// <summary>The state's clock in the engine's part of a state.</summary>
    /// <exception cref="FormatException">Not what the engine gave to <see cref="IReplicatedStateMachine.Apply"/>.</exception>
    public static long ClockIn(ReadOnlyMemory<byte> engineState) => EngineState.Decode(engineState.Span).ClockMs;

    /// <summary>The newest steps of the clock in the engine's part of a state.</summary>
    /// <inheritdoc cref="ClockIn" path="/exception"/>
    public static ClockSteps StepsIn(ReadOnlyMemory<byte> engineState) => EngineState.Decode(engineState.Span).Steps;

    /// <returns>Null unless the log has the entry, or it is <see cref="BeforeFirst"/>.</returns>
    public ulong? TermOf(ulong index) => _log.TryTerm(index, out var term) ? term : null;

    /// <summary>As many entries as fit into the buffer, and at least one. None if the first one is not in the log any more,
    /// also because this call has found damage, and the node has dropped that part.</summary>
    /// <param name="last">Not after <see cref="Last"/>.</param>
    /// <param name="buffer">Takes the payloads. One that is larger gets memory of its own.</param>
    /// <exception cref="LogCorruptException">The log is damaged, and the store cannot take its entries.</exception>
    public List<LoggedEntry> Read(ulong first, ulong last, Memory<byte> buffer) =>
        _old.Read(first, last, buffer.Length, buffer).ConvertAll(static entry => new LoggedEntry(entry.Id, entry.Kind, entry.Payload));

    /// <summary>Verifies all segments, and drops the log up to the end of each damaged one.</summary>
    /// <param name="afterStep">Runs after about each MiB. It may wait, and its exception ends the call.</param>
    /// <exception cref="IOException">A segment cannot be opened.</exception>
    public void Scrub(Action afterStep) => _old.Scrub(afterStep);
}
