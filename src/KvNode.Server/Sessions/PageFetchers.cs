using System.Threading.Tasks.Sources;
using KvNode.Commands;
using KvNode.Native;
using KvNode.Sockets;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Threads that wait for the disk in the place of the one that polls the sockets. A session goes on where its pages have come.</summary>
/// <remarks>
/// A thread gives the reads of all new requests to the disk, and only then turns to the oldest one. On a fast disk its pages are there by then, so
/// few threads serve all clients without sleeping. A thread that has to wait wakes another one first, so no request waits for the pages of another.
/// With many reads in flight the next answer is near, and waking would cost more than it saves. Then a timer does it, if the wait lasts after all.
/// A long request gets a thread to itself, and at most half of all threads are lent in this way.
/// </remarks>
#pragma warning disable CA1001 // the timer runs only while a thread waits
internal sealed class PageFetchers
#pragma warning restore CA1001
{
    private const int IdleMilliseconds = 30_000;
    private const int ManyRequests = 3;
    private const int WatchMilliseconds = 4;

    // A stack counts in full against a limit on the data segment. A script needs half of this.
    private const int StackBytes = 2 << 20;

    // A further processor helps for each so many requests in the queues.
    private const int RequestsOfThread = 12;

    // While the disk has enough to do, new requests gather. Reads in a row and replies in a row wake the disk and the clients less often.
    private const int StartedTogether = 8;

    // The thread serves a long request, and the others serve the queues meanwhile.
    [ThreadStatic]
    private static bool t_isLent;

    private readonly Lock _lock = new();
    private readonly Queue<PageRequest> _new = new();
    private readonly Queue<PageRequest> _started = new();
    private readonly Queue<PageRequest> _long = new();
    private readonly List<Signal> _sleepers = [];
    private readonly Action _wake;
    private readonly Timer _watch;
    private readonly CancellationToken _ending = NodeScope.Current.Ending;
    private int _threads;
    private int _lent;

    // Threads that neither sleep nor wait for the disk. Each of them looks at the queues again.
    private int _awake;

    // The request for which a thread waits that still counts as awake. The number of such waits, now and at the timer's last look.
    private PageRequest? _briefWaiter;
    private long _briefWaits;
    private long _briefWaitsSeen;
    private bool _isWatching;

    public PageFetchers()
    {
        _wake = WakeIfNeeded;
        _watch = new Timer(NodeWork.Guard(_ => Watch()));
        _ = _ending.Register(WakeAll);
    }

    // Under the lock.
    private int AwakeWanted => Math.Min(Environment.ProcessorCount, 1 + ((_new.Count + _started.Count) / RequestsOfThread));

    // Under the lock.
    private bool MayLend => _long.Count > 0 && _lent < Limits.PageFetchersMax / 2;

    /// <summary>Any thread.</summary>
    public void Add(PageRequest request)
    {
        lock (_lock)
        {
            (request.IsLong ? _long : _new).Enqueue(request);
        }

        // One thread is woken for all that a pass over the sockets brings.
        if (!SocketLoop.TryRunAfterPass(_wake))
        {
            WakeIfNeeded();
        }
    }

    /// <summary>Goes on with a thread that the caller may block until its next await. It is for walks, which wait for one cold page after
    /// another.</summary>
    public ValueTask LendThreadAsync()
    {
        lock (_lock)
        {
            return t_isLent && _long.Count == 0 ? default : new PageRequest(this) { KeepsThread = true }.FetchAsync();
        }
    }

    private void WakeIfNeeded()
    {
        Signal? sleeper = null;
        lock (_lock)
        {
            if (_awake >= AwakeWanted || (_new.Count + _started.Count == 0 && !MayLend) || (_sleepers.Count == 0 && _threads == Limits.PageFetchersMax))
            {
                return;
            }

            _awake++;
            if (_sleepers.Count > 0)
            {
                sleeper = _sleepers[^1];
                _sleepers.RemoveAt(_sleepers.Count - 1);
            }
            else
            {
                _threads++;
            }
        }

        if (sleeper is null)
        {
            StartThread();
        }

        sleeper?.Set();
    }

    private void WakeAll()
    {
        lock (_lock)
        {
            _sleepers.ForEach(static sleeper => sleeper.Set());
        }
    }

    private void StartThread()
    {
        try
        {
            NodeWork.NewThread("page-fetch", () => Run(IdleMilliseconds), StackBytes).UnsafeStart();
        }
        catch (Exception e) when (e is OutOfMemoryException or ThreadStartException)
        {
            // The process may have no more threads.
            NodeWork.Queue(static fetchers => fetchers.Run(idleMilliseconds: 0), this);
        }
    }

    private void Run(int idleMilliseconds)
    {
        var signal = new Signal();
        PageRequest? started = null;
        while (true)
        {
            var request = Take(started, signal, out var isNew);
            started = isNew ? request : null;
            if (isNew)
            {
                request!.Pages.StartReading();
            }
            else if (request is not null)
            {
                Finish(request);
            }
            else if (!Sleep(signal, idleMilliseconds))
            {
                return;
            }
        }
    }

    /// <param name="started">The request whose reads this thread has just started.</param>
    /// <returns>Null: there is none, and the thread counts as asleep.</returns>
    private PageRequest? Take(PageRequest? started, Signal signal, out bool isNew)
    {
        lock (_lock)
        {
            if (started is not null)
            {
                _started.Enqueue(started);
            }

            PageRequest? request = null;
            isNew = (started is not null || _new.Count >= StartedTogether || _started.Count < 2 * StartedTogether) && _new.TryDequeue(out request);
            if (!isNew && MayLend)
            {
                _lent++;
                return _long.Dequeue();
            }

            if (!isNew && !_started.TryDequeue(out request))
            {
                _awake--;
                signal.Reset();
                _sleepers.Add(signal);
            }

            return request;
        }
    }

    private void Finish(PageRequest request)
    {
        if (request.IsLong)
        {
            Lend(request);
            return;
        }

        if (!request.Pages.HaveArrived)
        {
            Wait(request);
        }

        request.Complete();
    }

    private void Wait(PageRequest request)
    {
        if (!TryStayAwake(request))
        {
            StepAside();
        }

        request.Pages.Wait();
        lock (_lock)
        {
            _awake += _briefWaiter == request ? 0 : 1;
            _briefWaiter = _briefWaiter == request ? null : _briefWaiter;
        }
    }

    private bool TryStayAwake(PageRequest request)
    {
        lock (_lock)
        {
            if (_started.Count < ManyRequests || _briefWaiter is not null)
            {
                return false;
            }

            _briefWaiter = request;
            _briefWaits++;
            _isWatching = _isWatching || _watch.Change(WatchMilliseconds, Timeout.Infinite);
            return true;
        }
    }

    private void Watch()
    {
        lock (_lock)
        {
            _isWatching = _briefWaits != _briefWaitsSeen && _watch.Change(WatchMilliseconds, Timeout.Infinite);
            _briefWaitsSeen = _briefWaits;
            if (_isWatching || _briefWaiter is null)
            {
                return;
            }

            _briefWaiter = null;
        }

        StepAside();
    }

    private void Lend(PageRequest request)
    {
        StepAside();
        request.Pages.Fetch();
        t_isLent = true;
        request.Complete();
        t_isLent = false;
        lock (_lock)
        {
            _lent--;
            _awake++;
        }
    }

    private void StepAside()
    {
        lock (_lock)
        {
            _awake--;
        }

        WakeIfNeeded();
    }

    /// <returns>False: nobody has needed the thread for long, and it ends.</returns>
    private bool Sleep(Signal signal, int idleMilliseconds)
    {
        var endMs = Environment.TickCount64 + idleMilliseconds;
        while (true)
        {
            signal.Wait(_ending.IsCancellationRequested ? 0 : idleMilliseconds);
            lock (_lock)
            {
                if (!_sleepers.Contains(signal))
                {
                    return true;
                }

                if (Environment.TickCount64 >= endMs || _ending.IsCancellationRequested)
                {
                    _ = _sleepers.Remove(signal);
                    _threads--;
                    return false;
                }

                signal.Reset();
            }
        }
    }
}

/// <summary>The pages that one session waits for. It is used again and again.</summary>
internal sealed class PageRequest(PageFetchers fetchers) : IValueTaskSource
{
    private ManualResetValueTaskSourceCore<bool> _done;

    public ColdPages Pages { get; } = new();

    /// <summary>The session goes on for long, and waits for the disk by itself.</summary>
    public bool KeepsThread { get; init; }

    /// <summary>Starting its reads, or verifying what they bring, would keep other requests waiting.</summary>
    public bool IsLong => KeepsThread || Pages.Bytes > CommandLimits.PromptBytesMax;

    /// <summary>The reads begin when the caller awaits the result. So it always goes on with one of the fetchers' threads.</summary>
    public ValueTask FetchAsync()
    {
        _done.Reset();
        return new ValueTask(this, _done.Version);
    }

    /// <summary>Runs the session on the caller's thread, until it waits again.</summary>
    public void Complete()
    {
        Pages.Clear();
        _done.SetResult(true);
    }

    public void GetResult(short token) => _done.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _done.GetStatus(token);

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags)
    {
        _done.OnCompleted(continuation, state, token, flags);
        fetchers.Add(this);
    }
}
