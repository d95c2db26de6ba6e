using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;

namespace KvNode.Server.Sessions;

/// <summary>Adds a write or a script of a pass to its lane, with its estimated cost.</summary>
internal static class PassWrites
{
    /// <summary>Adds a write whose arguments bound its work.</summary>
    public static Turn Write(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (!MayJoinBatch(ref pass, spec, args))
        {
            return pass.Defer(spec, args);
        }

        if (spec is WriteCommand { Budget.IsNever: true } && !(WriteCost.HasWatchers(pass.Services.Store) && pass.Session.Invoker.IsWatched(spec, args)))
        {
            // The short cut of SET needs no size.
            return Add(ref pass, args.Raw, cost: default);
        }

        return Add(ref pass, args.Raw, pass.Session.Invoker.CostOf(spec, args, pass.SizeOf(spec, args)));
    }

    // The bytes of a large write take a way of their own, on which it could pass the writes before it.
    private static bool MayJoinBatch(ref Pass pass, CommandSpec spec, CommandArgs args) =>
        !pass.Services.Proposer.ExpectsRefusal && (pass.Direct || (args.Raw.Length < CommandLimits.LargeCommandBytes && TryCountReply(ref pass, spec, args)));

    /// <returns>False: the client must take its replies first. Beyond its output buffer it would be cut off, and lose what it has popped.</returns>
    private static bool TryCountReply(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (spec.Cost.ReturnsString?.Invoke(args) == true)
        {
            // Any number of clients can ask for the same string again and again.
            pass.Sink.PoppedBytes += pass.ReplyBytesOf(spec, args);
            return pass.Sink.PoppedBytes <= Math.Min(Limits.ReservedReplyBytesMin, pass.Services.Options.OutputBufferBytesMax / 4);
        }

        if (!ReplyEstimate.IsPop(spec))
        {
            return true;
        }

        if (pass.Outstanding >= Limits.UncountedPopsMax)
        {
            pass.Sink.PoppedBytes += pass.ReplyBytesOf(spec, args);
        }

        return pass.Sink.PoppedBytes <= pass.Services.Options.OutputBufferBytesMax / 4;
    }

    private static Turn Add(ref Pass pass, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        pass.Owe(isWrite: true);
        var sink = pass.Sink;
        sink.LastReads = null;
        sink.WrittenBytes += raw.Length + Limits.StoredKeyBytes;
        if (raw.Length < CommandLimits.LargeCommandBytes)
        {
            pass.AddWrite(raw, cost);
            return Turn.Next;
        }

        pass.Settle();
        pass.EndAdding();
        pass.Services.Proposer.AddLargeWrite(sink, raw, cost);
        return pass.WaitFor(BackPressure.Wait);
    }

    /// <summary>A script that is known to read only needs no log entry.</summary>
    public static Turn RunScript(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var size = pass.SizeOf(spec, args);
        var scripts = pass.Services.Executor.State.Scripts;
        if (scripts.KnowsReaders && ScriptCommands.AsRead(spec, args, scripts, pass.Estimates()) is { } read)
        {
            var row = ReadRowOf(ref pass, spec);
            var isAnswered = !size.HasLongArguments && PassTrials.TryReadScript(ref pass, row, CommandReader.Parse(read));
            return isAnswered ? Turn.Next : pass.Defer(new PendingCommand(row, read, isSlow: size.HasLongArguments));
        }

        if (pass.Session.Gate.MustRunAlone(spec, args))
        {
            return pass.Defer(spec, args, isSlow: size.HasLongArguments);
        }

        if (!size.IsBounded)
        {
            return WriteWithinCost(ref pass, spec, args);
        }

        return NeedsReplyRoom(ref pass, spec, args) ? pass.Defer(spec, args, isSlow: true) : WriteLogForm(ref pass, spec, args);
    }

    private static bool NeedsReplyRoom(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        if (!pass.Services.Store.HoldsLongValues || (spec.RunsScript && pass.Services.ReplyRoom.Scripts.AreShort(args)))
        {
            return false;
        }

        return pass.ReplyBytesOf(spec, args) >= Limits.ReservedReplyBytesMin;
    }

    /// <summary>A write whose work its own length does not bound; one that costs very much waits by itself.</summary>
    public static Turn WriteWithinCost(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        ref var size = ref pass.SizeOf(spec, args);
        var isEstimateLong = size.HasLongArguments && (CommandCost.ReadsValues(spec, args) || spec.Cost.Work is not null);
        if (isEstimateLong || NeedsReplyRoom(ref pass, spec, args))
        {
            return pass.Defer(spec, args, isSlow: true);
        }

        var view = pass.Estimates();
        pass.FetchAhead(spec, args, view);
        var estimate = size.EstimateOn(view, spec, args);
        if (estimate > CommandLimits.PipelinedCostMax || (estimate > pass.Connection.PlainReplyBytesMax && ReplyEstimate.IsPop(spec) && !spec.RunsScript))
        {
            return pass.Defer(spec, args, isSlow: !spec.Cost.AppliesSlowly);
        }

        return spec.Wait is null || TryCountDelivery(ref pass, estimate) ? WriteLogForm(ref pass, spec, args) : pass.Defer(spec, args);
    }

    /// <summary>As <see cref="TryCountReply"/>, for XREADGROUP. Its estimate ends early for a long reply, and lacks the client's outstanding entries.</summary>
    private static bool TryCountDelivery(ref Pass pass, long estimate)
    {
        pass.Sink.PoppedBytes += estimate + pass.Sink.WrittenBytes;
        return estimate <= CommandLimits.PromptCostMax && pass.Sink.PoppedBytes <= pass.Services.Options.OutputBufferBytesMax / 4;
    }

    /// <summary>Adds a write that may stand in the log otherwise than the client sent it.</summary>
    private static Turn WriteLogForm(ref Pass pass, CommandSpec spec, CommandArgs args)
    {
        var form = pass.Client.LogFormOf(spec, args);
        var mayJoin = form is null ? MayJoinBatch(ref pass, spec, args) : form.Length < CommandLimits.LargeCommandBytes && !pass.Services.Proposer.ExpectsRefusal;
        if (!mayJoin)
        {
            return pass.Defer(spec, args);
        }

        return Add(ref pass, form ?? args.Raw, pass.Session.Invoker.CostOf(spec, args, pass.SizeOf(spec, args)));
    }

    public static CommandSpec ReadRowOf(ref Pass pass, CommandSpec write)
    {
        var isKnown = pass.Services.Table.TryFind(ReadForm.NameOf(write), out var read);
        Invariant.Check(isKnown, "a write that may only read has a row for that");
        return read!;
    }
}
