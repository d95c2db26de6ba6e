using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Runs a read of a pass: on the pass's view, after the read barrier of its loop, or in a batch behind its client's writes.</summary>
internal static class PassReads
{
    public static Turn Read(ref Pass pass, ReadCommand command, CommandArgs args) =>
        command.Cost.Work is { } work && IsLong(ref pass, work, args) ? pass.Defer(command, args, isSlow: true)
        : command.CursorAt > 0 && pass.Services.Executor.Cursors.IsElsewhere(args[command.CursorAt], out _) ? pass.Defer(command, args)
        : pass.Direct ? ReadNow(ref pass, command, args)
        : EnqueueRead(ref pass, command, args);

    private static bool IsLong(ref Pass pass, CommandWork work, CommandArgs args)
    {
        try
        {
            return work(args, pass.Estimates()) > CommandLimits.PromptCostMax;
        }
        catch (LongWalkException)
        {
            return true;
        }
    }

    public static Turn ReadNow(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        if (!pass.HasView && !pass.Session.Reader.CanReadLocally)
        {
            return AwaitLeader(ref pass, command, args);
        }

        var view = pass.View();
        pass.FetchAhead(args, view);
        var mark = pass.Reply.Length;
        try
        {
            if (command.IsPlain && command.Flags.HasFlag(CommandFlags.Fast))
            {
                pass.Services.Executor.Read(command, args, view, pass.Reply);
            }
            else
            {
                using var quota = PromptQuota.Begin(view);
                pass.Services.Executor.Read(command, args, view, pass.Reply);
            }

            if (!pass.Session.Reader.IsOld(view))
            {
                pass.Reads++;
                return Turn.Next;
            }

            pass.Reply.Truncate(mark);
            return EnqueueRead(ref pass, command, args, isOld: true);
        }
        catch (Exception e) when (e is ReplyTooLargeException or LongWalkException or ReadInterruptedException)
        {
            pass.Reply.Truncate(mark);
            return pass.Defer(command, args, isSlow: true);
        }
    }

    /// <summary>Goes on with the read that was held for a round.</summary>
    /// <param name="haveUsersChanged">Since the read was admitted.</param>
    public static Turn EndRound(ref Pass pass, ReadCommand command, CommandArgs args, bool haveUsersChanged)
    {
        var login = pass.Session.Connection.Login;
        if (haveUsersChanged && !pass.Services.Executor.Rights.Admits(login, command, args, pass.Reply))
        {
            return Turn.Next;
        }

        if (pass.Session.Reader.Round is { Status: ProposalStatus.Committed })
        {
            login.ConfirmIfValid();
        }

        pass.Services.Proposer.Latency?.NoteIfSlow(command, args, pass.Sink, pass.Session.Connection.Timer.Waits);
        return ReadNow(ref pass, command, args);
    }

    /// <summary>The read must wait until a leader has confirmed what is newest.</summary>
    private static Turn AwaitLeader(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        var session = pass.Session;
        if (session.Reader.Round is { } failure)
        {
            // All reads that have waited for the round get its error.
            pass.Services.Proposer.Failures.Answer(pass.Reply, failure, command, args);
            pass.Reads++;
            if (FailureReplies.SendsAway(failure))
            {
                session.Connection.HangUp();
                session.Connection.Stop();
            }

            return Turn.Next;
        }

        if (pass.IsSupervised || pass.MayBeCold || !session.Reader.WaitsForRounds(mayRide: !command.Routing.NeverRidesInBatch))
        {
            return EnqueueRead(ref pass, command, args);
        }

        session.Held.HoldForRound(command, args);
        return Turn.Round;
    }

    /// <param name="isOld">The state's clock is known to be behind a key that the command found.</param>
    public static Turn EnqueueRead(ref Pass pass, ReadCommand command, CommandArgs args, bool isOld = false)
    {
        if (pass.MayBeCold || IsTooLongAmongWrites(ref pass, command, args))
        {
            return pass.Defer(command, args, isSlow: true);
        }

        var needsClock = isOld || (pass.Services.Store.HoldsExpiring && DueReads.MayFind(command, args, pass.Estimates(), pass.Services.Engine.TimeMs));
        return TryAddRead(ref pass, args.Raw, needsClock) ? Turn.Next : pass.Defer(command, args);
    }

    /// <summary>The thread that would run it applies everybody's writes: it has no time to copy long values.</summary>
    private static bool IsTooLongAmongWrites(ref Pass pass, ReadCommand command, CommandArgs args) =>
        (pass.Services.Store.HoldsLongValues || !command.Flags.HasFlag(CommandFlags.Fast) || command.Cost.Work is not null)
        && (command.Routing.NeverRidesInBatch || command.Cost.ReplyWork is not null || CommandCost.ReadsValues(command, args))
        && CommandCost.EstimateAtOnce(command, args, pass.Estimates()) > CommandLimits.PromptCostMax;

    public static bool TryAddRead(ref Pass pass, ReadOnlySpan<byte> raw, bool needsClock)
    {
        if (needsClock && pass.Session.Reader.MovesClockAlone)
        {
            return false;
        }

        pass.Owe(isWrite: false);
        pass.Sink.LastReads = pass.Lane.AddRead(pass.Sink, raw, needsClock, pass.Sink.LastReads);
        return true;
    }
}
