using System.Diagnostics;
using KvNode.Commands.Stats;
using KvNode.Raft;
using KvNode.Sockets;

namespace KvNode.Server.Sessions;

/// <summary>Delays the read barriers of pops that have found nothing. Any thread.</summary>
/// <remarks>
/// <para>A node may lack an acknowledged push, so a pop may answer "nothing" only after a barrier. A pop that gets an element needs none: it runs as an
/// entry of the log, after all acknowledged writes. The workers of a busy queue get their next job within milliseconds, and a barrier for each
/// would cost a round trip between the members for nothing. So a barrier begins only when the oldest pop without one has waited for the
/// <see cref="Delay"/>. It serves all pops that wait by then, and ends on a socket loop.</para>
/// <para>Until then a pop counts as a command that has not run yet. For example, it fails if its key gets another type, while a blocked one stays
/// blocked. So the barrier begins at once when anybody could tell the difference: at a timeout, for CLIENT UNBLOCK, and when a report shows the
/// blocked clients.</para>
/// </remarks>
internal sealed class PopBarriers
{
    private readonly Lock _lock = new();
    private readonly IConsensusEngine _engine;

    // The barriers that have not begun, the oldest first. Invariant: _isAlarmSet while there is one.
    private readonly LinkedList<Barrier> _delayed = [];
    private bool _isAlarmSet;

    // The engine ends its barriers in order, so all have ended when this one has.
    private Task _lastBegun = Task.CompletedTask;

    public PopBarriers(IConsensusEngine engine, ServerStats stats)
    {
        _engine = engine;
        stats.BlockedClientsShown = BeginAll;
    }

    /// <summary>Only tests change it.</summary>
    public TimeSpan Delay { get; set; } = TimeSpan.FromMilliseconds(Limits.PopBarrierDelayMilliseconds);

    /// <summary>The caller disposes the barrier when its wait ends.</summary>
    /// <param name="loop">The loop of the pop's connection.</param>
    public Barrier Add(SocketLoop loop)
    {
        var barrier = new Barrier(this, loop);
        lock (_lock)
        {
            _delayed.AddLast(barrier.Place);
            if (!_isAlarmSet)
            {
                SetAlarm(loop, Delay);
            }
        }

        return barrier;
    }

    /// <summary>Ends the delay of all barriers.</summary>
    public void BeginAll()
    {
        lock (_lock)
        {
            if (_delayed.Count == 0)
            {
                return;
            }

            Barrier[] barriers = [.. _delayed];
            _delayed.Clear();
            var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _lastBegun = ended.Task;
            _engine.BeginBarrier(outcome => barriers[0].Loop.Post(new LoopWork(_ => End(barriers, outcome, ended), State: null)));
        }
    }

    /// <summary>Completes when each pop that waits now has passed its barrier, or has failed at it.</summary>
    public Task PassAllAsync()
    {
        lock (_lock)
        {
            BeginAll();
            return _lastBegun;
        }
    }

    private static void End(Barrier[] barriers, ProposalOutcome outcome, TaskCompletionSource ended)
    {
        foreach (var barrier in barriers)
        {
            SocketLoop.SendIfLate();
            barrier.SetResult(outcome);
        }

        ended.SetResult();
    }

    // Under the lock.
    private void SetAlarm(SocketLoop loop, TimeSpan delay)
    {
        _isAlarmSet = true;
        loop.PostAfter(delay, new LoopWork(static barriers => ((PopBarriers)barriers!).Ring(), this));
    }

    private void Ring()
    {
        lock (_lock)
        {
            _isAlarmSet = false;
            if (_delayed.First?.Value is not { } oldest)
            {
                return;
            }

            // The pop that has set the alarm may have its element by now.
            var left = Delay - Stopwatch.GetElapsedTime(oldest.AddedAt);
            if (left > TimeSpan.Zero)
            {
                SetAlarm(oldest.Loop, left);
            }
            else
            {
                BeginAll();
            }
        }
    }

    /// <summary>The barrier of one pop. Its task completes on a socket loop, and never if it is disposed before it has begun.</summary>
    internal sealed class Barrier : TaskCompletionSource<ProposalOutcome>, IDisposable
    {
        private readonly PopBarriers _owner;

        public Barrier(PopBarriers owner, SocketLoop loop)
        {
            _owner = owner;
            Loop = loop;
            Place = new LinkedListNode<Barrier>(this);
        }

        public SocketLoop Loop { get; }

        public long AddedAt { get; } = Stopwatch.GetTimestamp();

        public LinkedListNode<Barrier> Place { get; }

        /// <returns>False: it has begun before, or is disposed.</returns>
        public bool TryBegin()
        {
            lock (_owner._lock)
            {
                if (Place.List is null)
                {
                    return false;
                }

                _owner.BeginAll();
                return true;
            }
        }

        public void Dispose()
        {
            lock (_owner._lock)
            {
                Place.List?.Remove(Place);
            }
        }
    }
}
