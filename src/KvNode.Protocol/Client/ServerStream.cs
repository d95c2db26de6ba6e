using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvNode.Sockets;

namespace KvNode.Protocol.Client;

/// <summary>Connects with another server, encrypted or not.</summary>
internal static class ServerStream
{
    private const int ConnectMilliseconds = 10_000;

    /// <param name="silenceMilliseconds">Reading fails when nothing comes for so long.</param>
    /// <exception cref="IOException">There is no such server, or this machine does not trust its certificate.</exception>
    public static Stream Open(ServerAddress address, int silenceMilliseconds)
    {
        var socket = Connect(address);
        try
        {
            socket.ReceiveTimeout = socket.SendTimeout = silenceMilliseconds;
            var stream = new NetworkStream(socket, ownsSocket: true);
            if (!address.HasTls)
            {
                return stream;
            }

            var tls = new SslStream(stream);
            tls.AuthenticateAsClient(address.Host);
            return tls;
        }
        catch (AuthenticationException e)
        {
            socket.Dispose();
            throw new IOException($"{e.Message}. If the authority is your own, name its certificate in the variable SSL_CERT_FILE", e);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static Socket Connect(ServerAddress address)
    {
        using var time = new CancellationTokenSource(ConnectMilliseconds);
        try
        {
            return Dialer.ConnectAsync(address.Host, address.Port, time.Token).GetAwaiter().GetResult();
        }
        catch (OperationCanceledException e)
        {
            throw new IOException("no connection in time", e);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            throw new IOException(e.Message, e);
        }
    }
}
