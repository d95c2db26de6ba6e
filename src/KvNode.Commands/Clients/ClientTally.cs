namespace KvNode.Commands.Clients;

/// <summary>The numbers of clients in each state, or one client's part of them.</summary>
internal readonly record struct ClientCounts(int Connected, int Blocked, int Subscribers, int Watching, int WatchedKeys);

/// <summary>Keeps a node's <see cref="ClientCounts"/> up to date. Client libraries send INFO at each connect. If INFO counted the clients itself,
/// a storm of reconnects would cost the square of its size. Any thread.</summary>
internal sealed class ClientTally
{
    // The lock guards the counts, and each client's Tally and Counted.
    private readonly Lock _lock = new();
    private ClientCounts _counts;

    public ClientCounts Counts
    {
        get
        {
            using var locked = _lock.EnterScope();
            return _counts;
        }
    }

    public void Add(ClientInfo client)
    {
        using var locked = _lock.EnterScope();
        client.Tally = this;
        Replace(client, PartOf(client));
    }

    /// <summary>The client counts no more, whatever its session still does.</summary>
    public void Remove(ClientInfo client)
    {
        using var locked = _lock.EnterScope();
        client.Tally = null;
        Replace(client, default);
    }

    /// <inheritdoc cref="ClientInfo.Recount"/>
    public void Recount(ClientInfo client)
    {
        using var locked = _lock.EnterScope();
        if (client.Tally is not null)
        {
            Replace(client, PartOf(client));
        }
    }

    private static ClientCounts PartOf(ClientInfo client) => new(
        Connected: 1,
        Blocked: client.IsBlocked ? 1 : 0,
        Subscribers: client.Subscriptions is { Total: > 0 } ? 1 : 0,
        Watching: Math.Min(1, client.WatchedKeys),
        WatchedKeys: client.WatchedKeys);

    private void Replace(ClientInfo client, ClientCounts part)
    {
        var old = client.Counted;
        client.Counted = part;
        _counts = new ClientCounts(
            _counts.Connected + part.Connected - old.Connected,
            _counts.Blocked + part.Blocked - old.Blocked,
            _counts.Subscribers + part.Subscribers - old.Subscribers,
            _counts.Watching + part.Watching - old.Watching,
            _counts.WatchedKeys + part.WatchedKeys - old.WatchedKeys);
    }
}
