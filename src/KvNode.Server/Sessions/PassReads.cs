using System.Runtime.CompilerServices;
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
    public static Turn Read(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        if (command.Cost.Work is { } work && !(command.Cost.EndsIfLong && CanUseView(ref pass)))
        {
            if (command.RunsScript && PassTrials.TryReadScript(ref pass, command, args))
            {
                return Turn.Next;
            }

            if (command.RunsScript && PassTrials.LacksOnlyRound(ref pass, args))
            {
                return pass.Hold(args, RoundWait.Instance, command);
            }

            var estimate = new WorkEstimate(work, args);
            var outcome = ReadAttempt.Run(ref estimate, pass.Estimates(), pass.Reply, clock: null).Outcome;
            if (outcome == ReadOutcome.Cold)
            {
                return AwaitPages(ref pass, command, args);
            }

            if (outcome != ReadOutcome.Done || estimate.Cost > CommandLimits.PromptCostMax)
            {
                return pass.Defer(command, args, isSlow: true);
            }
        }

        if (command.CursorAt > 0 && CursorFetch.IsNeeded(pass.Services, args[command.CursorAt]))
        {
            return pass.Defer(command, args);
        }

        return pass.Direct ? ReadNow(ref pass, command, args) : EnqueueRead(ref pass, command, args);
    }

    /// <summary>The next read can run on the pass's view, now or after a round. That view does not wait for the disk, as a batch would.</summary>
    public static bool CanUseView(ref Pass pass)
    {
        if (!pass.Direct || pass.Client.Queued.IsOpen)
        {
            return false;
        }

        var reader = pass.Session.Reader;
        return pass.HasView || reader.CanReadLocally || (!pass.IsSupervised && reader.WaitsForRounds(mayRide: reader.MixesWrites));
    }

    public static Turn ReadNow(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        if (!pass.HasView && !pass.Session.Reader.CanReadLocally)
        {
            return AwaitLeader(ref pass, command, args);
        }

        var view = pass.View();
        pass.FetchAhead(command, args, view);
        var read = new PromptRead(pass.Services.Executor, command, args);
        switch (ReadAttempt.Run(ref read, view, pass.Reply, pass.Session.Reader).Outcome)
        {
            case ReadOutcome.Done:
                pass.Reads++;
                return Turn.Next;
            case ReadOutcome.Expired:
                return EnqueueExpired(ref pass, command, args, view);
            case ReadOutcome.Cold:
                return AwaitPages(ref pass, command, args);
            default:
                return pass.Defer(command, args, isSlow: true);
        }
    }

    private static Turn EnqueueExpired(ref Pass pass, ReadCommand command, CommandArgs args, StoreReadView view)
    {
        // A lookup has just found all its pages. A walk may go further when the expired keys are gone.
        pass.MayBeCold = !IsLookup(command) && view.HasColdPages;
        var turn = EnqueueRead(ref pass, command, args, isOld: true);
        pass.MayBeCold = false;
        return turn;
    }

    /// <summary>The read only looks up the keys that it names, as GET does, so it needs no quota.</summary>
    private static bool IsLookup(ReadCommand command) => command.HasShortCut && command.Flags.HasFlag(CommandFlags.Fast);

    /// <summary>The read has met a cold page. It runs again when that has come, or on a thread that may wait if it is likely to meet many more.</summary>
    private static Turn AwaitPages(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        var gate = pass.Session.ColdGate;
        var lacked = Pass.LackedPages;
        gate.NoteMiss();
        var isLong = lacked.Count == 0 || pass.Fetches == Limits.ColdReadFetchesMax || command.NeverRidesInBatch;
        if (isLong || pass.IsSupervised || !pass.Direct)
        {
            lacked.Clear();
            return pass.Defer(command, args, isSlow: true);
        }

        gate.Request(lacked, command, args, pass.Following, pass.Estimates());
        gate.Fetches = pass.Fetches + 1;
        return pass.Hold(args, FetchWait.Instance, command);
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

        // A walk that rides needs an estimate first, which costs almost as much as the walk.
        var prefersRound = !command.Flags.HasFlag(CommandFlags.Fast) && !session.Reader.MixesWrites;
        var mayRide = !prefersRound && !pass.MayBeCold && !command.NeverRidesInBatch;
        if (pass.IsSupervised || !session.Reader.WaitsForRounds(mayRide))
        {
            return EnqueueRead(ref pass, command, args);
        }

        return pass.Hold(args, RoundWait.Instance, command);
    }

    /// <param name="isOld">The state's clock is known to be behind a key that the command found.</param>
    public static Turn EnqueueRead(ref Pass pass, ReadCommand command, CommandArgs args, bool isOld = false)
    {
        if (pass.MayBeCold || !FitsInBatch(ref pass, command, args))
        {
            return pass.Defer(command, args, isSlow: true);
        }

        var needsClock = isOld || (pass.Services.Store.HoldsExpiring && DueReads.MayFind(command, args, pass.Estimates(), pass.Services.Engine.TimeMs));
        return TryAddRead(ref pass, args.Raw, needsClock) ? Turn.Next : pass.Defer(command, args);
    }

    /// <summary>The thread that would run the read applies everybody's writes: it has no time to copy long values.</summary>
    private static bool FitsInBatch(ref Pass pass, ReadCommand command, CommandArgs args)
    {
        if (IsLookup(command) && !pass.Services.Store.HoldsLongValues)
        {
            // The short cut of GET needs no size.
            return true;
        }

        ref var size = ref pass.SizeOf(command, args);
        return size.IsBounded || size.EstimateOn(pass.Estimates(), command, args) <= CommandLimits.PromptCostMax;
    }

    public static bool TryAddRead(ref Pass pass, ReadOnlySpan<byte> raw, bool needsClock)
    {
        if (needsClock && pass.Session.Reader.MovesClockAlone)
        {
            return false;
        }

        if (pass.Direct && pass.Services.Engine.IsCommitLate)
        {
            // A batch would wait behind the late writes of other clients. The barrier of a deferred read passes them.
            return false;
        }

        pass.Owe(isWrite: false);
        pass.Sink.LastReads = pass.Lane.AddRead(pass.Sink, raw, needsClock, pass.Sink.LastReads);
        return true;
    }

    /// <summary>The wait for the read barrier that all clients of a socket loop share: see <see cref="ReadRounds"/>.</summary>
    private sealed class RoundWait : IWait
    {
        public static readonly RoundWait Instance = new();

        public bool FollowsReplies => false;

        public bool EndsBarrier => false;

        public ValueTask WaitAsync(Session session) => session.Reader.WhenRoundEndsAsync();

        public Turn Resume(ref Pass pass, CommandArgs args)
        {
            var command = pass.Session.Held.Admitted!;
            if (pass.Session.Reader.Round is { Status: ProposalStatus.Committed })
            {
                pass.Connection.Login.ConfirmIfValid();
            }

            pass.Services.Proposer.Latency?.NoteIfSlow(command, args, pass.Sink, pass.Connection.Timer.Waits);
            return command.RunsScript ? ResumeScript(ref pass, command, args) : ReadNow(ref pass, command, args);
        }

        private static Turn ResumeScript(ref Pass pass, ReadCommand command, CommandArgs args)
        {
            if (pass.Session.Reader.Round is { Status: not ProposalStatus.Committed })
            {
                return AwaitLeader(ref pass, command, args);
            }

            return PassTrials.TryReadScript(ref pass, command, args) ? Turn.Next : pass.Defer(command, args, isSlow: true);
        }
    }

    /// <summary>The wait for the cold pages that a read has met.</summary>
    private sealed class FetchWait : IWait
    {
        public static readonly FetchWait Instance = new();

        public bool FollowsReplies => false;

        public bool EndsBarrier => false;

        public ValueTask WaitAsync(Session session) => session.ColdGate.FetchAsync();

        public Turn Resume(ref Pass pass, CommandArgs args)
        {
            pass.MayBeCold = true;
            pass.Fetches = pass.Session.ColdGate.Fetches;
            var turn = Read(ref pass, pass.Session.Held.Admitted!, args);
            pass.MayBeCold = false;
            pass.Fetches = 0;
            return turn;
        }
    }

    private readonly ref struct PromptRead(Executor executor, ReadCommand command, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public void Run(StoreReadView view, RespWriter reply)
        {
            if (IsLookup(command))
            {
                executor.Read(command, _args, view, reply);
            }
            else
            {
                RunWithinQuota(view, reply);
            }
        }

        private void RunWithinQuota(StoreReadView view, RespWriter reply)
        {
            using var quota = PromptQuota.Begin(view);
            executor.Read(command, _args, view, reply);
        }
    }

    /// <summary>The estimate of a read walks the store too, so it can meet a cold page as the read can.</summary>
    private ref struct WorkEstimate(CommandWork work, CommandArgs args) : IRead
    {
        private readonly CommandArgs _args = args;

        public long Cost { get; private set; }

        public void Run(StoreReadView view, RespWriter reply)
        {
            view.Cold = Pass.LackedPages;
            try
            {
                Cost = work(_args, view);
            }
            finally
            {
                view.Cold = null;
            }
        }
    }
}
