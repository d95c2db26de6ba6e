using System.Net;

namespace KvNode.Raft.Transport;

/// <summary>
/// One connection's bytes in both directions, whatever it is made of. One thread at a time receives, one at a time sends;
/// the two do not wait for each other.
/// </summary>
public abstract class PeerChannel
{
    /// <summary>The other end, for messages and for the question whether it is this machine.</summary>
    public abstract EndPoint? Remote { get; }

    /// <summary>This end; null: nobody can find out whose program has the other one.</summary>
    public virtual EndPoint? Local => null;

    /// <summary>TLS, and the other end has shown a node's certificate that the cluster's authority has signed.</summary>
    public abstract bool IsCertified { get; }

    /// <summary>The caller's certificate names this host. Only the called end asks, within the handshake.</summary>
    public virtual bool HasHost(string host) => false;

    /// <summary>TCP's shortest round trip during the handshake. Only the calling end knows it: the other has zero.</summary>
    internal TimeSpan RoundTrip { get; set; }

    /// <summary>Sends what the socket takes at once, without waiting.</summary>
    /// <returns>Bytes taken; 0 when it would have to wait, or cannot be done without <see cref="SendAsync"/>.</returns>
    /// <exception cref="IOException">The connection is broken.</exception>
    public abstract int TrySend(ReadOnlySpan<byte> bytes);

    /// <summary>Sends all of it.</summary>
    /// <exception cref="IOException">The connection is broken.</exception>
    public abstract ValueTask SendAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation);

    /// <returns>Bytes received; 0 when the other end has finished.</returns>
    /// <exception cref="IOException">The connection is broken.</exception>
    public abstract ValueTask<int> ReceiveAsync(Memory<byte> buffer, CancellationToken cancellation);

    /// <summary>Ends the connection at once; sends and receives under way fail. Any thread, any number of times.</summary>
    public abstract void Close();

    /// <summary>Ends the connection behind the bytes that were sent. No send or receive may be under way.</summary>
    /// <remarks>A channel must override it if <see cref="SendAsync"/> returns before the socket has the bytes.</remarks>
    public virtual void CloseAfterSending() => Close();
}

/// <summary>Takes over accepted connections whose first bytes are <see cref="PeerMagic"/>.</summary>
public interface IPeerAcceptor
{
    /// <summary>Serves a connection from its first byte, the magic included, to its end.</summary>
    Task ServeAsync(PeerChannel channel);

    /// <summary>A connection was refused before its first byte came here (by TLS). Said as the acceptor's own refusals are.</summary>
    void NoteRefused(EndPoint? remote, string reason);
}

/// <summary>Connections to nodes of any cluster that has the same secret or certificate authority. The hosts speak on them. Any thread.</summary>
public interface IForeignTransport
{
    /// <summary>Serves a caller that has proven itself, until the connection ends or the token is cancelled. Null: it is hung up on.</summary>
    Func<PeerChannel, PeerIdentity, CancellationToken, Task>? ServeForeign { get; set; }

    /// <summary>An administrator has asked for the node at this address. For a minute its calls need no password.</summary>
    void Invite(string address);

    /// <exception cref="IOException">Nobody answers there, or one end refuses the other.</exception>
    Task<(PeerChannel Channel, PeerIdentity Peer)> CallForeignAsync(string address, CancellationToken cancellation);
}

/// <summary>
/// The first bytes of a peer's connection. They tell it from a client's on the same port: no RESP command begins so, the first
/// byte is not one of UTF-8, and there is no line end in them, so that a RESP reader could not have acted on a part of them.
/// </summary>
public static class PeerMagic
{
    public const int Bytes = 8;

    public static ReadOnlySpan<byte> Value => [0xAB, (byte)'K', (byte)'V', (byte)'P', (byte)'E', (byte)'E', (byte)'R', 0xBB];

    /// <summary>The reply to a peer at a port that has no transport yet. The peer calls again, and does not report a refusal.</summary>
    public static byte[] LoadingReply() => PeerHandshake.EncodeLoadingRefusal();
}
