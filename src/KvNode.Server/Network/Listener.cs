using System.Net;
using System.Net.Sockets;
using KvNode.Commands;
using KvNode.Server.Options;
using KvNode.Server.Sessions;

namespace KvNode.Server.Network;

/// <summary>The end points at which one handler serves RESP connections.</summary>
internal sealed class Listener : IAsyncDisposable
{
    private readonly ConnectionServer _server;
    private readonly ClientList _clients;
    private readonly CarriedConnections _carried;

    private Listener(ConnectionServer server, ClientList clients, ConnectionLimiter room, CarriedConnections carried)
    {
        _carried = carried;
        _server = server;
        _clients = clients;
        Room = room;
    }

    /// <summary>Its connections take their places here; so do those of further listeners.</summary>
    public ConnectionLimiter Room { get; }

    /// <summary>The first address on which it listens; the port is the real one when 0 was asked for.</summary>
    public string Address => Addresses[0];

    /// <summary>All of them; a Unix socket by its path.</summary>
    public IReadOnlyList<string> Addresses => _server.Addresses;

    /// <summary>Before anything is made on disk: a node that nobody can reach must not begin a cluster.</summary>
    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public static Task CheckFreeAsync(ListenAddress address) => OrSayWhereAsync(address, static endPoint =>
    {
        using var socket = new Socket(endPoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        if (endPoint.AddressFamily == AddressFamily.InterNetworkV6)
        {
            // As the listening socket will have it.
            socket.DualMode = endPoint is not IPv6OnlyEndPoint;
        }

        socket.Bind(endPoint);
        return Task.CompletedTask;
    });

    /// <param name="address">Null: only the further end points.</param>
    /// <param name="clientsMax">Connections served at one time; a few more may be open to be told so.</param>
    /// <param name="tls">Null: the port serves plain TCP. Else TLS only.</param>
    /// <param name="socketMode">The mode of a Unix socket's file.</param>
    /// <param name="further">Further end points. A Unix socket is never inside TLS.</param>
    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public static async Task<Listener> StartAsync(
        ListenAddress? address, RespConnection connections, ClientList clients, int clientsMax, TlsConnections? tls = null,
        UnixFileMode socketMode = NodeOptions.OwnerAndGroup, params EndPoint[] further)
    {
        var room = new ConnectionLimiter(clientsMax + Limits.ConnectionsBesideClients);
        if (address is null)
        {
            try
            {
                return await ListenAsync(further, connections, clients, room, tls, socketMode);
            }
            catch (Exception e) when (e is IOException or SocketException)
            {
                throw new ListenException($"{further[0]}", e);
            }
        }

        Listener? listener = null;
        await OrSayWhereAsync(
            address, async endPoint => listener = await ListenAsync([endPoint, .. further], connections, clients, room, tls, socketMode));
        return listener!;
    }

    /// <summary>Starts a listener for other connections, which take their places in the same <see cref="Room"/>.</summary>
    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public async Task<Listener> StartBesideAsync(ListenAddress address, RespConnection connections, TlsConnections? tls)
    {
        Listener? listener = null;
        await OrSayWhereAsync(address, async endPoint => listener = await ListenAsync([endPoint], connections, _clients, Room, tls, NodeOptions.OwnerAndGroup));
        return listener!;
    }

    /// <summary>A socket that a killed process has left is removed. Anything else at that path stays, and the node does not start.</summary>
    /// <exception cref="ListenException">Another process listens there, or it is no socket.</exception>
    public static UnixDomainSocketEndPoint FreeUnixSocket(string path)
    {
        var endPoint = new UnixDomainSocketEndPoint(path);
        if (!File.Exists(path))
        {
            return endPoint;
        }

        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(endPoint);
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.ConnectionRefused && IsSocket(path))
        {
            File.Delete(path);
            return endPoint;
        }
        catch (SocketException e)
        {
            throw new ListenException(path, e);
        }

        throw new ListenException(path, new SocketException((int)SocketError.AddressAlreadyInUse));
    }

    /// <summary>Nobody can open a socket as a file.</summary>
    private static bool IsSocket(string path)
    {
        try
        {
            File.OpenRead(path).Dispose();
            return false;
        }
        catch (IOException)
        {
            return true;
        }
    }

    /// <summary>Accepts nobody any more, lets clients have the replies that are due, then closes all connections but the carried ones.</summary>
    public async Task StopAsync()
    {
        _clients.StopAll();
        using var grace = new CancellationTokenSource(CommandLimits.StopGraceMilliseconds);
        var stopping = _server.StopAsync(grace.Token);
        while (!stopping.IsCompleted)
        {
            // The server goes on waiting for them, and without the timer it never aborts them.
            if (_carried.Count > 0 && Room.Taken == _carried.Count && !grace.IsCancellationRequested)
            {
                return;
            }

            _ = await Task.WhenAny(stopping, Task.Delay(Limits.CarryPollMilliseconds, CancellationToken.None));
        }

        await stopping;
    }

    /// <inheritdoc cref="ConnectionServer.UnbindAsync"/>
    public Task UnbindAsync() => _server.UnbindAsync();

    public async ValueTask DisposeAsync() => await StopAsync();

    private static async Task<Listener> ListenAsync(
        EndPoint[] endPoints, RespConnection connections, ClientList clients, ConnectionLimiter room, TlsConnections? tls, UnixFileMode socketMode)
    {
        var server = await ConnectionServer.StartAsync(endPoints, connections.OnConnectedAsync, new SocketTransport(room, connections.Loops, socketMode), tls);
        return new Listener(server, clients, room, connections.Carried);
    }

    /// <summary>Listens at the address, or says which one could not be listened on.</summary>
    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public static async Task OrSayWhereAsync(ListenAddress address, Func<IPEndPoint, Task> listen)
    {
        try
        {
            await listen(await address.ResolveAsync());
        }
        catch (Exception e) when (e is IOException or SocketException)
        {
            throw new ListenException(address.ToString(), e);
        }
    }
}
