using System.Net;
using System.Net.Sockets;
using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Network;

/// <summary>Serves each connection of some end points, from its accept to its close. Kestrel would begin and end each one on the thread pool,
/// which costs a short connection more than its commands.</summary>
#pragma warning disable CA1001 // the source has no timer, and its token outlives the server in carried connections
internal sealed class ConnectionServer
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _allClosed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<IConnectionListener> _listeners = [];
    private readonly List<Task> _accepting = [];

    // Its own lock guards it and _hasStoppedAccepting.
    private readonly HashSet<ConnectionContext> _open = [];
    private bool _hasStoppedAccepting;

    private ConnectionServer()
    {
    }

    /// <summary>The end points, with the real port where 0 was asked for. A Unix socket shows as its path.</summary>
    public IReadOnlyList<string> Addresses => _listeners.ConvertAll(static listener => listener.EndPoint.ToString()!);

    /// <param name="serve">It begins on a socket loop, so it must not block.</param>
    /// <param name="tls">Null: plain TCP. A Unix socket is never inside TLS.</param>
    /// <exception cref="IOException">An end point is in use, or cannot be polled. The others are free again.</exception>
    /// <exception cref="SocketException">An end point cannot be bound for another reason.</exception>
    public static async Task<ConnectionServer> StartAsync(EndPoint[] endPoints, ConnectionDelegate serve, SocketTransport transport, TlsConnections? tls)
    {
        var server = new ConnectionServer();
        await server.BindAsync(endPoints, transport);
        foreach (var listener in server._listeners)
        {
            var isPlain = tls is null || listener.EndPoint is UnixDomainSocketEndPoint;
            server._accepting.Add(server.AcceptAllAsync(listener, isPlain ? serve : connection => tls!.OnConnectedAsync(connection, serve)));
        }

        return server;
    }

    /// <summary>Accepts nobody any more, and waits until all connections are closed.</summary>
    /// <param name="grace">When it ends, the remaining connections are aborted.</param>
    public async Task StopAsync(CancellationToken grace)
    {
        await UnbindAsync();
        await Task.WhenAll(_accepting);
        await _stopping.CancelAsync();
        lock (_open)
        {
            _hasStoppedAccepting = true;
            NoteIfAllClosed();
        }

        await _allClosed.Task.WaitAsync(grace).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var connection in ListOpen())
        {
            connection.Abort(new ConnectionAbortedException("the node stops"));
        }

        await _allClosed.Task.WaitAsync(Limits.AbortPatience, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Accepts nobody any more. The open connections stay.</summary>
    public async Task UnbindAsync()
    {
        foreach (var listener in _listeners)
        {
            await listener.UnbindAsync();
        }
    }

    private async Task BindAsync(EndPoint[] endPoints, SocketTransport transport)
    {
        try
        {
            foreach (var endPoint in endPoints)
            {
                _listeners.Add(await BindAsync(endPoint, transport));
            }
        }
        catch
        {
            await UnbindAsync();
            throw;
        }
    }

    private static async Task<IConnectionListener> BindAsync(EndPoint endPoint, SocketTransport transport)
    {
        try
        {
            return await transport.BindAsync(endPoint);
        }
        catch (AddressInUseException e)
        {
            throw new IOException($"{endPoint} is in use", e);
        }
    }

    private async Task AcceptAllAsync(IConnectionListener listener, ConnectionDelegate serve)
    {
        var stop = new ListenerStop(_stopping.Token);
        while (await listener.AcceptAsync() is { } connection)
        {
            connection.Features.Set(stop);
            lock (_open)
            {
                _ = _open.Add(connection);
            }

            _ = ServeAsync(connection, serve);
        }
    }

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate serve)
    {
        try
        {
            await serve(connection);
        }
        catch (Exception)
        {
            // The handler logs what is worth it. Its exception ends this connection, and no other.
        }

        try
        {
            await connection.DisposeAsync();
        }
        finally
        {
            lock (_open)
            {
                _ = _open.Remove(connection);
                NoteIfAllClosed();
            }
        }
    }

    // Under the lock.
    private void NoteIfAllClosed()
    {
        if (_hasStoppedAccepting && _open.Count == 0)
        {
            _ = _allClosed.TrySetResult();
        }
    }

    private ConnectionContext[] ListOpen()
    {
        lock (_open)
        {
            return [.. _open];
        }
    }
}
