using System.Globalization;
using System.Net;
using System.Net.Sockets;
using KvNode.Commands.Table;
using KvNode.Protocol.Client;
using KvNode.Sockets;

namespace KvNode.Transfer.Codis;

/// <summary>Another server to which keys move, as a client gives it.</summary>
internal sealed record MoveTarget(string Host, int Port, int TimeoutMs)
{
    /// <summary>Host and port as typed: connections are kept by it.</summary>
    public string Name => string.Create(CultureInfo.InvariantCulture, $"{Host}:{Port}");
}

/// <summary>Why a move has no connection. Each command has its own error texts.</summary>
internal enum ConnectFailure
{
    None,
    UnknownHost,
    OwnCluster,
    Refused,
    Unreachable,

    /// <summary>The timeout has passed, or the move was canceled.</summary>
    TimedOut,
}

/// <summary>A connection to the target of a move. One move at a time uses it.</summary>
internal sealed class MoveConnection(string name, RespClient client) : IDisposable
{
    public const string OwnCluster = "the target is this cluster itself";

    // Replies are short: only an error's text has any length.
    private const int ReplyBytesMax = 65 * 1024;
    private const string NoSuchHost = "Name or service not known";

    public string Name => name;

    public RespClient Client => client;

    /// <summary>The database that the target has selected; -1: none was selected.</summary>
    public int Database { get; set; } = -1;

    /// <summary>When it was last used, in milliseconds of the monotonic clock.</summary>
    public long LastUsedMs { get; set; } = Environment.TickCount64;

    /// <param name="mayBeOwn">The keys go to another database, so the target may be this cluster.</param>
    /// <returns>A connection, or why there is none. The reason is the resolver's text for an unknown host.</returns>
    /// <exception cref="OperationCanceledException">The client has gone.</exception>
    public static async ValueTask<(MoveConnection? Connection, ConnectFailure Failure, string Reason)> OpenAsync(
        AsyncContext cx, MoveTarget target, bool mayBeOwn, CancellationToken cancellation)
    {
        var (addresses, reason) = await ResolveAsync(target.Host, cancellation);
        if (addresses.Length == 0 || (!mayBeOwn && IsOwn(cx, target, addresses)))
        {
            return (null, addresses.Length == 0 ? ConnectFailure.UnknownHost : ConnectFailure.OwnCluster, reason);
        }

        using var soon = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        soon.CancelAfter(target.TimeoutMs);
        try
        {
            var client = await RespClient.ConnectAsync(addresses, target.Port, ReplyBytesMax, soon.Token);

            // This may be the thread that serves the clients. The caller has much to do.
            await Task.Yield();
            return (new MoveConnection(target.Name, client), ConnectFailure.None, "");
        }
        catch (SocketException e)
        {
            return (null, e.SocketErrorCode == SocketError.ConnectionRefused ? ConnectFailure.Refused : ConnectFailure.Unreachable, "");
        }
        catch (OperationCanceledException) when (!cx.Gone.IsCancellationRequested)
        {
            return (null, ConnectFailure.TimedOut, "");
        }
    }

    /// <summary>Drops the bytes that are still on their way: they must not arrive after a later batch.</summary>
    public void Dispose() => client.Dispose();

    private static async ValueTask<(IPAddress[] Addresses, string Reason)> ResolveAsync(string host, CancellationToken cancellation)
    {
        try
        {
            return (await Resolver.FindAsync(host, cancellation), NoSuchHost);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            return ([], e is SocketException { SocketErrorCode: not SocketError.HostNotFound } ? e.Message : NoSuchHost);
        }
    }

    /// <summary>A key that moves to its own cluster would be written here while it leaves, again and again.</summary>
    private static bool IsOwn(AsyncContext cx, MoveTarget target, IPAddress[] addresses)
    {
        var byNumber = Array.ConvertAll(addresses, address => new IPEndPoint(address, target.Port).ToString());
        return cx.Node.AddressesOfMembers.Any(member => member == target.Name || byNumber.Contains(member))
            || byNumber.Contains(cx.Client.LocalAddress);
    }
}
