using KvNode.Commands;
using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>Fills the batches of one socket loop's connections. The first lane also takes the node's own writes, and those of clients that wait.</summary>
/// <remarks>
/// A lane has at most one open batch. It is offered to the engine with its first operation and stays open until the engine
/// takes it, so whatever arrives while the previous entry is being synced shares the next one: group commit without a
/// timer. A connection holds the lock for one turn (all commands of one received buffer), not per command.
/// </remarks>
internal sealed class ProposerLane(Proposer proposer, IConsensusEngine engine, int index)
{
    private const int PooledBatchesMax = 16;

    // All lanes share the count of the bytes in flight, so a turn adds to it in steps.
    private const int UncountedBytesMax = 16 << 10;

    private readonly Lock _lock = new();
    private readonly Stack<CommandBatch> _pool = new();
    private CommandBatch? _open;
    private int _uncountedBytes;

    public LoopDeliveries Deliveries { get; } = new();

    /// <summary>For the sessions of this lane.</summary>
    public RecentEstimate RecentReply { get; } = new();

    /// <summary>The first turn makes it.</summary>
    public Pacer Pacer => field ??= new Pacer(proposer, this, engine);

    /// <summary>Begins a connection's turn: no other operations of this lane come between. Pair with <see cref="EndTurn"/>.</summary>
    public void BeginTurn() => _lock.Enter();

    public void EndTurn()
    {
        Pacer.ProposeWaiting();
        CountBytes();
        _lock.Exit();
    }

    /// <summary>Adds a write. Within a turn.</summary>
    /// <param name="followsOthers">The connection has outstanding operations.</param>
    public void AddWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost = default, bool followsOthers = false)
    {
        if (sink.Backlog is { } backlog)
        {
            var isPaced = cost.IsPaced || MeasuredPrice.IsBeyondPlain(backlog.Price.Load, writes: 1, raw.Length);
            if (isPaced || backlog.Count > 0)
            {
                AddToBacklog(backlog, raw, cost with { IsPaced = isPaced }, followsOthers);
                return;
            }
        }

        AddCopies(sink, raw, count: 1, cost);
    }

    /// <summary>Adds a write several times to one batch, so that all copies have the same outcome. They are not paced. Within a turn.</summary>
    public void AddCopies(ReplyReceiver sink, ReadOnlySpan<byte> raw, int count, in WriteCost cost)
    {
        var isOpen = IsOpen(makesEntry: true) && _open!.PayloadBytes < CommandLimits.EntryBytesSoft;
        var batch = isOpen ? _open! : Open();
        var before = batch.HeldBytes;
        for (var i = 0; i < count; i++)
        {
            batch.AddWrite(sink, raw, cost);
        }

        EndAdding(batch, before, isNew: !isOpen);
    }

    /// <summary>
    /// Lets a read ride behind the operations before it: with writes, or in a batch of reads alone, which is no log entry but
    /// waits its turn among them. Within a turn.
    /// </summary>
    /// <param name="needsClock">It must see what has expired until now: the state's clock moves before it runs.</param>
    /// <param name="earlier">The batch of the connection's outstanding reads. While it is open and no entry, it takes the read however full it is.</param>
    /// <returns>The read's batch; null: it waits in the connection's backlog.</returns>
    public CommandBatch? AddRead(ReplyReceiver sink, ReadOnlySpan<byte> raw, bool needsClock = false, CommandBatch? earlier = null)
    {
        if (sink.Backlog is { Count: > 0 } backlog)
        {
            Pacer.Add(backlog, raw, cost: default, isRead: true);
            return null;
        }

        var isOpen = IsOpen(needsClock) && (_open!.HeldBytes <= 4 * CommandLimits.EntryBytesSoft || (_open == earlier && _open.PayloadBytes == 0));
        var batch = isOpen ? _open! : Open();
        var before = batch.HeldBytes;
        batch.AddRead(sink, raw, needsClock);
        EndAdding(batch, before, isNew: !isOpen);
        return batch;
    }

    /// <summary>False: the reads of this batch may have to run again, and a later operation of their connection would pass them. Within a turn.</summary>
    public bool MayAddBehind(CommandBatch reads) => reads.PayloadBytes > 0 || (reads == _open && !reads.Sealed);

    /// <summary>Runs reads again, behind an entry that moves the state's clock. Not within a turn.</summary>
    /// <returns>False: their replies stand.</returns>
    public bool TryRepeat(ReplyReceiver sink, List<OldReads> runs)
    {
        var count = 0;
        var isWrong = false;
        foreach (var reads in runs)
        {
            count += reads.Count;
            isWrong |= reads.HadExpiredOnArrival;
        }

        lock (_lock)
        {
            // The error of a full disk is better than a wrong reply.
            if ((proposer.ExpectsRefusal && !isWrong) || !sink.MayRepeat(count))
            {
                return false;
            }

            var isOpen = IsOpen(makesEntry: true);
            var batch = isOpen ? _open! : Open();
            var before = batch.HeldBytes;
            foreach (var reads in runs)
            {
                batch.AddAgain(sink, reads, needsClock: true);
            }

            EndAdding(batch, before, isNew: !isOpen);
            CountBytes();
            return true;
        }
    }

    /// <summary>Moves a connection's reads out of sealed batches into an independent one, unless it waits for more than these. Not within a turn.</summary>
    public void MoveReads(ReplyReceiver sink, List<BatchRun> runs)
    {
        var count = 0;
        foreach (var (source, run) in runs)
        {
            count += source.Runs[run].Operations;
        }

        var batch = RentBatch();
        lock (_lock)
        {
            if (!sink.TryMoveReads(count, batch))
            {
                Return(batch);
                return;
            }

            foreach (var (source, run) in runs)
            {
                batch.TakeOverReads(source, run);
            }

            proposer.NoteBytes(batch.HeldBytes);
            engine.Propose(batch);
        }
    }

    /// <summary>The engine takes the batch: nothing is added any more.</summary>
    public ReadOnlyMemory<byte> Seal(CommandBatch batch)
    {
        lock (_lock)
        {
            if (ReferenceEquals(_open, batch))
            {
                _open = null;
            }

            Pacer.NoteSealed(batch);
            return batch.Close();
        }
    }

    /// <summary>The batch has given its replies, and can be used again.</summary>
    public void Return(CommandBatch batch)
    {
        proposer.NoteBytes(-batch.HeldBytes, isLarge: batch.IsLarge);
        batch.Reset();

        // Not the lock of the turns: the applier would wait while a loop parses.
        lock (_pool)
        {
            if (_pool.Count < PooledBatchesMax)
            {
                _pool.Push(batch);
            }
        }
    }

    public CommandBatch RentBatch()
    {
        lock (_pool)
        {
            return _pool.Count > 0 ? _pool.Pop() : new CommandBatch(proposer, index);
        }
    }

    private void AddToBacklog(Backlog backlog, ReadOnlySpan<byte> raw, in WriteCost cost, bool followsOthers)
    {
        if (backlog.Count == 0 && followsOthers)
        {
            backlog.FollowsOthers = true;
            if (_open is { PayloadBytes: 0 } reads)
            {
                // The connection's reads could not run again behind this write.
                var before = reads.HeldBytes;
                reads.MakeRoomForHeader();
                EndAdding(reads, before, isNew: false);
            }
        }

        Pacer.Add(backlog, raw, cost, isRead: false);
    }

    private void EndAdding(CommandBatch batch, int bytesBefore, bool isNew)
    {
        _uncountedBytes += batch.HeldBytes - bytesBefore;
        if (_uncountedBytes > UncountedBytesMax)
        {
            CountBytes();
        }

        if (isNew)
        {
            engine.Propose(batch);
        }
    }

    private void CountBytes()
    {
        proposer.NoteBytes(_uncountedBytes);
        _uncountedBytes = 0;
    }

    /// <param name="makesEntry">The one who asks is about to make it an entry.</param>
    private bool IsOpen(bool makesEntry) =>
        _open is { Sealed: false } && (_open.PayloadBytes > 0 == makesEntry || !proposer.ExpectsRefusal);

    private CommandBatch Open()
    {
        Pacer.IsBeforePlainBatch = true;
        return _open = RentBatch();
    }
}
