using System.Net.Sockets;
using KvNode.Native;

namespace KvNode.Sockets;

/// <summary>The probes by which TCP finds that the other machine is gone.</summary>
/// <param name="IdleSeconds">The silence before the first probe; 0: there are none.</param>
public sealed record KeepAlive(Socket? Socket, int IdleSeconds, int IntervalSeconds, int Probes)
{
    /// <summary>Sent bytes that stay unacknowledged for so long end the connection too; 0: the system's limit, as always on the portable path.</summary>
    public int UnacknowledgedMilliseconds { get; init; }

    /// <summary>Any thread, also after the socket was closed.</summary>
    public void Start()
    {
        if (Socket is null || IdleSeconds == 0 || Socket.AddressFamily == AddressFamily.Unix)
        {
            return;
        }

        try
        {
            Socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            Socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, IdleSeconds);
            Socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, IntervalSeconds);
            Socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, Probes);
            if (UnacknowledgedMilliseconds > 0 && !Platform.IsPortable)
            {
                Socket.SetRawSocketOption(Linux.IPPROTO_TCP, Linux.TCP_USER_TIMEOUT, BitConverter.GetBytes(UnacknowledgedMilliseconds));
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection has ended, or the system lacks these options.
        }
    }
}
