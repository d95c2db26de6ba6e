using System.Net.Sockets;

namespace KvNode.Raft.Transport;

/// <summary>Tells a call without an answer from one that was refused. Only a refusal shows that no node runs at the address.</summary>
public static class PeerSilence
{
    /// <summary>The call has timed out, or has found no route to the host.</summary>
    public static bool IsUnanswered(Exception? failure) => failure switch
    {
        null => false,
        OperationCanceledException or TimeoutException => true,
        SocketException socket => socket.SocketErrorCode is SocketError.TimedOut or SocketError.HostUnreachable or SocketError.NetworkUnreachable,
        _ => IsUnanswered(failure.InnerException),
    };

    /// <summary>The address has accepted the connection and then sent no answer, as a frozen process does.</summary>
    public static bool IsStalled(Exception? failure) => failure is not null && (failure is PeerStalledException || IsStalled(failure.InnerException));
}

/// <summary>A call was given up after the address had accepted its connection.</summary>
internal sealed class PeerStalledException(Exception cause, CancellationToken cancellation) : OperationCanceledException(cause.Message, cause, cancellation);
