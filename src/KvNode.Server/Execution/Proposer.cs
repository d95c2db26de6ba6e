using System.Text;
using KvNode.Commands;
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

    // Paced large writes have their own turns, because their bytes may cross a slow link.
    private readonly LoadInFlight _large = new(engine);
    private DoubtfulWrites? _doubts;
    private long _bytesInFlight;
    private long _backlogBytes;
    private long _largeBytesInFlight;
    private volatile bool _wasRefused;

    /// <summary>Answers what does not get executed.</summary>
    public FailureReplies Failures { get; } = failures;

    /// <summary>The node has no memory for a longer reply of one operation. Its client is cut off, unless the reply goes to the <see cref="ReplyDisk"/>.</summary>
    public int ReplyBytesMax { get; init; } = int.MaxValue;

    /// <summary>Null: the replies of writes stay in memory, however long they are.</summary>
    public ReplyDisk? ReplyDisk { get; init; }

    /// <summary>Null: batches claim no credit.</summary>
    public WorkerCredit? Credit { get; init; }

    /// <summary>Null: nobody measures.</summary>
    public BatchLatency? Latency { get; init; }

    /// <summary>The bytes of this node's commands that wait for the log, without the large writes.</summary>
    public long BytesInFlight => Volatile.Read(ref _bytesInFlight);

    /// <summary>The bytes of all backlogs. They hold up no plain write.</summary>
    public long BacklogBytes => Volatile.Read(ref _backlogBytes);

    /// <summary>True when so much waits for the log that a connection must wait before it adds more.</summary>
    /// <param name="receivedBytes">Bytes of the connection's next command that have arrived.</param>
    public bool IsOverloaded(int receivedBytes) => receivedBytes < CommandLimits.LargeCommandBytes
        ? BytesInFlight > Limits.UncommittedBytesMax
        : Volatile.Read(ref _largeBytesInFlight) > Limits.LargeCommandsBytesMax;

    public DoubtfulWrites Doubts => _doubts ?? Interlocked.CompareExchange(ref _doubts, new DoubtfulWrites(this), null) ?? _doubts;

    /// <summary>The paced batches of heavy connections.</summary>
    public LoadInFlight Heavy { get; } = new(engine);

    /// <summary>The leader did not take the last write, or will not take the next one, mostly because its disk is full. Batches that are refused fail as a
    /// whole, so reads have others then, and each connection waits for its write.</summary>
    public bool ExpectsRefusal => _wasRefused || engine.WriteRefusal is not null;

    /// <inheritdoc cref="IConsensusEngine.TimeMs"/>
    public long TimeMs => engine.TimeMs;

    /// <param name="index">As <see cref="ReplyReceiver.Lane"/>.</param>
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
    public void AddLargeWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        if (new MemoryBound(engine.WriteMemory.MiB).CommandBytes is var bytesMax && raw.Length > bytesMax)
        {
            RefuseLarge(sink, raw.Length, bytesMax);
            return;
        }

        // The copy takes milliseconds, in which no other connection may find room.
        Interlocked.Add(ref _largeBytesInFlight, raw.Length);
        var batch = new CommandBatch(this);
        batch.AddLargeWrite(sink, raw, cost, mayBeOvertaken: !engine.IsAlone || raw.Length > Limits.InOrderCommandBytesMax);
        Interlocked.Add(ref _largeBytesInFlight, batch.HeldBytes - raw.Length);
        if (cost.IsPaced && sink.Backlog is { } backlog)
        {
            var guess = cost.IsLong ? CommandLimits.BatchLoadMax / Limits.PacedBatchesMax : raw.Length;
            batch.ExpectedLoad = Math.Max(guess, Math.Max(cost.Load, backlog.Price.Load));
            _large.Propose(batch);
        }
        else
        {
            engine.Propose(batch);
        }
    }

    /// <summary>Adds one write, large or not. Not within a turn. The connection adds nothing more until it is answered.</summary>
    public void AddLoneWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        if (raw.Length >= CommandLimits.LargeCommandBytes)
        {
            AddLargeWrite(sink, raw, cost);
            return;
        }

        if (ExpectsRefusal && sink.Waiter is not null)
        {
            // In a shared batch, a producer's write would have a worker's credit, and its bytes would enter the log.
            var batch = Lane().RentBatch();
            batch.AddWrite(sink, raw, cost);
            ProposeAlone(batch);
            return;
        }

        var lane = Lane(sink.Lane);
        lane.BeginTurn();
        lane.AddWrite(sink, raw, cost);
        lane.EndTurn();
    }

    /// <summary>Adds a short write of the node itself, in a batch of its own that is <see cref="Proposal.IsUrgent"/>. Not within a turn.</summary>
    public void AddUrgentWrite(ReplyReceiver sink, ReadOnlySpan<byte> raw, in WriteCost cost)
    {
        var batch = new CommandBatch(this);
        batch.AddUrgentWrite(sink, raw, cost);
        ProposeAlone(batch);
    }

    /// <summary>Adds one read. Not within a turn.</summary>
    /// <inheritdoc cref="ProposerLane.AddRead"/>
    public void AddLoneRead(ReplyReceiver sink, ReadOnlySpan<byte> raw, bool needsClock = false)
    {
        var lane = Lane(sink.Lane);
        lane.BeginTurn();
        _ = lane.AddRead(sink, raw, needsClock);
        lane.EndTurn();
    }

    /// <summary>Moves the state's clock to the present time.</summary>
    /// <param name="sink">Gets a number when it has moved, else an error.</param>
    public void MoveClock(ReplyReceiver sink) => AddLoneRead(sink, BarrierCommand.Raw, needsClock: true);

    /// <summary>The batch costs nothing more: it is over. Before its clients hear of it, so that their next commands find room.</summary>
    public void End(CommandBatch batch, ProposalOutcome outcome)
    {
        // Each loop reads it for each write, so it is written only when it changes.
        if (batch.PayloadBytes > 0 && _wasRefused != (outcome.Status == ProposalStatus.Dropped || batch.HasVerdicts))
        {
            _wasRefused = !_wasRefused;
        }

        if (batch.PayloadBytes > 0)
        {
            Doubts.Note(outcome.Status);
        }

        batch.CountedIn?.End(batch, outcome);
    }

    /// <summary>A batch has gained or given up so many bytes.</summary>
    public void NoteBytes(long bytes, bool isLarge = false) => Interlocked.Add(ref isLarge ? ref _largeBytesInFlight : ref _bytesInFlight, bytes);

    public void NoteBacklog(long bytes) => Interlocked.Add(ref _backlogBytes, bytes);

    private void ProposeAlone(CommandBatch batch)
    {
        NoteBytes(batch.HeldBytes);
        engine.Propose(batch);
    }

    /// <summary>Each member would have to hold these bytes before any budget could refuse them.</summary>
    private static void RefuseLarge(ReplyReceiver sink, int bytes, long bytesMax)
    {
        using var reply = new RespWriter { Client = sink.Counter };
        reply.Error(Encoding.ASCII.GetBytes(
            $"ERR a write of {bytes} bytes is longer than {MemoryBound.Describe(bytesMax)}, so nothing was changed; {MemoryBound.Remedy}"));

        // Not here: the session may go on within the call.
        NodeWork.Queue(
            static to => to.Sink.Deliver(to.Reply, operations: 1, isPart: false), (Sink: sink, Reply: reply.Written.ToArray()));
    }
}
