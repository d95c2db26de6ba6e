using System.Net.Sockets;
using KvNode.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>Tells a call without an answer from one that was refused. Only a refusal shows that no node runs at the address.</summary>
public static class PeerSilence
{
    /// <summary>Two failures of a call prove that no node runs at the address: the host refuses the connection, or its name does not exist.</summary>
    /// <remarks>Each other failure is silence, and a node may be serving behind it. A name server can fail, and so can this machine's own sockets.
    /// A proxy hangs up if its node is frozen, and a running node refuses the handshake if it has another secret or certificate.</remarks>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public static async Task<bool> ProvesAbsenceAsync(Exception failure, string address, CancellationToken cancellation) => SocketErrorOf(failure) switch
    {
        SocketError.ConnectionRefused => true,
        SocketError.HostNotFound => PeerDialer.TryParse(address, out var host, out _) && await Resolver.IsUnknownAsync(host, cancellation),
        _ => false,
    };

    /// <summary>The address has accepted the connection and then sent no answer, as a frozen process does.</summary>
    public static bool IsStalled(Exception? failure) => failure is not null && (failure is PeerStalledException || IsStalled(failure.InnerException));

    private static SocketError? SocketErrorOf(Exception? failure) => failure switch
    {
        null => null,
        SocketException socket => socket.SocketErrorCode,
        _ => SocketErrorOf(failure.InnerException),
    };
}

/// <summary>A call was given up after the address had accepted its connection.</summary>
internal sealed class PeerStalledException(Exception cause, CancellationToken cancellation) : OperationCanceledException(cause.Message, cause, cancellation);
