using KvNode.Commands.Stats;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>The input of a connection that can go on receiving while its session waits for the client.</summary>
/// <remarks>Many libraries send a whole pipeline before they read a reply, and would wait for ever if the node stopped receiving. And the end of a
/// client that waits in BLPOP comes behind all that it has sent.</remarks>
internal interface IBackloggedInput
{
    /// <summary>Null: the connection keeps no backlog.</summary>
    BacklogRoom? Room { get; set; }

    /// <summary>A blocking command has found nothing and waits, or does no longer. Any thread.</summary>
    void NoteBlocked(bool isBlocked);

    /// <summary>The client's close has reached this machine. A system call; any thread.</summary>
    bool HasClientEnded();
}

/// <summary>Counts one client's backlog. When it or all backlogs together are at their limit, the socket's own buffer fills. Any thread.</summary>
internal sealed class BacklogRoom(RespLimits limits, ClientList clients, ClientConnection connection, ServerStats stats)
{
    private long _bytes;

    public long Bytes => Volatile.Read(ref _bytes);

    // The eviction of clients looks only now and then, so the backlogs stop well before its limit.
    public bool IsFull => Bytes >= limits.CommandBytesMax || (clients.HeldBytesMax > 0 && Volatile.Read(ref clients.BacklogBytes) >= clients.HeldBytesMax / 2);

    public void Add(long bytes)
    {
        _ = Interlocked.Add(ref _bytes, bytes);
        _ = Interlocked.Add(ref clients.BacklogBytes, bytes);
    }

    /// <summary>Nobody would see this client's close behind the bytes that are not received, and it would take the next element.</summary>
    /// <remarks>The connection's loop.</remarks>
    public void CutOffBlocked()
    {
        if (!connection.Output.Closed)
        {
            _ = Interlocked.Increment(ref stats.ClientsClosedByQueryBuffer);
            var isOwnLimit = Bytes >= limits.CommandBytesMax;
            connection.CutOff(isOwnLimit ? "a blocked client has sent more than --query-buffer" : "the clients' memory has no room for a blocked client's input");
        }
    }
}
