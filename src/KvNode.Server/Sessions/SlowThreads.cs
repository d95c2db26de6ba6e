using System.Diagnostics.CodeAnalysis;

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
        var task = (Task)first!;
        do
        {
            task.RunSynchronously(TaskScheduler.Default);
        }
        while (TryTakeNext(out task));
    }

    private static bool TryTakeNext([NotNullWhen(true)] out Task? task)
    {
        lock (Tasks)
        {
            s_idle++;
            _ = Monitor.Wait(Tasks, IdleMilliseconds);
            s_idle--;
            return Tasks.TryDequeue(out task);
        }
    }
}
