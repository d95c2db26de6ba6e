using System.Net;
using System.Net.Sockets;
using KvNode.Server.Options;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvNode.Server.Network;

/// <summary>Binds the end points of a <see cref="ConnectionServer"/>, or of Kestrel.</summary>
/// <param name="loops">So many socket loops share the connections.</param>
internal sealed class SocketTransport(ConnectionLimiter room, int loops, UnixFileMode socketMode = NodeOptions.OwnerAndGroup) : IConnectionListenerFactory
{
    private const int BacklogMax = 1024;

    /// <summary>The first middleware of each HTTP port. Kestrel begins a connection without an execution context.</summary>
    public static ConnectionDelegate KeepScope(ConnectionDelegate next)
    {
        var scope = NodeScope.Current;
        return scope.IsGuest ? ServeAsync : next;

        async Task ServeAsync(ConnectionContext connection)
        {
            scope.Enter();
            await next(connection);
        }
    }

    public ValueTask<IConnectionListener> BindAsync(EndPoint endpoint, CancellationToken cancellationToken = default)
    {
        try
        {
            // All loops begin now, while the process has descriptors left.
            _ = SocketLoop.At(loops - 1);
            var socket = endpoint is IPv6OnlyEndPoint ? BindIPv6Only(endpoint) : SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
            if (endpoint is UnixDomainSocketEndPoint && PrivateFiles.HasModes)
            {
                File.SetUnixFileMode(endpoint.ToString()!, socketMode);
            }

            socket.Listen(BacklogMax);
            return new(new SocketListener(socket, room, loops));
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            throw new AddressInUseException(e.Message, e);
        }
    }

    private static Socket BindIPv6Only(EndPoint endpoint)
    {
        var socket = new Socket(AddressFamily.InterNetworkV6, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.DualMode = false;
            socket.Bind(endpoint);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
