namespace KvNode.Server.Sessions;

/// <summary>The threads of the <see cref="SlowCommandPool"/>. An idle one stays for a moment: the start of a thread blocks its caller until that
/// thread has got a CPU.</summary>
internal static class SlowThreads
{
    private const int IdleMilliseconds = 1000;

    // It is also the lock. Invariant: it has no more tasks than there are idle threads.
    private static readonly Queue<Task> Tasks = new();
    private static int s_idle;

    /// <summary>Runs work at once, on a thread that does nothing else meanwhile. The caller has its turn in a queue.</summary>
    public static Task<T> RunAsync<T>(Func<T> work)
    {
        var task = new Task<T>(work);
        lock (Tasks)
        {
            if (Tasks.Count < s_idle)
            {
                Tasks.Enqueue(task);
                Monitor.Pulse(Tasks);
                return task;
            }
        }

        new Thread(Serve, Limits.SlowCommandStackBytes) { IsBackground = true, Name = "kv-slow" }.UnsafeStart(task);
        return task;
    }

    private static void Serve(object? first)
    {
        for (var task = (Task?)first; task is not null; task = TakeNext())
        {
            task.RunSynchronously(TaskScheduler.Default);
        }
    }

    private static Task? TakeNext()
    {
        lock (Tasks)
        {
            s_idle++;
            _ = Monitor.Wait(Tasks, IdleMilliseconds);
            s_idle--;
            return Tasks.TryDequeue(out var task) ? task : null;
        }
    }
}
