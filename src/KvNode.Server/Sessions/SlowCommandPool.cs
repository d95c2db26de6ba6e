using KvNode.Commands.Stats;

namespace KvNode.Server.Sessions;

/// <summary>The queues of the <see cref="SlowCommandPool"/>. A read only moves to later ones.</summary>
internal enum SlowQueue
{
    /// <summary>Work that cannot be interrupted: estimates of writes, and local commands with effects.</summary>
    Other,

    /// <summary>INFO and DBSIZE begin here.</summary>
    Status,

    /// <summary>All other reads begin here.</summary>
    Short,
    Medium,
    Long,

    /// <summary>A DBSIZE that scans a shard. It keeps no INFO waiting, and waits for no query.</summary>
    LongStatus,

    /// <summary>The one read that may take more than the shared memory has left.</summary>
    Large,

    /// <summary>Further pieces of long replies. They are made on .NET's thread pool, where HTTP and other sessions must not queue behind all of them.</summary>
    Pieces,
}

/// <summary>The threads and the memory of all commands that take long. Each queue has its own threads, and serves in the order of arrival. Any thread.</summary>
/// <param name="sharedBytesMax">The memory of all reads outside of <see cref="SlowQueue.Large"/>.</param>
internal sealed class SlowCommandPool(ServerStats stats, long sharedBytesMax)
{
    private readonly SemaphoreSlim[] _queues = Array.ConvertAll(Enum.GetValues<SlowQueue>(), static queue => new SemaphoreSlim(ThreadsOf(queue)));
    private long _sharedBytes;

    public ServerStats Stats => stats;

    public SlowThreads Threads { get; } = new();

    public static int ThreadsOf(SlowQueue queue) => queue switch
    {
        SlowQueue.Large or SlowQueue.LongStatus => 1,
        SlowQueue.Other or SlowQueue.Short => Limits.SlowCommandsMax,
        SlowQueue.Status or SlowQueue.Long => Math.Clamp(Environment.ProcessorCount, 2 * Limits.SlowCommandsMin, Limits.SlowCommandsMax),
        SlowQueue.Pieces => Environment.ProcessorCount,
        _ => Math.Clamp(Environment.ProcessorCount, Limits.SlowCommandsMin, Limits.SlowCommandsMax),
    };

    /// <summary>Waits for its turn, and runs work that nothing interrupts.</summary>
    /// <exception cref="OperationCanceledException">The client went away before it was its turn.</exception>
    public async ValueTask<T> RunAsync<T>(SlowQueue queue, Func<T> work, CancellationToken gone)
    {
        await EnterAsync(queue, gone);
        try
        {
            return await Threads.RunAsync(work);
        }
        finally
        {
            Leave(queue);
        }
    }

    public Task EnterAsync(SlowQueue queue, CancellationToken gone) => _queues[(int)queue].WaitAsync(gone);

    public bool TryEnter(SlowQueue queue) => _queues[(int)queue].Wait(0, CancellationToken.None);

    public void Leave(SlowQueue queue) => _queues[(int)queue].Release();

    public bool TryReserve(long bytes)
    {
        if (Interlocked.Add(ref _sharedBytes, bytes) <= sharedBytesMax)
        {
            return true;
        }

        Release(bytes);
        return false;
    }

    public void Release(long bytes) => Interlocked.Add(ref _sharedBytes, -bytes);
}
