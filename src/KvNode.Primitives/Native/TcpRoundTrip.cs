using System.Net.Sockets;

namespace KvNode.Native;

/// <summary>The round trips that TCP measures. The other kernel acknowledges by itself, so a busy process does not lengthen the shortest one.</summary>
public static class TcpRoundTrip
{
    /// <returns>Zero if the kernel does not tell.</returns>
    public static TimeSpan ShortestOf(Socket socket)
    {
        Span<byte> info = stackalloc byte[Linux.offsetof_tcp_info__tcpi_min_rtt + sizeof(uint)];
        try
        {
            if (Platform.IsPortable || socket.GetRawSocketOption(Linux.IPPROTO_TCP, Linux.TCP_INFO, info) < info.Length)
            {
                return TimeSpan.Zero;
            }
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return TimeSpan.Zero;
        }

        var microseconds = BitConverter.ToUInt32(info[Linux.offsetof_tcp_info__tcpi_min_rtt..]);
        return microseconds == uint.MaxValue ? TimeSpan.Zero : TimeSpan.FromMicroseconds((long)microseconds);
    }
}
