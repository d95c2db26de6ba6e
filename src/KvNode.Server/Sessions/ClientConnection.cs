using System.Diagnostics;
using System.IO.Pipelines;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Commands.Users;
using KvNode.Protocol;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Execution;
using KvNode.Sockets;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvNode.Server.Sessions;

/// <summary>A client's input and output, the ways in which they end, and the waits that end with them.</summary>
internal sealed class ClientConnection : IDisposable
{
    [ThreadStatic]
    private static RespWriter? t_reply;

    private readonly SessionServices _services;
    private readonly CancellationTokenSource _gone = new();

    // Set when the client has ended its sending or is dismissed, too. It still gets replies, but nothing waits for it any more.
    private readonly CancellationTokenSource _ended;
    private volatile bool _stopping;
    private volatile bool _hasPausedWrite;
    private bool _isPublisherSentAway;
    private bool _isDismissed;
    private volatile bool _isDismissalUrgent;
    private long _finishesUntilMs = long.MaxValue;
    private Timer? _dismissalTimer;
    private long _endedAtMs = long.MaxValue;
    private long _promisedFileBytes;
    private SlowRead? _slowRead;

    // When this client last let others run.
    private long _turnBegan = Stopwatch.GetTimestamp();

    /// <param name="closed">Set by the transport when the client sends nothing more.</param>
    public ClientConnection(SessionServices services, IDuplexPipe transport, ClientInfo info, Action<string> abort, CancellationToken closed)
    {
        _services = services;
        _ended = CancellationTokenSource.CreateLinkedTokenSource(closed, _gone.Token);
        _ = _ended.Token.UnsafeRegister(_ => Volatile.Write(ref _endedAtMs, Environment.TickCount64), state: null);
        Input = transport.Input;
        Parser = new CommandReader(services.RespLimits);
        Output = new SessionOutput(transport.Output, services.Stats, services.Options.OutputBufferBytesMax, reason =>
        {
            abort(reason);
            Cancel(_gone);
        })
        {
            Settings = services.Options,
        };
        Replies = new ReplyQueue(Output);
        Timer = new RequestTimer(services.Stats);
        Info = info;
        Info.End = Stop;
        Info.SendPublisherAway = SendPublisherAway;
        Info.Ended = _ended.Token;
        Info.Load = new ConnectionLoad(() => new Traffic(Info.Commands, ParsedBytes, Output.TotalBytes));
    }

    public ClientInfo Info { get; }

    /// <summary>The <see cref="ClientState"/> sets it.</summary>
    public ClientLogin Login { get; set; } = new(User.Nobody);

    public PipeReader Input { get; }

    public CommandReader Parser { get; }

    public SessionOutput Output { get; }

    public ReplyQueue Replies { get; }

    public RequestTimer Timer { get; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Null: the connection is in memory.</summary>
    public PolledSocket? Socket { get; init; }

    /// <inheritdoc cref="Socket"/>
    public IBackloggedInput? Backlog { get; init; }

    public long BacklogBytes => Backlog?.Room?.Bytes ?? 0;

    /// <summary>Null: no front feeds the session.</summary>
    public SessionChannel? Channel { get; init; }

    /// <summary>The offset in the input at which the present command ends.</summary>
    public long ParsedBytes { get; set; }

    /// <summary>The front of another connection feeds it. The <see cref="Socket"/> is then that of its link or of its client, if there is one.</summary>
    public bool IsFurtherChannel => Channel is { IsOwn: false };

    /// <summary>Such a client gets every error: the status 503 sends it to another node.</summary>
    public bool IsOverHttp { get; init; }

    /// <summary>The next sweep of the clients starts it. A connection for one request ends before that, and saves four system calls.</summary>
    public KeepAlive? PendingKeepAlive { get; set; }

    /// <summary>Set when nobody takes the replies any more.</summary>
    public CancellationToken Gone => _gone.Token;

    /// <summary>The connection was stopped, dismissed or cut off.</summary>
    public bool IsEnding => _stopping || IsDismissed || Output.Closed;

    /// <summary>See <see cref="Dismiss"/>. Any thread.</summary>
    public bool IsDismissed => Volatile.Read(ref _isDismissed);

    /// <summary>The client is dismissed, and no further command of its pipeline may begin.</summary>
    public bool IsOverdue => IsDismissed && (_isDismissalUrgent || Environment.TickCount64 > Volatile.Read(ref _finishesUntilMs));

    /// <summary>The commands that have not begun get no reply. A front or an HTTP request counts on a reply to each command that it has handed over, so
    /// its session answers these.</summary>
    public bool DropsCommands => IsOverdue && Channel is null && !IsOverHttp;

    /// <summary>The client is dismissed, and this session goes on until the client's front has all replies and closes its channel.</summary>
    public bool FinishesForFront => IsOnlyDismissed && Channel is { IsOwn: true };

    /// <summary>The session has run all that it has received, and must read no more. A command that has arrived in part shows that a pipeline goes on.</summary>
    public bool EndsInput => IsEnding && !FinishesForFront && !(IsOnlyDismissed && !IsOverdue && Info.QueryBufferBytes > 0);

    /// <summary>The connection is about to end, because this node could not publish a message. Further messages get 0 at once.</summary>
    public bool IsPublisherSentAway => Volatile.Read(ref _isPublisherSentAway);

    /// <summary>The session ends, and the connection goes on at the process's next node.</summary>
    public bool IsCarried { get; set; }

    /// <summary>The error for a carried connection whose process ends, or null. Null: another node takes the connection.</summary>
    public Task<string?>? LastError { get; set; }

    /// <summary>Its part of the <see cref="ReplyRoom"/>. Any thread reads it.</summary>
    public long ReservedReplyBytes { get; private set; }

    /// <summary>The blocking command that waits; null: there is none. Any thread reads it.</summary>
    public Waiter? Waiter { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>The node has chosen the client's blocking command to take an element, and has no outcome yet. Any thread.</summary>
    public bool HasPopInFlight => HasReadyPops || (Waiter is { Spec: WriteCommand } waiter && !_services.Waiting.HasTakenNothing(waiter) && !waiter.IsOver);

    /// <summary>The session's <see cref="ReadyPops"/> have no outcome yet. Any thread.</summary>
    public bool HasReadyPops { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>A write waits in <see cref="WhenUnpausedAsync"/>. Any thread.</summary>
    public bool HasPausedWrite => _hasPausedWrite;

    /// <summary>The reply of a write whose estimate is higher is measured before the write is proposed. Over HTTP all long replies share their memory.</summary>
    public long PlainReplyBytesMax => Math.Max(Limits.ReservedReplyBytesMin, IsOverHttp ? 0 : _services.Options.OutputBufferBytesMax / Limits.ReplyMemoryShare);

    /// <summary>A single write may return more than the output buffer holds. Otherwise every member refuses such a write for its memory.</summary>
    public bool MayOutgrowOutput => _services.Node.WriteMemory.Bytes > _services.Options.OutputBufferBytesMax;

    public bool ClosesAfterReply { get; private set; }

    public bool IsTurnOver => Stopwatch.GetElapsedTime(_turnBegan).TotalMilliseconds > Limits.TurnMilliseconds;

    /// <summary>So much waits for the log that the next command must wait.</summary>
    public bool IsOverloaded => _services.Proposer.IsOverloaded(Parser.BufferedBytes);

    private bool IsOnlyDismissed => IsDismissed && !_stopping && !Output.Closed;

    public void Dispose()
    {
        Info.Load?.PassOn();
        ReleaseReplyRoom();
        _dismissalTimer?.Dispose();
        _slowRead?.Release();
        Channel?.Dispose();
        Parser.Dispose();
        _ended.Dispose();
        _gone.Dispose();
    }

    /// <returns>Stopwatch's time.</returns>
    public long BeginTurn() => _turnBegan = Stopwatch.GetTimestamp();

    public void EndTurn() => _turnBegan = 0;

    /// <summary>The writer for replies that this thread makes, and sends before anything is handed to the apply thread. All sessions on a thread
    /// share it, so the caller must not wait while it has replies.</summary>
    public RespWriter BeginThreadReply(int bytesMax, int itemsMax)
    {
        var reply = t_reply ??= new RespWriter();
        reply.Reset();
        reply.BytesMax = bytesMax;
        reply.ItemsMax = itemsMax;
        reply.Protocol = Info.Protocol;
        reply.Client = Info;
        return reply;
    }

    public void SendThreadReply()
    {
        if (t_reply is { } reply)
        {
            Replies.Answer(reply.Written);
            reply.Reset();
        }
    }

    /// <summary>A writer for a command that waits. A longer reply would cut the client off all the same, after it has cost its memory.</summary>
    public RespWriter NewReply() => new(Info.Protocol)
    {
        Client = Info,
        BytesMax = (int)Math.Min(ProtocolLimits.ReplyBytesMax, _services.Options.OutputBufferBytesMax),
    };

    /// <summary>Completes when nothing is outstanding and the client has taken every reply.</summary>
    public async ValueTask WhenDrainedAsync()
    {
        await Replies.WhenDrainedAsync();
        await Output.WhenFlushedAsync();
    }

    /// <summary>For a deferred write. The session releases the room when the client has taken the reply.</summary>
    /// <returns>False after the reply says that there is no room.</returns>
    public async ValueTask<bool> TryReserveReplyAsync(long bytes, RespWriter reply)
    {
        if (bytes < Limits.ReservedReplyBytesMin || ReservedReplyBytes > 0)
        {
            return true;
        }

        bytes = Math.Min(bytes, _services.Options.OutputBufferBytesMax);
        if (!await _services.ReplyRoom.TryReserveAsync(bytes, Gone))
        {
            return reply.Refuse(ReplyRoom.Refusal);
        }

        ReservedReplyBytes = bytes;
        return true;
    }

    /// <summary>For a deferred write: sees to a place for a reply beyond the output buffer. The session releases it with the <see cref="ReplyRoom"/>.</summary>
    /// <param name="isWhole">The session takes the reply itself, so that cannot wait in a file.</param>
    /// <param name="code">The start of the error.</param>
    /// <returns>False after the reply says that the write must not run, because its reply would be lost.</returns>
    public bool TryPlaceReply(long bytes, bool isWhole, string code, RespWriter reply)
    {
        var bytesMax = _services.Options.OutputBufferBytesMax;
        if (bytes <= bytesMax || _promisedFileBytes > 0)
        {
            return true;
        }

        var mayUseFile = !isWhole && !IsOverHttp;
        if (mayUseFile && _services.Proposer.ReplyDisk?.TryPromise(bytes) != false)
        {
            _promisedFileBytes = bytes;
            return true;
        }

        var reason = (mayUseFile, IsOverHttp) switch
        {
            (true, _) => "the disk has no room for it",
            (_, true) => "an answer over HTTP must fit into it",
            _ => "this reply must fit into it",
        };
        RespError.Say(
            reply,
            $"{code} the reply of about {bytes} bytes is longer than --client-output-buffer ({bytesMax}), and {reason}, so nothing was changed; "
            + "take the data in smaller steps, or raise that limit");
        return false;
    }

    public void ReleaseReplyRoom()
    {
        if (_promisedFileBytes > 0)
        {
            _services.Proposer.ReplyDisk?.EndPromise(_promisedFileBytes);
            _promisedFileBytes = 0;
        }

        if (ReservedReplyBytes > 0)
        {
            _services.ReplyRoom.Release(ReservedReplyBytes);
            ReservedReplyBytes = 0;
        }
    }

    /// <summary>Completes when no CLIENT PAUSE holds a write that has passed its checks. No other write of the client is in flight meanwhile. Any thread.</summary>
    public async Task WhenUnpausedAsync(CancellationToken gone)
    {
        while (_services.Node.Pause.Holds(writes: true))
        {
            _hasPausedWrite = true;
            try
            {
                _ = await _services.Node.Pause.WaitAsync(writes: true, gone);
            }
            finally
            {
                _hasPausedWrite = false;
            }
        }
    }

    /// <summary>Waits for what may take long. A client that sends nothing more gets its replies, but most such clients have gone: a long wait
    /// or walk would only keep others waiting.</summary>
    /// <exception cref="OperationCanceledException">Nobody takes the reply any more, as far as this node can tell.</exception>
    public async ValueTask<T> WithPatienceAsync<T>(Func<CancellationToken, ValueTask<T>> wait)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(_gone.Token);
        using var ended = _ended.Token.UnsafeRegister(
            static patience => ((CancellationTokenSource)patience!).CancelAfter(Limits.EndedClientMilliseconds), patience);
        return await wait(patience.Token);
    }

    /// <param name="isSlow">The work gets a thread of the <see cref="SlowCommandPool"/>. Otherwise it runs at once.</param>
    /// <inheritdoc cref="WithPatienceAsync"/>
    public ValueTask<T> RunAsync<T>(bool isSlow, Func<T> work, SlowQueue queue = SlowQueue.Other) =>
        isSlow ? WithPatienceAsync(gone => _services.SlowCommandPool.RunAsync(queue, work, gone)) : new(work());

    /// <summary>Runs a <see cref="SlowRead"/>. The session calls <see cref="EndReadAsync"/> after its command.</summary>
    /// <param name="reply">It loses what an interrupted run has added.</param>
    /// <inheritdoc cref="WithPatienceAsync"/>
    public ValueTask<T> ReadAsync<T>(Func<T> read, RespWriter? reply, SlowQueue first = SlowQueue.Short)
    {
        var slowRead = _slowRead ??= new SlowRead(_services.SlowCommandPool, this);
        return WithPatienceAsync(gone => slowRead.RunAsync(first, read, reply, gone));
    }

    /// <summary>Gives the memory of the last slow read to others, once the client has taken its reply.</summary>
    public async ValueTask EndReadAsync()
    {
        if (_slowRead is { HoldsMemory: true })
        {
            await Output.WhenFlushedAsync().AsTask().WaitAsync(Limits.UnsentReadPatience, Gone)
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.SuppressThrowing);
            _slowRead.Release();
        }
    }

    /// <summary>For a slow read. A client that has only half-closed its connection has not left.</summary>
    public bool HasLeft()
    {
        var sinceEndedMs = Environment.TickCount64 - Volatile.Read(ref _endedAtMs);
        if (sinceEndedMs <= Limits.EndedReadMilliseconds)
        {
            return false;
        }

        return _stopping || IsDismissed || Socket is null || IsFurtherChannel || sinceEndedMs > Limits.HalfClosedReadMillisecondsMax || Socket.ProbeForClose();
    }

    public void CloseAfterReply() => ClosesAfterReply = true;

    /// <summary>Ends the session after the replies that are due. Any thread.</summary>
    public void Stop()
    {
        _stopping = true;
        Input.CancelPendingRead();
        Cancel(_gone);
    }

    /// <summary>Answers the commands that the client has sent so far, and then closes. Any thread; the caller may hold a lock.</summary>
    /// <remarks>Libraries such as ioredis send each unanswered command again on their next connection. So an INCR would count twice if the node closed
    /// between its commit and its reply. Others, such as go-redis, repeat a whole pipeline that lacks a reply, so the present one is finished.
    /// A blocked command that has taken nothing ends without a reply, and can safely be sent again.</remarks>
    /// <param name="isUrgent">No further command begins. Only those in flight get their replies.</param>
    public void Dismiss(string reason, bool isUrgent = false)
    {
        if (isUrgent)
        {
            _isDismissalUrgent = true;
        }

        if (Interlocked.Exchange(ref _isDismissed, true))
        {
            return;
        }

        Volatile.Write(ref _finishesUntilMs, Environment.TickCount64 + (long)_services.Options.HandOverWait.TotalMilliseconds);
        Log.ClientClosed(Logger, Info.RemoteAddress, reason);
        var patience = _services.Options.HandOverWait + TimeSpan.FromSeconds(Limits.DismissalSeconds);
        _dismissalTimer = new Timer(NodeWork.Guard(_ => CutOff("its last replies take too long")), state: null, patience, Timeout.InfiniteTimeSpan);
        Cancel(_ended);
        NodeWork.Queue(static input => input.CancelPendingRead(), Input);
    }

    /// <summary>Ends the connection at once, and drops the replies in flight. This is for a client that does not read, takes too much memory, or cannot
    /// get its next reply. Any other one gets <see cref="Dismiss"/>. Any thread.</summary>
    public void CutOff(string reason) => Output.Abort(reason);

    /// <inheritdoc cref="ReplyReceiver.HangUp"/>
    public void HangUp()
    {
        if (_services.Options.HangsUp && !IsOverHttp && !IsFurtherChannel)
        {
            CutOff("this node cannot execute its command now");
        }
    }

    /// <summary>Ends the connection if the client should try another node after this failure.</summary>
    public void SendAwayAfter(ProposalOutcome outcome, CommandSpec? spec = null)
    {
        if (!FailureReplies.SendsAway(outcome, spec))
        {
            return;
        }

        CloseAfterReply();
        if (!HasPopInFlight)
        {
            HangUp();
        }
    }

    // Many programs end when a message on its way is lost with its connection. The client's later messages may each wait for a leader for seconds, and
    // a stopped session would not read those that come meanwhile. So the session goes on until it owes no reply.
    private void SendPublisherAway()
    {
        if (!Interlocked.Exchange(ref _isPublisherSentAway, true))
        {
            _ = StopWhenAnsweredAsync();
        }
    }

    private async Task StopWhenAnsweredAsync()
    {
        await Replies.WhenDrainedAsync().WaitAsync(TimeSpan.FromSeconds(Limits.PublisherDrainSeconds))
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing);
        Stop();
    }

    // Any thread. It does not run the code that waits: the caller may hold a lock.
    private static void Cancel(CancellationTokenSource source)
    {
        try
        {
            _ = source.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // It ended by itself meanwhile.
        }
    }
}
