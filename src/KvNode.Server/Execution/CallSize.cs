using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>How large one command or one transaction is, before it runs. A socket loop serves many clients, and a log entry holds up all writes
/// behind it. So a node must tell an APPEND to a short string from one to a string of 500 MB, and must not look into the store for each of the
/// former. The router, the pacer and the room for replies all read this one answer, so they cannot disagree about a call.</summary>
/// <remarks>A size only decides where and when a call runs, never its result. It rests on one node's state at one moment, so a deferred write is sized
/// again. GET, SET and their like take a short cut, and mostly get no size at all.</remarks>
internal struct CallSize
{
    private bool _knowsReplyBytes;

    private CallSize(bool hasLongArguments, WorkBound bound, bool holdsLongValues)
    {
        HasLongArguments = hasLongArguments;
        Bound = bound;
        IsBounded = bound == WorkBound.Arguments || (bound == WorkBound.ShortValues && !holdsLongValues);
    }

    /// <summary>Even an estimate would hold up the loop, so the call needs a thread of its own for that.</summary>
    public bool HasLongArguments { get; }

    /// <inheritdoc cref="WorkBound"/>
    public WorkBound Bound { get; }

    /// <summary>With the values that the store holds, the arguments bound the work: there is nothing to estimate.</summary>
    public bool IsBounded { get; }

    /// <summary>In the unit of <see cref="CommandCost"/>; 0 until <see cref="EstimateOn"/>.</summary>
    public long Estimate { get; private set; }

    /// <summary>The stored bytes that a write may return; 0 until <see cref="ReplyBytesOn"/>.</summary>
    public long ReplyBytes { get; private set; }

    public static CallSize Of(CommandSpec spec, CommandArgs args, bool holdsLongValues)
    {
        var bound = spec switch
        {
            WriteCommand => CommandCost.BoundOf(spec, args),
            ReadCommand read => BoundInBatch(read, args),
            _ => WorkBound.Arguments,
        };
        return new CallSize(AreLong(args), bound, holdsLongValues);
    }

    public static CallSize OfTransaction(int arguments, int bytes, WorkBound bound, bool holdsLongValues) => new(AreLong(arguments, bytes), bound, holdsLongValues);

    /// <summary><see cref="HasLongArguments"/>, for a caller that needs nothing else.</summary>
    public static bool AreLong(CommandArgs args) => AreLong(args.Count, args.Raw.Length);

    /// <summary>Estimates the command that this is the size of, at the first call.</summary>
    public long EstimateOn(KeyspaceView view, CommandSpec spec, CommandArgs args)
    {
        if (Estimate == 0)
        {
            Estimate = CommandCost.EstimateAtOnce(spec, args, view);
        }

        return Estimate;
    }

    /// <summary>Estimates the reply of the write that this is the size of, at the first call.</summary>
    /// <param name="recent">May have the estimate of a pop already.</param>
    public long ReplyBytesOn(StoreReadView view, CommandSpec spec, CommandArgs args, RecentEstimate? recent = null)
    {
        if (!_knowsReplyBytes)
        {
            var mayRecur = recent is not null && ReplyEstimate.IsPop(spec) && args.Raw.Length <= Limits.ReadyPopBytesMax;
            ReplyBytes = mayRecur ? ReplyEstimate.OfRecurring(spec, args, view, recent!) : ReplyEstimate.Of(spec, args, view);
            _knowsReplyBytes = true;
        }

        return ReplyBytes;
    }

    private static bool AreLong(int arguments, int bytes) => arguments > CommandLimits.PromptArgumentsMax || bytes > CommandLimits.PromptBytesMax;

    /// <summary>A read on a view is interrupted if it turns out long, so only one that rides in a batch needs a bound. The work that its row names
    /// is judged before that.</summary>
    private static WorkBound BoundInBatch(ReadCommand read, CommandArgs args)
    {
        if (!CommandCost.ReadsValues(read, args) && !read.NeverRidesInBatch && read.ReplyWork is null)
        {
            return WorkBound.Arguments;
        }

        return read.Flags.HasFlag(CommandFlags.Fast) && read.Cost.Work is null ? WorkBound.ShortValues : WorkBound.None;
    }
}
