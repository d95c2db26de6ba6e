using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Execution;

/// <summary>
/// Gathers the writes of all connections into log entries.
/// </summary>
/// <remarks>The batches are filled in lanes. This class has what all lanes share: the limits on what is in flight, and the writes that need a
/// batch of their own.</remarks>
internal sealed class Proposer(IConsensusEngine engine, FailureReplies failures)
{
    private readonly ProposerLane?[] _lanes = new ProposerLane?[SocketLoop.CountMax];
    private long _bytesInFlight;
    private long _largeBytesInFlight;
    private volatile bool _wasRefused;

    /// <summary>Answers what does not get executed.</summary>
    public FailureReplies Failures { get; } = failures;

    /// <summary>The node has no memory for a longer reply of one operation. Its client is cut off.</summary>
    public int ReplyBytesMax { get; init; } = int.MaxValue;

    /// <summary>Null: nobody measures.</summary>
    public BatchLatency? Latency { get; init; }

    /// <summary>The bytes of this node's commands that wait for the log, without the large writes.</summary>
    public long BytesInFlight => Volatile.Read(ref _bytesInFlight);

    /// <summary>True when so much waits for the log that a connection must wait before it adds more.</summary>
    /// <param name="receivedBytes">Bytes of the connection's next command that have arrived.</param>
    public bool IsOverloaded(int receivedBytes) => receivedBytes < CommandLimits.LargeCommandBytes
        ? BytesInFlight > Limits.UncommittedBytesMax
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

    /// <param name="index">As <see cref="IReplySink.Lane"/>.</param>
    public ProposerLane Lane(int index = 0)
    {
        if (Volatile.Read(ref _lanes[index]) is null)
        {
            _ = Interlocked.CompareExchange(ref _lanes[index], new ProposerLane(this, engine, index), null);
        }

        return _lanes[index]!;
    }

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

        var lane = Lane(sink.Lane);
        lane.BeginTurn();
        lane.AddWrite(sink, raw, cost);
        lane.EndTurn();
    }

    /// <summary>Adds a short write of the node itself, in a batch of its own that is <see cref="Proposal.IsUrgent"/>. Not within a turn.</summary>
    public void AddUrgentWrite(IReplySink sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        var batch = new CommandBatch(this);
        batch.AddUrgentWrite(sink, raw, cost);
        NoteCost(batch, raw, cost);
        Interlocked.Add(ref _bytesInFlight, batch.HeldBytes);
        engine.Propose(batch);
    }

    /// <summary>Adds one read. Not within a turn.</summary>
    /// <inheritdoc cref="ProposerLane.AddRead"/>
    public void AddLoneRead(IReplySink sink, ReadOnlySpan<byte> raw, bool needsClock = false)
    {
        var lane = Lane(sink.Lane);
        lane.BeginTurn();
        _ = lane.AddRead(sink, raw, needsClock);
        lane.EndTurn();
    }

    /// <summary>Moves the state's clock to the present time.</summary>
    /// <param name="sink">Gets a number when it has moved, else an error.</param>
    public void MoveClock(IReplySink sink) => AddLoneRead(sink, BarrierCommand.Raw, needsClock: true);

    /// <summary>The batch costs nothing more: it is over. Before its clients hear of it, so that their next commands find room.</summary>
    public void End(CommandBatch batch, ProposalOutcome outcome)
    {
        // Each loop reads it for each write, so it is written only when it changes.
        if (batch.PayloadBytes > 0 && _wasRefused != (outcome.Status == ProposalStatus.Dropped))
        {
            _wasRefused = !_wasRefused;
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

    /// <summary>A batch has gained or given up so many bytes.</summary>
    public void NoteBytes(long bytes, bool isLarge = false) => Interlocked.Add(ref isLarge ? ref _largeBytesInFlight : ref _bytesInFlight, bytes);

    /// <summary>Counts a write that has been added to a batch.</summary>
    public void NoteCost(CommandBatch batch, ReadOnlySpan<byte> raw, in WriteCost cost)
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

    /// <summary>Each member would have to hold these bytes before any budget could refuse them.</summary>
    private static void RefuseLarge(IReplySink sink, int bytes, long bytesMax)
    {
        using var reply = new RespWriter { Client = sink.Counter };
        reply.Error(Encoding.ASCII.GetBytes(
            $"ERR a write of {bytes} bytes is longer than {MemoryBound.Describe(bytesMax)}, so nothing was changed; {MemoryBound.Remedy}"));

        // Not here: the session may go on within the call.
        _ = ThreadPool.UnsafeQueueUserWorkItem(
            static to => to.Sink.Deliver(to.Reply, operations: 1, isPart: false), (Sink: sink, Reply: reply.Written.ToArray()), preferLocal: false);
    }
}
