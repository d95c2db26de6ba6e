using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Transport;
using KvNode.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace KvNode.Server.Sessions;

/// <summary>The listener hands over each accepted connection here; all error policy of connections is here too.</summary>
/// <param name="peers">Takes over the connections of other nodes; null when there are none, and all are clients'.</param>
internal sealed class RespConnection(SessionServices services, ClientList clients, ILogger log, IPeerAcceptor? peers = null)
    : ConnectionHandler
{
    /// <summary>A peer that vanished is noticed after this and <see cref="PeerProbes"/> seconds more.</summary>
    private const int PeerKeepAliveSeconds = 5;

    private const int PeerProbes = 3;

    // A peer that meets a defect comes back at once, and meets it again.
    private readonly LogRateLimiter _defects = new(TimeSpan.FromSeconds(10), TimeProvider.System);

    public CarriedConnections Carried { get; } = new();

    public IConsensusEngine Engine => services.Engine;

    /// <inheritdoc cref="SessionSettings.Loops"/>
    public int Loops => services.Options.Loops;

    private bool RefusesPeers => peers is null && (services.IsSentinelPort || services.IsBalancerPort);

    public override Task OnConnectedAsync(ConnectionContext connection) => ServeAsync(connection, earlier: null);

    /// <param name="earlier">The client at the process's earlier node; null for a new connection.</param>
    private async Task ServeAsync(ConnectionContext connection, ClientState? earlier)
    {
        Interlocked.Increment(ref services.Stats.ConnectionsReceived);
        if (!services.Startup.IsOpen && IsLockedOut(connection) && !await TryAwaitUsersAsync(connection))
        {
            return;
        }

        var isLockedOut = IsLockedOut(connection);
        var front = services.IsBalancerPort ? services.Fronts?.Create(connection) : null;
        var session = isLockedOut ? null : Register(connection, front?.Transport ?? connection.Transport, front?.Channel);
        if (session is null)
        {
            await RefuseUnlessPeerAsync(connection, isLockedOut);
            return;
        }

        var isPeer = false;
        try
        {
            session.Client.Resume(earlier);
            isPeer = earlier is null && (peers is not null || RefusesPeers) && await BeginsAsPeerAsync(connection.Transport.Input, session.Connection);
            if (!isPeer)
            {
                if (earlier is null && services.Options.LogsInByCertificate && !services.IsSentinelPort
                    && connection.Features.Get<TlsState>() is { IsCertified: true, Certificate: { } certificate } && CertificateNames.CommonName(certificate) is { } name)
                {
                    session.Client.LogInByCertificate(Encoding.UTF8.GetBytes(name));
                }

                AllowBacklog(session);
                session.Connection.Socket?.Lingers = true;
                await (front?.RunAsync(session) ?? session.RunAsync());
            }
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or SocketException)
        {
            // Gone without a goodbye, or cut off: ordinary in a client's life.
            Log.ClientClosed(log, session.Info.RemoteAddress, e.Message);
        }
        catch (Exception e)
        {
            // Ours to mend: this client pays for it, the others do not.
            Log.ClientFailed(log, e, session.Info.RemoteAddress);
        }
        finally
        {
            clients.Remove(session);
            session.Dispose();
        }

        if (isPeer)
        {
            await (RefusesPeers ? RefusePeerAsync(connection) : ServePeerAsync(connection));
        }
        else if (session.Connection is { IsCarried: true, LastError: { } error })
        {
            await Carried.HoldAsync(connection, error);
        }
        else if (session.Connection.IsCarried)
        {
            await (await Carried.CarryAsync(connection)).ServeAsync(connection, session.Client);
        }
    }

    /// <summary>Waits for the first bytes. A dismissal ends the wait, also before a front, whose session has another input.</summary>
    private static async ValueTask<bool> BeginsAsPeerAsync(PipeReader input, ClientConnection client)
    {
        await using var ended = client.Channel is null ? default : client.Info.Ended.Register(() =>
        {
            if (client.IsDismissed)
            {
                input.CancelPendingRead();
            }
        });
        return await PeerSniffer.IsPeerAsync(input, CancellationToken.None);
    }

    /// <summary>Protected mode depends on the cluster's password, which this node does not know yet.</summary>
    /// <returns>False: the connection is over.</returns>
    private async Task<bool> TryAwaitUsersAsync(ConnectionContext connection)
    {
        if (peers is not null && await SpeaksAsPeerAsync(connection))
        {
            await ServePeerAsync(connection);
            return false;
        }

        // The wait ends early when other nodes need the connection's room.
        using var evicted = new CancellationTokenSource();
        using var stay = connection.Features.Get<PendingConnections>()?.Enter(evicted);
        if (await services.Startup.WaitAsync(evicted.Token))
        {
            return true;
        }

        await (services.Options.HangsUp ? Task.CompletedTask : RefuseAsync(connection, RespError.Loading.ToArray()));
        return false;
    }

    private Task RefusePeerAsync(ConnectionContext connection)
    {
        var port = services.IsSentinelPort ? "Sentinel" : "balancer";
        if (_defects.TryLog(out var suppressed))
        {
            Log.PeerAtWrongPort(log, Text(connection.RemoteEndPoint), port, suppressed);
        }

        return RefuseAsync(connection, Encoding.ASCII.GetBytes($"ERR This is a {port} port. Nodes meet at the address of --addr"));
    }

    /// <summary>Serves another node until the connection ends or this node stops listening.</summary>
    private async Task ServePeerAsync(ConnectionContext connection)
    {
        var channel = new AcceptedPeer(connection);
        new KeepAlive(connection.Features.Get<IConnectionSocketFeature>()?.Socket, PeerKeepAliveSeconds, IntervalSeconds: 1, PeerProbes).Start();
        var stopping = connection.Features.Get<ListenerStop>()?.Token ?? default;
        await using var registration = stopping.UnsafeRegister(static channel => ((AcceptedPeer)channel!).Close(), channel);
        try
        {
            await peers!.ServeAsync(channel);
        }
        catch (Exception e)
        {
            // The transport deals with what is wrong in the world: this is wrong in here.
            if (_defects.TryLog(out var suppressed))
            {
                Log.PeerFailed(log, e, Text(connection.RemoteEndPoint), suppressed);
            }
        }
    }

    /// <summary>
    /// However many clients there are, other nodes get in. A client that says nothing at first is told a little later, or as
    /// soon as others need its room.
    /// </summary>
    private async Task RefuseUnlessPeerAsync(ConnectionContext connection, bool isLockedOut)
    {
        if (peers is not null && await SpeaksAsPeerAsync(connection))
        {
            await ServePeerAsync(connection);
            return;
        }

        Interlocked.Increment(ref services.Stats.ConnectionsRejected);
        _ = Interlocked.Add(ref services.Stats.ConnectionsDenied, isLockedOut ? 1 : 0);
        await RefuseAsync(connection, (isLockedOut ? RespError.ProtectedMode : RespError.MaxClients).ToArray());
    }

    public static async ValueTask<bool> SpeaksAsPeerAsync(ConnectionContext connection)
    {
        using var time = new CancellationTokenSource(Limits.PeerHelloMilliseconds);
        using var stay = connection.Features.Get<PendingConnections>()?.Enter(time);
        try
        {
            return await PeerSniffer.IsPeerAsync(connection.Transport.Input, time.Token);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or SocketException)
        {
            // Mute for too long, or gone.
            return false;
        }
    }

    /// <param name="transport">Brings commands, and takes replies.</param>
    /// <param name="channel">Null: no front stands before the session.</param>
    /// <param name="isOverHttp">See <see cref="ClientConnection.IsOverHttp"/>.</param>
    /// <returns>Null: there are too many clients.</returns>
    public Session? Register(ConnectionContext connection, IDuplexPipe transport, SessionChannel? channel = null, bool isOverHttp = false)
    {
        if (clients.ConnectionCount >= services.Options.ClientsMax)
        {
            return null;
        }

        var socket = connection.Features.Get<IConnectionSocketFeature>()?.Socket;
        var isLocal = connection.LocalEndPoint is UnixDomainSocketEndPoint;
        var keepAlive = (int)(services.Stats.Settings.KeepAliveSeconds ?? (long)services.Options.KeepAlive.TotalSeconds);
        var now = Environment.TickCount64;
        var number = clients.NextId();
        var info = new ClientInfo
        {
            Id = services.IsBalancerPort ? services.ClientIds.InCluster(number) : number,
            Ids = services.ClientIds,
            RemoteAddress = Text(isLocal ? connection.LocalEndPoint : connection.RemoteEndPoint),
            LocalAddress = Text(connection.LocalEndPoint),
            FileDescriptor = socket is null ? -1 : (int)socket.Handle,
            ConnectedAtMs = now,
            IsAtSentinelPort = services.IsSentinelPort,
            IsAtBalancerPort = services.IsBalancerPort,
            HasFront = channel is not null,
            LastActiveMs = now,
            Stats = services.Stats,
            Monitors = services.Node.Monitors,
        };
        var client = new ClientConnection(services, transport, info, reason =>
        {
            Log.ClientClosed(log, info.RemoteAddress, reason);
            connection.Abort(new ConnectionAbortedException(reason));
        }, connection.ConnectionClosed)
        {
            Logger = log,
            Socket = connection.Features.Get<PolledSocket>(),
            Backlog = connection.Features.Get<IBackloggedInput>(),
            Channel = channel,
            IsOverHttp = isOverHttp,

            // As Redis sets it: first probe after the interval, then three more within another interval.
            PendingKeepAlive = new KeepAlive(socket, keepAlive, Math.Max(1, keepAlive / 3), Probes: 3),
        };
        var session = new Session(channel is null ? services : services.Fronts!.Services, client);
        clients.Add(session);
        return session;
    }

    /// <summary>For a connection that is known to be a client's.</summary>
    public void AllowBacklog(Session session) =>
        session.Connection.Backlog?.Room ??= new BacklogRoom(services.RespLimits, clients, session.Connection, services.Stats);

    /// <summary>Protected mode: nobody has set a password, and the client does not call from the loopback address.</summary>
    public bool IsLockedOut(ConnectionContext connection) =>
        services.Options.IsProtected && services.Executor.State.Users.Default.Rights.HasNoPassword
        && !IsOverLoopback(connection.RemoteEndPoint, connection.LocalEndPoint) && !IsFromBoundAddress(connection);

    private bool IsFromBoundAddress(ConnectionContext connection) =>
        connection is { RemoteEndPoint: IPEndPoint source, LocalEndPoint: IPEndPoint target } && source.Address.Equals(target.Address)
        && Array.IndexOf(services.Options.PortsOfOneAddress, target.Port) >= 0;

    /// <summary>The machine's other addresses do not count: a proxy that brings strangers calls from there. Istio's calls them from 127.0.0.6.</summary>
    public static bool IsOverLoopback(EndPoint? remote, EndPoint? local)
    {
        if (remote is not IPEndPoint source || local is not IPEndPoint target)
        {
            return true;
        }

        var caller = source.Address.Unmapped();
        return IPAddress.IsLoopback(target.Address.Unmapped()) ? IPAddress.IsLoopback(caller) : caller.Equals(IPAddress.Loopback) || caller.Equals(IPAddress.IPv6Loopback);
    }

    private static async Task RefuseAsync(ConnectionContext connection, byte[] error)
    {
        try
        {
            using var reply = new RespWriter();
            reply.Error(error);
            await connection.Transport.Output.WriteAsync(reply.Written.ToArray());
        }
        catch (IOException)
        {
            // It did not wait for the answer.
        }
    }

    private static string Text(EndPoint? endPoint) => endPoint switch
    {
        UnixDomainSocketEndPoint socket => $"{socket}:0",
        IPEndPoint internet => new IPEndPoint(internet.Address.Unmapped(), internet.Port).ToString(),
        _ => endPoint?.ToString() ?? "?:0",
    };
}
