using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>A client's command that finds nothing, and waits for its keys: see <see cref="WaitingClients"/>. Its next commands wait unread.</summary>
internal sealed class BlockedClient(SessionServices services, ClientConnection connection, ClientState client, Reader reader, Invoker invoker)
{
    // Beyond, a timer cannot count: 49 days.
    private const long WaitMillisecondsMax = uint.MaxValue - 1;

    private long _heldBytes;

    /// <summary>The memory of the command that waits. Any thread.</summary>
    public long HeldBytes => Volatile.Read(ref _heldBytes);

    /// <summary>Ends the command that waits, because there is no leader. Any thread.</summary>
    public void Abandon()
    {
        if (connection.Waiter is { } waiter)
        {
            using var failure = new RespWriter();
            OutcomeError.ClusterDown(failure, reason: null);
            services.Waiting.End(waiter, failure.Written.ToArray());
        }
    }

    /// <summary>Ends the connection after the outcome of its pop, if one is in flight. Any thread.</summary>
    public bool TryCloseAfterPop()
    {
        if (!connection.HasPopInFlight)
        {
            return false;
        }

        connection.CloseAfterReply();
        Abandon();
        return true;
    }

    /// <summary>Gives the command that waits back to its front, which sends it to another member. Any thread.</summary>
    public void HandBack()
    {
        if (connection.Waiter is { } waiter)
        {
            services.Waiting.End(waiter, RunOrder.Again.ToArray());
        }
    }

    /// <summary>Sends an <see cref="IdleMark"/> if a write waits. Any thread.</summary>
    /// <param name="mark">Of an entry that was applied before this call.</param>
    public void TellIfIdle(byte[] mark)
    {
        if (connection.Waiter is { Spec: WriteCommand } waiter && services.Waiting.HasTakenNothing(waiter))
        {
            client.Push(mark);
        }
    }

    /// <returns>False when the command does not wait: it has not run.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<bool> TryRunAsync(PendingCommand command, WaitRule rule)
    {
        if (!rule.TryReadTime(command.Args, out var milliseconds) || OpenWaiter(command, rule) is not { } waiter)
        {
            return false;
        }

        byte[]? reply = null;
        var hasRun = false;
        if (command.Spec is ReadCommand)
        {
            var level = reader.Level;
            reply = await PassBarrierAsync(level, command);
            if (reply is null && FindsMuch(command))
            {
                return false;
            }

            waiter.IsFresh = level != ReadLevel.Local;
            waiter.TryRead = raw => TryReadWoken(waiter, raw);
            hasRun = reply is null;
            reply ??= await ReadFirstAsync(command, waiter);
            connection.Timer.EndReads(reply is null ? 0 : 1);
        }

        connection.Replies.Expect(1);
        if (reply is null || !hasRun)
        {
            var began = Stopwatch.GetTimestamp();
            reply ??= await WaitAsync(command, waiter, milliseconds);
            if (rule.LastRead is { } lastRead && BlockedReplies.IsNothing(reply) && !connection.IsEnding && !client.Info.Ended.IsCancellationRequested)
            {
                reply = waiter.Refusal!() ?? await ReadLastAsync((ReadCommand)command.Spec, CommandArgs.Encode(lastRead(waiter.Args)));
            }

            Count(command.Spec, reply, hasRun);
            connection.Timer.LeaveOut(Stopwatch.GetElapsedTime(began));
        }

        // A worker looks for another node when its connection ends. Many workers would end by the error, or by a timeout that they have not set.
        var isSentAway = OutcomeError.IsUnavailable(reply) || (connection.IsEnding && BlockedReplies.IsNothing(reply));
        if (isSentAway || (client.Info.Ended.IsCancellationRequested && BlockedReplies.IsNothing(reply)))
        {
            connection.CloseAfterReply();
        }

        connection.Replies.Deliver(isSentAway && !connection.IsOverHttp ? [] : reply, 1);
        return true;
    }

    /// <summary>The command counts as one call, however often it has run while it waited.</summary>
    /// <param name="hasRun">It has run before it waited, and is counted.</param>
    public void Count(CommandSpec command, ReadOnlySpan<byte> reply, bool hasRun)
    {
        // A refusal of the user is counted where it is made, and a repeat at the member that answers it.
        if (!reply.StartsWith("-NOPERM "u8) && !RunOrder.Again.SequenceEqual(reply))
        {
            _ = command.Stats.Calls.Add(hasRun ? 0 : 1);
            invoker.CountIfError(command, reply);
        }
    }

    private Waiter? OpenWaiter(PendingCommand command, WaitRule rule)
    {
        var (first, count) = (0, 0);
        foreach (var at in new KeyPositions(command.Spec, command.Args))
        {
            first = count++ == 0 ? at : first;
            if (command.Spec.KeyRules.FurtherAccess != KeyAccess.None)
            {
                // The target of BLMOVE is only written.
                break;
            }
        }

        // One that is as long as a large write has thousands of keys.
        if (count == 0 || command.Raw.Length >= CommandLimits.LargeCommandBytes)
        {
            return null;
        }

        var waiter = new Waiter(command.Spec, rule, command.Args.CopyFrom(0), first, count)
        {
            HasMissed = command.HasMissed,
            Input = connection.Backlog,
            Connection = connection,
            Loop = connection.Socket?.Loop,
        };
        waiter.Sink = new WaitingReply(services, connection, reader, waiter) { Login = connection.Login, Kind = OriginKind.Blocked };
        waiter.Refusal = () => EndIfClientLeft(waiter) ?? (client.Login.IsUnrestricted ? null : RefusalOf(command));
        return waiter;
    }

    /// <summary>The news of a close passes two threads, and a later push of another client may be faster.</summary>
    /// <returns>Null: the command may take its element.</returns>
    private byte[]? EndIfClientLeft(Waiter waiter)
    {
        if (waiter is not { HasMissed: true, Spec: WriteCommand } || connection.Backlog?.HasClientEnded() != true)
        {
            return null;
        }

        var nothing = Unanswered(isError: false);
        connection.CloseAfterReply();
        services.Waiting.End(waiter, nothing);
        return nothing;
    }

    private byte[]? RefusalOf(PendingCommand command)
    {
        var denial = client.Check(command.Spec, command.Args, out var at);
        if (denial == Denial.None)
        {
            return null;
        }

        using var reply = new RespWriter { Client = client.Info };
        _ = Interlocked.Increment(ref command.Spec.Stats.Rejected);
        client.Refuse(denial, command.Spec, command.Args, at, reply);
        return reply.Written.ToArray();
    }

    /// <summary>There is so much for a read that it need not wait. A thread that serves other clients must not make such a reply.</summary>
    private bool FindsMuch(PendingCommand command)
    {
        using var view = reader.OpenView();
        return CommandCost.EstimateWork(command.Spec, command.Args, view) > CommandLimits.PromptCostMax;
    }

    /// <summary>Runs a read before it waits. The same view gives its meaning to <c>$</c>.</summary>
    /// <returns>Null when it has found nothing.</returns>
    private async ValueTask<byte[]?> ReadFirstAsync(PendingCommand command, Waiter waiter)
    {
        using var reply = connection.NewReply();
        _ = await reader.ReadAsync(view => invoker.Read(command.Spec, command.Args, view, reply), Fix, reply, isSlow: false);
        waiter.IsBlocked = BlockedReplies.IsNothing(reply.Written);
        if (waiter is { IsBlocked: true, Rule.Fix: not null } && client.Channel is not null)
        {
            client.Push(FixedRead.Encode(waiter.Args));
        }

        return waiter.IsBlocked ? null : reply.Written.ToArray();

        void Fix(StoreReadView view) => waiter.Args = waiter.Rule.Fix?.Invoke(waiter.Args, view) ?? waiter.Args;
    }

    /// <summary>Runs the <see cref="WaitRule.LastRead"/> of a wait that has ended without an answer.</summary>
    private async ValueTask<byte[]> ReadLastAsync(ReadCommand command, byte[] raw)
    {
        using var reply = connection.NewReply();
        _ = await reader.ReadAsync(view => services.Executor.Read(command, CommandReader.Parse(raw), view, reply), accept: null, reply, isSlow: false);
        return reply.Written.ToArray();
    }

    /// <summary>The read has passed its barrier before it waited, so each later state is new enough.</summary>
    /// <returns>False: a batch must redirect it, check its rights, move the clock, or cut off its client.</returns>
    private bool TryReadWoken(Waiter waiter, byte[] raw)
    {
        var began = Stopwatch.GetTimestamp();
        using var reply = new RespWriter(client.Protocol) { BytesMax = (int)Math.Min(services.Proposer.ReplyBytesMax, services.Options.OutputBufferBytesMax) };
        using (var view = reader.OpenView())
        {
            if (services.Engine.Redirects || connection.Login.UsersRevision != services.Executor.State.Users.Revision)
            {
                return false;
            }

            var read = new WokenRead(services.Executor, (ReadCommand)waiter.Spec, raw);
            if (ReadAttempt.Run(ref read, view, reply, reader).Outcome != ReadOutcome.Done)
            {
                return false;
            }
        }

        services.Stats.Reads.Add(new RequestSplit(TimeSpan.Zero, TimeSpan.Zero, TimeSpan.Zero, Stopwatch.GetElapsedTime(began)), 1);
        waiter.Sink.Deliver(reply.Written, operations: 1, isPart: false);
        return true;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<byte[]> WaitAsync(PendingCommand command, Waiter waiter, long milliseconds)
    {
        waiter.IsFresh |= services.Engine.CanReadLocally(ReadLevel.Linearizable);
        var isFresh = waiter.IsFresh;
        services.Waiting.Add(waiter, client.Info.Database);
        using var delayed = MayDelayBarrier(waiter) ? services.PopBarriers.Add(waiter.Loop!) : null;
        var delayedLook = delayed is null ? null : TryLookAfterAsync(delayed, command, waiter);
        Volatile.Write(ref _heldBytes, (2L * command.Raw.Length) + ((long)waiter.Keys.Length * Limits.WaitedKeyBytes));
        connection.Waiter = waiter;

        // The first look at its keys may be pending on another thread. Until then it is served as a new command, so it must not show as blocked.
        using var wait = new ClientWait(client.Info, () => !waiter.HasMissed, services.Stats.BlockedClientsShown);
        using var ended = wait.Ended.UnsafeRegister(_ => _ = InterruptAsync(waiter, wait.IsError, delayedLook), state: null);
        client.EndForbiddenWait();
        var hasLooked = delayedLook ?? (isFresh || waiter.IsOver ? Task.FromResult(true) : TryLookAgainAsync(command, waiter));
        using var time = milliseconds is 0 or > WaitMillisecondsMax ? null
            : new WaitTimer(milliseconds, () => _ = TimeOutAsync(waiter, hasLooked, delayed));
        var reply = await waiter.Reply;
        connection.Waiter = null;
        connection.Backlog?.NoteBlocked(false);
        Volatile.Write(ref _heldBytes, 0);

        if (delayed is not null && !waiter.IsFresh && BlockedReplies.IsNothing(reply))
        {
            // The connection has ended before the barrier. A client that has closed only its own half could still read the null.
            connection.CloseAfterReply();
            reply = [];
        }

        // The commands behind a wait see the writes from before its end. A pop has its place in the log behind these.
        reader.Shared.Expire();
        if (command.Spec is WriteCommand && BlockedReplies.IsFound(reply))
        {
            reader.Shared.NotePassed(reader.Shared.Epoch);
        }

        return reply;
    }

    /// <summary>See <see cref="PopBarriers"/>. A node that redirects or cannot reach a leader asks at once, because the barrier brings the client its error.</summary>
    private bool MayDelayBarrier(Waiter waiter) => waiter is { Spec: WriteCommand, Rule.TriesFirst: false, Loop: not null, IsFresh: false, IsOver: false }
        && !connection.IsOverHttp && !reader.NeedsNoBarrier(ReadLevel.Linearizable) && !services.Engine.Redirects && services.Engine.CanMoveClock;

    /// <summary>Ends the wait for CLIENT UNBLOCK, or because the client is gone.</summary>
    /// <param name="delayedLook">Null: the barrier was not delayed.</param>
    private async Task InterruptAsync(Waiter waiter, bool isError, Task<bool>? delayedLook)
    {
        // The null of CLIENT UNBLOCK says that nothing came, as that of a timeout does. That command waits for the delayed barriers itself,
        // unless another member has forwarded it, or this pop has arrived meanwhile.
        if (!isError && delayedLook is not null && !client.Info.Ended.IsCancellationRequested)
        {
            services.PopBarriers.BeginAll();
            await ((Task)delayedLook).WaitAsync(client.Info.Ended).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
            if (delayedLook is { IsCompletedSuccessfully: true, Result: false })
            {
                return;
            }
        }

        services.Waiting.End(waiter, Unanswered(isError));
    }

    /// <summary>"Nothing came" is a read: the node says so only when it knows all writes from before the command. While it has a leader, it also
    /// applies those that were acknowledged during the wait.</summary>
    private async Task TimeOutAsync(Waiter waiter, Task<bool> hasLooked, PopBarriers.Barrier? delayed)
    {
        // A barrier that begins now covers the whole wait.
        var beginsNow = delayed?.TryBegin() == true;
        if (!await hasLooked)
        {
            return;
        }

        if (!beginsNow)
        {
            await services.Engine.CatchUpAsync(reader.Level);
            services.Waiting.LookAgain(waiter);
        }

        services.Waiting.End(waiter, Unanswered(isError: false));
    }

    /// <summary>As <see cref="TryLookAgainAsync"/>, on a socket loop. It never completes if the wait ends before the barrier begins.</summary>
    private async Task<bool> TryLookAfterAsync(PopBarriers.Barrier delayed, PendingCommand command, Waiter waiter)
    {
        var outcome = await delayed.Task;
        if (waiter.IsOver)
        {
            // The client has its reply, so a failure must not close its connection.
            return false;
        }

        using var failure = new RespWriter(client.Protocol);
        if (!reader.MayRunAfter(outcome, command, failure))
        {
            services.Waiting.End(waiter, failure.Written.ToArray());
            return false;
        }

        connection.Login.ConfirmIfValid();
        services.Waiting.LookAgain(waiter);
        return true;
    }

    /// <summary>Writes that another node acknowledged before the command came may not be here yet.</summary>
    /// <returns>False when the node cannot get them. The wait ends then.</returns>
    private async Task<bool> TryLookAgainAsync(PendingCommand command, Waiter waiter)
    {
        if (await PassBarrierAsync(ReadLevel.Linearizable, command) is { } failure)
        {
            services.Waiting.End(waiter, failure);
            return false;
        }

        services.Waiting.LookAgain(waiter);
        return true;
    }

    /// <returns>The reply to the command when the node cannot get the acknowledged writes; null when it has them.</returns>
    private async ValueTask<byte[]?> PassBarrierAsync(ReadLevel level, PendingCommand command)
    {
        using var failure = new RespWriter(client.Protocol);
        return await reader.TryPassBarrierAsync(level, command, failure) ? null : failure.Written.ToArray();
    }

    private byte[] Unanswered(bool isError)
    {
        using var reply = new RespWriter(client.Protocol);
        if (isError)
        {
            reply.Error(RespError.Unblocked);
        }
        else
        {
            reply.NullArray();
        }

        return reply.Written.ToArray();
    }

    private readonly struct WokenRead(Executor executor, ReadCommand command, byte[] raw) : IRead
    {
        public void Run(StoreReadView view, RespWriter reply) => executor.Read(command, CommandReader.Parse(raw), view, reply);
    }
}
