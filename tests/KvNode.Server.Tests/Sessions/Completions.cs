namespace KvNode.Server.Tests;

internal static class Completions
{
    /// <summary>Runs a probe on the thread that completes the task. The caller's await continues in the pool: otherwise the following tests would
    /// run on that thread, and hold up a socket loop that all tests share.</summary>
    public static Task<bool> Observe(this Task task, Func<bool> probe) => task.ContinueWith(
        _ => probe(), CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously | TaskContinuationOptions.RunContinuationsAsynchronously, TaskScheduler.Default);
}
