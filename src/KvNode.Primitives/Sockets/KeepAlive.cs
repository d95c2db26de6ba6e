using System.Net.Sockets;

namespace KvNode.Sockets;

/// <summary>The probes by which TCP finds that the other machine is gone.</summary>
/// <param name="IdleSeconds">The silence before the first probe; 0: there are none.</param>
public sealed record KeepAlive(Socket? Socket, int IdleSeconds, int IntervalSeconds, int Probes)
{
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
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The connection has ended, or the system lacks these options.
        }
    }
}
