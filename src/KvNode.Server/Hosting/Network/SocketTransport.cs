using System.Net;
using System.Net.Sockets;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace KvNode.Server.Hosting;

/// <summary>Accepts connections for Kestrel and gives it <see cref="SocketConnection"/>s.</summary>
/// <param name="loops">So many socket loops share the connections.</param>
internal sealed class SocketTransport(ConnectionLimiter room, int loops, UnixFileMode socketMode = NodeOptions.OwnerAndGroup) : IConnectionListenerFactory
{
    private const int BacklogMax = 1024;

    /// <summary>The first middleware of each port. Kestrel begins a connection without an execution context.</summary>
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
            var socket = SocketTransportOptions.CreateDefaultBoundListenSocket(endpoint);
            if (endpoint is UnixDomainSocketEndPoint && !OperatingSystem.IsWindows())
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

    private sealed class SocketListener(Socket listener, ConnectionLimiter room, int loops) : IConnectionListener
    {
        private readonly CancellationTokenSource _unbound = new();
        private readonly NodeScope _scope = NodeScope.Current;

        public EndPoint EndPoint { get; } = listener.LocalEndPoint!;

        public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
        {
            _scope.Enter();
            try
            {
                await room.TakeAsync(_unbound.Token);
            }
            catch (OperationCanceledException)
            {
                return null;
            }

            while (true)
            {
                try
                {
                    var socket = await listener.AcceptAsync(cancellationToken);
                    if (socket.AddressFamily != AddressFamily.Unix)
                    {
                        socket.NoDelay = true;
                    }

                    return new SocketConnection(socket, room, loops);
                }
                catch (Exception e) when (e is ObjectDisposedException or SocketException { SocketErrorCode: SocketError.OperationAborted })
                {
                    room.Return();
                    return null;
                }
                catch (Exception e) when (e is IOException or SocketException)
                {
                    // The system has no room for one more. It would say so again at once, because the client still waits.
                    await Task.Delay(Limits.AcceptPauseMilliseconds, cancellationToken);
                }
            }
        }

        public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

        public async ValueTask DisposeAsync()
        {
            await _unbound.CancelAsync();
            listener.Dispose();
        }
    }
}
