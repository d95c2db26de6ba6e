using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>
/// One thread polls its sockets and runs, in place, the code that waits for them: no hand-over between a byte's arrival and its
/// command. A socket stays with its loop. The loops belong to the <see cref="NodeScope"/>, and begin when they are first asked for.
/// </summary>
/// <remarks>Code that waits for a socket must not block. Only the work after a pass may be held up by a disk now and then: see
/// <see cref="ReplaceIfStuck"/>.</remarks>
#pragma warning disable CA1001 // the last poller closes the descriptors
public sealed class SocketLoop
#pragma warning restore CA1001
{
    public const int CountMax = 64;

    private static readonly PerNode<LoopSet> OfNode = new();

    private readonly ConcurrentDictionary<long, PolledSocket> _sockets = new();
    private readonly Lock _posting = new();
    private List<LoopWork> _posted = [];

    // Both change under _posting, and have Stopwatch's time. The poller reads the first due time without the lock.
    private readonly PriorityQueue<LoopWork, long> _delayed = new();
    private long _firstDueAt = long.MaxValue;

    private Poller _poller;
    private long _lastKey = SocketEventSource.WakeKey;
    private int _socketCount;
    private int _pollers;

    private SocketLoop(int index)
    {
        Index = index;
        _poller = new Poller(this);
    }

    /// <summary>The <see cref="Index"/> of the caller's loop; -1 on any other thread.</summary>
    public static int CurrentIndex
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Poller.Current?.Index ?? -1;
    }

    /// <summary>Stopwatch's time when the loop learned of the bytes that it deals with now. 0: the caller is not on a loop's thread.</summary>
    public static long PassBegan => Poller.Current?.PassBegan ?? 0;

    public int Index { get; }

    /// <summary>The caller is on this loop's thread.</summary>
    public bool IsCurrent => Poller.Current?.Loop == this;

    internal SocketEventSource Events { get; } = SocketEventSource.Create();

    public NodeScope Scope { get; } = NodeScope.Current;

    /// <exception cref="IOException">The kernel has no room for another loop.</exception>
    public static SocketLoop At(int index)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual(index, CountMax);
        var set = OfNode.Value;
        if (index >= set.Loops.Length)
        {
            lock (set.Starting)
            {
                while (index >= set.Loops.Length)
                {
                    var loop = new SocketLoop(set.Loops.Length);
                    loop.Start();
                    set.Loops = [.. set.Loops, loop];
                }
            }
        }

        return set.Loops[index];
    }

    /// <summary>Of the first <paramref name="count"/> loops, the one with the fewest sockets. Loops with as many take turns.</summary>
    public static SocketLoop LeastBusy(int count)
    {
        var first = (int)(Interlocked.Increment(ref OfNode.Value.Chosen) % (uint)count);
        var least = At(first);
        for (var i = 1; i < count; i++)
        {
            var loop = At((first + i) % count);
            least = Volatile.Read(ref loop._socketCount) < Volatile.Read(ref least._socketCount) ? loop : least;
        }

        return least;
    }

    /// <summary>Runs work once, as soon as all that has arrived by now is dealt with, and its replies are sent.</summary>
    /// <returns>False: the caller is not on a loop's thread.</returns>
    public static bool TryRunAfterPass(Action work)
    {
        var poller = Poller.Current;
        poller?.RunAfterPass(work);
        return poller is not null;
    }

    /// <summary>Runs a send together with the others of this pass. A client that is woken by the first one then finds several replies.</summary>
    /// <returns>False: the caller is not within a pass.</returns>
    public static bool TrySendWithPass(LoopWork send) => Poller.Current?.TrySendWithPass(send) == true;

    /// <summary>Between two connections of a pass: runs the sends that have gathered, if the pass takes long.</summary>
    public static void SendIfLate() => Poller.Current?.SendIfLate();

    /// <summary>Before work that takes long: goes on with a thread of the pool, if the caller is on a loop's.</summary>
    public static ValueTask LeaveAsync() => Poller.Current is null ? default : new ValueTask(LoopExit.Instance, token: 0);

    /// <summary>Another thread goes on with the polling of each loop whose present one is held up. To be called now and then, by one thread
    /// or by several.</summary>
    public static void ReplaceIfStuck()
    {
        foreach (var loop in OfNode.Value.Loops)
        {
            if (Volatile.Read(ref loop._poller).TryEndIfStuck())
            {
                var next = new Poller(loop);
                Volatile.Write(ref loop._poller, next);
                next.Start();
            }
        }
    }

    /// <summary>Runs work within a later pass, in the order of the calls. Any thread; never on the caller's stack.</summary>
    public void Post(LoopWork work)
    {
        lock (_posting)
        {
            _posted.Add(work);
            if (_posted.Count > 1)
            {
                return;
            }
        }

        StartPass();
    }

    /// <summary>Completes a task within a later pass, so that the code which awaits it goes on with this loop. Any thread.</summary>
    public void Complete(TaskCompletionSource done) => Post(new LoopWork(static done => ((TaskCompletionSource)done!).SetResult(), done));

    /// <summary>Runs work within a pass after a delay. Unlike a timer, it wakes no thread but the loop's. It cannot be cancelled. Any thread.</summary>
    public void PostAfter(TimeSpan delay, LoopWork work)
    {
        var dueAt = Stopwatch.GetTimestamp() + (long)(delay.TotalSeconds * Stopwatch.Frequency);
        lock (_posting)
        {
            _delayed.Enqueue(work, dueAt);
            Volatile.Write(ref _firstDueAt, Math.Min(_firstDueAt, dueAt));
        }

        // The poller may sleep with a longer timeout.
        StartPass();
    }

    /// <summary>Moves the delayed work whose time has come to the posted work.</summary>
    /// <returns>The milliseconds for which the poller may sleep, or <see cref="Timeout.Infinite"/>. 0: it must run the posted work.</returns>
    internal int PostDueWork()
    {
        var firstDueAt = Volatile.Read(ref _firstDueAt);
        if (firstDueAt == long.MaxValue)
        {
            return Timeout.Infinite;
        }

        var now = Stopwatch.GetTimestamp();
        if (now < firstDueAt)
        {
            return (int)Stopwatch.GetElapsedTime(now, firstDueAt).TotalMilliseconds + 1;
        }

        lock (_posting)
        {
            while (_delayed.TryPeek(out _, out var dueAt) && dueAt <= now)
            {
                _posted.Add(_delayed.Dequeue());
            }

            Volatile.Write(ref _firstDueAt, _delayed.TryPeek(out _, out var nextAt) ? nextAt : long.MaxValue);
        }

        return 0;
    }

    /// <summary>Exchanges the posted work for an empty list.</summary>
    internal void TakePosted(ref List<LoopWork> empty)
    {
        lock (_posting)
        {
            (_posted, empty) = (empty, _posted);
        }
    }

    /// <summary>A descriptor's number is used again, and an event of the socket before may still be on its way. So events name a key.</summary>
    internal long NewKey() => Interlocked.Increment(ref _lastKey);

    /// <exception cref="IOException">The kernel has no memory for it.</exception>
    internal void Add(long key, PolledSocket socket, nint file)
    {
        _sockets[key] = socket;
        _ = Interlocked.Increment(ref _socketCount);
        try
        {
            if (Scope.HasFailed || Scope.Ending.IsCancellationRequested)
            {
                throw new IOException("the node has stopped");
            }

            (Events as Epoll)?.Add((int)file, key);
        }
        catch
        {
            Remove(key);
            throw;
        }
    }

    internal void Remove(long key)
    {
        if (_sockets.TryRemove(key, out _))
        {
            _ = Interlocked.Decrement(ref _socketCount);
        }
    }

    /// <returns>Null: it is closed.</returns>
    internal PolledSocket? Find(long key) => _sockets.TryGetValue(key, out var socket) ? socket : null;

    /// <summary>A poller may wait for events only after this, and only while its scope has not ended.</summary>
    internal void AddPoller() => Interlocked.Increment(ref _pollers);

    internal void RemovePoller()
    {
        if (Interlocked.Decrement(ref _pollers) == 0 && Scope.Ending.IsCancellationRequested)
        {
            Events.Dispose();
        }

        // The end of the scope has woken only one of them.
        Events.Wake();
    }

    private void Start()
    {
        _poller.Start();
        _ = Scope.Failing.Register(CloseSockets);
        _ = Scope.Ending.Register(CloseSockets);
        _ = Scope.Ending.Register(Events.Wake);
    }

    private void StartPass()
    {
        if (!IsCurrent || !Poller.Current!.TryNoteOwnPost())
        {
            Events.Wake();
        }
    }

    private void CloseSockets()
    {
        foreach (var socket in _sockets.Values)
        {
            socket.Close();
        }
    }

    private sealed class LoopSet
    {
        public readonly Lock Starting = new();
        public volatile SocketLoop[] Loops = [];
        public uint Chosen;
    }
}

/// <summary>Work for a loop's thread, without a closure.</summary>
public readonly record struct LoopWork(Action<object?> Action, object? State)
{
    public void Run() => Action(State);
}
