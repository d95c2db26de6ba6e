namespace KvNode.Commands.PubSub;

/// <summary>
/// Brings messages to the subscribers of this node, in the order of the log. It runs on the thread pool while there are any: the
/// apply thread has other things to do than to write to ten thousand sockets.
/// </summary>
internal sealed class MessageDispatcher(Channels channels) : MessageQueue<PublishedMessage>
{
    /// <summary>Deliveries that are gathered before the clients get them.</summary>
    private const int GatheredMax = 64 * 1024;

    // Only the running dispatch uses it.
    private readonly List<Subscription> _subscriptions = [];
    private readonly List<Subscriptions> _clients = [];
    private int _gathered;

    /// <summary>Takes messages over. Any thread, in the order of the log.</summary>
    public void Take(ReadOnlySpan<PublishedMessage> postings) => Add(postings);

    /// <summary>A message that is too much is lost, and its subscribers with it.</summary>
    protected override bool IsWanted(PublishedMessage message)
    {
        if (WaitingBytes + message.Body.Length > CommandLimits.MessagesWaitingBytesMax)
        {
            message.Lose();
        }

        return true;
    }

    protected override int SizeOf(PublishedMessage message) => message.Body.Length + CommandLimits.SubscriptionBytes;

    protected override void Deliver(List<PublishedMessage> messages)
    {
        foreach (var posting in messages)
        {
            Gather(posting);
        }

        Deliver();
    }

    protected override void End(PublishedMessage message) => message.Dispose();

    private void Gather(PublishedMessage posting)
    {
        if (posting.FollowUp is { } followUp)
        {
            Deliver();
            followUp();
        }

        foreach (var topic in posting.Topics)
        {
            channels.CopySubscriptions(topic, _subscriptions);
            foreach (var subscription in _subscriptions)
            {
                if (subscription.Since < posting.Number && !(posting.IsRelayedEvent && subscription.Owner.Subscriber.HearsEventsOfAllShards))
                {
                    Gather(new Delivery(subscription, posting));
                }
            }

            _subscriptions.Clear();
        }
    }

    private void Gather(Delivery delivery)
    {
        var client = delivery.Subscription.Owner;
        if (delivery.PublishedMessage.IsLost)
        {
            client.Subscriber.Dismiss("too many messages wait for the subscribers of this node");
            return;
        }

        if (delivery.PublishedMessage.EndsTopics)
        {
            Deliver();
            client.NoteLeft(delivery.Subscription);
            return;
        }

        if (!client.Subscriber.MayHear(delivery.PublishedMessage.Body))
        {
            return;
        }

        if (client.Inbox.Count == 0)
        {
            _clients.Add(client);
        }

        client.Inbox.Add(delivery);
        if (++_gathered == GatheredMax)
        {
            Deliver();
        }
    }

    /// <summary>Each client gets all that was gathered for it at once.</summary>
    private void Deliver()
    {
        foreach (var client in _clients)
        {
            client.SendInbox();
        }

        _clients.Clear();
        _gathered = 0;
    }
}
