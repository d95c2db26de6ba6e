namespace KvNode.Commands.PubSub.Tracking;

/// <summary>A message for a client that caches.</summary>
/// <param name="Keys">See <see cref="TrackingClient.Send"/>.</param>
internal readonly record struct Invalidation(TrackingClient Client, byte[]? Keys);

/// <summary>Brings messages to the clients that cache, on the thread pool. Each client gets all that waits for it at once.</summary>
internal sealed class InvalidationDispatcher : MessageQueue<Invalidation>
{
    private readonly List<TrackingClient> _clients = [];

    /// <summary>Any thread.</summary>
    /// <inheritdoc cref="Invalidation"/>
    public void Take(TrackingClient client, byte[]? keys) => Add([new Invalidation(client, keys)]);

    protected override bool IsWanted(Invalidation message)
    {
        var hasRoom = WaitingBytes <= CommandLimits.MessagesWaitingBytesMax;
        if (!hasRoom)
        {
            message.Client.Dismiss("too many messages wait for the clients that cache");
        }

        return hasRoom;
    }

    protected override int SizeOf(Invalidation message) => (message.Keys?.Length ?? 0) + CommandLimits.SubscriptionBytes;

    protected override void Deliver(List<Invalidation> messages)
    {
        foreach (var (client, keys) in messages)
        {
            if (client.Inbox.Count == 0)
            {
                _clients.Add(client);
            }

            client.Inbox.Add(keys);
        }

        foreach (var client in _clients)
        {
            client.Send(client.Inbox);
            client.Inbox.Clear();
        }

        _clients.Clear();
    }
}
