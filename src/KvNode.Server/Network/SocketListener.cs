using System.Net;
using System.Net.Sockets;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Network;

/// <summary>Accepts the connections of one end point, as <see cref="SocketConnection"/>s. The first loop polls the listening socket, and the caller
/// goes on there. So a client that connects for one request wakes no further thread.</summary>
internal sealed class SocketListener : IConnectionListener, ISocketEvents
{
    private readonly PolledSocket _polled;
    private readonly ConnectionLimiter _room;
    private readonly int _loops;
    private readonly Readiness _arrived = new();
    private readonly CancellationTokenSource _unbound = new();
    private int _acceptedInRow;

    /// <param name="socket">It listens, and belongs to this object from here on.</param>
    /// <exception cref="IOException">The socket cannot be polled; it is closed.</exception>
    public SocketListener(Socket socket, ConnectionLimiter room, int loops)
    {
        _room = room;
        _loops = loops;
        EndPoint = socket.LocalEndPoint!;
        _polled = new PolledSocket(socket, SocketLoop.At(0));
        _polled.Start(this, isListening: true);
    }

    public EndPoint EndPoint { get; }

    /// <returns>Null: the end point is unbound.</returns>
    public async ValueTask<ConnectionContext?> AcceptAsync(CancellationToken cancellationToken = default)
    {
        _polled.Loop.Scope.Enter();
        try
        {
            await _room.TakeAsync(_unbound.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }

        while (!_polled.IsClosed)
        {
            try
            {
                if (TryAccept() is { } socket)
                {
                    return new SocketConnection(socket, _room, _loops);
                }

                await _arrived.WaitAsync(cancellationToken);
            }
            catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
            {
                // The system has no room for one more. It would say so again at once, because the client still waits.
                await Task.Delay(Limits.AcceptPauseMilliseconds, cancellationToken);
            }
        }

        _room.Return();
        return null;
    }

    public ValueTask UnbindAsync(CancellationToken cancellationToken = default) => DisposeAsync();

    public async ValueTask DisposeAsync()
    {
        await _unbound.CancelAsync();
        _polled.Close();
    }

    void ISocketEvents.OnReadable() => _arrived.Set();

    void ISocketEvents.OnWritable()
    {
        // A listening socket sends nothing.
    }

    /// <returns>Null: the caller must wait for <see cref="_arrived"/>.</returns>
    private Socket? TryAccept()
    {
        if (_acceptedInRow == Limits.AcceptsPerPassMax)
        {
            // No event will tell of the connections that have arrived already.
            _acceptedInRow = 0;
            _polled.Loop.Post(new LoopWork(static arrived => ((Readiness)arrived!).Set(), _arrived));
            return null;
        }

        if (_polled.TryAccept() is not { } socket)
        {
            _acceptedInRow = 0;
            return null;
        }

        _acceptedInRow++;
        if (socket.AddressFamily != AddressFamily.Unix)
        {
            socket.NoDelay = true;
        }

        return socket;
    }
}
