namespace KvNode.Sockets;

/// <summary>Gives a call that waits for another machine a thread of its own. The pool has few threads, and they accept and serve clients.</summary>
internal static class BlockingCall
{
    // A stack counts in full against a limit on the data segment.
    private const int StackBytes = 1 << 20;

    /// <param name="name">Of the thread.</param>
    public static Task<T> RunAsync<T>(string name, Func<T> call)
    {
        var result = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        NodeWork.NewThread(name, Run, StackBytes).UnsafeStart();
        return result.Task;

        void Run()
        {
            try
            {
                result.SetResult(call());
            }
            catch (Exception e)
            {
                result.SetException(e);
            }
        }
    }
}
