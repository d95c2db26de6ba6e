using System.Net.Sockets;
using KvNode.Commands.Clients;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using KvNode.Sockets;

namespace KvNode.Server.Front;

/// <summary>The end of a channel at which an ordinary <see cref="Session"/> runs. So rights, limits, WATCH and waits are not written twice.</summary>
internal sealed class ChannelSession : IChannelUser
{
    private readonly ChannelEnd _end;
    private readonly Session _session;

    // Null for the session of the client's own connection, which hears of that from its socket.
    private readonly CancellationTokenSource? _ended;

    public ChannelSession(ChannelEnd end, Session session, CancellationTokenSource? ended = null)
    {
        _end = end;
        _session = session;
        _ended = ended;
        end.User = this;
        if (end.IsClosed)
        {
            OnClosed();
        }
    }

    /// <summary>Serves a channel that is not that of a client's own connection. It begins without a login, or as the open user <c>default</c>.</summary>
    /// <param name="socket">Of the link or of the client. The session shares the batches and read barriers of its loop.</param>
    /// <param name="link">Null: the front is at this node.</param>
    public static async Task ServeAsync(Fronts fronts, ChannelEnd end, PolledSocket? socket, string remoteAddress, string localAddress, CalledLink? link = null)
    {
        var services = fronts.Services;
        var now = Environment.TickCount64;
        var info = new ClientInfo
        {
            Id = services.ClientIds.InCluster(fronts.Clients.NextId()),
            Ids = services.ClientIds,
            RemoteAddress = remoteAddress,
            LocalAddress = localAddress,
            FileDescriptor = -1,
            ConnectedAtMs = now,
            IsAtBalancerPort = true,
            HasFarFront = link is not null,
            HasFront = true,
            LastActiveMs = now,
            Stats = services.Stats,
            Monitors = services.Node.Monitors,
        };

        // It has no timer, and a signal may come after the session's end.
        var ended = new CancellationTokenSource();
        var connection = new ClientConnection(services, end, info, reason => Abort(fronts.Logger, end, info, reason), ended.Token)
        {
            Logger = fronts.Logger,
            Socket = socket,
            Channel = new SessionChannel(services, () => FrontLimits.ChannelBytes + end.HeldBytes) { Link = link, Id = end.Id },
        };
        using var session = new Session(services, connection);
        var channel = new ChannelSession(end, session, ended);
        fronts.Clients.Add(session);
        try
        {
            await channel.RunAsync();
        }
        catch (Exception e)
        {
            // Ours to mend: this client pays for it, the others do not.
            Log.ClientFailed(fronts.Logger, e, remoteAddress);
        }
        finally
        {
            fronts.Clients.Remove(session);
        }
    }

    /// <summary>Ends with the session, and closes the channel.</summary>
    public async Task RunAsync()
    {
        try
        {
            await _session.RunAsync();
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or SocketException)
        {
            // The front has gone, or the session was cut off.
        }
        finally
        {
            _end.Close();
            _end.Inbox.Complete();
        }
    }

    public void OnInput(bool mayRunHere) => _end.Inbox.Wake();

    public void OnSignal(ChannelSignal signal)
    {
        if (signal == ChannelSignal.Ended)
        {
            _ = _ended?.CancelAsync();
        }
        else
        {
            _ = _session.Info.Wait?.TryUnblock(isError: signal == ChannelSignal.Unblock);
        }
    }

    /// <summary>Nobody takes a reply any more. After a broken link the front has answered UNKNOWN, so commands that have not begun should not run late.</summary>
    public void OnClosed()
    {
        _end.Inbox.End(dropsUnseen: true);
        _ = _ended?.CancelAsync();
        _session.Connection.Stop();
    }

    private static void Abort(ILogger log, ChannelEnd end, ClientInfo info, string reason)
    {
        Log.ClientClosed(log, info.RemoteAddress, reason);
        end.Close();
        end.Inbox.CancelPendingRead();
    }
}
