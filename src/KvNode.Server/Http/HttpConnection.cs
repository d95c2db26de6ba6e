using System.IO.Pipelines;
using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace KvNode.Server.Http;

/// <summary>Begins and ends the session of one HTTP connection. The connection's features have the <see cref="HttpCaller"/> of that session.</summary>
/// <remarks>A session either sees one shard, or has a front as those of the balancer port have. A request of the other kind replaces the session.
/// With two sessions the connection would count twice against <c>maxclients</c>, and the idle one would end it during a long request of the other.</remarks>
internal sealed class HttpConnection(HttpCallers node, ConnectionContext connection)
{
    private const string ShardsHeader = "KvNode-Shards";

    private volatile HttpCaller? _caller;
    private Session? _session;
    private Task _running = Task.CompletedTask;

    /// <summary>Gives a request the session that its header asks for. If the node has too many clients, the request has no caller afterwards.</summary>
    public static ValueTask FollowHeaderAsync(HttpContext context)
    {
        var wantsAllShards = "all".Equals(context.Request.Headers[ShardsHeader], StringComparison.OrdinalIgnoreCase);
        if (context.Features.Get<HttpConnection>() is not { _caller.HasEnded: false, _session: { } session } own)
        {
            return default;
        }

        var hasFront = session.Connection.Channel is not null;
        return hasFront == wantsAllShards ? default : own.ReplaceAsync(wantsAllShards);
    }

    /// <returns>False: the node has too many clients.</returns>
    public bool TryBegin(bool isForAllShards)
    {
        var clients = isForAllShards ? node.FrontClients : node.Clients;
        var caller = new HttpCaller(node.Memory)
        {
            IsCertified = connection.Features.Get<TlsState>() is { IsCertified: true },
            IsLockedOut = () => clients.IsLockedOut(connection),
        };
        var front = isForAllShards ? node.Services.Fronts!.Create(new PipeConnection(caller)) : null;
        if (clients.Register(connection, front?.Transport ?? caller, front?.Channel, isOverHttp: true) is not { } session)
        {
            return false;
        }

        clients.AllowBacklog(session);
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

    private async ValueTask ReplaceAsync(bool isForAllShards)
    {
        await EndAsync();
        _ = TryBegin(isForAllShards);
    }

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
