using KvNode.Native;

namespace KvNode.Raft.Engine;

/// <summary>
/// Work that one thread at a time does: the worker's own thread, or a guest, which is any other thread that has just brought some. A guest
/// spares a hop, and a hop costs more than most work.
/// </summary>
/// <remarks>
/// Nothing is missed: a thread that brings work adds it before it looks whether somebody works, and a thread that ends looks again
/// whether there is more. So nobody is woken while another one works. An exception out of the work ends it for good, for no thread can begin
/// again.
/// </remarks>
/// <param name="hasWork">Whether a thread that begins now finds something to do. Any thread. It takes the lock under which work is
/// added.</param>
internal sealed class Worker(Func<bool> hasWork, Signal? signal = null)
{
    private readonly Signal _signal = signal ?? new Signal();
    private int _isTaken;
    private volatile bool _isAbandoned;

    /// <summary>Whether somebody works now.</summary>
    public bool IsTaken => Volatile.Read(ref _isTaken) != 0;

    public bool IsAbandoned => _isAbandoned;

    /// <summary>The own thread sleeps no more, also if an exception has left the work taken.</summary>
    public void Abandon()
    {
        _isAbandoned = true;
        _signal.Set();
    }

    /// <summary>Begins, unless somebody works, who will look again.</summary>
    public bool TryBegin()
    {
        Interleaving.Step();
        return Interlocked.CompareExchange(ref _isTaken, 1, 0) == 0;
    }

    /// <summary>Ends what <see cref="TryBegin"/> began.</summary>
    /// <returns>Whether there is more. Then the caller must begin again, or call <see cref="Wake"/>.</returns>
    public bool End()
    {
        Interleaving.Step();
#if PLANTED_BUGS
        if (Planted.Is(Bug.LooksBeforeEnding))
        {
            var isMore = hasWork();
            Interleaving.Step();
            _ = Interlocked.Exchange(ref _isTaken, 0);
            return isMore;
        }
#endif
        _ = Interlocked.Exchange(ref _isTaken, 0);
        Interleaving.Step();
        return hasWork();
    }

    /// <summary>Ends, and leaves what waits to the own thread.</summary>
    public void EndAndWake()
    {
        if (End())
        {
            Wake();
        }
    }

    /// <summary>Works until there is nothing more to do, or another thread does it.</summary>
    /// <param name="mustLeave">Asked when there is more: the caller has something else to do, and the own thread goes on.</param>
    public void Run(Action work, Func<bool> mustLeave)
    {
        while (TryBegin())
        {
            work();
            if (!End())
            {
                return;
            }

            if (mustLeave())
            {
                Wake();
                return;
            }
        }
    }

    /// <summary>Wakes the own thread, unless somebody works, who will see what is new.</summary>
    public void Wake()
    {
        Interleaving.Step();
        if (!IsTaken)
        {
            _signal.Set();
        }
    }

    /// <summary>As <see cref="Wake"/>, after the caller has set a flag that counts as work, without the lock.</summary>
    /// <remarks>The fence orders the flag's store before the load of <see cref="IsTaken"/>. <see cref="End"/> does both in the other order. Without it,
    /// each thread could miss the other's store, and the own thread would sleep on.</remarks>
    public void WakeForFlag()
    {
        Interlocked.MemoryBarrier();
        Wake();
    }

    /// <summary>The own thread sleeps until there is work that nobody does, or the time is up.</summary>
    /// <param name="limitMs">How long at most; -1: no limit. Asked after each look that finds nothing.</param>
    public void Sleep(Func<int> limitMs)
    {
#if PLANTED_BUGS
        if (Planted.Is(Bug.ForgetsSignals) && !hasWork())
        {
            Interleaving.Step();
            _signal.Reset();
            _signal.Wait(limitMs());
            return;
        }
#endif
        _signal.Reset();
        Interleaving.Step();
        if (_isAbandoned)
        {
            return;
        }

        if (IsTaken)
        {
            // The guest may be about to do what is due.
            _signal.Wait(limitMs() is var limit and not 0 ? limit : 1);
        }
        else if (!hasWork())
        {
            _signal.Wait(limitMs());
        }
    }
}
