using System.Buffers;
using System.Diagnostics;
using System.IO.Pipelines;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>
/// One client: reads commands, sends them on their way, and sees that replies leave in the order the commands came.
/// </summary>
/// <remarks>
/// With nothing outstanding, commands run here, at once. After a write has been handed to the proposer, operations are
/// outstanding: further writes and reads join the proposer's open batch, and the apply thread answers them. Commands that depend
/// on nothing before them run here all the same; the rest waits until nothing is outstanding. The <see cref="ReplyQueue"/> keeps
/// all replies in order.
/// </remarks>
internal sealed partial class RespSession : IClientControl, IReplySink, ISubscriber, IDisposable
{
    /// <summary>The longest wait before a session looks again whether it may add more.</summary>
    private const int OverloadPauseMillisecondsMax = 16;

    [ThreadStatic]
    private static RespWriter? t_reply;

    private readonly SessionServices _services;
    private readonly PipeReader _input;
    private readonly SessionOutput _output;
    private readonly CommandReader _reader;
    private ReadOnlySequence<byte> _received;

    private readonly ReplyQueue _replies;

    // A command that waits for the outstanding operations, or that takes long, as raw RESP.
    private byte[]? _deferred;
    private bool _isDeferredLong;

    // Made when the session first meets a store with cold pages.
    private ColdGate? _coldGate;

    // Of the writes that are outstanding, and maybe of some before them.
    private int _longestWrite;
    private volatile bool _stopping;
    private bool _closeAfterReply;
    private Func<IHandedConnection, Task>? _nextOwner;
    private bool _isReadOnly;
    private int _secondsBehind;
    private long _servedAtMs = long.MinValue;
    private long _sendsSeen;

    // When this session last let others run.
    private long _turnBegan = Stopwatch.GetTimestamp();

    // Set when nobody takes the replies any more.
    private readonly CancellationTokenSource _gone = new();

    // Set when the client has ended its sending, too. It still gets replies, but nothing waits for it any more.
    private readonly CancellationTokenSource _ended;

    /// <param name="closed">Set by the transport when the client sends nothing more.</param>
    public RespSession(
        SessionServices services, IDuplexPipe transport, ClientInfo info, Action<string> abort, CancellationToken closed)
    {
        _ended = CancellationTokenSource.CreateLinkedTokenSource(closed, _gone.Token);
        _services = services;
        _input = transport.Input;
        _output = new SessionOutput(transport.Output, services.Stats, services.Options.OutputBufferBytesMax, reason =>
        {
            abort(reason);
            Leave();
        });
        _replies = new ReplyQueue(_output);
        _reader = new CommandReader(services.RespLimits);
        _transaction = new QueuedTransaction(services.RespLimits.CommandBytesMax);
        Info = info;
        Info.End = Stop;
        Info.Ended = _ended.Token;
        _user = Newcomer();
        _reader.IsOfStranger = !IsLoggedIn;
    }

    /// <summary>The result of one pass over the received bytes.</summary>
    private enum Turn
    {
        /// <summary>Go on with the next command.</summary>
        Next,

        /// <summary>Everything received has been dealt with.</summary>
        NeedMore,

        /// <summary>The deferred command is to be run when nothing is outstanding.</summary>
        Deferred,

        /// <summary>Too much is outstanding: no further command is read before it is answered.</summary>
        Full,

        /// <summary>The next command waits in the <see cref="ColdGate"/> for its pages.</summary>
        Cold,

        /// <summary>The pass has taken long enough: others get their turn.</summary>
        Pause,

        /// <summary>The connection is to be closed once the replies are out.</summary>
        Close,
    }

    public ClientInfo Info { get; }

    /// <summary>2 or 3. Changes only while nothing is outstanding.</summary>
    public int Protocol => Info.Protocol;

    public int Database => Info.Database;

    /// <summary>Operations handed over and not answered yet.</summary>
    public long Outstanding => _replies.Outstanding;

    /// <summary>Nothing more reaches the client.</summary>
    public bool IsCutOff => _output.Closed;

    /// <summary>Bytes answered and not yet taken by the socket.</summary>
    public long UnsentBytes => _output.UnsentBytes;

    /// <summary>Memory that the client has the node hold: a command that is not whole or waits, a transaction, replies, subscriptions, names.
    /// Any thread; about.</summary>
    public long HeldBytes => _reader.HeldBytes + _transaction.HeldBytes + _output.UnsentBytes + (Info.Subscriptions?.Bytes ?? 0) + Volatile.Read(ref _waitingBytes)
        + (sizeof(char) * ((long)Info.Name.Length + Info.LibraryName.Length + Info.LibraryVersion.Length));

    /// <summary>True while a reply of unbounded size is being streamed: it pins a view of the store.</summary>
    public bool Streaming { get; private set; }

    // Replies made by this thread, sent before anything is handed to the apply thread. One buffer for all sessions that
    // run on a thread: a turn never waits, so two turns never share it.
    private static RespWriter Reply => t_reply ??= new RespWriter();

    /// <summary>The client's connection; null where .NET polls the sockets.</summary>
    public PolledSocket? Socket { get; init; }

    /// <summary>Such a client gets every error: the status 503 sends it to another node.</summary>
    public bool IsOverHttp { get; init; }

    // The network brings late what a client sent while this node was away. The client has given up, and may have written a newer value
    // through another node. A connection may have waited for a moment until it was accepted.
    private bool IsTooLate => Socket is { HasPeerEnded: true }
        && _services.Engine.SinceAway.TotalMilliseconds < Environment.TickCount64 - Info.ConnectedAtMs + Limits.AcceptMilliseconds;

    // Proxies of a Redis Cluster send READONLY to masters too, where Redis ignores it. They take a leader that is cut off for the master
    // until they learn of the next one.
    private ReadLevel ReadLevel =>
        _isReadOnly && !(_services.Node.IsClusterMode && _services.Engine.IsLastLeader) ? ReadLevel.Local : _services.Options.ReadLevel;

    private bool IsTurnOver => Stopwatch.GetElapsedTime(_turnBegan).TotalMilliseconds > Limits.TurnMilliseconds;

    private bool IsOverloaded => _services.Proposer.IsOverloaded(_reader.BufferedBytes);

    /// <summary>Serves the client until it goes away, is cut off or the node stops.</summary>
    public async Task RunAsync()
    {
        try
        {
            await ServeAsync();
        }
        finally
        {
            EndMonitor();
            Info.EndTracking();
            _output.Complete();
            if (Info.Subscriptions is { } subscriptions)
            {
                // There may be many.
                _ = ThreadPool.UnsafeQueueUserWorkItem(static subscriptions => subscriptions.Clear(), subscriptions, preferLocal: false);
            }
        }
    }

    /// <summary>Gives buffers back; after <see cref="RunAsync"/> has ended.</summary>
    public void Dispose()
    {
        _reader.Dispose();
        _transaction.Dispose();
        _ended.Dispose();
        _gone.Dispose();
    }

    /// <summary>Ends the session after the replies that are due. Any thread.</summary>
    public void Stop()
    {
        _stopping = true;
        _input.CancelPendingRead();
        Leave();
    }

    // Any thread. It does not run the code that waits: the caller may hold a lock.
    private void Leave()
    {
        try
        {
            _ = _gone.CancelAsync();
        }
        catch (ObjectDisposedException)
        {
            // It ended by itself meanwhile.
        }
    }

    /// <summary>Ends the connection at once: the client has gone past a limit. Any thread.</summary>
    public void CutOff(string reason) => _output.Abort(reason);

    public void HangUp()
    {
        if (_services.Options.HangsUp && !IsOverHttp)
        {
            CutOff("this node cannot execute its command now");
        }
    }

    /// <summary>Counts replies that a batch keeps for this session. Apply thread.</summary>
    public bool Hold(int bytes) => _output.Hold(bytes);

    /// <summary>Replies that were kept. Apply thread.</summary>
    public void Release(ReadOnlySpan<byte> replies)
    {
        _output.Release(replies.Length);
        _replies.Stream(replies);
    }

    /// <summary>Replies to outstanding operations. Apply thread.</summary>
    public void Deliver(ReadOnlySpan<byte> replies, int operations, bool isPart)
    {
        _replies.Deliver(replies, operations, isPart);
        if (Info.Tracking is { HasOwn: true } tracking)
        {
            tracking.SendOwn();
        }
    }

    /// <summary>Replies of this session's own are kept behind outstanding operations: further ones are delivered by themselves.</summary>
    public bool HasKept => _replies.KeptBytes > 0;

    /// <inheritdoc/>
    public bool MayRepeat(int reads) => Outstanding == reads && !HasOwnClock;

    public void SetProtocol(int version) => Info.Protocol = version;

    public Subscriptions Subscriptions => Info.Subscriptions ??= new Subscriptions(_services.Node.Channels, this);

    public bool IsSubscriber => Info.Subscriptions is { Total: > 0 };

    /// <summary>Cuts off a subscriber that has been far behind each time for so long. Once a second.</summary>
    public void CheckSubscriber()
    {
        _secondsBehind = IsSubscriber && UnsentBytes > Limits.SubscriberLagBytesMax ? _secondsBehind + 1 : 0;
        if (_secondsBehind == Limits.SubscriberLagSeconds)
        {
            Interlocked.Increment(ref _services.Stats.ClientsClosedByLimit);
            CutOff("the subscriber has been slow for too long");
        }
    }

    /// <summary>For how long the client has neither said nor taken anything, nor waited for the node. Once a second.</summary>
    public long IdleMs(long nowMs)
    {
        var sends = Socket?.ResumedSends ?? 0;
        if (Outstanding > 0 || Streaming || (_held ?? _deferred) is not null || _coldGate is { IsHolding: true } || sends != _sendsSeen
            || IsSubscriber || Info.IsMonitor || _nextOwner is not null)
        {
            (_servedAtMs, _sendsSeen) = (nowMs, sends);
        }

        return nowMs - Math.Max(_servedAtMs, Info.LastActiveMs);
    }

    public void Push(ReadOnlySpan<Delivery> deliveries) => _replies.Push(deliveries, Protocol);

    public void SelectDatabase(int database) => Info.Database = database;

    public void SetReadOnly(bool readOnly) => _isReadOnly = readOnly;

    public void CloseAfterReply() => _closeAfterReply = true;

    public void HandOver(Func<IHandedConnection, Task> serve) => (_nextOwner, _closeAfterReply) = (serve, true);

    private async Task ServeAsync()
    {
        var carried = 0L;
        while (true)
        {
            var reading = _input.ReadAsync();
            var hasWaited = !reading.IsCompleted;
            if (!hasWaited && IsTurnOver)
            {
                // Input that arrives while the session works is there at once, so the session could go on for ever.
                await PauseAsync();
            }

            var result = await reading;
            _turnBegan = hasWaited ? Stopwatch.GetTimestamp() : _turnBegan;
            _received = result.Buffer;
            _hasCaughtUp = false;
            Interlocked.Add(ref _services.Stats.NetInputBytes, _received.Length - carried);
            var turn = IsTooLate ? Turn.Close : ProcessReceived();
            while (turn is Turn.Deferred or Turn.Full or Turn.Pause or Turn.Cold)
            {
                if (turn == Turn.Cold)
                {
                    await _coldGate!.FetchAsync();
                    _turnBegan = Stopwatch.GetTimestamp();
                }

                turn = turn == Turn.Cold && !_output.Behind && !_output.Closed ? ProcessReceived() : await ResumeAsync(turn);
            }

            carried = _received.Length;
            Info.QueryBufferBytes = carried + _reader.BufferedBytes;
            _input.AdvanceTo(_received.Start, _received.End);
            _received = default;
            if (turn == Turn.Close || result.IsCompleted || _stopping || _output.Closed || (_hasOtherRights && !KeepsRights()))
            {
                await WhenDrainedAsync();
                if (_nextOwner is { } serve && !_stopping && !_output.Closed)
                {
                    await serve(new HandedConnection(Info, _input, _reader, _output, _services.Answers));
                }

                return;
            }

            if (_output.Behind)
            {
                // A client that does not take its replies is not asked for more commands.
                await WhenDrainedAsync();
            }
        }
    }

    private async ValueTask PauseAsync()
    {
        await Task.Yield();
        _turnBegan = Stopwatch.GetTimestamp();
    }

    // One pass over what has been received; never waits.
    private Turn ProcessReceived()
    {
        var pass = new Pass(this, Reply);
        try
        {
            return pass.Run();
        }
        finally
        {
            pass.End();
        }
    }

    private async ValueTask<Turn> ResumeAsync(Turn turn)
    {
        if (turn == Turn.Pause && !_output.Behind)
        {
            await PauseAsync();
            return _output.Closed ? Turn.Close : ProcessReceived();
        }

        await WhenDrainedAsync();
        if (_held is not null)
        {
            await WaitForHeldAsync();
        }

        var backoff = new Backoff(minMs: 1, OverloadPauseMillisecondsMax);
        while (IsOverloaded && !_output.Closed)
        {
            await Task.Delay(backoff.Next());
        }

        if (turn == Turn.Deferred)
        {
            await RunDeferredAsync();
            _deferred = null;
            _isClockRefused = false;
            await WhenDrainedAsync();
        }

        return _closeAfterReply || _output.Closed ? Turn.Close : ProcessReceived();
    }

    /// <summary>Waits for what may take long. A client that sends nothing more gets its replies, but most such clients have gone: a long wait
    /// or walk would only keep the place of others.</summary>
    /// <exception cref="OperationCanceledException">Nobody takes the reply any more, as far as this node can tell.</exception>
    private async ValueTask<T> WithPatienceAsync<T>(Func<CancellationToken, ValueTask<T>> wait)
    {
        using var patience = CancellationTokenSource.CreateLinkedTokenSource(_gone.Token);
        using var ended = _ended.Token.UnsafeRegister(
            static patience => ((CancellationTokenSource)patience!).CancelAfter(Limits.EndedClientMilliseconds), patience);
        return await wait(patience.Token);
    }

    private ValueTask<T> RunAsideAsync<T>(Func<T> command) => WithPatienceAsync(gone => _services.SlowCommandPool.RunAsync(command, gone));

    /// <summary>Completes when nothing is outstanding and the client has taken every reply.</summary>
    private async ValueTask WhenDrainedAsync()
    {
        await _replies.WhenDrainedAsync();
        await _output.WhenFlushedAsync();
    }
}
