using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Adds a write or a script of a pass to the batch, with its estimated cost. One that has no room now is deferred.</summary>
internal static class PassWrites
{
    public static Turn Write(ref Pass pass, CommandSpec spec, CommandArgs args, in WriteCost cost)
    {
        // The bytes of a large one take a way of their own, on which it could pass the writes before it.
        if (pass.Services.Proposer.ExpectsRefusal || (args.Raw.Length >= CommandLimits.LargeCommandBytes && !pass.Direct)
            || (ReplyRoom.IsPop(spec) && !TryCountPop(ref pass, spec, args)))
        {
            return pass.Defer(spec, args);
        }

        return Add(ref pass, spec, args.Raw, cost);
    }

    /// <returns>False: the client must take its replies first. Beyond its output buffer it would be cut off, and lose what it has popped.</returns>
    private static bool TryCountPop(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (pass.Outstanding >= Limits.UncountedPopsMax)
        {
            pass.Sink.PoppedBytes += ReplyRoom.Estimate(spec, args, pass.Estimates());
        }

        return pass.Sink.PoppedBytes <= pass.Services.Options.OutputBufferBytesMax / 4;
    }

    private static Turn Add(ref Pass pass, CommandSpec spec, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        pass.Owe(isWrite: true);
        var sink = pass.Sink;
        sink.LastReads = null;
        sink.WrittenBytes += raw.Length + Limits.StoredKeyBytes;
        sink.LongestWriteBytes = Math.Max(sink.LongestWriteBytes, raw.Length);
        sink.AddedBytes += !cost.IsLong && (spec.Group.Values == GroupValues.Collections || spec.Cost.GrownLength is not null) ? raw.Length : 0;
        if (raw.Length < CommandLimits.LargeCommandBytes)
        {
            pass.Lane.AddWrite(sink, raw, cost);
            return Turn.Next;
        }

        pass.Settle();
        pass.EndAdding();
        pass.Services.Proposer.AddLargeWrite(sink, raw, cost);
        return Turn.Full;
    }

    /// <summary>A script that is known to read only needs no log entry.</summary>
    public static Turn RunScript(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var scripts = pass.Services.Executor.State.Scripts;
        if (scripts.KnowsReaders && ScriptCommands.AsRead(spec, args, scripts, pass.Estimates()) is { } read)
        {
            pass.Pending = new PendingCommand(ReadRowOf(ref pass, spec), read, isSlow: CommandCost.IsLong(args));
            return Turn.Deferred;
        }

        if (pass.Session.Gate.MustRunAlone(spec, args))
        {
            return pass.Defer(spec, args, isSlow: CommandCost.IsLong(args));
        }

        if (pass.Outstanding >= Limits.UntriedScriptsMax && !CommandCost.IsLong(args) && ScriptCosts.TryBeginTrial(spec, args, pass.Estimates()))
        {
            return pass.Defer(spec, args);
        }

        if (!CommandCost.IsPlain(spec, args, pass.Services.Store.HoldsLongValues))
        {
            return WriteWithinCost(ref pass, spec, args);
        }

        var cost = BehindPending(ref pass, WriteCost.Of(spec.Cost.Work is null ? 0 : ScriptCosts.Estimate(args), isLong: true), spec, args);
        return HasRoomFor(ref pass, cost) ? WriteLogForm(ref pass, spec, args, cost) : pass.Defer(spec, args);
    }

    /// <summary>A write whose work its own length does not bound; one that costs too much for now waits by itself.</summary>
    public static Turn WriteWithinCost(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if ((CommandCost.ReadsValues(spec, args) || spec.Cost.Work is not null) && CommandCost.IsLong(args))
        {
            return pass.Defer(spec, args, isSlow: true);
        }

        var view = pass.Estimates();
        if (pass.Services.Store.HoldsLongValues && ReplyRoom.Estimate(spec, args, view) >= Limits.ReservedReplyBytesMin)
        {
            return pass.Defer(spec, args, isSlow: true);
        }

        // The copied value may be one that the same pipeline has just written.
        var estimate = CommandCost.EstimateAtOnce(spec, args, view, pass.Session.Gate.Level) + (spec.Cost.CopiesValue ? pass.Sink.LongestWriteBytes : 0);
        var cost = BehindPending(ref pass, WriteCost.Of(spec, estimate, CommandCost.OfUntouched(spec, args, view)), spec, args)
            .WithCopies(CommandCost.CopiesKeys(spec) ? 1 : 0, pass.Sink.AddedBytes);
        return HasRoomFor(ref pass, cost) ? WriteLogForm(ref pass, spec, args, cost)
            : pass.Defer(spec, args, isSlow: cost.Work > CommandLimits.CostInFlightMax && !spec.Cost.AppliesSlowly);
    }

    private static WriteCost BehindPending(ref Pass pass, in WriteCost cost, CommandSpec spec, CommandArgs args) =>
        cost.Behind(pass.Services.Proposer.Pending.SizeFor(spec, args, pass.PendingVersion), spec);

    public static bool HasRoomFor(ref Pass pass, in WriteCost cost) => pass.Services.Proposer.InFlight.HasRoomFor(cost.Work);

    /// <summary>Adds a write that may stand in the log otherwise than the client sent it.</summary>
    private static Turn WriteLogForm(ref Pass pass, CommandSpec spec, CommandArgs args, in WriteCost cost)
    {
        if (pass.Client.LogFormOf(spec, args) is not { } raw)
        {
            return Write(ref pass, spec, args, cost);
        }

        return raw.Length >= CommandLimits.LargeCommandBytes || pass.Services.Proposer.ExpectsRefusal ? pass.Defer(spec, args) : Add(ref pass, spec, raw, cost);
    }

    public static CommandSpec ReadRowOf(ref Pass pass, CommandSpec write)
    {
        var isKnown = pass.Services.Table.TryFind(ReadForm.NameOf(write), out var read);
        Invariant.Check(isKnown, "a write that may only read has a row for that");
        return read!;
    }
}
