using System.Diagnostics.CodeAnalysis;

namespace KvNode.Server.Sessions;

/// <summary>The threads of the <see cref="SlowCommandPool"/>. An idle one stays for a moment: the start of a thread blocks its caller until that
/// thread has got a CPU.</summary>
internal sealed class SlowThreads
{
    private const int IdleMilliseconds = 1000;

    // It is also the lock. Invariant: it has no more tasks than there are idle threads.
    private readonly Queue<Task> _tasks = new();
    private readonly CancellationToken _ending = NodeScope.Current.Ending;
    private int _idle;

    public SlowThreads() => _ = _ending.Register(WakeAll);

    /// <summary>Runs work at once, on a thread that does nothing else meanwhile. The caller has its turn in a queue.</summary>
    public Task<T> RunAsync<T>(Func<T> work)
    {
        var task = new Task<T>(work);
        lock (_tasks)
        {
            if (_tasks.Count < _idle)
            {
                _tasks.Enqueue(task);
                Monitor.Pulse(_tasks);
                return task;
            }
        }

        NodeWork.NewThread("kv-slow", () => Serve(task), Limits.SlowCommandStackBytes).UnsafeStart();
        return task;
    }

    private void Serve(Task first)
    {
        var task = first;
        do
        {
            task.RunSynchronously(TaskScheduler.Default);
        }
        while (TryTakeNext(out task));
    }

    private void WakeAll()
    {
        lock (_tasks)
        {
            Monitor.PulseAll(_tasks);
        }
    }

    private bool TryTakeNext([NotNullWhen(true)] out Task? task)
    {
        lock (_tasks)
        {
            _idle++;
            _ = Monitor.Wait(_tasks, _ending.IsCancellationRequested ? 0 : IdleMilliseconds);
            _idle--;
            return _tasks.TryDequeue(out task);
        }
    }
}
