using System.Net;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Http;
using KvNode.Server.Options;
using KvNode.Server.Sessions;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Network;

/// <summary>All addresses of a node: those for RESP and peers, <c>--balancer-addr</c>, <c>--sentinel-addr</c>, <c>--http</c> and <c>--sync-http</c>.</summary>
internal sealed class Listeners(NodeOptions options, ClientList clients, ILogger log)
{
    private readonly List<WebListener> _webs = [];
    private readonly List<Listener> _besides = [];
    private readonly List<TlsConnections> _tls = [];
    private readonly List<HttpGate> _gates = [];
    private readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private SessionServices? _services;
    private SessionServices? _sentinelServices;
    private RespConnection? _connections;
    private Listener? _listener;
    private BalancerPort? _balancer;
    private Task? _stopping;

    /// <summary>Clients of the first port are served while the others open.</summary>
    public Task Started => _started.Task;

    public async Task StartAsync(SessionServices services, TlsMaterial? material, IPeerAcceptor? peers)
    {
        _services = services;
        _connections = new RespConnection(options.AppearsAsMaster ? services with { IsBalancerPort = true } : services, clients, log, peers);
        var tls = TlsOf(material, peers, servesPeers: false);
        _listener = await Listener.StartAsync(
            options.HasTcp ? options.Listen : null, _connections, clients, services.Options.ClientsMax, TlsOf(material, peers, servesPeers: peers is not null),
            options.UnixSocketMode, await FurtherEndPointsAsync(options));
        foreach (var address in _listener.Addresses)
        {
            Log.Listening(log, address);
        }

        foreach (var plain in options.PlainAddresses)
        {
            var listener = await StartBesideAsync(plain, services, tls: null);
            Log.ListeningWithoutTls(log, listener.Address);
        }

        if (options.Balancer is { } balancer)
        {
            _balancer = new BalancerPort(() => StartBesideAsync(balancer, services with { IsBalancerPort = true }, tls), log);
            await _balancer.StartAsync();
        }

        if (options.Sentinel.Listen is { } sentinel)
        {
            _sentinelServices = services.ForSentinelPort();
            var address = (await StartBesideAsync(sentinel, _sentinelServices, tls)).Address;
            services.Node.Addresses!.OwnSentinel = options.Sentinel.AddressFor(options, ClusterCommands.Split(address).Port);
            Log.ListeningForSentinel(log, address);
        }

        await StartWebsAsync(services, tls);
        _started.SetResult();
    }

    /// <summary>Takes the settings that CONFIG SET can change. Open connections stay. One thread at a time, after <see cref="Started"/>.</summary>
    public void Apply(NodeOptions changed)
    {
        var clientsMax = OpenFiles.ClientsAllowed(changed.MaxClients, OpenFiles.Max(), changed.Threads);
        _listener!.Room.RaiseTo(clientsMax + Limits.ConnectionsBesideClients);
        _services!.Options.ClientsMax = clientsMax;
        _sentinelServices?.Options.ClientsMax = clientsMax;
        _services.Options.IsProtected = changed.Security.IsProtected;
        _services.Options.LogsInByCertificate = changed.Security.LogsInByCertificate;
        _services.RespLimits.ValueBytesMax = changed.MaxValueBytes;
        _services.RespLimits.CommandBytesMax = changed.QueryBufferBytes;
        _services.Options.OutputBufferBytesMax = changed.OutputBufferBytes;
        _gates.ForEach(gate => gate.IsProtected = changed.Security.IsProtected);
        _tls.ForEach(tls => tls.MustShowCertificate = changed.Security.MustClientsShowCertificate);
        clients.HeldBytesMax = changed.AllClientsBytes;
    }

    /// <summary>Gives the carried connections to the listeners of the next node, which have started.</summary>
    public void PassOn(Listeners next, Task knowsUsers) => _connections?.Carried.PassTo(next._connections!, knowsUsers);

    /// <inheritdoc cref="BalancerPort.SetOpenAsync"/>
    public Task SetBalancerOpenAsync(bool isOpen) => Started.IsCompleted && _balancer is { } balancer ? balancer.SetOpenAsync(isOpen) : Task.CompletedTask;

    public Task StopAsync() => _stopping ??= StopAllAsync();

    private async Task<Listener> StartBesideAsync(ListenAddress address, SessionServices services, TlsConnections? tls)
    {
        _besides.Add(await _listener!.StartBesideAsync(address, new RespConnection(services, clients, log, peers: null), tls));
        return _besides[^1];
    }

    private TlsConnections? TlsOf(TlsMaterial? material, IPeerAcceptor? peers, bool servesPeers)
    {
        if (material is null)
        {
            return null;
        }

        _tls.Add(new TlsConnections(material, log, peers) { MustShowCertificate = options.Security.MustClientsShowCertificate, ServesPeers = servesPeers });
        return _tls[^1];
    }

    private async Task StartWebsAsync(SessionServices services, TlsConnections? tls)
    {
        var settings = options.HttpSettings;
        if (options.Http is { } http)
        {
            var gate = GateOf(http);
            gate.HasPage = settings.DefaultRoot.Length == 0;
            await StartWebAsync(http, new NodeRoutes(gate, services.Node, new WebdisRoutes(settings), new WebSocketRoutes(settings, gate)).AnswerAsync);
            var forClients = new ListenAddress(options.HostForClientsOf(http), ClusterCommands.Split(_webs[^1].Address).Port);
            services.Node.Addresses?.OwnUrl = $"{(tls is null ? "http" : "https")}://{forClients}";
        }

        if (options.SyncHttp is { } syncHttp)
        {
            var gate = GateOf(syncHttp);
            var routes = services.Node.State.Feature<SyncFeature>();
            await StartWebAsync(syncHttp, context => routes.AnswerAsync(services.Node, new FeatureRequest(context, gate)));
        }

        async Task StartWebAsync(ListenAddress address, RequestDelegate answer)
        {
            var callers = new HttpCallers(services, _connections!, clients, log)
            {
                RequestBytesMax = Math.Min(settings.RequestBytesMax, options.QueryBufferBytes),
                DefaultScope = options.Balancer is null ? ShardScope.ThisShard : ShardScope.AllKeys,
            };
            _webs.Add(await WebListener.StartAsync(address, callers, answer, _listener!.Room, log, tls));
            Log.ListeningForHttp(log, _webs[^1].Address);
        }
    }

    private async Task StopAllAsync()
    {
        await (_balancer?.StopAsync() ?? Task.CompletedTask);
        foreach (var web in _webs)
        {
            clients.StopAll();
            await web.DisposeAsync();
        }

        await Task.WhenAll(_besides.Append(_listener).OfType<Listener>().Select(static listener => listener.StopAsync()));
    }

    private HttpGate GateOf(ListenAddress address)
    {
        _ = ListenAddress.TryParse(options.Advertise, out var advertised);
        var names = new TrustedNames([address.Host, advertised.Host, options.HostForClients, Dns.GetHostName()], options.HttpSettings.Origins);
        _gates.Add(new HttpGate(names, options.HttpSettings.Rules) { IsProtected = options.Security.IsProtected, Database = options.HttpSettings.Database });
        return _gates[^1];
    }

    public static async Task<EndPoint[]> FurtherEndPointsAsync(NodeOptions options)
    {
        var further = new List<EndPoint>();
        foreach (var address in options.ListenToo)
        {
            further.Add(await address.ResolveAsync());
        }

        if (options.UnixSocket.Length > 0)
        {
            further.Add(Listener.FreeUnixSocket(options.UnixSocket));
        }

        return [.. further];
    }
}
