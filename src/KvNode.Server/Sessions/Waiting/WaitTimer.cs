using System.Diagnostics;

namespace KvNode.Server.Sessions;

/// <summary>The timeout of a blocked client, which never ends early. A <see cref="Timer"/> counts the ticks of a coarse clock, and so can be
/// several milliseconds early.</summary>
internal sealed class WaitTimer : IDisposable
{
    private readonly long _began = Stopwatch.GetTimestamp();
    private readonly long _milliseconds;
    private readonly Action _ring;
    private readonly Timer _timer;

    public WaitTimer(long milliseconds, Action ring)
    {
        _milliseconds = milliseconds;
        _ring = ring;
        _timer = new Timer(NodeWork.Guard(_ => RingIfDue()));
        _ = _timer.Change(milliseconds, Timeout.Infinite);
    }

    public void Dispose() => _timer.Dispose();

    private void RingIfDue()
    {
        var rest = _milliseconds - (long)Stopwatch.GetElapsedTime(_began).TotalMilliseconds;
        if (rest <= 0)
        {
            _ring();
            return;
        }

        // A disposed timer ignores this.
        _ = _timer.Change(rest, Timeout.Infinite);
    }
}
