using System.Buffers;
using System.Diagnostics;
using System.IO.Pipelines;
using KvNode.Commands.Clients;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Server.Execution;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>One client: the loop that reads its commands, the back-pressure on it, and the end of its connection.</summary>
/// <remarks>
/// With nothing outstanding, the <see cref="Dispatcher"/> runs commands at once. After a write has been handed to the proposer, operations are
/// outstanding: further writes and reads join the proposer's open batch, and the apply thread answers them. Commands that depend
/// on nothing before them run at once all the same; the rest waits until nothing is outstanding (<see cref="DeferredRunner"/>). The
/// <see cref="ReplyQueue"/> keeps all replies in order. A pass that cannot go on hands over an <see cref="IWait"/>, and the next pass follows that.
/// </remarks>
internal sealed class Session : IDisposable
{
    /// <summary>The longest wait before a session looks again whether it may add more.</summary>
    private const int OverloadPauseMillisecondsMax = 16;

    private readonly DeferredRunner _deferred;
    private ReadOnlySequence<byte> _received;
    private bool _hasInput;

    // The wait with which the last pass has ended, if any.
    private IWait? _wait;
    private int _passSteps;
    private int _secondsBehind;
    private long _servedAtMs = long.MinValue;
    private long _sendsSeen;

    public Session(SessionServices services, ClientConnection connection)
    {
        Services = services;
        Connection = connection;
        Reader = new Reader(services, connection);
        Sink = new ReplySink(connection, Reader, services.Options.Loops > 1 ? connection.Socket?.Loop : null);
        Lane = services.Proposer.Lane(Sink.Lane);
        Client = new ClientState(services, connection, Reader);
        Gate = new Gate(services, Client, Reader, Held);
        Invoker = new Invoker(services, connection, Client, Reader, Gate);
        Transaction = new Transaction(services, connection, Client, Reader, Gate, Invoker, Sink);
        Blocked = new BlockedClient(services, connection, Client, Reader, Invoker);
        _deferred = new DeferredRunner(services, connection, Reader, Gate, Invoker, Sink, Transaction, Blocked, Held);
    }

    public SessionServices Services { get; }

    public ClientConnection Connection { get; }

    public Reader Reader { get; }

    public ReplySink Sink { get; }

    public ProposerLane Lane { get; }

    public ClientState Client { get; }

    public HeldCommand Held { get; } = new();

    /// <summary>The command that a pass has deferred, until it has run.</summary>
    public PendingCommand? Pending { get; set; }

    /// <summary>The <see cref="Pending"/> command from its start until it has its reply or is outstanding. Any thread reads it.</summary>
    public PendingCommand? Running { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Counts the starts and the ends of passes, so it is odd during one. Any thread reads it.</summary>
    public int PassSteps => Volatile.Read(ref _passSteps);

    public Gate Gate { get; }

    /// <summary>Made when the session first meets a store with cold pages.</summary>
    public ColdGate ColdGate => field ??= new ColdGate(Services);

    public Invoker Invoker { get; }

    public Transaction Transaction { get; }

    public BlockedClient Blocked { get; }

    /// <summary>Null until <see cref="PassPops"/> needs it.</summary>
    public ReadyPops? ReadyPops { get; set; }

    /// <summary>A command has waited in vain at the <see cref="StartupGate"/>. No later one runs, because that may have been SELECT or MULTI.</summary>
    public bool IsTurnedAway { get; set; }

    /// <summary>The commands that have run outside of a pass. Only tests of cost read it.</summary>
    public long Deferred { get; private set; }

    public ClientInfo Info => Connection.Info;

    /// <summary>Memory that the client has the node hold: a command that is not whole or waits, a transaction, replies, subscriptions, names.
    /// Any thread; about.</summary>
    public long HeldBytes => Connection.Parser.HeldBytes + Client.Queued.HeldBytes + (Info.Subscriptions?.Bytes ?? 0)
        + Connection.BacklogBytes + Blocked.HeldBytes + (Connection.Channel?.HeldBytes ?? Connection.Output.UnsentBytes)
        + (sizeof(char) * ((long)Info.Name.Length + Info.LibraryName.Length + Info.LibraryVersion.Length));

    // The network brings late what a client sent while this node was away. The client has given up, and may have written a newer value
    // through another node. A connection may have waited for a moment until it was accepted.
    public bool IsTooLate => Connection.Socket is { HasPeerEnded: true }
        && Services.Engine.SinceAway.TotalMilliseconds < Environment.TickCount64 - Info.ConnectedAtMs + Limits.AcceptMilliseconds;

    /// <summary>Serves the client until it goes away, is cut off or the node stops.</summary>
    public async Task RunAsync()
    {
        try
        {
            await ServeAsync();
            await Connection.WhenDrainedAsync();
            if (Client.NextOwner is { } serve && !Connection.IsEnding)
            {
                await serve(new HandedConnection(Info, Connection.Input, Connection.Parser, Connection.Output, Services.ChunkedReplies));
            }
        }
        finally
        {
            Running = null;
            Client.EndMonitor();
            Info.EndTracking();
            Connection.Output.Complete(keepsWriter: Connection.IsCarried);
            if (Info.Subscriptions is { } subscriptions)
            {
                // There may be many.
                NodeWork.Queue(static subscriptions => subscriptions.Clear(), subscriptions);
            }
        }
    }

    /// <summary>Runs the <see cref="Pending"/> command. Nothing is outstanding.</summary>
    public async ValueTask RunPendingAsync()
    {
        var command = Pending!;
        await WhenNotOverloadedAsync();
        if (Connection.DropsCommands)
        {
            return;
        }

        if (command.Spec.Wait is not null && _received.IsEmpty)
        {
            // Thousands of clients may be blocked, and need no buffer meanwhile.
            ReturnInput();
        }

        Deferred++;
        command.Pipeline = _received.First;
        Running = command;
        if (Services.Node.Pause.IsOn && PauseCheck.CountsAsWrite(this, command.Spec, command.Args))
        {
            // The pause has begun while the command waited for the earlier replies.
            await Connection.WhenUnpausedAsync(Info.Ended);
        }

        await _deferred.RunAsync(command);
        Running = null;
        Pending = null;
        Reader.EndCommand();
        await WhenDrainedAsync(staysOnLoop: true);
        Connection.ReleaseReplyRoom();
    }

    /// <summary>Gives buffers back; after <see cref="RunAsync"/> has ended.</summary>
    public void Dispose()
    {
        Client.Counted.End();
        Client.Queued.Dispose();
        Connection.Dispose();
    }

    /// <summary>Dismisses the client. It is cut off if it does not take its replies, or if it only waits for a read, which may take minutes. Any thread.</summary>
    public void Kill(string reason)
    {
        Connection.Dismiss(reason, isUrgent: true);
        var onlyReads = Running?.Spec is { } spec and not (WriteCommand or TransactionCommand) && !PauseCheck.IsWrite(spec) && Connection.Channel is not { IsOwn: true };
        if (onlyReads || Connection.Output.Behind || Client.NextOwner is not null)
        {
            Connection.CutOff(reason);
        }
    }

    /// <summary>Cuts off a client that is beyond <c>client-output-buffer-limit</c>. The backlog limits a replica. Once a second.</summary>
    public void CheckOutput(ClassLimits limits)
    {
        var limit = Client.NextOwner is not null ? default : Client.IsSubscriber ? limits.Subscriber : limits.Normal;
        var unsent = Connection.Output.Closed ? 0 : Connection.Output.UnsentBytes;
        _secondsBehind = limit.SoftBytes > 0 && unsent > limit.SoftBytes ? _secondsBehind + 1 : 0;

        // Each message checks a subscriber's hard limit.
        if (_secondsBehind >= Math.Max(1, limit.SoftSeconds) || (!Client.IsSubscriber && limit.HardBytes > 0 && unsent > limit.HardBytes))
        {
            Interlocked.Increment(ref Services.Stats.ClientsClosedByLimit);
            Connection.CutOff("it has more unread replies than client-output-buffer-limit allows");
        }
    }

    /// <summary>For how long the client has neither said nor taken anything, nor waited for the node. Once a second.</summary>
    public long IdleMs(long nowMs)
    {
        var sends = Connection.Socket?.ResumedSends ?? 0;
        if (Connection.Replies.Outstanding > 0 || Pending is not null || Held.Wait is not null || sends != _sendsSeen
            || Client.IsSubscriber || Info.IsMonitor || Client.NextOwner is not null || Connection.Channel is { IsOwn: false } or { IsServedElsewhere: true })
        {
            (_servedAtMs, _sendsSeen) = (nowMs, sends);
        }

        return nowMs - Math.Max(_servedAtMs, Info.LastActiveMs);
    }

    private async Task ServeAsync()
    {
        var (input, output) = (Connection.Input, Connection.Output);
        var carried = 0L;
        while (true)
        {
            var reading = input.ReadAsync();
            var hasWaited = !reading.IsCompleted;
            if (!hasWaited && Connection.IsTurnOver)
            {
                // Input that arrives while the session works is there at once, so the session could go on for ever.
                await Task.Yield();
                _ = Connection.BeginTurn();
            }

            var isLastInput = TakeInput(await reading);
            var now = hasWaited ? Connection.BeginTurn() : Stopwatch.GetTimestamp();

            // The loop may have served other clients since it found these bytes.
            Connection.Timer.NoteInput(hasWaited && SocketLoop.PassBegan is not 0 and var found ? found : now);
            Gate.NoteInput();
            Reader.Shared.Expire();
            _ = Services.Stats.NetInputBytes.Add(_received.Length - carried);
            _ = Services.Stats.NetReads.Add();
            var turn = IsTooLate || Connection.DropsCommands ? Turn.Close : RunPass(now);
            while (turn is Turn.Yield or Turn.Wait)
            {
                if (_wait is { FollowsReplies: true })
                {
                    await WaitBehindRepliesAsync(_wait);
                    now = Stopwatch.GetTimestamp();
                }
                else
                {
                    // A round is awaited here, because a further async method would allocate for each read.
                    await (_wait is null ? YieldAsync() : WaitAsync(_wait));
                    now = Connection.BeginTurn();
                    if (output.Behind)
                    {
                        await WaitBehindRepliesAsync(BackPressure.Wait);
                        now = Stopwatch.GetTimestamp();
                    }
                }

                turn = Connection.ClosesAfterReply || output.Closed || Connection.DropsCommands ? Turn.Close : RunPass(now);
            }

            Info.Subscriptions?.EndAnnounced();
            carried = _received.Length;
            Info.QueryBufferBytes = carried + Connection.Parser.BufferedBytes;
            ReturnInput();
            Client.CheckChangedRights();
            if (turn == Turn.Close || isLastInput || Connection.EndsInput)
            {
                return;
            }

            if (output.Behind)
            {
                // A client that does not take its replies is not asked for more commands.
                await Connection.WhenDrainedAsync();
            }
        }
    }

    /// <returns>True: the client sends nothing more.</returns>
    private bool TakeInput(in ReadResult result)
    {
        _received = result.Buffer;
        _hasInput = true;
        return result.IsCompleted;
    }

    private void ReturnInput()
    {
        if (_hasInput)
        {
            Connection.Input.AdvanceTo(_received.Start, _received.End);
            _received = default;
            _hasInput = false;
        }
    }

    private static async ValueTask YieldAsync() => await Task.Yield();

    // One pass over what has been received; never waits.
    private Turn RunPass(long now)
    {
        Connection.Timer.Begin(now);
        Volatile.Write(ref _passSteps, _passSteps + 1);
        var pass = new Pass(this, ref _received);
        var turn = Turn.Close;
        try
        {
            turn = Dispatcher.Run(ref pass);
        }
        finally
        {
            // Only a short wait leaves the commands behind it the outcome of the last round, which may be an error.
            _wait = pass.Wait;
            if (turn != Turn.Yield && _wait is not { FollowsReplies: false })
            {
                Reader.Round = null;
            }

            pass.End();
            Volatile.Write(ref _passSteps, _passSteps + 1);
        }

        if (Pending is { Spec.Routing.IsForSubscribers: false })
        {
            // An announced SUBSCRIBE was refused, and this command may wait for long.
            Info.Subscriptions?.EndAnnounced();
        }

        return turn;
    }

    private ValueTask WaitAsync(IWait wait)
    {
        if (wait.EndsBarrier)
        {
            Reader.Shared.Expire();
        }

        return wait.WaitAsync(this);
    }

    private async ValueTask WaitBehindRepliesAsync(IWait wait)
    {
        await WhenDrainedAsync(staysOnLoop: wait == DeferredRunner.Wait);
        await WaitAsync(wait);
        await WhenNotOverloadedAsync();
    }

    private async ValueTask WhenNotOverloadedAsync()
    {
        var backoff = new Backoff(minMs: 1, OverloadPauseMillisecondsMax);
        while (Connection.IsOverloaded && !Connection.Output.Closed && !Connection.ClosesAfterReply && !Connection.DropsCommands)
        {
            await Task.Delay(backoff.Next());
        }
    }

    // A client that is slow to take its replies holds up its next commands itself.
    // A WAIT after a SET stays on the loop. A bulk load that has met back-pressure goes on with the pool, beside the loop's other clients.
    private async ValueTask WhenDrainedAsync(bool staysOnLoop)
    {
        var replies = Connection.Replies;
        await (staysOnLoop && Connection.Socket is { } socket ? replies.WhenDrainedOnLoopAsync(socket.Loop) : replies.WhenDrainedAsync());
        Reader.Shared.TakeCommitted();
        if (Connection.Output.Behind)
        {
            var began = Stopwatch.GetTimestamp();
            await Connection.Output.WhenFlushedAsync();
            Connection.Timer.LeaveOut(Stopwatch.GetElapsedTime(began));
        }
    }
}
