using System.Text;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

internal sealed partial class RespSession
{
    // A read that meets a cold page within a pass runs again on a thread that may wait. So nobody fetches these pages.
    [ThreadStatic]
    private static ColdPages? t_unwanted;

    /// <summary>
    /// One pass over the received bytes: runs reads and local commands at once, and from the first write on adds to the
    /// proposer's batch, whose lock it then holds until the pass ends.
    /// </summary>
    private ref partial struct Pass(RespSession session, RespWriter reply)
    {
        private const int TimedCommands = 16;

        private readonly RespSession _session = session;
        private readonly SessionServices _services = session._services;
        private readonly RespWriter _reply = reply;
        private StoreReadView? _view;

        // The store's state when the pass began to add: good enough for estimates, too old for answers.
        private StoreReadView? _estimates;
        private bool _adding;

        // The present command may need pages that are not in memory.
        private bool _mayBeCold;
        private long _beganMs;
        private int _commands;

        // Replies that the apply thread will make, before those in _reply, and that the queue does not know of yet.
        private int _owed;

        public Turn Run()
        {
            _reply.Reset();
            _reply.BytesMax = Limits.PromptBytesMax;
            _reply.ItemsMax = Limits.PromptItemsMax;
            _reply.Protocol = _session.Protocol;
            _reply.Client = _session.Info;
            _beganMs = Environment.TickCount64;
            _session.Info.LastActiveMs = _beganMs;
            var isSupervised = _session.BeginSupervision();
            if (isSupervised && RunHeld() is not Turn.Next and var held)
            {
                return held;
            }

            _session._longestWrite = _session.Outstanding == 0 ? 0 : _session._longestWrite;
            var isCold = _services.Store.HasColdPages;
            if (_session._coldGate is { IsHolding: true } gate && DispatchIfWarm(gate.Release(), isSupervised) is not Turn.Next and var waited)
            {
                return waited;
            }

            while (true)
            {
                if (IsOver)
                {
                    return Turn.Pause;
                }

                if (_session.Outstanding + _owed > Limits.OutstandingOperationsMax || _session.IsOverloaded
                    || _session._replies.KeptBytes > Limits.ReplyChunkBytes)
                {
                    return Turn.Full;
                }

                var status = _session._reader.TryRead(ref _session._received, out var args);
                if (status == ReadStatus.NeedMore)
                {
                    return Turn.NeedMore;
                }

                _commands++;
                var turn = status != ReadStatus.Command ? Refuse(status)
                    : isCold ? DispatchIfWarm(args, isSupervised)
                    : isSupervised ? DispatchSupervised(args) : Dispatch(args);
                if (turn == Turn.Next && _reply.Length > Limits.ReplyChunkBytes)
                {
                    turn = SendChunk();
                }

                if (turn != Turn.Next)
                {
                    return turn;
                }
            }
        }

        /// <summary>Sends what was answered here and lets go of everything the pass held.</summary>
        public void End()
        {
            _view?.Dispose();
            _view = null;
            _estimates?.Dispose();
            _estimates = null;
            Settle();
            if (_adding)
            {
                EndAdding();
            }

            _session.RememberReads();
            if (_commands > 0)
            {
                Interlocked.Add(ref _services.Stats.CommandsProcessed, _commands);
                _session.Info.Commands += _commands;
                _services.Executor.EndStretch(Environment.TickCount64 - _beganMs);
            }
        }

        // Looking at the clock for every command would cost as much as a fast command.
        private readonly bool IsOver => _commands % TimedCommands == TimedCommands - 1 && _session.IsTurnOver;

        private readonly bool Direct => !_adding && _session.Outstanding == 0;

        private Turn DispatchIfWarm(CommandArgs args, bool isSupervised)
        {
            var warmth = _session.IsLoggedIn && _services.Table.TryFindForClients(args, out var spec) && MayNeedPages(spec, args)
                && (_session._user.IsUnrestricted || _session._user.Rights.Check(spec, args, out _) == Denial.None)
                ? (_session._coldGate ??= new ColdGate(_services)).Poll(spec, args, _session._received.FirstSpan, Estimates())
                : Warmth.Warm;
            if (warmth == Warmth.Cold)
            {
                return Turn.Cold;
            }

            _mayBeCold = warmth == Warmth.Unknown;
            var turn = isSupervised ? DispatchSupervised(args) : Dispatch(args);
            _mayBeCold = false;
            return turn;
        }

        // A long command gets a thread of its own anyway. The estimate of a blind write looks at the old value if that may be long.
        private readonly bool MayNeedPages(CommandSpec spec, CommandArgs args) =>
            (spec.HasKeys || spec is ReadCommand) && spec.ArityFits(args.Count) && !CommandCost.IsLong(args)
            && (spec.IsBlind?.Invoke(args) != true || (_services.Store.HoldsLongValues && CommandCost.ReadsValues(spec, args)));

        private Turn Dispatch(CommandArgs args)
        {
            var replyAt = _reply.Length;
            var spec = _session.Admit(args, _reply);
            if (spec is null)
            {
                if (_session._mustCatchUp)
                {
                    return Turn.Full;
                }

                if (IsHttp(args[0]))
                {
                    // A web page can make a browser send a request here, its body full of commands. As Redis does, the
                    // connection ends before the body is read.
                    _session.CutOff("an HTTP request");
                    return Turn.Close;
                }

                RefuseTransaction(args[0], replyAt);
                return Turn.Next;
            }

            _session.Info.LastCommand = spec.DisplayName;
            if (spec.IsPlain && args.Count <= CommandCost.FewArguments && args.Raw.Length <= Limits.PromptBytesMax
                && !_session._transaction.IsOpen)
            {
                if (spec is ReadCommand plain)
                {
                    return Direct ? ReadNow(plain, args) : EnqueueRead(plain, args);
                }

                if (!_services.Store.HoldsLongValues)
                {
                    return Write(args, isLong: false);
                }
            }

            return RunByKind(spec, args);
        }

        private Turn RunByKind(CommandSpec spec, CommandArgs args)
        {
            if (spec.LeavesDatabase is { } leaves && _services.Node.IsClusterMode && leaves(args))
            {
                RespError.NotInClusterMode(_reply, spec.Name);
                _session._transaction.Refuse();
                return Turn.Next;
            }

            switch (spec)
            {
                case TransactionCommand step:
                    return RunStep(step, args);
                case var _ when _session._transaction.IsOpen && spec is not LocalCommand { IsNeverQueued: true }:
                    return Enqueue(spec, args);
                case WriteCommand when _session.MustWaitForSubscribers(spec):
                    return Defer(args);
                case WriteCommand { TargetWordFrom: > 0 } when ReadForm.Of(spec, args) is { } read:
                    return RunAsRead(read);
                case WriteCommand { IsReadOnly: { } reads } when reads(args):
                    return RunAsRead(ReadForm.Rename(spec, args));
                case WriteCommand when CommandCost.IsPlain(spec, args, _services.Store.HoldsLongValues):
                    return spec.AppliesSlowly ? RunScript(spec, args) : Write(args, isLong: false);
                case WriteCommand { Wait: not null }:
                    return Defer(args);
                case WriteCommand:
                    return spec.AppliesSlowly ? RunScript(spec, args) : WriteWithinCost(spec, args);
                case ReadCommand or LocalCommand
                    when CommandCost.IsLong(args) || spec.Flags.HasFlag(CommandFlags.Slow) || _session.EndsManySubscriptions(spec):
                    return Defer(args, isLong: true);
                case ReadCommand { Work: not null, Wait: { } rule } when rule.TryReadTime(args, out _):
                    return Defer(args);
                case ReadCommand { Work: { } work } when IsLong(work, args):
                    return Defer(args, isLong: true);
                case ReadCommand { CursorAt: > 0 and var at } when _services.Executor.Cursors.IsElsewhere(args[at], out _):
                    return Defer(args);
                case ReadCommand read:
                    return Direct ? ReadNow(read, args) : EnqueueRead(read, args);
                case LocalCommand { IsAfterWrites: false, CatchesUp: null } local when Direct || local.IsIndependent:
                    return RunLocal(local, args);
                default:
                    return Defer(args);
            }
        }

        private bool IsLong(CommandWork work, CommandArgs args)
        {
            try
            {
                return work(args, Estimates()) > Limits.PromptCostMax;
            }
            catch (LongWalkException)
            {
                return true;
            }
        }

        private static bool IsHttp(ReadOnlySpan<byte> name) =>
            Ascii.EqualsIgnoreCase(name, "POST"u8) || Ascii.EqualsIgnoreCase(name, "Host:"u8);

        // The bytes of a large one take a way of their own, on which it could pass the writes before it.
        private Turn Write(CommandArgs args, bool isLong, long cost = 0) =>
            _services.Proposer.ExpectsRefusal || (args.Raw.Length >= Limits.LargeCommandBytes && !Direct) ? Defer(args) : Add(args, isLong, cost);

        private Turn Add(CommandArgs args, bool isLong, long cost)
        {
            Owe();
            _session._longestWrite = Math.Max(_session._longestWrite, args.Raw.Length);
            if (args.Raw.Length < Limits.LargeCommandBytes)
            {
                _services.Proposer.AddWrite(_session, args.Raw, isLong, cost);
                return Turn.Next;
            }

            Settle();
            EndAdding();
            _services.Proposer.AddLargeWrite(_session, args.Raw, isLong, cost);
            return Turn.Full;
        }

        private Turn RunAsRead(byte[] raw)
        {
            var args = CommandReader.Parse(raw);
            var isKnown = _services.Table.TryFindRow(args, out var read);
            Invariant.Check(isKnown, "a command that may store its result has a form that only reads");
            return RunByKind(read!, args);
        }

        /// <summary>A script that is known to read only needs no log entry.</summary>
        private Turn RunScript(CommandSpec spec, CommandArgs args)
        {
            var scripts = _services.Executor.State.Scripts;
            if (scripts.KnowsReaders && ScriptCommands.AsRead(spec, args, scripts, Estimates()) is { } read)
            {
                _session._deferred = read;
                _session._isDeferredLong = CommandCost.IsLong(args);
                return Turn.Deferred;
            }

            if (!CommandCost.IsPlain(spec, args, _services.Store.HoldsLongValues))
            {
                return WriteWithinCost(spec, args);
            }

            var cost = spec.Work is null ? 0 : ScriptCosts.Estimate(args);
            return cost <= Limits.CostInFlightMax && _services.Proposer.HasRoomForCost ? WriteLogForm(spec, args, cost) : Defer(args);
        }

        /// <summary>From here on the apply thread may answer what was added.</summary>
        private void EndAdding()
        {
            _adding = false;
            _services.Proposer.EndTurn();
        }

        /// <summary>A write whose work its own length does not bound; one that costs too much for now waits by itself.</summary>
        private Turn WriteWithinCost(CommandSpec spec, CommandArgs args)
        {
            if ((CommandCost.ReadsValues(spec, args) || spec.Work is not null) && CommandCost.IsLong(args))
            {
                return Defer(args, isLong: true);
            }

            // The copied value may be one that the same pipeline has just written.
            var cost = CommandCost.EstimateAtOnce(spec, args, Estimates()) + (spec.CopiesValue ? _session._longestWrite : 0);
            return cost <= Limits.CostInFlightMax && _services.Proposer.HasRoomForCost
                ? WriteLogForm(spec, args, cost)
                : Defer(args, isLong: cost > Limits.CostInFlightMax && !spec.AppliesSlowly);
        }

        private StoreReadView Estimates()
        {
            if (_estimates is null)
            {
                // By the state's own clock: it tells which keys are due.
                _estimates = _services.Store.OpenView();
                _estimates.DeletedItemsMax = Limits.PromptItemsMax;
            }

            _estimates.Database = _session.Database;
            return _estimates;
        }

        /// <summary>The apply thread answers the next command, which is about to be added to the proposer's batch.</summary>
        private void Owe()
        {
            if (_reply.Length > 0)
            {
                Settle();
            }

            _owed++;
            if (!_adding)
            {
                _view?.Dispose();
                _view = null;
                _services.Proposer.BeginTurn();
                _adding = true;
            }
        }

        /// <summary>Tells the queue what is owed, and gives it what was answered here after that.</summary>
        private void Settle()
        {
            if (_owed > 0)
            {
                _session._replies.Expect(_owed);
                _owed = 0;
            }

            _session._replies.Answer(_reply.Written);
            _reply.Reset();
        }

        /// <param name="isOld">The state's clock is known to be behind a key that the command found.</param>
        private Turn EnqueueRead(ReadCommand command, CommandArgs args, bool isOld = false)
        {
            if (_mayBeCold || IsTooLongAmongWrites(command, args))
            {
                return Defer(args, isLong: true);
            }

            var needsClock = isOld || (_services.Store.HoldsExpiring && DueReads.MayFind(command, args, Estimates(), _services.Engine.TimeMs));
            if (needsClock && _session.MovesClockAlone)
            {
                return Defer(args);
            }

            Owe();
            _services.Proposer.AddRead(_session, args.Raw, needsClock);
            return Turn.Next;
        }

        /// <summary>The thread that would run it applies everybody's writes: it has no time to copy long values.</summary>
        private bool IsTooLongAmongWrites(ReadCommand command, CommandArgs args) =>
            (_services.Store.HoldsLongValues || !command.Flags.HasFlag(CommandFlags.Fast) || command.Work is not null)
            && CommandCost.ReadsValues(command, args)
            && CommandCost.EstimateAtOnce(command, args, Estimates()) > Limits.PromptCostMax;

        /// <summary>A key that was found in the view has expired since.</summary>
        private readonly bool IsOld(StoreReadView view) =>
            view.EarliestExpiryMs != long.MaxValue && view.EarliestExpiryMs <= _services.Engine.TimeMs;

        private Turn ReadNow(ReadCommand command, CommandArgs args)
        {
            if (_view is null)
            {
                if (!_services.Engine.CanReadLocally(_session.ReadLevel))
                {
                    // It waits its turn until a leader has confirmed what is newest.
                    return EnqueueRead(command, args);
                }

                _view = OpenPromptView();
            }

            var mark = _reply.Length;
            try
            {
                _view.Database = _session.Database;
                _services.Executor.Read(command, args, _view, _reply);
                if (!IsOld(_view))
                {
                    return Turn.Next;
                }

                _reply.Truncate(mark);
                return EnqueueRead(command, args, isOld: true);
            }
            catch (Exception e) when (e is ReplyTooLargeException or LongWalkException)
            {
                _reply.Truncate(mark);
                return Defer(args, isLong: true);
            }
        }

        private readonly StoreReadView OpenPromptView()
        {
            var view = _session.OpenView();
            view.DeletedItemsMax = Limits.PromptItemsMax;
            (view.Cold = t_unwanted ??= new ColdPages()).Clear();
            return view;
        }

        private Turn RunLocal(LocalCommand command, CommandArgs args)
        {
            var mark = _reply.Length;
            try
            {
                _session.RunLocal(command, args, _reply);
            }
            catch (ReplyTooLargeException)
            {
                _reply.Truncate(mark);
                return Defer(args, isLong: true);
            }

            return _session._closeAfterReply ? Turn.Close
                : _session.IsTurnOver ? Turn.Pause
                : Turn.Next;
        }

        // Sends replies of every kind, errors too: a few bytes can ask for thousands, and one pass may read a megabyte
        // of them.
        private Turn SendChunk()
        {
            Settle();
            return _session._output.Behind ? Turn.Full
                : _session._output.Closed ? Turn.Close
                : Turn.Next;
        }

        // The command's bytes are copied: the buffer they lie in is gone by the time it runs.
        private readonly Turn Defer(CommandArgs args, bool isLong = false)
        {
            _session._deferred = args.Raw.ToArray();
            _session._isDeferredLong = isLong;
            return Turn.Deferred;
        }

        private readonly Turn Refuse(ReadStatus status)
        {
            _session._transaction.Refuse();
            return _session.AnswerRefusal(status, _reply);
        }
    }
}
