using System.IO.Pipelines;
using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace KvNode.Server.Http;

/// <summary>The shards that a request over HTTP reaches.</summary>
internal enum ShardScope
{
    /// <summary>As at a data port.</summary>
    ThisShard,

    /// <summary>A front takes the commands to all shards. Commands about the node, such as INFO, CLUSTER and BGSAVE, answer as at a data port.</summary>
    AllKeys,

    /// <summary>As at a balancer port, where the node passes for one plain master.</summary>
    BalancerPort,
}

/// <summary>Begins and ends the session of one HTTP connection. The connection's features have the <see cref="HttpCaller"/> of that session.</summary>
/// <remarks>A session has one <see cref="ShardScope"/>, and a request with another one replaces the session. The first has no front, because a health check needs none.
/// With two sessions the connection would count twice against <c>maxclients</c>, and the idle one would end it during a long request of the other.</remarks>
internal sealed class HttpConnection(HttpCallers node, ConnectionContext connection)
{
    private const string ShardsHeader = "KvNode-Shards";

    private volatile HttpCaller? _caller;
    private ShardScope _scope;
    private Session? _session;
    private Task _running = Task.CompletedTask;

    /// <summary>Gives a request the session that its header asks for. If the node has too many clients, the request has no caller afterwards.</summary>
    /// <returns>False: the request is answered, because its header has an unknown value.</returns>
    public static async ValueTask<bool> TryFollowHeaderAsync(HttpContext context)
    {
        if (context.Features.Get<HttpConnection>() is not { _caller.HasEnded: false } own)
        {
            return true;
        }

        if (own.ScopeOf(context.Request.Headers[ShardsHeader].ToString()) is not { } scope)
        {
            await HttpGate.RefuseAsync(context.Response, StatusCodes.Status400BadRequest, $"the header {ShardsHeader} must be 'all' or 'this'");
            return false;
        }

        if (scope != own._scope)
        {
            await own.EndAsync();
            _ = own.TryBegin(scope);
        }

        return true;
    }

    /// <returns>False: the node has too many clients.</returns>
    public bool TryBegin(ShardScope scope)
    {
        var clients = scope == ShardScope.BalancerPort ? node.FrontClients : node.Clients;
        var caller = new HttpCaller(node.Memory)
        {
            IsCertified = connection.Features.Get<TlsState>() is { IsCertified: true },
            IsLockedOut = () => clients.IsLockedOut(connection),
        };
        var front = scope == ShardScope.ThisShard ? null : node.Services.Fronts!.Create(new PipeConnection(caller));
        if (clients.Register(connection, front?.Transport ?? caller, front?.Channel, isOverHttp: true) is not { } session)
        {
            return false;
        }

        clients.AllowBacklog(session);
        _scope = scope;
        _session = session;
        _caller = caller;
        _running = RunAsync(session, front, caller);
        caller.Begin(session);
        connection.Features.Set(caller);
        return true;
    }

    /// <inheritdoc cref="HttpCaller.Interrupt"/>
    public void Interrupt() => _caller?.Interrupt();

    /// <summary>Ends the session, and leaves the connection open.</summary>
    public async ValueTask EndAsync()
    {
        if (_caller is not { } caller)
        {
            return;
        }

        _caller = null;
        connection.Features.Set<HttpCaller>(null);
        caller.End();
        await _running;
        node.List.Remove(_session!);
        _session!.Dispose();
    }

    private ShardScope? ScopeOf(string header) => header.ToUpperInvariant() switch
    {
        "" => node.DefaultScope,
        "ALL" => ShardScope.BalancerPort,
        "THIS" => ShardScope.ThisShard,
        _ => null,
    };

    private async Task RunAsync(Session session, IFront? front, HttpCaller caller)
    {
        try
        {
            await (front?.RunAsync(session) ?? session.RunAsync());
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has gone.
        }
        catch (Exception e)
        {
            Log.ClientFailed(node.Logger, e, session.Info.RemoteAddress);
            session.Connection.CutOff("a defect");
        }
        finally
        {
            caller.NoteEnd();
            if (_caller == caller)
            {
                // The session has ended by itself. The server ends the connection when it has answered the request at hand.
                connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            }
        }
    }

    /// <summary>A front reads and writes the transport of its connection, which must be RESP.</summary>
    private sealed class PipeConnection(IDuplexPipe transport) : ConnectionContext
    {
        public override IDuplexPipe Transport { get; set; } = transport;

        public override string ConnectionId { get; set; } = "";

        public override IFeatureCollection Features => field ??= new FeatureCollection();

        public override IDictionary<object, object?> Items { get => field ??= new ConnectionItems(); set; }
    }
}
