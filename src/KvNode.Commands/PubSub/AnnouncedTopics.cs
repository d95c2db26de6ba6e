using System.Runtime.InteropServices;
using KvNode.Storage;

namespace KvNode.Commands.PubSub;

/// <summary>The topics of a client's next SUBSCRIBEs, which one log entry counts for scripts. The client listens to all of them before any script
/// can count it. Its messages are held until the last command has run, so they follow the confirmations and keep their order. Any thread.</summary>
/// <param name="keys">Distinct; see <see cref="Topic.Key"/>.</param>
internal sealed class AnnouncedTopics(Channels channels, Subscriptions owner, byte[][] keys)
{
    private readonly Lock _lock = new();

    // The subscriptions whose commands have not run.
    private readonly Dictionary<byte[], Subscription> _unclaimed = new(KeyComparer.Instance);
    private readonly List<Delivery> _held = [];
    private long _heldBytes;
    private bool _isListening;

    public byte[][] Keys => keys;

    /// <summary>The memory of the held messages.</summary>
    public long HeldBytes => Volatile.Read(ref _heldBytes);

    /// <summary>The node must have applied all messages that were acknowledged before the commands came. <see cref="ISubscriberLog"/> calls it once.</summary>
    public void Listen()
    {
        using var locked = _lock.EnterScope();
        _isListening = true;
        foreach (var key in keys)
        {
            if (channels.Add(owner, (TopicKind)key[0], key.AsSpan(1)) is { } subscription)
            {
                _unclaimed.Add(key, subscription);
            }
        }
    }

    /// <returns>Null: the topic is none of these.</returns>
    public Subscription? Claim(TopicKind kind, ReadOnlySpan<byte> name, out bool wasLast)
    {
        using var locked = _lock.EnterScope();
        _ = _unclaimed.Remove([(byte)kind, .. name], out var subscription);
        wasLast = _unclaimed.Count == 0;
        return subscription;
    }

    /// <returns>False: the caller sends them.</returns>
    public bool TryHold(ReadOnlySpan<Delivery> deliveries)
    {
        using var locked = _lock.EnterScope();
        if (!_isListening)
        {
            return false;
        }

        foreach (var (subscription, message) in deliveries)
        {
            _heldBytes += message.Body.Length + CommandLimits.SubscriptionBytes;
            if (_heldBytes > CommandLimits.MessagesWaitingBytesMax)
            {
                owner.Subscriber.Dismiss("too many messages wait for its SUBSCRIBE");
                break;
            }

            _held.Add(new Delivery(subscription, message.Copy()));
        }

        return true;
    }

    /// <summary>Sends the held messages, except those of refused commands.</summary>
    /// <returns>The subscriptions of these commands, which the caller ends.</returns>
    public Subscription[] End()
    {
        using var locked = _lock.EnterScope();
        Subscription[] refused = [.. _unclaimed.Values];
        foreach (var subscription in refused)
        {
            subscription.IsOver = true;
        }

        _isListening = false;
        if (_held.Count > 0)
        {
            owner.Subscriber.Push(CollectionsMarshal.AsSpan(_held));
            _held.ForEach(static delivery => delivery.PublishedMessage.Dispose());
        }

        return refused;
    }
}
