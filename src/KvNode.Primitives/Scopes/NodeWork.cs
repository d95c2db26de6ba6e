namespace KvNode;

/// <summary>Threads, work items and timers that stay in their caller's <see cref="NodeScope"/>. An unhandled exception in one stops a guest, and not
/// its host.</summary>
public static class NodeWork
{
    /// <summary>A background thread, which the caller starts.</summary>
    public static Thread NewThread(string name, Action run, int stackBytes = ThreadStacks.UsualBytes)
    {
        var thread = new Thread(Guard(run).Invoke, stackBytes) { Name = name, IsBackground = true };
        NodeScope.Current.Adopt(thread);
        return thread;
    }

    public static void Queue<TState>(Action<TState> work, TState state) => Queue(NodeScope.Current, work, state);

    public static void Queue(INodeWorkItem item) => _ = ThreadPool.UnsafeQueueUserWorkItem(item, preferLocal: false);

    /// <summary>Wraps the callback of a timer.</summary>
    public static TimerCallback Guard(Action<object?> callback)
    {
        var scope = NodeScope.Current;
        return state => scope.Run(callback, state);
    }

    /// <summary>Wraps a continuation that is no async method.</summary>
    public static Action Guard(Action callback)
    {
        var scope = NodeScope.Current;
        return () => scope.Run(static run => run(), callback);
    }

    /// <summary>Runs a step of the start or the stop that blocks. A guest takes no thread of its host's pool for it.</summary>
    public static Task BlockAsync(Action step)
    {
        if (NodeScope.Current.IsGuest)
        {
            return Task.Factory.StartNew(step, CancellationToken.None, TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously, TaskScheduler.Default);
        }

        step();
        return Task.CompletedTask;
    }

    internal static void Queue<TState>(NodeScope scope, Action<TState> work, TState state) =>
        _ = ThreadPool.UnsafeQueueUserWorkItem(static item => item.scope.Run(item.work, item.state), (scope, work, state), preferLocal: false);
}

/// <summary>Work for the thread pool that is queued without an allocation.</summary>
public interface INodeWorkItem : IThreadPoolWorkItem
{
    NodeScope Scope { get; }

    void Run();

#pragma warning disable CA1033 // implementers have Run
    void IThreadPoolWorkItem.Execute() => Scope.Run(static item => item.Run(), this);
#pragma warning restore CA1033
}
