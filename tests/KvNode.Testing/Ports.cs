using System.Net;
using System.Net.Sockets;

namespace KvNode.Testing;

/// <summary>Finds TCP ports nobody uses.</summary>
/// <remarks>
/// A port looks free until its server listens, and again while that server restarts. So each test process claims a range of its own, and
/// gives out a port again only after all others of the range.
/// </remarks>
public static class Ports
{
    // Below the range from which the kernel takes ports for outgoing connections (32768 and up), so that a port found
    // free is not taken by some client between the look and the use.
    private const int First = 20_000;
    private const int RangeSize = 2000;
    private const int Ranges = 6;

    // Its name is taken until the process ends.
    private static readonly Socket Claim = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
    private static readonly int[] Own = [.. Enumerable.Range(First + (ClaimRange() * RangeSize), RangeSize).Shuffle()];
    private static uint s_drawn;

    /// <summary>A port that was free a moment ago. A program that is no test may still be faster: callers retry.</summary>
    public static int Free()
    {
        while (true)
        {
            var port = Own[Interlocked.Increment(ref s_drawn) % RangeSize];
            using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            if (TryBind(probe, new IPEndPoint(IPAddress.Loopback, port)))
            {
                return port;
            }
        }
    }

    public static bool HasIPv6Loopback()
    {
        try
        {
            using var listener = new TcpListener(IPAddress.IPv6Loopback, 0);
            listener.Start();
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>With more processes than ranges, some have to share.</summary>
    private static int ClaimRange() => Enumerable.Range(0, Ranges)
        .FirstOrDefault(static range => TryBind(Claim, new UnixDomainSocketEndPoint($"\0kvnode-test-ports-{range}")), Random.Shared.Next(Ranges));

    private static bool TryBind(Socket socket, EndPoint endPoint)
    {
        try
        {
            socket.Bind(endPoint);
            return true;
        }
        catch (SocketException failure) when (failure.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
