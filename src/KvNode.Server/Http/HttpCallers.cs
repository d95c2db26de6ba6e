using KvNode.Server.Sessions;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace KvNode.Server.Http;

/// <summary>Makes each HTTP connection a client of the node: CLIENT LIST shows it, and the limits for clients hold for it.</summary>
/// <param name="clients">Registers the sessions, as it does for connections that speak RESP.</param>
internal sealed class HttpCallers(SessionServices services, RespConnection clients, ClientList list, ILogger log)
{
    private readonly HttpMemory _memory = new(() => services.Options.OutputBufferBytesMax);

    /// <summary>The longest body of a request.</summary>
    public long RequestBytesMax { get; init; } = services.RespLimits.CommandBytesMax;

    /// <inheritdoc cref="SessionSettings.Loops"/>
    public int Loops => services.Options.Loops;

    /// <summary>Runs <paramref name="next"/> with an <see cref="HttpCaller"/> among the connection's features. It is missing if the
    /// node has too many clients.</summary>
    public async Task OnConnectedAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        Interlocked.Increment(ref services.Stats.ConnectionsReceived);
        var caller = new HttpCaller(_memory)
        {
            IsCertified = connection.Features.Get<TlsState>() is { IsCertified: true },
            IsLockedOut = () => clients.IsLockedOut(connection),
        };
        if (clients.Register(connection, caller) is not { } session)
        {
            await RefuseAsync(connection, next);
            return;
        }

        clients.AllowBacklog(session);
        var running = RunAsync(session, caller, connection);
        caller.Begin(session);
        connection.Features.Set(caller);

        // A session that was cut off never answers, so its request must end. It does not end at once: a client may send a command and
        // close, and the session has to run it.
        using var patience = new CancellationTokenSource();
        await using var interrupt = patience.Token.UnsafeRegister(static caller => ((HttpCaller)caller!).Interrupt(), caller);
        await using var ended = connection.ConnectionClosed.UnsafeRegister(
            static patience => ((CancellationTokenSource)patience!).CancelAfter(Limits.EndedClientMilliseconds), patience);
        try
        {
            await next(connection);
        }
        finally
        {
            caller.End();
            await running;
            list.Remove(session);
            session.Dispose();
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

    private async Task RunAsync(Session session, HttpCaller caller, ConnectionContext connection)
    {
        try
        {
            await session.RunAsync();
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has gone.
        }
        catch (Exception e)
        {
            Log.ClientFailed(log, e, session.Info.RemoteAddress);
            session.Connection.CutOff("a defect");
        }
        finally
        {
            caller.NoteEnd();

            // The server ends the connection when it has answered the request at hand.
            connection.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }
    }
}
