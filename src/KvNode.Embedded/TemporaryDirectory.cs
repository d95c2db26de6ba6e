namespace KvNode.Embedded;

/// <summary>The data directory of a temporary node. It is deleted when the node has stopped, at the latest when the process exits.</summary>
internal sealed class TemporaryDirectory
{
    private const int DeleteAttempts = 20;

    private static readonly TimeSpan DeletePause = TimeSpan.FromMilliseconds(100);

    // The stop needs the thread pool, and a blocked pool must not keep the process from exiting.
    private static readonly TimeSpan ExitWaitMax = TimeSpan.FromSeconds(30);

    public string Path { get; } = Directory.CreateTempSubdirectory("kvnode-temporary-").FullName;

    /// <summary>Ends as the node's completion does, but only when the directory is gone.</summary>
    /// <param name="completion">Ends when the node has closed its files. Windows deletes no open file.</param>
    /// <param name="stop">Stops a node that nobody has disposed, such as one in a static field of a test.</param>
    public async Task DeleteAfterAsync(Task completion, Func<ValueTask> stop)
    {
        var deleting = WaitAndDeleteAsync(completion);
        EventHandler onExit = (_, _) => Task.WhenAny(Task.WhenAll(stop().AsTask(), deleting)).Wait(ExitWaitMax);
        AppDomain.CurrentDomain.ProcessExit += onExit;
        try
        {
            await deleting.ConfigureAwait(false);
        }
        finally
        {
            AppDomain.CurrentDomain.ProcessExit -= onExit;
        }
    }

    /// <summary>Deletes the directory, with retries, because a virus scanner may hold a file that the node has just closed.</summary>
    public async Task DeleteAsync()
    {
        for (var attempt = 1; Directory.Exists(Path); attempt++)
        {
            try
            {
                Directory.Delete(Path, recursive: true);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException && attempt < DeleteAttempts)
            {
                await Task.Delay(DeletePause, CancellationToken.None).ConfigureAwait(false);
            }
        }
    }

    private async Task WaitAndDeleteAsync(Task completion)
    {
        await completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(completion, DeleteAsync()).ConfigureAwait(false);
    }
}
