using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Raft;

namespace KvNode.Server.Execution;

/// <summary>
/// Gathers the writes of all connections into log entries.
/// </summary>
/// <remarks>
/// There is at most one open batch. It is offered to the engine with its first write and stays open until the engine
/// takes it, so whatever arrives while the previous entry is being synced shares the next one: group commit without a
/// timer. A connection holds the lock for one turn (all commands of one received buffer), not per command.
/// </remarks>
internal sealed class Proposer(IConsensusEngine engine, FailureReplies failures)
{
    private const int PooledBatchesMax = 16;

    private readonly Lock _lock = new();
    private readonly Stack<CommandBatch> _pool = new();
    private CommandBatch? _open;
    private long _bytesInFlight;
    private long _largeBytesInFlight;
    private volatile bool _wasRefused;

    /// <summary>Answers what does not get executed.</summary>
    public FailureReplies Failures { get; } = failures;

    /// <summary>The node has no memory for a longer reply of one operation. Its client is cut off.</summary>
    public int ReplyBytesMax { get; init; } = int.MaxValue;

    /// <summary>Null: nobody measures.</summary>
    public BatchLatency? Latency { get; init; }

    /// <summary>True when so much waits for the log that a connection must wait before it adds more.</summary>
    /// <param name="receivedBytes">Bytes of the connection's next command that have arrived.</param>
    public bool IsOverloaded(int receivedBytes) => receivedBytes < CommandLimits.LargeCommandBytes
        ? Volatile.Read(ref _bytesInFlight) > Limits.UncommittedBytesMax
        : Volatile.Read(ref _largeBytesInFlight) > Limits.LargeCommandsBytesMax;

    /// <summary>A client's write that costs anything needs room here.</summary>
    public CostInFlight InFlight { get; } = new();

    /// <summary>The state machine adds the writes of other nodes.</summary>
    public PendingValues Pending { get; init; } = new(CommandTable.Default);

    /// <summary>The leader did not take the last write, or will not take the next one, mostly because its disk is full. Batches that are refused fail as a
    /// whole, so reads have others then, and each connection waits for its write.</summary>
    public bool ExpectsRefusal => _wasRefused || engine.WriteRefusal is not null;

    /// <inheritdoc cref="IConsensusEngine.TimeMs"/>
    public long TimeMs => engine.TimeMs;

    /// <summary>Begins a connection's turn: no other connection's operations come between. Pair with <see cref="EndTurn"/>.</summary>
    public void BeginTurn() => _lock.Enter();

    public void EndTurn() => _lock.Exit();

    /// <summary>Adds a write that has a batch of its own, and may pass others. So the connection has nothing outstanding, and adds
    /// nothing more until it is answered. Not within a turn: others need not wait while the bytes are copied.</summary>
    public void AddLargeWrite(IReplySink sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        if (new MemoryBound(engine.WriteMemory.MiB).CommandBytes is var bytesMax && raw.Length > bytesMax)
        {
            RefuseLarge(sink, raw.Length, bytesMax);
            return;
        }

        // The copy takes milliseconds, in which no other connection may find room.
        Interlocked.Add(ref _largeBytesInFlight, raw.Length);
        var batch = new CommandBatch(this);
        batch.AddLargeWrite(sink, raw, cost);
        NoteCost(batch, raw, cost);
        Interlocked.Add(ref _largeBytesInFlight, batch.HeldBytes - raw.Length);
        engine.Propose(batch);
    }

    /// <summary>Adds one write, large or not. Not within a turn. The connection adds nothing more until it is answered.</summary>
    public void AddLoneWrite(IReplySink sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        if (raw.Length >= CommandLimits.LargeCommandBytes)
        {
            AddLargeWrite(sink, raw, cost);
            return;
        }

        BeginTurn();
        AddWrite(sink, raw, cost);
        EndTurn();
    }

    /// <summary>Adds a write. Within a turn.</summary>
    public void AddWrite(IReplySink sink, ReadOnlySpan<byte> raw, in WriteCost cost = default)
    {
        var isOpen = IsOpen(makesEntry: true) && _open!.PayloadBytes < CommandLimits.EntryBytesSoft;
        var batch = isOpen ? _open! : Open();
        var before = batch.HeldBytes;
        batch.AddWrite(sink, raw, cost);
        NoteCost(batch, raw, cost);
        Interlocked.Add(ref _bytesInFlight, batch.HeldBytes - before);
        if (!isOpen)
        {
            engine.Propose(batch);
        }
    }

    /// <summary>
    /// Lets a read ride behind the operations before it: with writes, or in a batch of reads alone, which is no log entry but
    /// waits its turn among them. Within a turn.
    /// </summary>
    /// <param name="needsClock">It must see what has expired until now: the state's clock moves before it runs.</param>
    public void AddRead(IReplySink sink, ReadOnlySpan<byte> raw, bool needsClock = false)
    {
        var isOpen = IsOpen(needsClock) && _open!.HeldBytes <= 4 * CommandLimits.EntryBytesSoft;
        var batch = isOpen ? _open! : Open();
        var before = batch.HeldBytes;
        batch.AddRead(sink, raw, needsClock);
        Interlocked.Add(ref _bytesInFlight, batch.HeldBytes - before);
        if (!isOpen)
        {
            engine.Propose(batch);
        }
    }

    /// <summary>Runs reads again, behind an entry that moves the state's clock.</summary>
    /// <returns>False when no entry can do so, or when the reads would pass later operations of their connection.</returns>
    public bool TryRepeat(IReplySink sink, List<OldReads> runs)
    {
        var count = 0;
        foreach (var reads in runs)
        {
            count += reads.Count;
        }

        lock (_lock)
        {
            if (ExpectsRefusal || !sink.MayRepeat(count))
            {
                return false;
            }

            var isOpen = IsOpen(makesEntry: true);
            var batch = isOpen ? _open! : Open();
            var before = batch.HeldBytes;
            foreach (var reads in runs)
            {
                batch.AddAgain(sink, reads);
            }

            Interlocked.Add(ref _bytesInFlight, batch.HeldBytes - before);
            if (!isOpen)
            {
                engine.Propose(batch);
            }

            return true;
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

            return batch.Close(engine.ClusterLevel);
        }
    }

    /// <summary>Adds one read. Not within a turn.</summary>
    /// <inheritdoc cref="AddRead"/>
    public void AddLoneRead(IReplySink sink, ReadOnlySpan<byte> raw, bool needsClock = false)
    {
        BeginTurn();
        AddRead(sink, raw, needsClock);
        EndTurn();
    }

    /// <summary>Moves the state's clock to the present time.</summary>
    /// <param name="sink">Gets a number when it has moved, else an error.</param>
    public void MoveClock(IReplySink sink) => AddLoneRead(sink, BarrierCommand.Raw, needsClock: true);

    /// <summary>The batch costs nothing more: it is over. Before its clients hear of it, so that their next commands find room.</summary>
    public void End(CommandBatch batch, ProposalOutcome outcome)
    {
        if (batch.PayloadBytes > 0)
        {
            _wasRefused = outcome.Status == ProposalStatus.Dropped;
        }

        if (batch.PendingSlots.Count > 0)
        {
            Pending.Release(batch.PendingSlots);
        }

        if (batch.Cost > 0)
        {
            InFlight.Remove(batch.Cost);
        }
    }

    public void Return(CommandBatch batch)
    {
        ref var inFlight = ref batch.MayBeOvertaken ? ref _largeBytesInFlight : ref _bytesInFlight;
        Interlocked.Add(ref inFlight, -batch.HeldBytes);
        batch.Reset();
        lock (_lock)
        {
            if (_pool.Count < PooledBatchesMax)
            {
                _pool.Push(batch);
            }
        }
    }

    /// <summary>Each member would have to hold these bytes before any budget could refuse them.</summary>
    private static void RefuseLarge(IReplySink sink, int bytes, long bytesMax)
    {
        using var reply = new RespWriter { Client = sink.Counter };
        reply.Error(Encoding.ASCII.GetBytes(
            $"ERR a write of {bytes} bytes is longer than {MemoryBound.Describe(bytesMax)}, so nothing was changed; {MemoryBound.Remedy}"));

        // Not here: the session may go on within the call.
        _ = ThreadPool.UnsafeQueueUserWorkItem(static to => to.Sink.Deliver(to.Reply, operations: 1, isPart: false), (Sink: sink, Reply: reply.Written.ToArray()), preferLocal: false);
    }

    private void NoteCost(CommandBatch batch, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        if (cost.Work > 0)
        {
            InFlight.Add(cost.Work);
        }

        var size = Math.Max(cost.Size, raw.Length);
        if (size >= Limits.PendingValueSizeMin)
        {
            Pending.Add(raw, size, batch.PendingSlots);
        }
    }

    /// <param name="makesEntry">The one who asks is about to make it an entry.</param>
    private bool IsOpen(bool makesEntry) =>
        _open is { Sealed: false } && (_open.PayloadBytes > 0 == makesEntry || !ExpectsRefusal);

    private CommandBatch Open() => _open = _pool.Count > 0 ? _pool.Pop() : new CommandBatch(this);
}
