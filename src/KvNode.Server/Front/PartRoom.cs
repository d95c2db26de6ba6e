using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Applies back-pressure to the split reads of a node while their replies are long. Any thread.</summary>
/// <remarks>One node hands the reply of an MGET to the socket at once. A front keeps its parts until the last shard has answered. If 900 clients read 1 MB
/// each at the same time, those parts exceed the limit of all clients, and the node would evict clients that read promptly. So each read first reserves
/// a share of a quarter of that limit. Nobody knows the length of its reply yet, so the node's last replies serve as the estimate.</remarks>
/// <param name="patience">A read runs without a reservation if no other one has ended for so long.</param>
internal sealed class PartRoom(ClientList clients, TimeSpan patience)
{
    // The room is counted in shares, because CONFIG SET can change the limit. A read below one share reserves nothing.
    private const int Shares = 1024;

    // So eight reads always run together, and one huge reply does not serialize the short ones after it.
    private const int SharesOfReadMax = Shares / 8;

    private readonly ReplyRoom _room = new(Shares, patience);
    private long _expectedBytes = FrontLimits.WindowBytes;

    /// <summary>The shares that the next read must reserve; 0 for most.</summary>
    public long SharesOfNext => clients.HeldBytesMax is > 0 and var limit ? Math.Min(_expectedBytes * 4 * Shares / limit, SharesOfReadMax) : 0;

    /// <inheritdoc cref="ReplyRoom.TryReserveAsync"/>
    public Task<bool> TryReserveAsync(long shares, CancellationToken gone) => _room.TryReserveAsync(shares, gone);

    /// <summary>Ends a reservation, which may still be waiting if its client has gone.</summary>
    public async Task ReleaseAsync(Task<bool> reservation, long shares)
    {
        if (await reservation)
        {
            _room.Release(shares);
        }
    }

    /// <summary>The estimate rises at once, and falls by a sixteenth with each shorter reply. A race may lose one step.</summary>
    public void NoteReply(long bytes) => _expectedBytes = Math.Max(bytes, _expectedBytes - (_expectedBytes / 16));
}
