using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Moves.Core;

/// <summary>The leader's node, as the <see cref="MoveDriver"/> sees it. No call blocks, and no task fails. The host polls the driver when a task
/// has ended.</summary>
internal interface IMoveHost
{
    ulong Shard { get; }

    /// <summary>As this node has applied it.</summary>
    MoveState State { get; }

    /// <summary>Monotonic.</summary>
    long ElapsedMs { get; }

    /// <summary>The cluster's time.</summary>
    long ClockMs { get; }

    /// <summary>Bytes a second; 0: no limit.</summary>
    long Rate { get; }

    ShardTraits ReadTraits();

    bool IsForgotten(ulong shard);

    /// <returns>The job's attempt after the step; 0: the step had no effect, or its fate is open.</returns>
    Task<long> LogAsync(SourceStep step);

    /// <summary>Gives a DROP to the own log.</summary>
    Task LogAsync(TargetStep.Drop drop);

    IMoveLink Connect(ulong shard);

    /// <summary>The copy fails before its first piece if the target has no room for the keys.</summary>
    IMoveCopy StartCopy(ulong target, SlotSet slots);
}

/// <summary>One connection to the target's leader.</summary>
internal interface IMoveLink : IDisposable
{
    /// <summary>Says why a step had no answer.</summary>
    string Problem { get; }

    /// <summary>Sends a step behind the earlier ones, without waiting for their answers.</summary>
    /// <returns>Null: the step's fate is open, and the link is of no more use.</returns>
    Task<TargetAnswer?> AskAsync(TargetStep step);
}

/// <summary>The keys of some slots and all later changes to them, as a stream of pieces.</summary>
internal interface IMoveCopy : IDisposable
{
    /// <summary>All keys are in the stream. Only changes follow.</summary>
    bool IsWalkDone { get; }

    /// <summary>The bytes that <see cref="Take"/> has not returned yet.</summary>
    long BytesQueued { get; }

    long KeysSent { get; }

    /// <summary>The part of the walk that is done, from 0 to 1.</summary>
    double Fraction { get; }

    /// <summary>This node has applied the SEAL, and <see cref="Take"/> has returned all that came before it.</summary>
    bool IsComplete { get; }

    /// <summary>Null while the stream can go on.</summary>
    MoveFailure? Failure { get; }

    /// <returns>The next piece; null: there is none now.</returns>
    byte[]? Take();

    /// <summary>The target has answered a piece. See <see cref="TargetAnswer.IsBusy"/>.</summary>
    void NoteTarget(bool isBusy)
    {
    }
}

/// <summary>The reason why an attempt cannot go on.</summary>
/// <param name="IsFinal">Another attempt would meet it too.</param>
internal sealed record MoveFailure(string Message, bool IsFinal);
