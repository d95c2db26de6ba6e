using System.Collections.Concurrent;
using System.Diagnostics;
using KvNode.Commands;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>
/// One log entry in the making: the writes of a lane's connections in the order they came, and the reads that stand between
/// them, which are not logged but run at their place when the entry is applied.
/// </summary>
/// <remarks>
/// <para>Filled under its lane's lock until <see cref="Seal"/>; after that the engine and then the apply thread own
/// it, until <see cref="Deliver"/> hands the replies to the connections and the batch back to the proposer.</para>
/// <para>A run is a stretch of consecutive operations of one connection. Replies of the whole batch are written into one
/// buffer, run after run, so a connection gets its replies as one span and is flushed once.</para>
/// </remarks>
/// <param name="lane">The index of its <see cref="ProposerLane"/>.</param>
internal sealed class CommandBatch(Proposer owner, int lane = 0) : Proposal
{
    private static readonly byte[] HeaderRoom = new byte[LargePayload.HeadBytes + EntryHeader.Bytes];

    // "SELECT n" for each database that was used.
    private static readonly ConcurrentDictionary<int, byte[]> Selects = [];

    private readonly BatchUsers _users = new();
    private byte[] _payload = [];
    private int _payloadLength;

    // A write that may be overtaken has room for the engine in front of its header, and its array belongs to this payload once it is closed.
    private int _frontBytes;
    private LargePayload? _large;

    private byte[] _reads = [];
    private int _readsLength;
    private Run[] _runs = new Run[16];
    private int _runCount;
    private bool[] _isRead = new bool[64];
    private int _operations;
    private bool _isLong;
    private long _estimate;
    private ProposalOutcome _outcome;
    private bool _isUrgent;
    private bool _isIndependent;
    private bool _isInDoubt;
    private BatchTimes _times;

    // Of the last run.
    private LoginState _login;

    // The loop that may deliver the replies of all runs; null: there is none.
    private SocketLoop? _loop;

    // The databases that the writes and the reads speak of at their ends. Both begin in database 0.
    private int _writesDatabase;
    private int _readsDatabase;

    private readonly HeldReplies _held = new(owner.ReplyDisk);

    /// <summary>For each connection whose reads have found an expired key: that run, and its later ones.</summary>
    private readonly Dictionary<ReplyReceiver, List<OldReads>> _old = new(ReferenceEqualityComparer.Instance);

    /// <summary>Set once the engine has taken the batch: nothing is added any more.</summary>
    public bool Sealed { get; private set; }

    /// <summary>Commands in the payload.</summary>
    public int Writes { get; private set; }

    public int PayloadBytes => _payloadLength > 0 ? _payloadLength - _frontBytes + _users.TrailerBytesMax : 0;

    /// <summary>Bytes held by the batch, for the limit on what may be in flight.</summary>
    public int HeldBytes => _payloadLength - _frontBytes + _readsLength;

    /// <summary>The sources of a paced batch, in the order of their runs; empty for a plain batch.</summary>
    public List<Backlog> Backlogs { get; } = [];

    /// <summary>Of paced writes, in the unit of <see cref="WorkMeter.Load"/>.</summary>
    public long ExpectedLoad { get; set; }

    /// <summary>Null: it has waited for no other batch.</summary>
    public LoadInFlight? CountedIn { get; set; }

    /// <inheritdoc cref="EntryHeader.RepeatsWrites"/>
    public bool RepeatsWrites { get; set; }

    /// <summary>The replies of the whole batch; written by the apply thread.</summary>
    public RespWriter Replies { get; } = new() { WriteBytesMax = owner.ReplyBytesMax };

    /// <inheritdoc cref="BatchUsers.Revision"/>
    public long UsersRevision => _users.Revision;

    public ref readonly BatchTimes Times => ref _times;

    public ReadOnlySpan<Run> Runs => _runs.AsSpan(0, _runCount);

    public ProposerLane Lane => owner.Lane(lane);

    /// <summary>The SELECT before a command whose database differs from the one before.</summary>
    public static ReadOnlySpan<byte> SelectOf(int database) => Selects.GetOrAdd(database, MakeSelect);

    /// <summary>Adds a write to the entry. Under its lane's lock.</summary>
    public void AddWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost = default)
    {
        _isLong |= cost.IsLong;
        _estimate += cost.Estimate;
        MakeRoomForHeader();
        Select(sink.Database, ref _writesDatabase, ref _payload, ref _payloadLength);
        AddOperation(sink, sink.ArrivedAt, read: false);
        _users.Note(Writes, sink.User, _login);
        if (sink.Origin is { } origin)
        {
            _users.Note(Writes, origin);
        }

        Append(ref _payload, ref _payloadLength, raw, spareBytes: _users.TrailerBytesMax, isLast: IsLarge);
        Writes++;
    }

    /// <summary>The batch's only write, of a connection that adds nothing more until it is answered.</summary>
    /// <param name="mayBeOvertaken">The engine sends its bytes ahead.</param>
    public void AddLargeWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost, bool mayBeOvertaken)
    {
        IsLarge = true;
        _frontBytes = mayBeOvertaken ? LargePayload.HeadBytes : 0;
        AddWrite(sink, raw, cost);
    }

    /// <summary>The batch's only write.</summary>
    public void AddUrgentWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        _isUrgent = true;
        AddWrite(sink, raw, cost);
    }

    /// <summary>Adds a read to run after the writes added so far. Under its lane's lock.</summary>
    /// <param name="needsClock">It must see what has expired until now: the batch becomes an entry, which moves the state's
    /// clock.</param>
    public void AddRead(ReplyReceiver sink, ReadOnlySpan<byte> raw, bool needsClock = false)
    {
        AddOperation(sink, sink.ArrivedAt, read: true);
        if (needsClock)
        {
            MoveClockForLastRun();
        }

        Select(sink.Database, ref _readsDatabase, ref _reads, ref _readsLength);
        Append(ref _reads, ref _readsLength, raw);
    }

    /// <summary>Adds reads of another batch. Under its lane's lock.</summary>
    /// <inheritdoc cref="AddRead" path="/param[@name='needsClock']"/>
    public void AddAgain(ReplyReceiver sink, OldReads reads, bool needsClock)
    {
        for (var i = 0; i < reads.Count; i++)
        {
            AddOperation(sink, reads.ArrivedAt, read: true, isOfRun: i > 0);
        }

        if (needsClock)
        {
            MoveClockForLastRun();
        }

        if (!reads.Raw.AsSpan().StartsWith("*2\r\n$6\r\nSELECT\r\n"u8))
        {
            Select(reads.FirstDatabase, ref _readsDatabase, ref _reads, ref _readsLength);
        }

        Append(ref _reads, ref _readsLength, reads.Raw);
        _readsDatabase = reads.LastDatabase;
    }

    /// <summary>Takes a run of reads out of a sealed batch, and becomes independent: see <see cref="LateReads"/>. The applier, under the lane's lock.</summary>
    public void TakeOverReads(CommandBatch source, int index)
    {
        ref var run = ref source._runs[index];
        var (end, lastDatabase) = (source._readsLength, source._readsDatabase);
        if (index + 1 < source._runCount)
        {
            (end, lastDatabase) = (source._runs[index + 1].ReadsAt, source._runs[index + 1].ReadsDatabase);
        }

        var reads = new OldReads(index, source._reads[run.ReadsAt..end], run.Operations, run.ReadsDatabase, lastDatabase) { ArrivedAt = run.ArrivedAt };
        AddAgain(run.Sink, reads, needsClock: false);

        // The reads were admitted by the users of that time.
        _ = _users.NoteLogin(run.Login, source.UsersRevision);
        _isIndependent = true;
        run = run with { Sink = NoSink.Instance, Login = null, ArrivedAt = 0 };
    }

    /// <summary>The batch is no entry that moves the state's clock, and this run or an earlier one of its connection has found an expired key.
    /// This node had not applied the key's time of expiry when the reads came.</summary>
    /// <param name="expireAtMs">The run's <see cref="KeyspaceView.EarliestExpiryMs"/>.</param>
    public bool IsOld(int run, long expireAtMs) => _payloadLength == 0
        && ((expireAtMs != long.MaxValue && expireAtMs <= owner.TimeMs) || (_old.Count > 0 && _old.ContainsKey(_runs[run].Sink)));

    /// <summary>Keeps the reads of a run that <see cref="IsOld"/>. Apply thread.</summary>
    public void NoteOld(OldReads reads, long expireAtMs)
    {
        var sink = _runs[reads.Run].Sink;
        if (!_old.TryGetValue(sink, out var runs))
        {
            _old[sink] = runs = [];
        }

        // Both clocks count whole milliseconds.
        var arrivedAt = _runs[reads.Run].ArrivedAt;
        var arrivedAtMs = owner.TimeMs - (long)Stopwatch.GetElapsedTime(arrivedAt).TotalMilliseconds - 1;
        runs.Add(reads with { ArrivedAt = arrivedAt, HadExpiredOnArrival = expireAtMs < arrivedAtMs });
    }

    public override ReadOnlyMemory<byte> Seal() => Lane.Seal(this);

    public override void OnStep(ProposalStep reached) => _times.Note(reached);

    /// <summary>It holds one large write, whose client waits for the answer.</summary>
    public bool IsLarge { get; private set; }

    public override bool MayBeOvertaken => _frontBytes > 0;

    public override bool IsUrgent => _isUrgent;

    /// <inheritdoc cref="EntryHeader.HasVerdicts"/>
    public bool HasVerdicts { get; set; }

    /// <summary>The largest <see cref="WorkerCredit"/> of its connections and writes.</summary>
    public long CreditBytes { get; private set; }

    public override bool IsIndependent => _isIndependent;

    public override bool AwaitsOutcome => Array.FindIndex(_runs, 0, _runCount, static run => run.Sink.AwaitsOutcome) >= 0;

    public override bool ReadsAreLong => _readsLength > Limits.LongReadsBytes;

    /// <summary>Closes the batch. Under its lane's lock.</summary>
    public ReadOnlyMemory<byte> Close()
    {
        Sealed = true;
        _times.Seal();
        var hasUsers = Writes > 0;
        var hasLogins = hasUsers && _users.HasLogins;
        if (_payloadLength > 0)
        {
            var isLong = _isLong || Math.Max(_estimate, ExpectedLoad) > CommandLimits.PromptCostMax || ReadsAreLong;
            var isPaced = Backlogs.Count > 0;
            var header = new EntryHeader(Writes, isLong) { HasUsers = hasUsers, HasLogins = hasLogins, IsPaced = isPaced, RepeatsWrites = RepeatsWrites };
            if (owner.Credit is { } credit)
            {
                CreditBytes = credit.Claim(Commands, CreditBytes);
                header = header with { CreditBytes = CreditBytes };
            }

            header.Write(_payload.AsSpan(_frontBytes));
        }

        var trailerBytes = hasUsers ? _users.WriteTrailer(_payload.AsSpan(_payloadLength), hasLogins) : 0;
        if (!MayBeOvertaken)
        {
            return _payload.AsMemory(0, _payloadLength + trailerBytes);
        }

        Invariant.Check(_large is null, "a large batch is closed once");
        _large = LargePayload.Adopt(_payload, _payloadLength - _frontBytes + trailerBytes);
        return _large.Body;
    }

    /// <summary>True when operation <paramref name="index"/> of the batch is a read.</summary>
    public bool IsRead(int index) => _isRead[index];

    /// <summary>The raw RESP of the writes, one after another.</summary>
    public ReadOnlySpan<byte> Commands => _payloadLength > 0 ? _payload.AsSpan((_frontBytes + EntryHeader.Bytes).._payloadLength) : default;

    /// <summary>The raw RESP of the reads, one after another.</summary>
    public ReadOnlySpan<byte> Reads => _reads.AsSpan(0, _readsLength);

    /// <summary>Notes where the replies of run <paramref name="index"/> end.</summary>
    public void EndRun(int index, long load = 0, TimeSpan time = default)
    {
        ref var run = ref _runs[index];
        if (Replies.Spilled.Bytes > 0 || (Replies is { Length: > Limits.HeldReplyBytes, MaySpill: true } && _held.BelongsInFile(run.Sink, Replies.Length)))
        {
            _ = HandOver(index);
        }

        Replies.AllowSpill(false);
        run.ReplyEnd = Replies.Length;
        run.Load = load;
        run.Time = time;
    }

    /// <summary>Drops the operations from one on, which stay in their backlogs.</summary>
    /// <param name="index">The run of that operation.</param>
    /// <param name="done">The operations of the run before it.</param>
    /// <returns>The number of writes among them.</returns>
    public int Postpone(int operation, int index, int done)
    {
        _runs[index].Operations = done;
        _runs[index].Writes = _isRead.AsSpan(operation - done, done).Count(false);
        var kept = done > 0 ? index + 1 : index;
        Array.Clear(_runs, kept, _runCount - kept);
        _runCount = kept;
        return _isRead.AsSpan(operation.._operations).Count(false);
    }

    /// <summary>Closes a batch that is never proposed. <see cref="Deliver"/> answers it with this failure.</summary>
    public void Refuse(ProposalOutcome outcome)
    {
        Backlogs.Clear();
        _ = Close();
        _outcome = outcome;
    }

    /// <summary>
    /// Puts what has been gathered so far aside until <see cref="Deliver"/>, in pieces, and begins the buffer anew: it
    /// stays small whatever the batch's reads return, and no connection can have more put aside than it may. Not to the
    /// connections themselves: the batches before this one may not have been delivered yet.
    /// </summary>
    /// <param name="index">The run that is being answered.</param>
    /// <returns>False when that run's connection is over.</returns>
    public bool HandOver(int index)
    {
        var start = 0;
        for (var i = 0; i < index; i++)
        {
            ref var run = ref _runs[i];
            _ = _held.Add(i, run.Sink, Replies.Written[start..run.ReplyEnd], mayUseFile: false);

            // A run's end moves with the start of the buffer: those before this one have nothing left in it.
            start = run.ReplyEnd;
            run.ReplyEnd = 0;
        }

        var sink = _runs[index].Sink;
        if (Replies.Spilled is { Bytes: > 0 } spilled)
        {
            _ = _held.Add(index, sink, Replies.Written[start..spilled.At], mayUseFile: false);
            _held.AddSpilled(index, spilled.Bytes);
            start = spilled.At;
        }

        var isOpen = _held.Add(index, sink, Replies.Written[start..], mayUseFile: Replies.MaySpill);
        _runs[index].ReplyEnd = 0;
        Replies.Reset();
        return isOpen;
    }

    /// <summary>Prepares <see cref="Replies"/> for a run's operations.</summary>
    /// <returns>True: the replies to its writes may go into a file.</returns>
    public bool BeginRun(ReplyReceiver sink)
    {
        Replies.Protocol = sink.Protocol;
        Replies.Client = sink.Counter;
        Replies.Spill = _held.File;
        return Replies.Spill is not null && sink.Files is not null;
    }

    /// <summary>The end of all replies so far, for <see cref="TakeBack"/>.</summary>
    /// <param name="index">The run that is being answered.</param>
    public ReplyMark MarkReplies(int index) => new(_held.Count, Replies.Length, index > 0 ? _runs[index - 1].ReplyEnd : 0);

    /// <summary>Drops the replies that the run has got since the mark, also those that are put aside.</summary>
    public void TakeBack(int index, in ReplyMark mark)
    {
        var kept = mark.Length - mark.RunStart;
        if (_held.TryTakeBack(index, _runs[index].Sink, mark.Pieces, kept))
        {
            Replies.Reset();
            return;
        }

        // Nothing was put aside, unless the connection is over.
        Replies.Truncate((index > 0 ? _runs[index - 1].ReplyEnd : 0) + kept);
    }

    /// <summary>Answers the clients that do not wait for the true outcome. Their writes keep their places, and the replies to these are dropped.</summary>
    /// <remarks>The pops of blocked clients are neither paced nor large, so the batch has no backlogs.</remarks>
    public override void OnDoubt(ProposalOutcome unknown)
    {
        var awaiting = Array.ConvertAll(_runs[.._runCount], static run => run.Sink.AwaitsOutcome ? run.Sink : NoSink.Instance);
        for (var i = 0; i < _runCount; i++)
        {
            if (awaiting[i] is not NoSink)
            {
                _runs[i].Sink = NoSink.Instance;
            }
        }

        (_outcome, _isInDoubt) = (unknown, true);
        owner.End(this, unknown);
        owner.NoteBytes(-HeldBytes);
        Lane.Deliveries.DeliverAll();
        owner.Failures.Answer(this, unknown);
        DeliverRuns();
        Replies.Reset();
        for (var i = 0; i < _runCount; i++)
        {
            _runs[i] = _runs[i] with { Sink = awaiting[i], ReplyEnd = 0 };
            awaiting[i].NoteDoubt();
        }
    }

    public override void Complete(ProposalOutcome outcome)
    {
        _outcome = outcome;
        if (_isInDoubt)
        {
            // The lane takes them off again.
            owner.NoteBytes(HeldBytes);
        }
        else
        {
            owner.End(this, outcome);
        }

        owner.Latency?.NoteIfSlow(this);
        var deliveries = Lane.Deliveries;
        if (_loop?.Index == lane && outcome.Status == ProposalStatus.Committed && _old.Count == 0)
        {
            deliveries.Post(this, _loop);
            return;
        }

        deliveries.DeliverAll();
        Deliver();
    }

    /// <summary>Hands the replies to the connections. The earlier batches of its lane are delivered.</summary>
    public void Deliver()
    {
        if (_outcome.Status != ProposalStatus.Committed)
        {
            Replies.Reset();
            owner.Failures.Answer(this, _outcome);
        }

        var refused = Backlogs.Count > 0 ? Lane.Pacer.End(this, _outcome) : null;
        DeliverRuns();
        owner.Latency?.Count(this);
        Lane.Return(this);
        refused?.ForEach(static batch => batch.Deliver());
    }

    private void DeliverRuns()
    {
        var start = 0;
        for (var i = 0; i < _runCount; i++)
        {
            ref var run = ref _runs[i];
            var isRepeated = _old.Count > 0 && TryRepeat(i);
            _held.Deliver(i, run.Sink, drops: isRepeated);
            if (isRepeated)
            {
                // The next batch counts its time.
                run.ArrivedAt = 0;
                start = run.ReplyEnd;
                continue;
            }

            if (MeasuredPrice.IsBeyondPlain(run.Load, run.Writes, _payloadLength))
            {
                // Only the sink of a plain or large batch has a backlog. Its next writes are paced.
                run.Sink.Backlog?.Price.Learn(run.Operations, run.Load, run.Time);
            }

            if (_outcome.Status == ProposalStatus.Committed)
            {
                run.Sink.NoteCommitted(run.Operations);
            }

            var isPart = i + 1 < _runCount && ReferenceEquals(_runs[i + 1].Sink, run.Sink);
            run.Sink.Deliver(Replies.Written[start..run.ReplyEnd], run.Operations, isPart);
            start = run.ReplyEnd;
        }

        _held.Clear();
    }

    /// <summary>Makes the batch as new, keeping buffers of ordinary size.</summary>
    public void Reset()
    {
        ReleasePayload();
        Array.Clear(_runs, 0, _runCount);
        _old.Clear();
        _users.Reset();
        _runCount = 0;
        _operations = 0;
        _readsLength = 0;
        _payloadLength = 0;
        _isLong = false;
        _estimate = 0;
        IsLarge = false;
        _frontBytes = 0;
        _isUrgent = false;
        HasVerdicts = false;
        CreditBytes = 0;
        _isIndependent = false;
        _isInDoubt = false;
        _times = default;
        _writesDatabase = 0;
        _readsDatabase = 0;
        Backlogs.Clear();
        ExpectedLoad = 0;
        CountedIn = null;
        RepeatsWrites = false;
        Writes = 0;
        Sealed = false;
        Replies.Reset();
        Shrink(ref _reads);
    }

    private void ReleasePayload()
    {
        if (_large is null)
        {
            // The next large write gets a new batch, so only the pool can give it this array.
            Shrink(ref _payload, always: IsLarge);
            return;
        }

        _large.Release();
        _large = null;
        _payload = [];
    }

    private static byte[] MakeSelect(int database)
    {
        using var writer = new RespWriter();
        writer.Select(database);
        return writer.Written.ToArray();
    }

    /// <summary>All old runs of a connection go into the next entry together, and their replies are dropped.</summary>
    private bool TryRepeat(int run)
    {
        var sink = _runs[run].Sink;
        if (!_old.TryGetValue(sink, out var runs) || run < runs[0].Run)
        {
            return false;
        }

        if (run > runs[0].Run || Lane.TryRepeat(sink, runs))
        {
            return true;
        }

        _ = _old.Remove(sink);
        return false;
    }

    /// <summary>Makes the batch an entry. The header is written when the batch is closed.</summary>
    public void MakeRoomForHeader()
    {
        if (_payloadLength == 0)
        {
            Append(ref _payload, ref _payloadLength, HeaderRoom.AsSpan(0, _frontBytes + EntryHeader.Bytes));
        }
    }

    private void MoveClockForLastRun()
    {
        MakeRoomForHeader();
        _runs[_runCount - 1].NeedsClock = true;
    }

    private static void Select(int database, ref int selected, ref byte[] commands, ref int length)
    {
        if (database != selected)
        {
            Append(ref commands, ref length, SelectOf(database));
            selected = database;
        }
    }

    private static void Shrink(ref byte[] buffer, bool always = false)
    {
        if (always || buffer.Length > CommandLimits.EntryBytesSoft * 2)
        {
            BufferPool.Return(buffer);
            buffer = [];
        }
    }

    private static void Append(ref byte[] buffer, ref int length, ReadOnlySpan<byte> bytes, int spareBytes = 0, bool isLast = false)
    {
        if (buffer.Length - length - spareBytes < bytes.Length)
        {
            var wanted = Math.Max((long)length + bytes.Length + spareBytes, Math.Min(buffer.Length * 2L, Array.MaxLength));
            var larger = isLast ? BufferPool.RentFinal((int)wanted) : BufferPool.Rent<byte>((int)Math.Max(wanted, 4096));
            buffer.AsSpan(0, length).CopyTo(larger);
            if (buffer.Length > 0)
            {
                BufferPool.Return(buffer);
            }

            buffer = larger;
        }

        bytes.CopyTo(buffer.AsSpan(length));
        length += bytes.Length;
    }

    /// <param name="isOfRun">No other reply has its place between the last operation and this one.</param>
    private void AddOperation(ReplyReceiver sink, long arrivedAt, bool read, bool isOfRun = false)
    {
        if (_operations == _isRead.Length)
        {
            Array.Resize(ref _isRead, _operations * 2);
        }

        _isRead[_operations++] = read;
        var writes = read ? 0 : 1;
        if (_runCount > 0)
        {
            ref var last = ref _runs[_runCount - 1];
            if (isOfRun || (ReferenceEquals(last.Sink, sink) && last.ArrivedAt == arrivedAt && !sink.HasKept))
            {
                last.Operations++;
                last.Writes += writes;
                return;
            }
        }

        if (_runCount == _runs.Length)
        {
            Array.Resize(ref _runs, _runCount * 2);
        }

        _loop = _runCount == 0 || _loop is not null ? sink.Loop : null;
        CreditBytes = Math.Max(CreditBytes, sink.Waiter?.ReserveCreditBytes ?? 0);
        var login = sink.Login;
        _login = _users.NoteLogin(login, sink.UsersRevision);
        _runs[_runCount++] = new Run
        {
            Sink = sink,
            Login = login,
            Operations = 1,
            Writes = writes,
            ArrivedAt = arrivedAt,
            ReadsAt = _readsLength,
            ReadsDatabase = _readsDatabase,
        };
    }

    /// <summary>Consecutive operations of one connection that arrived together.</summary>
    internal struct Run
    {
        public ReplyReceiver Sink;
        public ClientLogin? Login;
        public int Operations;

        /// <summary>The operations that are no reads.</summary>
        public int Writes;

        /// <inheritdoc cref="ReplyReceiver.ArrivedAt"/>
        public long ArrivedAt;

        /// <summary>The start of its reads in <see cref="Reads"/>.</summary>
        public int ReadsAt;

        /// <summary>The database that is selected there.</summary>
        public int ReadsDatabase;

        /// <summary>One of its reads needs the entry, which moves the state's clock.</summary>
        public bool NeedsClock;

        /// <summary>End of the run's replies in <see cref="Replies"/>.</summary>
        public int ReplyEnd;

        /// <summary>The measured <see cref="WorkMeter.Load"/> of its writes.</summary>
        public long Load;

        /// <summary>Measured only in a paced batch.</summary>
        public TimeSpan Time;
    }
}

/// <summary>A place in the replies of a batch.</summary>
/// <param name="Pieces">So many were put aside.</param>
/// <param name="Length">Of the buffer.</param>
/// <param name="RunStart">The start of the present run's replies in it.</param>
internal readonly record struct ReplyMark(int Pieces, int Length, int RunStart);

/// <summary>Consecutive reads of one connection that must run again.</summary>
/// <param name="Run">Their index in <see cref="CommandBatch.Runs"/>.</param>
/// <param name="Raw">As in <see cref="CommandBatch.Reads"/>, with the SELECT before each read of another database.</param>
/// <param name="FirstDatabase">The database that was selected before them.</param>
/// <param name="LastDatabase">The database that is selected after them.</param>
internal sealed record OldReads(int Run, byte[] Raw, int Count, int FirstDatabase, int LastDatabase)
{
    /// <inheritdoc cref="ReplyReceiver.ArrivedAt"/>
    public long ArrivedAt { get; init; }

    /// <summary>False: the keys have expired while the reads were in flight, so their first replies are right too.</summary>
    public bool HadExpiredOnArrival { get; init; }
}
