using KvNode.Storage;

namespace KvNode.Commands.PubSub.Events;

/// <summary>The classes of keyspace events that this node's subscribers may hear. Commands prepare no other events.</summary>
/// <remarks>It tells apart only the events that no client's command raises. The others have many names, and some names have several classes.</remarks>
internal sealed class EventListeners
{
    private const KeyEventKinds Classes = ~(KeyEventKinds.ByKey | KeyEventKinds.ByEvent);

    // Subscriptions that may match a channel named by a key, and those that may match one named by an event.
    private volatile int _ofKeys;
    private volatile int _ofExpired;
    private volatile int _ofEvicted;
    private volatile int _ofOtherEvents;

    /// <summary>The classes among the cluster's that somebody may hear. Any thread.</summary>
    public KeyEventKinds Hear(KeyEventKinds kinds)
    {
        var (isByKey, isByEvent) = ((kinds & KeyEventKinds.ByKey) != KeyEventKinds.None, (kinds & KeyEventKinds.ByEvent) != KeyEventKinds.None);
        if ((isByKey && _ofKeys > 0) || (isByEvent && _ofOtherEvents > 0))
        {
            return kinds & Classes;
        }

        return !isByEvent ? KeyEventKinds.None
            : kinds & ((_ofExpired > 0 ? KeyEventKinds.Expired : KeyEventKinds.None) | (_ofEvicted > 0 ? KeyEventKinds.Evicted : KeyEventKinds.None));
    }

    /// <summary>A subscription begins or ends. Under the lock of <see cref="Channels"/>.</summary>
    public void Count(Topic topic, int change)
    {
        _ofKeys += MayBeginWith(topic, "__keyspace@"u8) ? change : 0;
        if (!MayBeginWith(topic, "__keyevent@"u8))
        {
            return;
        }

        // An open bracket would take the end of a pattern as a set of letters.
        var name = topic.Name.Contains((byte)'[') ? default : topic.Name;
        var (isExpired, isEvicted) = (name.EndsWith(":expired"u8), name.EndsWith(":evicted"u8));
        _ofExpired += isExpired ? change : 0;
        _ofEvicted += isEvicted ? change : 0;
        _ofOtherEvents += isExpired || isEvicted ? 0 : change;
    }

    private static bool MayBeginWith(Topic topic, ReadOnlySpan<byte> start)
    {
        if (topic.Kind != TopicKind.Pattern)
        {
            return topic.Kind == TopicKind.Channel && topic.Name.StartsWith(start);
        }

        var literal = KeyPattern.PrefixOf(topic.Name).AsSpan();
        return literal.StartsWith(start) || start.StartsWith(literal);
    }
}
