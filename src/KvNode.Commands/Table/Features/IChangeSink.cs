using KvNode.Storage;

namespace KvNode.Commands.Table.Features;

/// <summary>Makes a stream for plain Redis replicas of what the entries of the log change. The apply thread's, if nothing else is said.</summary>
internal interface IChangeSink
{
    /// <summary>For the store's writer.</summary>
    IValueWatcher Watcher { get; }

    /// <summary>The part of the stream that this node still has; null: the stream has just ended. Any thread.</summary>
    BacklogStatus? Status { get; }

    /// <summary>False while it holds so many expired keys that the store must keep the further ones.</summary>
    bool TakesExpired { get; }

    /// <summary>The present entry has done what the stream cannot say, or too much. The stream begins anew after it.</summary>
    bool IsBroken { get; }

    /// <summary>Only the append-only file of a single node reads the stream, and that needs no messages. Any thread.</summary>
    bool IsOnlyTapped { get; }

    /// <summary>The changes that broke the stream are about to be taken back.</summary>
    void Mend();

    void AddExpired(IReadOnlyList<ExpiredKey> keys);

    void Publish(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message);

    /// <summary>A command is about to change libraries of functions.</summary>
    void WatchFunctions(KeyspaceView view);

    /// <summary>An entry has been applied: its changes become a part of the stream, which replicas see as one.</summary>
    void EndEntry(WriteView view);

    /// <summary>Clients can see the entries that have been applied.</summary>
    void Release();
}

/// <param name="History">Counts the times that the stream has begun anew.</param>
/// <param name="First">The offset of the oldest byte.</param>
/// <param name="End">The offset behind the newest byte.</param>
/// <param name="BytesMax"><c>repl-backlog-size</c>.</param>
internal readonly record struct BacklogStatus(uint History, long First, long End, long BytesMax);
