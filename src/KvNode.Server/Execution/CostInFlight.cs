using KvNode.Commands;

namespace KvNode.Server.Execution;

/// <summary>The cost of this node's writes that are not applied yet, and the queue of the writes that wait for room.</summary>
/// <remarks>It bounds the time and the memory of an entry. Writes get their turns in the order of their arrival, so a write of any cost gets
/// one. Any thread.</remarks>
internal sealed class CostInFlight
{
    // A write of any cost has room beside the rest. So it does not wait for a cheap write whose bytes cross a slow link.
    private const long CountedCostMax = CommandLimits.CostInFlightMax / 4 * 3;

    private readonly Lock _lock = new();

    // Behind the write that has the turn.
    private readonly Queue<TaskCompletionSource> _waiting = new();
    private volatile bool _isTurnTaken;
    private TaskCompletionSource? _removed;
    private long _cost;

    /// <summary>A write may enter the log without a turn.</summary>
    public bool HasRoomFor(long cost) => !_isTurnTaken && Volatile.Read(ref _cost) + cost <= CommandLimits.CostInFlightMax;

    /// <summary>Completes when the writes that came before have entered the log. Pair with <see cref="EndTurn"/>.</summary>
    public Task WaitForTurnAsync()
    {
        lock (_lock)
        {
            if (!_isTurnTaken)
            {
                _isTurnTaken = true;
                return Task.CompletedTask;
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waiting.Enqueue(turn);
            return turn.Task;
        }
    }

    /// <summary>For the write that has the turn.</summary>
    /// <param name="change">Without room, it completes when the caller should ask again.</param>
    public bool TryFindRoom(long cost, out Task change)
    {
        using var locked = _lock.EnterScope();
        var hasRoom = Volatile.Read(ref _cost) + Math.Min(cost, CountedCostMax) <= CommandLimits.CostInFlightMax;
        change = hasRoom ? Task.CompletedTask : (_removed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        return hasRoom;
    }

    public void EndTurn()
    {
        using var locked = _lock.EnterScope();
        _isTurnTaken = _waiting.TryDequeue(out var next);
        next?.SetResult();
    }

    public void Add(long cost) => Interlocked.Add(ref _cost, cost);

    public void Remove(long cost)
    {
        using var locked = _lock.EnterScope();
        _ = Interlocked.Add(ref _cost, -cost);
        _removed?.SetResult();
        _removed = null;
    }
}
