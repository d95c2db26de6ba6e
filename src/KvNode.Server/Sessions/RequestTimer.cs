using System.Diagnostics;
using KvNode.Commands.Stats;

namespace KvNode.Server.Sessions;

/// <summary>Knows when a client's commands arrived, and counts the time of the reads that the session answers itself. A batch counts
/// the others.</summary>
/// <remarks>The session's. All times are Stopwatch's.</remarks>
internal sealed class RequestTimer(ServerStats stats)
{
    private long _beganAt;
    private TimeSpan _barrier;
    private bool _isInRound;

    // From then on the round has waited only for earlier entries to be applied; 0: unknown.
    private long _roundCommittedAt;
    private TimeSpan _applyWait;

    /// <summary>Of the commands that the session has received and not dealt with. 0: none have come.</summary>
    public long ArrivedAt { get; private set; }

    public void NoteInput(long arrivedAt) => ArrivedAt = arrivedAt;

    /// <summary>The client itself has caused this wait, as by BLPOP. It counts for none of the commands that have arrived.</summary>
    public void LeaveOut(TimeSpan wait)
    {
        var ticks = (long)(wait.TotalSeconds * Stopwatch.Frequency);
        ArrivedAt += ArrivedAt == 0 ? 0 : ticks;
        _beganAt += ticks;
    }

    /// <summary>A pass or a deferred command begins. The time until now was in the queue, unless the last pass has ended for a round.</summary>
    public void Begin(long now)
    {
        if (_isInRound)
        {
            _isInRound = false;
            _barrier = BarrierTime(_beganAt, _roundCommittedAt, now);
            _applyWait = Stopwatch.GetElapsedTime(_beganAt, now) - _barrier;
            _roundCommittedAt = 0;
        }
        else
        {
            _beganAt = now;
            _barrier = TimeSpan.Zero;
            _applyWait = TimeSpan.Zero;
        }
    }

    /// <summary>The pass waits for a read barrier. The next one goes on with its commands, and counts the time since this one began as that of the barrier.</summary>
    public void NoteRound() => _isInRound = true;

    /// <summary>The rest of the round counts for the stage <c>apply</c>, because no other member has caused it.</summary>
    public void NoteRoundCommitted(long at) => _roundCommittedAt = at;

    /// <summary>The stages of the present commands until they began to run.</summary>
    public RequestSplit Waits => new(Stopwatch.GetElapsedTime(ArrivedAt, _beganAt), TimeSpan.Zero, _barrier, _applyWait);

    /// <param name="committedAt">From then on the barrier has waited only for earlier entries to be applied; 0: unknown.</param>
    public void EndBarrier(long beganAt, long committedAt = 0) => _barrier += BarrierTime(beganAt, committedAt, Stopwatch.GetTimestamp());

    /// <summary>So many reads have got their replies since <see cref="Begin"/>.</summary>
    public void EndReads(int count)
    {
        if (count == 0 || ArrivedAt == 0)
        {
            return;
        }

        var split = new RequestSplit(Stopwatch.GetElapsedTime(ArrivedAt, _beganAt), TimeSpan.Zero, _barrier, Stopwatch.GetElapsedTime(_beganAt) - _barrier);
        stats.Reads.Add(split, count);
        stats.Reads.Offer(split);
    }

    private static TimeSpan BarrierTime(long beganAt, long committedAt, long now) =>
        Stopwatch.GetElapsedTime(beganAt, committedAt == 0 ? now : Math.Min(Math.Max(beganAt, committedAt), now));
}
