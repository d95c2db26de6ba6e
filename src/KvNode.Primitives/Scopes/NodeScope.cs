using System.Globalization;
using System.Runtime.CompilerServices;

namespace KvNode;

/// <summary>Stands in for the process of one node: it has the node's global state, its threads, and its fatal error. Any thread.</summary>
/// <remarks>The program has one scope, which never fails or ends. Each guest of another program has its own, which flows with the execution
/// context. <see cref="NodeWork"/> carries it to threads and work items.</remarks>
#pragma warning disable CA1001 // the sources have no timer, and their tokens outlive the scope
public sealed class NodeScope
#pragma warning restore CA1001
{
    private const int ThreadsEndMillisecondsMax = 5_000;

    private static readonly NodeScope OfProcess = new();
    private static readonly AsyncLocal<NodeScope?> Flow = new();

    // Without a guest, no request pays for a look at the execution context.
    private static bool s_hasGuests;
    private static int s_slots;

    private readonly Lock _lock = new();
    private readonly List<Thread> _threads = [];
    private readonly CancellationTokenSource _failing = new();
    private readonly CancellationTokenSource _ending = new();
    private readonly TaskCompletionSource<Exception> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ExecutionContext? _context;
    private Exception? _cause;
    private volatile object?[] _parts = [];

    private NodeScope()
    {
    }

    public static NodeScope Current => Guest ?? OfProcess;

    public bool IsGuest => _context is not null;

    /// <summary>The bounds of queues and pools are halved so often. This and the next two are set before the node starts.</summary>
    public int Halvings { get; set; }

    /// <summary>For data that can be far longer than the write that causes it: a decompressed string, or the names of the keys that a pattern removes.
    /// Such data moves into a file in <c>Directory</c> from <c>FromBytes</c> on. On a full disk it may take up to <c>MemoryBytesMax</c> of memory instead.</summary>
    public (string Directory, long FromBytes, long MemoryBytesMax)? Spill { get; set; }

    /// <summary><see cref="LargeArrays"/> of so many bytes are made between two collections; 0: memory is ample.</summary>
    public long GarbageBytesMax { get; set; }

    /// <summary>The first fatal error of a guest. From then on its sockets send nothing, and its log and its store take no write.</summary>
    public Exception? Cause => Volatile.Read(ref _cause);

    public bool HasFailed => Cause is not null;

    /// <summary>Completes with the <see cref="Cause"/>.</summary>
    public Task<Exception> Failed => _failed.Task;

    /// <summary>Its callbacks run on the thread that has met the error, which may hold any lock.</summary>
    public CancellationToken Failing => IsGuest ? _failing.Token : CancellationToken.None;

    /// <summary>The guest has stopped for good. Threads that wait for work end now.</summary>
    public CancellationToken Ending => IsGuest ? _ending.Token : CancellationToken.None;

    internal static NodeScope? Guest
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => s_hasGuests ? FindGuest() : null;
    }

    /// <summary>Runs the whole life of a guest in a new scope, and then ends the scope's threads.</summary>
    /// <remarks>The guest inherits nothing from its caller: no culture, no synchronization context and no async-local value.</remarks>
    public static Task<T> RunGuestAsync<T>(Func<Task<T>> life)
    {
        s_hasGuests = true;
        using (ExecutionContext.SuppressFlow())
        {
            return Task.Run(() => new NodeScope().LiveAsync(life));
        }
    }

    /// <summary>Runs work on this thread as if there were no guest. A guest that has failed can so write its last files.</summary>
    public static void RunOutside(Action work)
    {
        var guest = Flow.Value;
        Flow.Value = null;
        try
        {
            work();
        }
        finally
        {
            Flow.Value = guest;
        }
    }

    /// <summary>Makes this the current scope until the calling thread, work item or async method ends.</summary>
    public void Enter()
    {
        if (_context is not null)
        {
            ExecutionContext.Restore(_context);
        }
    }

    /// <summary>Stops a guest. It returns, and the caller must not go on with its work. Only the first cause counts.</summary>
    public void Fail(Exception cause)
    {
        if (!IsGuest)
        {
            throw new InvalidOperationException("only a guest outlives a fatal error", cause);
        }

        if (Interlocked.CompareExchange(ref _cause, cause, null) is null)
        {
            _failed.SetResult(cause);
            _failing.Cancel();
        }
    }

    /// <exception cref="NodeStoppedException">The guest has met a fatal error.</exception>
    public void ThrowIfFailed()
    {
        if (Cause is { } cause)
        {
            throw new NodeStoppedException($"the node has failed: {cause.Message}");
        }
    }

    internal static int NewSlot() => Interlocked.Increment(ref s_slots) - 1;

    /// <summary>False: this unhandled exception ends the process.</summary>
    internal bool Catches(Exception exception) => IsGuest || exception is NodeStoppedException;

    internal void OnUnhandled(Exception exception)
    {
        if (exception is not NodeStoppedException)
        {
            Fail(exception);
        }
    }

    /// <summary>Runs the outermost code of a thread, a timer or a work item.</summary>
    internal void Run<TState>(Action<TState> work, TState state)
    {
        Enter();
        try
        {
            work(state);
        }
        catch (Exception e) when (Catches(e))
        {
            OnUnhandled(e);
        }
    }

    internal void Adopt(Thread thread)
    {
        if (!IsGuest)
        {
            return;
        }

        lock (_lock)
        {
            _ = _threads.RemoveAll(static known => known.ThreadState.HasFlag(ThreadState.Stopped));
            _threads.Add(thread);
        }
    }

    internal T Part<T>(int slot)
        where T : class, new()
    {
        var parts = _parts;
        return slot < parts.Length && parts[slot] is T part ? part : AddPart<T>(slot);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static NodeScope? FindGuest() => Flow.Value;

    private T AddPart<T>(int slot)
        where T : class, new()
    {
        lock (_lock)
        {
            var parts = _parts;
            Array.Resize(ref parts, Volatile.Read(ref s_slots));
            parts[slot] ??= new T();
            _parts = parts;
            return (T)parts[slot]!;
        }
    }

    private async Task<T> LiveAsync<T>(Func<Task<T>> life)
    {
        Flow.Value = this;
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        CultureInfo.CurrentUICulture = CultureInfo.InvariantCulture;
        _context = ExecutionContext.Capture();
        try
        {
            return await life();
        }
        finally
        {
            await _ending.CancelAsync();

            // A thread may hang in a name lookup. It ends by itself later.
            var untilMs = Environment.TickCount64 + ThreadsEndMillisecondsMax;
            while (HasThreads() && Environment.TickCount64 < untilMs)
            {
                await Task.Delay(1, CancellationToken.None);
            }

            // A thread that the host's logger has started may keep the scope for ever.
            _parts = [];
        }
    }

    private bool HasThreads()
    {
        lock (_lock)
        {
            return _threads.Exists(static thread => thread.IsAlive);
        }
    }
}

/// <summary>Work has outlived its node. It ends here, and that is no error.</summary>
public sealed class NodeStoppedException(string message) : ObjectDisposedException(objectName: null, message);
