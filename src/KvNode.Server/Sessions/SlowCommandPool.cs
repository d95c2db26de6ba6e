namespace KvNode.Server.Sessions;

/// <summary>
/// Threads for commands that take long and cannot pause. On the thread that serves the clients, or on the pool's few, each
/// would keep others waiting; on a thread of its own it shares the processor with them.
/// </summary>
internal sealed class SlowCommandPool : IDisposable
{
    private readonly SemaphoreSlim _room = new(Limits.SlowCommandsMax);

    /// <summary>Waits for its turn, and runs the command on a thread that does nothing else meanwhile.</summary>
    /// <exception cref="OperationCanceledException">The client went away before it was its turn.</exception>
    public async ValueTask<T> RunAsync<T>(Func<T> command, CancellationToken gone)
    {
        await _room.WaitAsync(gone);
        try
        {
            return await Task.Factory.StartNew(
                command, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
        finally
        {
            _room.Release();
        }
    }

    public void Dispose() => _room.Dispose();
}
