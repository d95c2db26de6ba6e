using System.Threading.Tasks.Sources;

namespace KvNode.Sockets;

/// <summary>A task that is pending on the thread of a <see cref="SocketLoop"/>, and complete on any other.</summary>
/// <remarks>An async method that only yields would not do: it can complete before its caller awaits it, and the caller then stays on the loop.</remarks>
internal sealed class LoopExit : IValueTaskSource
{
    public static LoopExit Instance { get; } = new();

    public ValueTaskSourceStatus GetStatus(short token) => Poller.Current is null ? ValueTaskSourceStatus.Succeeded : ValueTaskSourceStatus.Pending;

    public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _ = ThreadPool.QueueUserWorkItem(continuation, state, preferLocal: false);

    public void GetResult(short token)
    {
        // It has neither a value nor an error.
    }
}
