using KvNode.Protocol.Resp;

namespace KvNode.Commands.Clients;

/// <summary>A connection that a command has taken over, as PSYNC does. The node runs none of its commands any more. Any thread.</summary>
internal interface IHandedConnection
{
    ClientInfo Info { get; }

    /// <summary>Nothing more reaches the client.</summary>
    bool IsClosed { get; }

    /// <summary>Completes when the client has taken the bytes, or is gone. They are copied before the call returns.</summary>
    Task SendAsync(ReadOnlySpan<byte> bytes);

    /// <summary>Runs work that holds a view of the store while it sends, on a thread of its own. It has the limits of a chunked reply: it may wait
    /// for its turn, and a client that is too slow is cut off.</summary>
    Task<T> RunChunkedAsync<T>(Func<T> work, CancellationToken gone);

    /// <summary>Reads what the client sends, until it ends or breaks the protocol. Any byte sets <see cref="ClientInfo.LastActiveMs"/>.</summary>
    /// <param name="received">Called for any bytes, before their commands.</param>
    Task ListenAsync(Action received, Action<CommandArgs> command, CancellationToken stop);

    /// <summary>Ends the connection at once.</summary>
    void CutOff(string reason);
}
