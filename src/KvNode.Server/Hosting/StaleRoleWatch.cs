using KvNode.Raft;
using KvNode.Server.Sessions;

namespace KvNode.Server.Hosting;

/// <summary>
/// A leader disconnects the clients of StackExchange.Redis that still take it for a replica while a member is down. They connect again at
/// once, and ask for its role. Redis Sentinel does the same to all clients of a replica that it promotes.
/// </summary>
/// <remarks>The library sends no write to a replica, and asks again only once a minute, or when <see cref="Admin.SentinelNews"/> tells it to. It
/// ignores that message while it waits for a dead address, five seconds at a time. With RESP3, version 2.8 does not listen at all.</remarks>
internal sealed class StaleRoleWatch(ClientList clients)
{
    private const string Library = "SE.Redis";

    /// <summary>The clients that hear the message have so long to ask. A disconnect would fail their question.</summary>
    private const long GraceMs = 200;

    private long _changedAtMs;

    /// <summary>Any thread.</summary>
    public void OnLeaderChanged() => Volatile.Write(ref _changedAtMs, Environment.TickCount64);

    /// <summary>Once a second.</summary>
    public void Poll(NodeStatus status)
    {
        if (status.Role == RaftRole.Leader && Environment.TickCount64 - Volatile.Read(ref _changedAtMs) >= GraceMs
            && status.Members.Any(static member => member.Role is null))
        {
            clients.SendAway(
                "it takes this node for a replica", static client => client.Info.WasToldFollower && client.Info.LibraryName.StartsWith(Library, StringComparison.Ordinal));
        }
    }
}
