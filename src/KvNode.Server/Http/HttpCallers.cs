using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Http;

/// <summary>Makes each HTTP connection a client of the node: CLIENT LIST shows it, and the limits for clients hold for it.</summary>
/// <param name="clients">Registers the sessions, as it does for connections that speak RESP.</param>
internal sealed class HttpCallers(SessionServices services, RespConnection clients, ClientList list, ILogger log)
{
    public SessionServices Services => services;

    public RespConnection Clients => clients;

    /// <summary>Registers the sessions of <see cref="ShardScope.BalancerPort"/>.</summary>
    public RespConnection FrontClients { get; } = new(services with { IsBalancerPort = true }, list, log);

    /// <summary>For a request without the header <c>KvNode-Shards</c>.</summary>
    public ShardScope DefaultScope { get; init; }

    public ClientList List => list;

    public ILogger Logger => log;

    public HttpMemory Memory { get; } = new(() => services.Options.OutputBufferBytesMax);

    /// <summary>The longest body of a request.</summary>
    public long RequestBytesMax { get; init; } = services.RespLimits.CommandBytesMax;

    /// <inheritdoc cref="SessionSettings.Loops"/>
    public int Loops => services.Options.Loops;

    /// <summary>Runs <paramref name="next"/> with an <see cref="HttpCaller"/> among the connection's features. It is missing if the
    /// node has too many clients.</summary>
    public async Task OnConnectedAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        Interlocked.Increment(ref services.Stats.ConnectionsReceived);
        var own = new HttpConnection(this, connection);
        if (!own.TryBegin(ShardScope.ThisShard))
        {
            await RefuseAsync(connection, next);
            return;
        }

        if (services.Fronts is not null)
        {
            connection.Features.Set(own);
        }

        // A session that was cut off never answers, so its request must end. It does not end at once: a client may send a command and
        // close, and the session has to run it.
        using var patience = new CancellationTokenSource();
        await using var interrupt = patience.Token.UnsafeRegister(static own => ((HttpConnection)own!).Interrupt(), own);
        await using var ended = connection.ConnectionClosed.UnsafeRegister(
            static patience => ((CancellationTokenSource)patience!).CancelAfter(Limits.EndedClientMilliseconds), patience);
        try
        {
            await next(connection);
        }
        finally
        {
            await own.EndAsync();
        }
    }

    /// <summary>The connection may stay for one request, which is told that there are too many clients.</summary>
    private async Task RefuseAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        Interlocked.Increment(ref services.Stats.ConnectionsRejected);
        using var time = new CancellationTokenSource(Limits.PeerHelloMilliseconds);
        using var stay = connection.Features.Get<PendingConnections>()?.Enter(time);
        await using var end = time.Token.UnsafeRegister(
            static connection => ((ConnectionContext)connection!).Abort(new ConnectionAbortedException("too many clients")), connection);
        await next(connection);
    }
}
