using System.Net;
using KvNode.Commands.Table.Features;
using KvNode.Raft.Transport;
using KvNode.Server.Admin;
using KvNode.Server.Http;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>All addresses of a node: those for RESP and peers, <c>--balancer-addr</c>, <c>--sentinel-addr</c>, <c>--http</c> and <c>--sync-http</c>.</summary>
internal sealed class Listeners(NodeOptions options, ClientList clients, ILogger log)
{
    private readonly List<WebListener> _webs = [];
    private RespConnection? _connections;
    private Listener? _listener;
    private Listener? _balancer;
    private Listener? _sentinel;
    private Task? _stopping;

    public async Task StartAsync(SessionServices services, TlsMaterial? material, IPeerAcceptor? peers)
    {
        var connections = _connections = new RespConnection(options.AppearsAsMaster ? services with { IsBalancerPort = true } : services, clients, log, peers);
        var tls = TlsOf(servesPeers: false);
        _listener = await Listener.StartAsync(
            options.HasTcp ? options.Listen : null, connections, clients, services.Options.ClientsMax, TlsOf(servesPeers: peers is not null),
            options.UnixSocketMode, await FurtherEndPointsAsync(options));
        foreach (var address in _listener.Addresses)
        {
            Log.Listening(log, address);
        }

        if (options.Balancer is { } balancer)
        {
            _balancer = await _listener.StartBesideAsync(balancer, new RespConnection(services with { IsBalancerPort = true }, clients, log, peers: null), tls);
            Log.ListeningForBalancer(log, _balancer.Address);
        }

        if (options.Sentinel.Listen is { } sentinel)
        {
            _sentinel = await _listener.StartBesideAsync(sentinel, new RespConnection(services.ForSentinelPort(), clients, log, peers: null), tls);
            services.Node.Addresses!.OwnSentinel = options.Sentinel.AddressFor(options, ClusterCommands.Split(_sentinel.Address).Port);
            Log.ListeningForSentinel(log, _sentinel.Address);
        }

        var settings = options.HttpSettings;
        if (options.Http is { } http)
        {
            var gate = GateOf(http);
            await StartWebAsync(http, new NodeRoutes(gate, services.Node, new WebdisRoutes(settings), new WebSocketRoutes(settings, gate)).AnswerAsync);
        }

        if (options.SyncHttp is { } syncHttp)
        {
            var gate = GateOf(syncHttp);
            var routes = services.Node.State.Features.OfType<IHttpRoutes>().SingleOrDefault()
                ?? throw new IOException("this program has no feature that answers on --sync-http");
            await StartWebAsync(syncHttp, context => routes.AnswerAsync(services.Node, new FeatureRequest(context, gate)));
        }

        TlsConnections? TlsOf(bool servesPeers) =>
            material is null ? null : new(material, log, peers) { MustShowCertificate = options.Security.MustClientsShowCertificate, ServesPeers = servesPeers };

        async Task StartWebAsync(ListenAddress address, RequestDelegate answer)
        {
            var callers = new HttpCallers(services, connections, clients, log) { RequestBytesMax = Math.Min(settings.RequestBytesMax, options.QueryBufferBytes) };
            _webs.Add(await WebListener.StartAsync(address, callers, answer, _listener.Room, log, tls));
            Log.ListeningForHttp(log, _webs[^1].Address);
        }
    }

    /// <summary>Gives the carried connections to the listeners of the next node, which have started.</summary>
    public void PassOn(Listeners next, Task knowsUsers) => _connections?.Carried.PassTo(next._connections!, knowsUsers);

    public Task StopAsync() => _stopping ??= StopAllAsync();

    private async Task StopAllAsync()
    {
        foreach (var web in _webs)
        {
            clients.StopAll();
            await web.DisposeAsync();
        }

        await Task.WhenAll(new[] { _sentinel, _balancer, _listener }.OfType<Listener>().Select(static listener => listener.StopAsync()));
    }

    private HttpGate GateOf(ListenAddress address)
    {
        _ = ListenAddress.TryParse(options.Advertise, out var advertised);
        return new HttpGate(new TrustedNames([address.Host, advertised.Host, options.HostForClients, Dns.GetHostName()], options.HttpSettings.Origins), options.HttpSettings.Rules)
        {
            IsProtected = options.Security.IsProtected,
            Database = options.HttpSettings.Database,
        };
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
