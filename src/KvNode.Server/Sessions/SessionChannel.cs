using System.IO.Pipelines;
using KvNode.Server.Execution;
using Microsoft.AspNetCore.Connections;

namespace KvNode.Server.Sessions;

/// <summary>The state that a session has beyond the usual, because a front feeds it. <c>Front/README.md</c> explains the front.</summary>
/// <param name="heldBytes">Measures the buffers between the front and the session, which include the session's unsent replies. Any thread.</param>
internal sealed class SessionChannel(SessionServices services, Func<long> heldBytes) : IDisposable
{
    /// <summary>The session is that of the client's own connection. Any other has no socket of its own, and does not count against <c>maxclients</c>.</summary>
    public bool IsOwn { get; init; }

    /// <summary>The client waits for another shard, or listens to one. So it is not idle.</summary>
    public bool IsServedElsewhere { get; set; }

    /// <summary>Null: the front is at this node.</summary>
    public CalledLink? Link { get; init; }

    /// <summary>The channel's number on its <see cref="Link"/>.</summary>
    public uint Id { get; init; }

    public long HeldBytes => heldBytes();

    public RunOrder Order { get; } = new(services);

    /// <summary>From FRONT.WATCH until FRONT.CHECK.</summary>
    public KeyProbe? Probe { get; private set; }

    /// <summary>From FRONT.LIST until the verdict of the KEYS that follows.</summary>
    public ListingPart? Listing
    {
        get;
        set
        {
            field?.Dispose();
            field = value;
        }
    }

    /// <summary>For a write of the session's present command.</summary>
    public WriteOrigin? OriginOf(ClientConnection connection, OriginKind kind) => Link?.OriginOf(Id, connection.ParsedBytes, kind, connection.Info.Protocol);

    /// <param name="next">Null: none.</param>
    public void ReplaceProbe(KeyProbe? next)
    {
        var probes = services.Executor.Watches.Probes;
        if (Probe is { } last)
        {
            probes.Remove(last);
        }

        Probe = next;
        if (next is not null)
        {
            probes.Add(next);
        }
    }

    public void Dispose()
    {
        ReplaceProbe(null);
        Listing = null;
    }
}

/// <summary>Makes the fronts of a node with <c>--cluster-mode</c>.</summary>
internal interface IFronts
{
    /// <summary>The services of the sessions that fronts feed.</summary>
    SessionServices Services { get; }

    IFront Create(ConnectionContext connection);
}

/// <summary>Stands between one client at the balancer port and its session.</summary>
internal interface IFront
{
    /// <summary>The session's side of its channel.</summary>
    IDuplexPipe Transport { get; }

    SessionChannel Channel { get; }

    /// <summary>Runs the session too, and ends after it.</summary>
    Task RunAsync(Session session);
}
