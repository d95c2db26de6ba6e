using KvNode.Protocol.Client;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.Sync;

/// <summary>A server, or a Redis Cluster, that gets data. It keeps the checkpoint up to which it has everything, in one step with the data, so that
/// nothing reaches it twice.</summary>
/// <remarks>One thread. All methods wait while the target is away for a moment, and throw <see cref="SyncException"/> if it refuses
/// for good.</remarks>
internal interface ISyncTarget : IDisposable
{
    /// <summary>Has hash slots: the keys of one command have to be in the same one.</summary>
    bool IsCluster { get; }

    /// <summary>Has TTLs of hash fields, or does not say it.</summary>
    bool HasFieldTimes { get; }

    /// <summary>Has the streams of Redis 8.8, or does not say it.</summary>
    bool HasNewestStreams { get; }

    /// <summary>The target is known to refuse a longer key of the source.</summary>
    long KeyBytesMax { get; }

    /// <summary>Is one server and no KvNode, so it may have the modules of the source.</summary>
    bool IsRedis => false;

    /// <summary>The servers that take the writes. Known after <see cref="Open"/>.</summary>
    IEnumerable<ServerAddress> Masters { get; }

    /// <summary>Commands that wait for <see cref="Commit"/>.</summary>
    int Count { get; }

    int Bytes { get; }

    /// <summary>Connects. Commands that an earlier process has still on their way have no effect from now on.</summary>
    /// <returns>The checkpoint that the target has; empty: none.</returns>
    string Open();

    /// <summary>The caller writes one command.</summary>
    /// <param name="offset">The command stands behind this offset. The target may have it already.</param>
    RespWriter Begin(int database, int slot, long offset);

    /// <summary>The target gets a command that concerns all of it.</summary>
    void AddForAll(int database, ReadOnlySpan<byte> command);

    /// <summary>Sends what was added, and the checkpoint behind it. The checkpoint was never used before.</summary>
    void Commit(SyncCheckpoint checkpoint);

    /// <summary>Returns when the target has everything.</summary>
    void Wait();

    /// <summary>Makes sure that the target still takes writes and has the last checkpoint. A failover shows in nothing else while the source is idle.</summary>
    /// <exception cref="CheckpointLostException">It has an earlier one.</exception>
    void Check();

    /// <summary>Runs a command on one key of database 0, outside the batches. The caller has waited for them.</summary>
    /// <param name="words">The second one is the key.</param>
    /// <exception cref="IOException">The target is away.</exception>
    ServerReply Ask(params string[] words);

    /// <summary>Takes away what is of use only while data is on its way.</summary>
    /// <param name="forgets">The global checkpoint too: nothing will follow.</param>
    void Close(bool forgets);
}

/// <summary>A sync from one server to another cannot go on before somebody has done something.</summary>
/// <param name="isTaken">Another process runs the same sync.</param>
internal sealed class SyncException(string message, bool isTaken = false) : Exception(message)
{
    public bool IsTaken { get; } = isTaken;
}
