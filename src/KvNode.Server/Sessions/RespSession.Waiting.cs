using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

// A command that finds nothing may wait for its keys: see WaitingClients. The connection's next commands wait unread.
internal sealed partial class RespSession
{
    // Beyond, a timer cannot count: 49 days.
    private const long WaitMillisecondsMax = uint.MaxValue - 1;

    // The memory of the command that waits.
    private long _waitingBytes;
    private volatile Waiter? _waiter;

    /// <summary>Ends the command that waits, because there is no leader. Any thread.</summary>
    public void AbandonWait()
    {
        if (_waiter is { } waiter)
        {
            using var failure = new RespWriter();
            OutcomeError.ClusterDown(failure, reason: null);
            _services.Waiting.End(waiter, failure.Written.ToArray());
        }
    }

    /// <returns>False when the command does not wait.</returns>
    private async ValueTask<bool> TryWaitAsync(CommandSpec spec, byte[] raw)
    {
        if (spec.Wait is not { } rule || OpenWaiter(spec, rule, raw, out var milliseconds) is not { } waiter)
        {
            return false;
        }

        byte[]? reply = null;
        if (spec is ReadCommand read)
        {
            var level = ReadLevel;
            reply = await PassBarrierAsync(level, spec, raw);
            if (reply is null && FindsMuch(read, raw))
            {
                return false;
            }

            waiter.IsFresh = level != ReadLevel.Local;
            reply ??= await ReadFirstAsync(read, raw, waiter);
        }

        _replies.Expect(1);
        reply ??= await WaitAsync(waiter, milliseconds, raw);

        // A worker looks for another node when its connection ends. Many workers would end by the error.
        var isSentAway = OutcomeError.IsUnavailable(reply);
        _closeAfterReply |= isSentAway || (_ended.IsCancellationRequested && WaitingClients.IsNothing(reply));
        _replies.Deliver(isSentAway && !IsOverHttp ? [] : reply, 1);
        return true;
    }

    /// <summary>There is so much for a read that it need not wait. A thread that serves other clients must not make such a reply.</summary>
    private bool FindsMuch(ReadCommand read, byte[] raw)
    {
        using var view = OpenView();
        return read.Work?.Invoke(CommandReader.Parse(raw), view) > Limits.PromptCostMax;
    }

    /// <summary>Runs a read before it waits. The same view gives its meaning to <c>$</c>.</summary>
    /// <returns>Null when it has found nothing.</returns>
    private async ValueTask<byte[]?> ReadFirstAsync(ReadCommand read, byte[] raw, Waiter waiter)
    {
        using var reply = NewReply();
        var words = waiter.Args;
        await ReadPresentAsync(Poll, reply, isPart: true, isLong: false);
        waiter.IsBlocked = WaitingClients.IsNothing(reply.Written);
        return waiter.IsBlocked ? null : reply.Written.ToArray();

        void Poll(StoreReadView view)
        {
            Read(read, raw, view, reply);
            waiter.Args = waiter.Rule.Fix?.Invoke(words, view) ?? words;
        }
    }

    private async Task<byte[]> WaitAsync(Waiter waiter, long milliseconds, byte[] raw)
    {
        waiter.IsFresh |= _services.Engine.CanReadLocally(ReadLevel.Linearizable);
        var isFresh = waiter.IsFresh;
        _services.Waiting.Add(waiter, Database);
        Volatile.Write(ref _waitingBytes, (2L * raw.Length) + ((long)waiter.Keys.Length * Limits.WaitedKeyBytes));
        _waiter = waiter;
        using var wait = new ClientWait(Info);
        using var ended = wait.Ended.UnsafeRegister(_ => _services.Waiting.End(waiter, Unanswered(wait.IsError)), state: null);
        EndForbiddenWait();
        var hasLooked = isFresh || waiter.Reply.IsCompleted ? Task.FromResult(true) : TryLookAgainAsync(waiter, raw);
        using var time = milliseconds is 0 or > WaitMillisecondsMax ? null
            : new Timer(_ => _ = TimeOutAsync(waiter, hasLooked), state: null, milliseconds, Timeout.Infinite);
        var reply = await waiter.Reply;
        _waiter = null;
        Volatile.Write(ref _waitingBytes, 0);
        return reply;
    }

    /// <summary>"Nothing came" is a read: the node says so only when it knows all writes from before the command. While it has a leader, it also
    /// applies those that were acknowledged during the wait.</summary>
    private async Task TimeOutAsync(Waiter waiter, Task<bool> hasLooked)
    {
        if (await hasLooked)
        {
            await _services.Engine.CatchUpAsync(ReadLevel);
            _services.Waiting.LookAgain(waiter);
            _services.Waiting.End(waiter, Unanswered(isError: false));
        }
    }

    private Waiter? OpenWaiter(CommandSpec spec, WaitRule rule, byte[] raw, out long milliseconds)
    {
        var args = CommandReader.Parse(raw);
        if (!rule.TryReadTime(args, out milliseconds))
        {
            return null;
        }

        var (first, count) = (0, 0);
        foreach (var at in new KeyPositions(spec, args))
        {
            first = count++ == 0 ? at : first;
            if (spec.FurtherAccess != KeyAccess.None)
            {
                // The target of BLMOVE is only written.
                break;
            }
        }

        // One that is as long as a large write has thousands of keys.
        if (count == 0 || raw.Length >= Limits.LargeCommandBytes)
        {
            return null;
        }

        var waiter = new Waiter(spec, rule, CommandReader.Parse(raw).CopyFrom(0), first, count);
        waiter.Sink = new WaitingReply(this, waiter);
        return waiter;
    }

    /// <summary>Writes that another node acknowledged before the command came may not be here yet.</summary>
    /// <returns>False when the node cannot get them. The wait ends then.</returns>
    private async Task<bool> TryLookAgainAsync(Waiter waiter, byte[] raw)
    {
        if (await PassBarrierAsync(ReadLevel.Linearizable, waiter.Spec, raw) is { } failure)
        {
            _services.Waiting.End(waiter, failure);
            return false;
        }

        _services.Waiting.LookAgain(waiter);
        return true;
    }

    /// <returns>The reply to the command when the node cannot get the acknowledged writes; null when it has them.</returns>
    private async ValueTask<byte[]?> PassBarrierAsync(ReadLevel level, CommandSpec spec, byte[] raw)
    {
        if (await _services.Engine.ReadBarrierAsync(level) is not { Ok: false } barrier)
        {
            return null;
        }

        using var failure = NewReply();
        _services.Proposer.Failures.Answer(failure, barrier.Outcome, spec, CommandReader.Parse(raw));
        SendAwayAfter(barrier.Outcome);
        return failure.Written.ToArray();
    }

    private byte[] Unanswered(bool isError)
    {
        using var reply = new RespWriter(Protocol);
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

    /// <summary>The replies to the command of a client that waits, each time that it runs.</summary>
    private sealed class WaitingReply(RespSession session, Waiter waiter) : InnerReply(session)
    {
        private readonly RespSession _session = session;

        protected override void Take(ReadOnlySpan<byte> replies, int operations) => _session._services.Waiting.Take(waiter, replies.ToArray());
    }
}
