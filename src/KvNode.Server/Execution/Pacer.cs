using KvNode.Commands;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>Makes the paced batches of one lane from the backlogs of its connections, in turns, and learns what their operations cost.</summary>
/// <remarks>Light connections share batches that go to the engine at once. Heavy ones have a queue and batches of their own, which wait for the
/// node's other heavy batches. A backlog with operations is in one queue, in one batch, or waits for the end of a pause.</remarks>
internal sealed class Pacer(Proposer proposer, ProposerLane lane, IConsensusEngine engine)
{
    // A batch leaves a margin, so that a growing price seldom stops it.
    private const long PlannedLoadMax = CommandLimits.BatchLoadMax / 4 * 3;
    private const long LightLoadMax = CommandLimits.BatchLoadMax / 32;

    // The price of a connection that is not measured.
    private const long FirstPrice = 1000;

    private readonly Queue<Backlog> _light = new();
    private readonly Queue<Backlog> _heavy = new();

    // By the hash of a command's name: the price at which a connection has proved heavy with it. Connections that are not measured begin there.
    private readonly long[] _pricesByName = new long[256];

    private readonly LightWindow _window = new();
    private int _lightBatches;
    private int _heavyBatches;
    private long _bytes;
    private long _reportedBytes;

    // The light batch that the engine has not taken yet.
    private CommandBatch? _open;

    /// <summary>The lane has proposed a plain batch after the last light one.</summary>
    public bool IsBeforePlainBatch { get; set; }

    /// <summary>Within a turn.</summary>
    public void Add(Backlog backlog, ReadOnlySpan<byte> raw, in WriteCost cost, bool isRead)
    {
        if (backlog.Count == 0)
        {
            _light.Enqueue(backlog);
        }

        _bytes -= backlog.Bytes;
        backlog.Add(raw, cost, isRead);
        _bytes += backlog.Bytes;
        backlog.MustDrain = backlog.Bytes > Limits.BacklogBytesMax || proposer.BacklogBytes > Limits.AllBacklogsBytesMax;
    }

    /// <summary>Makes as many batches as may be in flight. At the end of each turn.</summary>
    public void ProposeWaiting()
    {
        if (_bytes != _reportedBytes)
        {
            proposer.NoteBacklog(_bytes - _reportedBytes);
            _reportedBytes = _bytes;
        }

        while (_light.TryPeek(out var backlog))
        {
            var price = PriceOf(backlog);
            if (backlog.LoadAt(price) > LightLoadMax)
            {
                _heavy.Enqueue(backlog);
            }
            else if (!TryAddLight(backlog, price))
            {
                break;
            }

            _ = _light.Dequeue();
        }

        while (_heavy.Count > 0 && _heavyBatches < Limits.PacedBatchesMax)
        {
            var batch = lane.RentBatch();
            while (HasRoom(batch) && _heavy.TryDequeue(out var backlog))
            {
                backlog.CopyTo(batch, PriceOf(backlog), PlannedLoadMax);
            }

            _heavyBatches++;
            proposer.NoteBytes(batch.HeldBytes);
            proposer.Heavy.Propose(batch);
        }
    }

    /// <summary>Under the lane's lock.</summary>
    public void NoteSealed(CommandBatch batch)
    {
        if (_open == batch)
        {
            _open = null;
        }
    }

    /// <summary>Takes the answered operations of a batch out of their backlogs, before their clients hear of them. Not within a turn.</summary>
    /// <returns>Batches of operations that will not run. The caller delivers them behind this one. Null: there are none.</returns>
    public List<CommandBatch>? End(CommandBatch batch, ProposalOutcome outcome)
    {
        List<CommandBatch>? refused = null;
        lane.BeginTurn();
        NoteSealed(batch);
        ref var batches = ref batch.CountedIn is null ? ref _lightBatches : ref _heavyBatches;
        batches--;
        if (batch.CountedIn is null && outcome.Status == ProposalStatus.Committed)
        {
            _window.Learn(batch.Times.Majority);
        }

        var runs = batch.Runs;
        var served = 0;
        foreach (var backlog in batch.Backlogs)
        {
            served += runs.IsEmpty ? 0 : 1;
            Settle(backlog, ref runs, isMeasured: outcome.Status == ProposalStatus.Committed);
        }

        // The operations that still wait are certainly not executed.
        var sendsAway = FailureReplies.SendsAway(outcome);
        var refusal = sendsAway ? outcome : new ProposalOutcome(ProposalStatus.Superseded);
        refusal = refusal.Status == ProposalStatus.Unknown ? new ProposalOutcome(ProposalStatus.NoLeader) : refusal;

        // The connections that the batch has not reached come first.
        for (var i = 0; i < batch.Backlogs.Count; i++)
        {
            Requeue(batch.Backlogs[(served + i) % batch.Backlogs.Count], refusal, ref refused);
        }

        if (sendsAway)
        {
            // They have waited for the same leader.
            RefuseAll(_light, refusal, ref refused);
            RefuseAll(_heavy, refusal, ref refused);
        }

        lane.EndTurn();
        return refused;
    }

    private static bool HasRoom(CommandBatch batch) => batch.ExpectedLoad < PlannedLoadMax / 2 && batch.HeldBytes < CommandLimits.EntryBytesSoft;

    private ref long PriceByName(Backlog backlog) => ref _pricesByName[(byte)KeyComparer.Instance.GetHashCode(backlog.FirstName)];

    private long PriceOf(Backlog backlog)
    {
        if (backlog.Price.IsCurrent)
        {
            return backlog.Price.Load;
        }

        return Math.Max(FirstPrice, Math.Max(backlog.Price.Load, PriceByName(backlog)));
    }

    private bool TryAddLight(Backlog backlog, long price)
    {
        var isNew = _open is null || !HasRoom(_open) || (backlog.FollowsOthers && IsBeforePlainBatch);
        if (isNew && _lightBatches >= _window.Batches)
        {
            return false;
        }

        var batch = isNew ? lane.RentBatch() : _open!;
        var before = batch.HeldBytes;
        backlog.CopyTo(batch, price, PlannedLoadMax);
        proposer.NoteBytes(batch.HeldBytes - before);
        if (isNew)
        {
            _open = batch;
            _lightBatches++;
            IsBeforePlainBatch = false;
            engine.Propose(batch);
        }

        return true;
    }

    /// <param name="runs">Loses those of this backlog, which come first.</param>
    private void Settle(Backlog backlog, ref ReadOnlySpan<CommandBatch.Run> runs, bool isMeasured)
    {
        var (operations, load, time) = (0, 0L, TimeSpan.Zero);
        for (; !runs.IsEmpty && runs[0].Sink == backlog; runs = runs[1..])
        {
            operations += runs[0].Operations;
            load += runs[0].Load;
            time += runs[0].Time;
        }

        var price = backlog.Price;
        if (operations == 0)
        {
            price.IsCurrent = false;
        }
        else if (isMeasured)
        {
            var wasGuessed = !price.IsCurrent;
            price.Learn(operations, load, time);
            if (wasGuessed || load / operations > LightLoadMax)
            {
                PriceByName(backlog) = load / operations > LightLoadMax ? price.Load : 0;
            }
        }

        _bytes -= backlog.Bytes;
        backlog.Remove(operations);
        _bytes += backlog.Bytes;
    }

    /// <param name="refusal">For much work of a connection that ends.</param>
    private void Requeue(Backlog backlog, ProposalOutcome refusal, ref List<CommandBatch>? refused)
    {
        if (backlog.Count == 0)
        {
            return;
        }

        if (backlog.IsEnding && backlog.LoadAt(backlog.Price.Load) > CommandLimits.BatchLoadMax)
        {
            (refused ??= []).Add(Refuse(backlog, refusal));
        }
        else if (backlog.WhenUnpausedAsync() is { IsCompleted: false } pause)
        {
            _ = RequeueAfterAsync(pause, backlog);
        }
        else
        {
            _light.Enqueue(backlog);
        }
    }

    private async Task RequeueAfterAsync(Task pause, Backlog backlog)
    {
        await pause.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        lane.BeginTurn();
        _light.Enqueue(backlog);
        lane.EndTurn();
    }

    private void RefuseAll(Queue<Backlog> queue, ProposalOutcome outcome, ref List<CommandBatch>? refused)
    {
        for (var count = queue.Count; count > 0; count--)
        {
            var backlog = queue.Dequeue();
            if (backlog.FollowsOthers)
            {
                // Its errors would pass the replies to those.
                queue.Enqueue(backlog);
            }
            else
            {
                (refused ??= []).Add(Refuse(backlog, outcome));
            }
        }
    }

    private CommandBatch Refuse(Backlog backlog, ProposalOutcome outcome)
    {
        var batch = lane.RentBatch();
        backlog.CopyTo(batch, price: 0, long.MaxValue, int.MaxValue);
        _bytes -= backlog.Bytes;
        backlog.Remove(backlog.Count);
        proposer.NoteBytes(batch.HeldBytes);
        batch.Refuse(outcome);
        return batch;
    }
}
