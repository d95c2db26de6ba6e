using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>The counter that a pin has raised. Any thread may give the pin back.</summary>
internal readonly record struct Pin(int Counter);

/// <summary>Counts who reads a write buffer. Its memory goes back when the buffer is retired and the last pin is gone.</summary>
/// <remarks>
/// <para>Each thread has counters in a cache line of its own, so readers on several threads do not slow each other. Threads whose ids differ by a multiple
/// of 64 share a line, which only costs time.</para>
/// <para>A reader raises its counter and then looks whether the buffer is retired. <see cref="Retire"/> does both in the other order. Each has a fence in
/// between, so at least one sees the other.</para>
/// <para>Views count in one of two phases. The writer moves new views to the other phase, so that one empties even if some view is always open.</para>
/// </remarks>
internal sealed class BufferPins(IDisposable memory)
{
    private const int Threads = 64;

    // Two cache lines, because processors fetch them in pairs. The first stride stays empty: all threads read the array's length.
    private const int Stride = 128 / sizeof(int);

    // A thread's counters: one for each phase, and one for jobs that show no state.
    private const int Phases = 2;
    private const int OfJobs = Phases;

    private readonly int[] _counters = new int[(1 + Threads) * Stride];
    private volatile int _phase;
    private volatile bool _isRetired;
    private int _isFreed;

    // Invariant: no open view of a phase shows less than this sequence number. The writer's.
    private readonly ulong[] _oldest = new ulong[Phases];

    /// <summary>The memory has gone back.</summary>
    public bool IsFreed => Volatile.Read(ref _isFreed) != 0;

    /// <summary>The pin for a view that this thread opens now. The view must read the published state after <see cref="TryTake"/>.</summary>
    public Pin ForView => OfThread(_phase);

    /// <summary>A pin that only keeps the memory.</summary>
    public static Pin ForJob => OfThread(OfJobs);

    /// <returns>False when the buffer is retired.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryTake(Pin pin)
    {
        // A fence too: it orders the raised counter before the loads of the flag and of the published state.
        _ = Interlocked.Increment(ref _counters[pin.Counter]);
        if (!_isRetired)
        {
            return true;
        }

        Release(pin);
        return false;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Release(Pin pin)
    {
        // A fence too: it orders the reads of the buffer before the lowered counter, and that before the load of the flag.
        var left = Interlocked.Decrement(ref _counters[pin.Counter]);
        Invariant.Check(left >= 0, "a pin is given back once");
        if (_isRetired)
        {
            FreeIfUnused();
        }
    }

    /// <summary>Lets no new reader in. The buffer has left the layers.</summary>
    public void Retire()
    {
        _isRetired = true;

        // Orders the flag before the loads of the counters. Otherwise the memory could be freed under a reader that has just missed the flag.
        Interlocked.MemoryBarrier();
        FreeIfUnused();
    }

    /// <summary>No view that is open, or opens later, shows less than the result. Writer only.</summary>
    /// <param name="published">The sequence number that the writer has just published.</param>
    public ulong FindOldestView(ulong published)
    {
        // Orders the published state before the loads of the counters. So a view that is not counted yet finds this state, or a later one.
        Interlocked.MemoryBarrier();
        var (present, other) = (_phase, 1 - _phase);
        if (IsUnused(other))
        {
            _oldest[other] = published;
            if (IsUnused(present))
            {
                _oldest[present] = published;
            }
            else
            {
                _phase = other;
            }
        }

        return Math.Min(_oldest[present], _oldest[other]);
    }

    private static Pin OfThread(int counter) => new(((1 + (Environment.CurrentManagedThreadId & (Threads - 1))) * Stride) + counter);

    private bool IsUnused(int counter)
    {
        for (var at = Stride + counter; at < _counters.Length; at += Stride)
        {
            if (Volatile.Read(ref _counters[at]) != 0)
            {
                return false;
            }
        }

        return true;
    }

    private void FreeIfUnused()
    {
        if (IsUnused(0) && IsUnused(1) && IsUnused(OfJobs) && Interlocked.Exchange(ref _isFreed, 1) == 0)
        {
            memory.Dispose();
        }
    }
}
