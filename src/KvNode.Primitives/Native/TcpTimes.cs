using System.Net.Sockets;

namespace KvNode.Native;

/// <summary>The times that the kernel measures for a TCP connection. Each is zero if the kernel does not tell.</summary>
public static class TcpTimes
{
    /// <summary>The other kernel acknowledges by itself, so a busy process does not lengthen this time.</summary>
    public static TimeSpan ShortestRoundTripOf(Socket socket) =>
        Read(socket, Linux.offsetof_tcp_info__tcpi_min_rtt) is var microseconds and not uint.MaxValue ? TimeSpan.FromMicroseconds((long)microseconds) : TimeSpan.Zero;

    /// <summary>The kernel receives bytes also while this process is frozen.</summary>
    public static TimeSpan SinceLastBytesOf(Socket socket) => TimeSpan.FromMilliseconds((long)Read(socket, Linux.offsetof_tcp_info__tcpi_last_data_recv));

    private static uint Read(Socket socket, int offset)
    {
        Span<byte> info = stackalloc byte[offset + sizeof(uint)];
        try
        {
            return Platform.IsPortable || socket.GetRawSocketOption(Linux.IPPROTO_TCP, Linux.TCP_INFO, info) < info.Length ? 0 : BitConverter.ToUInt32(info[offset..]);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return 0;
        }
    }
}
