using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The state of one pass over a client's commands: its views, its replies, and from the first write on the turn of its lane.</summary>
internal ref struct Pass(Session session, ref ReadOnlySequence<byte> received)
{
    public readonly Session Session = session;
    public readonly SessionServices Services = session.Services;
    public readonly ClientConnection Connection = session.Connection;
    public readonly ClientState Client = session.Client;
    public readonly ReplySink Sink = session.Sink;

    /// <summary>The replies that are made here.</summary>
    public readonly RespWriter Reply = session.Connection.BeginThreadReply(CommandLimits.PromptBytesMax, Limits.PromptItemsMax);

    [ThreadStatic]
    private static ColdPages? t_lacked;

    private readonly ReplyQueue _replies = session.Connection.Replies;
    private readonly ref ReadOnlySequence<byte> _received = ref received;
    private readonly long _beganMs = session.Info.LastActiveMs = Environment.TickCount64;

    // To slice a sequence costs as much as to parse a command. So it loses the parsed bytes only when the pass or the segment ends.
    private int _parsedBytes;
    private StoreReadView? _view;

    // The store's state when the pass began to add: good enough for estimates, too old for answers.
    private StoreReadView? _estimates;
    private bool _adding;
    private bool _hasAddedWrite;
    private bool _hasAddedRead;

    // Replies that the apply thread will make, before those in Reply, and that the queue does not know of yet.
    private int _owed;

    // The keys of the commands up to this number have been fetched.
    private int _fetchedUntil;

    // The size of the command with this number and row. A write that only reads gets another row on its way.
    private CallSize _size;
    private int _sizedCommand;
    private CommandSpec? _sizedRow;

    /// <summary>A read or an estimate on this thread notes here the cold pages that end it.</summary>
    public static ColdPages LackedPages => t_lacked ??= new ColdPages();

    /// <summary>The received bytes behind the present command, as far as they are contiguous.</summary>
    public ReadOnlySpan<byte> Following { get; private set; } = received.FirstSpan;

    /// <summary>The commands that have been parsed.</summary>
    public int Commands { get; set; }

    /// <summary>The reads that were answered here.</summary>
    public int Reads { get; set; }

    /// <summary>A bit for each of the <see cref="RareChecks"/> that is on.</summary>
    public uint Checks { get; set; }

    /// <summary>A check is on that <see cref="RareCheck.Supervises"/>.</summary>
    public bool IsSupervised { get; set; }

    /// <summary>The present command may need pages that are not in memory, so it must not ride in a batch.</summary>
    public bool MayBeCold { get; set; }

    /// <summary>How often the present read has met a cold page, and has waited for it.</summary>
    public int Fetches { get; set; }

    /// <summary>The wait with which the pass has ended; null unless its turn is <see cref="Turn.Wait"/>.</summary>
    public IWait? Wait { get; private set; }

    /// <summary>No operation of the client is before the present command, so it may be answered here.</summary>
    public readonly bool Direct => !_adding && _replies.Outstanding == 0;

    /// <summary>The client's operations that the apply thread has still to answer.</summary>
    public readonly long Outstanding => _replies.Outstanding + _owed;

    public readonly bool HasView => _view is not null;

    /// <summary>Takes operations after <see cref="Owe"/>.</summary>
    public readonly ProposerLane Lane => Session.Lane;

    /// <summary>Takes the next command off the received bytes.</summary>
    public ReadStatus TryRead(CommandReader parser, out CommandArgs args)
    {
        var status = parser.TryRead(Following, out var taken, out args);
        Following = Following[taken..];
        _parsedBytes += taken;
        Connection.ParsedBytes += taken;
        return status != ReadStatus.NeedMore || _received.IsSingleSegment ? status : TryReadNextSegment(parser, out args);
    }

    /// <summary>Takes a whole command off the received bytes, which the caller has parsed in <see cref="Following"/>.</summary>
    public void TakeParsed(int bytes)
    {
        Following = Following[bytes..];
        _parsedBytes += bytes;
        Connection.ParsedBytes += bytes;
        Commands++;
    }

    /// <summary>The size of the present command. It is found once, when somebody first asks.</summary>
    [UnscopedRef]
    public ref CallSize SizeOf(CommandSpec spec, scoped CommandArgs args)
    {
        if (_sizedCommand != Commands || _sizedRow != spec)
        {
            _size = CallSize.Of(spec, args, Services.Store.HoldsLongValues);
            _sizedCommand = Commands;
            _sizedRow = spec;
        }

        return ref _size;
    }

    /// <summary>The stored bytes that the present write may return.</summary>
    public long ReplyBytesOf(CommandSpec spec, scoped CommandArgs args) =>
        ReplyEstimate.MayBeLong(spec, args) ? SizeOf(spec, args).ReplyBytesOn(Estimates(), spec, args, Lane.RecentReply) : 0;

    /// <summary>Ends the pass after the present command. The next one runs after the wait.</summary>
    public Turn WaitFor(IWait wait)
    {
        Wait = wait;
        return Turn.Wait;
    }

    /// <summary>Makes the next command wait until the present one is answered.</summary>
    /// <param name="turn">That of the present command, which may have ended the pass already.</param>
    public Turn WaitForReplies(Turn turn) => turn is Turn.Next or Turn.Yield ? WaitFor(BackPressure.Wait) : turn;

    /// <summary>Ends the pass before the present command has run. After the wait, the command goes on at <see cref="IWait.Resume"/>.</summary>
    /// <param name="admitted">For a read that has passed the gate, and goes on behind it: its row. Checks leave it out.</param>
    public Turn Hold(scoped CommandArgs args, IWait wait, ReadCommand? admitted = null)
    {
        Session.Held.Hold(args, wait, admitted);
        return WaitFor(wait);
    }

    /// <summary>The present command has waited for this check already. A check whose wait has a time limit then lets it pass, or two such checks
    /// could hold a command in turn for ever.</summary>
    public readonly bool HasWaitedFor(IWait check) => Session.Held.WaitedChecks != 0 && (Session.Held.WaitedChecks & RareChecks.BitOf(check)) != 0;

    /// <summary>Ends the pass. The admitted command runs by itself, when nothing of its client is outstanding.</summary>
    public Turn Defer(CommandSpec spec, scoped CommandArgs args, bool isSlow = false) => Defer(new PendingCommand(spec, args.Raw.ToArray(), isSlow));

    /// <inheritdoc cref="Defer(CommandSpec, CommandArgs, bool)"/>
    public Turn Defer(PendingCommand command)
    {
        Session.Pending = command;
        return WaitFor(DeferredRunner.Wait);
    }

    /// <summary>The view for answers. The caller has made sure that the client may read locally.</summary>
    public StoreReadView View()
    {
        _view ??= OpenView();
        _view.Database = Client.Info.Database;
        return _view;
    }

    public StoreReadView Estimates()
    {
        if (_estimates is null)
        {
            // By the state's own clock: it tells which keys are due.
            _estimates = Services.Store.OpenView();
            _estimates.DeletedItemsMax = Limits.PromptItemsMax;
        }

        _estimates.Database = Client.Info.Database;
        return _estimates;
    }

    /// <inheritdoc cref="ReadAhead.Fetch"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void FetchAhead(CommandSpec spec, scoped CommandArgs args, StoreReadView view)
    {
        if (!Following.IsEmpty && Commands >= _fetchedUntil && (spec.Keys.First > 0 || spec.KeyRules.CountAt > 0))
        {
            var keyAt = spec.Keys.First > 0 ? spec.Keys.First : spec.KeyRules.CountAt + 1;
            _fetchedUntil = Commands + 1 + ReadAhead.Fetch(args, Following, view, keyAt);
        }
    }

    /// <summary>The apply thread answers the next command, which is about to be added to the <see cref="Lane"/>.</summary>
    public void Owe(bool isWrite)
    {
        if (Reply.Length > 0)
        {
            Settle();
        }

        _owed++;
        _hasAddedWrite |= isWrite;
        _hasAddedRead |= !isWrite;
        if (!_adding)
        {
            _view?.Dispose();
            _view = null;
            Lane.BeginTurn();
            _adding = true;
        }
    }

    /// <summary>Adds a write that is not large, after <see cref="Owe"/>.</summary>
    public readonly void AddWrite(scoped ReadOnlySpan<byte> raw, in WriteCost cost) => Lane.AddWrite(Sink, raw, cost, followsOthers: Outstanding > 1);

    /// <summary>Before the first command. A read in a batch that is no entry runs again if it finds an expired key, so nothing may pass it.</summary>
    /// <returns>False: the commands must wait for the client's outstanding reads.</returns>
    public bool TryFollowReads()
    {
        if (Sink.LastReads is null)
        {
            return true;
        }

        // The turn keeps an open batch from being sealed during this pass.
        Lane.BeginTurn();
        _adding = true;
        return Lane.MayAddBehind(Sink.LastReads);
    }

    /// <summary>From here on the apply thread may answer what was added.</summary>
    public void EndAdding()
    {
        _adding = false;
        Lane.EndTurn();
    }

    /// <summary>Tells the queue what is owed, and gives it what was answered here after that.</summary>
    /// <inheritdoc cref="ReplyQueue.Answer" path="/param[@name='mayWait']"/>
    public void Settle(bool mayWait = false)
    {
        if (_owed > 0)
        {
            _replies.Expect(_owed);
            _owed = 0;
        }

        _replies.Answer(Reply.Written, mayWait);
        Reply.Reset();
    }

    /// <summary>Sends what was answered here, lets go of everything the pass held, and counts its commands.</summary>
    public void End()
    {
        DropParsed();
        _view?.Dispose();
        _view = null;
        _estimates?.Dispose();
        _estimates = null;
        Settle();
        if (_adding)
        {
            EndAdding();
        }

        if (Reads > 0 || _hasAddedRead)
        {
            Session.Reader.NotePipeline(Commands, _hasAddedWrite);
        }

        Client.EndPass();
        Connection.Timer.EndReads(Reads);
        if (Commands > 0)
        {
            _ = Services.Stats.CommandsProcessed.Add(Commands);
            Client.Info.Commands += Commands;
            Services.Executor.EndStretch(Environment.TickCount64 - _beganMs);
        }
    }

    private ReadStatus TryReadNextSegment(CommandReader parser, out CommandArgs args)
    {
        DropParsed();
        var length = _received.Length;
        var status = parser.TryRead(ref _received, out args);
        Connection.ParsedBytes += length - _received.Length;
        Following = _received.FirstSpan;
        return status;
    }

    private void DropParsed()
    {
        _received = _received.Slice(_parsedBytes);
        _parsedBytes = 0;
    }

    private readonly StoreReadView OpenView()
    {
        var view = Session.Reader.OpenView();
        view.DeletedItemsMax = Limits.PromptItemsMax;
        view.Cold = LackedPages;
        view.Cold.Clear();
        return view;
    }
}
