using KvNode.Storage;

namespace KvNode.Commands.Table;

/// <summary>A read needs a later state. Its session waits for that, and runs it again. Only a read with <see cref="ReadContext.WaitedMs"/> throws it.</summary>
/// <param name="message">The error for a client that cannot wait.</param>
/// <param name="isReady">Any thread calls it, with a new view each time. It must keep no view alive.</param>
internal sealed class ReadNotReadyException(string message, Func<KeyspaceView, bool> isReady, long remainingMs) : Exception(message)
{
    /// <summary>After this time the read runs again in any case.</summary>
    public long RemainingMs => remainingMs;

    public bool IsReady(KeyspaceView view) => isReady(view);
}
