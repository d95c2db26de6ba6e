using System.Runtime.InteropServices;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.PubSub.Tracking;

namespace KvNode.Commands.PubSub;

/// <summary>The other members of the cluster, which count this node's subscribers too.</summary>
internal interface IOtherNodes
{
    /// <summary>The number of this node's subscribers of a topic has changed. <see cref="Notify"/> sends it.</summary>
    void Add(Topic topic);

    /// <summary>Sends what waits. If a node cannot take all of it now, the next call sends the rest.</summary>
    void Notify();
}

/// <summary>Brings the numbers of this node's subscribers into the log, for scripts. Any thread.</summary>
internal interface ISubscriberLog
{
    /// <summary>The number of this node's subscribers of a topic has changed.</summary>
    /// <returns>True: the log already has at least this number.</returns>
    bool Note(Topic topic);

    /// <summary>A client is about to subscribe. The next entry counts it, and it listens from that entry on at the latest.</summary>
    void Expect(AnnouncedTopics topics);

    /// <summary>Ends the expectation, unless that entry has.</summary>
    /// <param name="listens">The client has passed its read barrier. False: it does not subscribe.</param>
    void Settle(AnnouncedTopics topics, bool listens);

    /// <summary>Scripts count a member's next report from now on. Apply thread.</summary>
    void OnReport(long registration);

    /// <summary>Begins the next entry now.</summary>
    void Wake();

    /// <summary>Completes when the log has all that was noted, or takes no writes. It never fails.</summary>
    Task FlushAsync(CancellationToken gone);
}

/// <summary>Passes messages on to the other shards. The apply thread's.</summary>
internal interface IShardRelay
{
    /// <summary>This node passes on the messages of the present entry. No other node does.</summary>
    bool IsOn { get; }

    /// <summary>Takes a <see cref="PublishedMessage.Body"/>, and does not block.</summary>
    void Add(ReadOnlySpan<byte> message);
}

/// <summary>
/// The subscribers of each channel, and the way of a message from the log to them.
/// </summary>
/// <remarks>
/// <para>In a cluster PUBLISH is a command in the log. Each node applies it, and so hands the message to its own clients: everywhere in the same
/// order, and after every write before it.</para>
/// <para><see cref="Publish"/> and <see cref="Release"/> are the apply thread's. Everything else: any thread.</para>
/// </remarks>
internal sealed class Channels
{
    private readonly Lock _lock = new();
    private readonly MessageDispatcher _dispatcher;

    // By kind.
    private readonly NamedSet<Topic>[] _topics = [new(), new(), new()];

    // The apply thread's: published by entries that clients cannot see yet.
    private readonly List<PublishedMessage> _applied = [];

    // The topics of the lost events among them, and the bytes of the other events.
    private readonly HashSet<Topic> _lostTopics = [];
    private long _eventBytes;

    private volatile bool _hasUnreleased;
    private volatile int _count;
    private long _published;
    private int _patternCost;

    public Channels()
    {
        _dispatcher = new MessageDispatcher(this);
        Events = new KeyEvents(this, Tracking);
    }

    /// <summary>Client-side caching.</summary>
    public KeyTracking Tracking { get; } = new();

    /// <summary>Keyspace notifications.</summary>
    public KeyEvents Events { get; }

    /// <summary>The other members of the cluster, once the node knows how to reach them.</summary>
    public IOtherNodes? Others { get; set; }

    /// <summary>Null until the node has started.</summary>
    public ISubscriberLog? Log { get; set; }

    /// <summary>The way to the other shards, once the cluster has met some. The apply thread's.</summary>
    public IShardRelay? Relay { get; set; }

    /// <summary>Null: this node is of no shard.</summary>
    public IKeptMessages? Kept { get; set; }

    /// <summary>This node gets no messages, but the other nodes do.</summary>
    public bool IsCutOff { get; set; }

    /// <summary>So much waits for this node's subscribers that further messages should wait too.</summary>
    public bool IsBehind => _dispatcher.WaitingBytes > CommandLimits.MessagesWaitingBytesMax / 4;

    /// <summary>Takes a message for everybody who listens now.</summary>
    /// <param name="kind">Of a channel.</param>
    /// <param name="isRelayed">Another shard has passed it on.</param>
    /// <returns>How often it will be delivered, at all nodes.</returns>
    public long Publish(TopicKind kind, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, bool isRelayed = false)
    {
        // A message is kept also without subscribers, because those of a member that has died may be on their way here.
        var isEvent = KeyEvents.IsEventChannel(channel);
        var isKept = Kept is not null && !isEvent;
        if (_count == 0 && !isKept)
        {
            return 0;
        }

        lock (_lock)
        {
            var published = Post(kind, channel, message, out var receivers);
            if (published is null && isKept)
            {
                published = new PublishedMessage(_published);
                published.Write(channel, message);
            }

            if (published is not null && (!isEvent || AdmitEvent(published)))
            {
                published.Source = isKept ? (kind, Kept!.EntryIndex) : null;
                published.IsRelayedEvent = isRelayed && isEvent;
                _applied.Add(published);
                _hasUnreleased = true;
            }

            return receivers;
        }
    }

    /// <summary>Publishes a message that is in no log, behind all earlier ones.</summary>
    /// <returns>False: an entry's messages are not released yet. The publisher may have seen that entry's writes, so its message must not pass them.</returns>
    public bool TryPublishNow(TopicKind kind, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, out long receivers)
    {
        receivers = 0;
        if (_count == 0)
        {
            return true;
        }

        lock (_lock)
        {
            if (_hasUnreleased)
            {
                return false;
            }

            if (Post(kind, channel, message, out receivers) is { } published)
            {
                _dispatcher.Take([published]);
            }

            return true;
        }
    }

    /// <summary>Takes a message for the other shards. The <see cref="Relay"/> gets it with <see cref="Release"/>, unless it is undone. Apply thread.</summary>
    public void PassOn(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        if (Relay is { IsOn: true })
        {
            _applied.Add(new PublishedMessage(0) { IsForShards = true });
            _applied[^1].Write(channel, message);
        }
    }

    /// <summary>Tells the clients of this node that listen to the channel what concerns this node only. It is in no log. Any
    /// thread.</summary>
    public void Announce(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        if (_count == 0)
        {
            return;
        }

        PublishedMessage? published;
        lock (_lock)
        {
            published = Post(TopicKind.Channel, channel, message, out _);
        }

        if (published is not null)
        {
            _dispatcher.Take([published]);
        }
    }

    /// <summary>Ends this node's subscriptions of the shard channels whose slots have left, behind the messages that are on their way.</summary>
    public void EndShardChannels(Func<ReadOnlySpan<byte>, bool> isServed)
    {
        PublishedMessage? end = null;
        lock (_lock)
        {
            foreach (var topic in _topics[(int)TopicKind.ShardChannel])
            {
                if (topic.Subscriptions.Length > 0 && !isServed(topic.Name))
                {
                    (end ??= new PublishedMessage(++_published) { EndsTopics = true }).Add(topic);
                }
            }
        }

        if (end is not null)
        {
            _dispatcher.Take([end]);
        }
    }

    /// <summary>The position of the next message, for <see cref="UndoTo"/>. Apply thread.</summary>
    public int Mark() => _applied.Count;

    /// <summary>Takes back what was published since. Apply thread.</summary>
    public void UndoTo(int mark)
    {
        foreach (var published in _applied[mark..])
        {
            _eventBytes -= published.EventBytes;
            if (published.IsLost)
            {
                _lostTopics.ExceptWith(published.Topics);
            }

            published.Dispose();
        }

        _applied.RemoveRange(mark, _applied.Count - mark);
    }

    /// <summary>Called with the reason when subscribers may have missed messages, as after a snapshot. Must not block.</summary>
    public Action<string>? Skipped { get; set; }

    /// <summary>Clients can see what was applied: the messages may reach them.</summary>
    public void Release()
    {
        foreach (var published in _applied)
        {
            if (published.IsForShards)
            {
                Relay!.Add(published.Body);
            }
            else if (published.Source is var (kind, index))
            {
                published.Position = Kept!.Add(index, kind, published.Body);
            }

            if (published.Topics.Count == 0)
            {
                published.Dispose();
            }
        }

        _ = _applied.RemoveAll(static published => published.Topics.Count == 0);
        if (_applied.Count > 0)
        {
            _dispatcher.Take(CollectionsMarshal.AsSpan(_applied));
            _applied.Clear();
        }

        _lostTopics.Clear();
        _eventBytes = 0;
        _hasUnreleased = false;
    }

    /// <summary>Runs the action on the dispatcher's thread, when the subscribers have the messages that are released.</summary>
    public void AfterMessages(Action action) => _dispatcher.Take([new PublishedMessage(0) { FollowUp = action }]);

    /// <summary>From now on the client gets the messages of a topic.</summary>
    /// <returns>Null: patterns take too much time already.</returns>
    public Subscription? Add(Subscriptions owner, TopicKind kind, ReadOnlySpan<byte> name)
    {
        lock (_lock)
        {
            var topic = Find(kind, name);
            if (topic is null && kind == TopicKind.Pattern && _patternCost + CostOf(name) > CommandLimits.ChannelPatternCostMax)
            {
                return null;
            }

            topic ??= AddTopic(kind, name);
            var subscription = new Subscription(owner, topic, _published);
            topic.Add(subscription);
            Events.Listeners.Count(topic, 1);
            return subscription;
        }
    }

    public void Remove(Subscription subscription)
    {
        var topic = subscription.Topic;
        lock (_lock)
        {
            topic.Remove(subscription);
            Events.Listeners.Count(topic, -1);
            RemoveIfUnused(topic);
        }
    }

    /// <summary>Clients of another node have subscribed, or stopped.</summary>
    /// <param name="key">The topic's <see cref="Topic.Key"/>.</param>
    public void AddElsewhere(ReadOnlySpan<byte> key, int subscribers)
    {
        lock (_lock)
        {
            var topic = Find((TopicKind)key[0], key[1..]) ?? AddTopic((TopicKind)key[0], key[1..]);
            topic.Elsewhere += subscribers;
            RemoveIfUnused(topic);
        }
    }

    /// <summary>Keys of all topics that clients of this node listen to.</summary>
    public List<byte[]> OwnTopics()
    {
        var keys = new List<byte[]>();
        lock (_lock)
        {
            foreach (var topics in _topics)
            {
                foreach (var topic in topics)
                {
                    if (topic.Subscriptions.Length > 0)
                    {
                        keys.Add(topic.Key);
                    }
                }
            }
        }

        return keys;
    }

    /// <summary>Clients of this node.</summary>
    /// <inheritdoc cref="AddElsewhere"/>
    public int OwnSubscribersOf(ReadOnlySpan<byte> key)
    {
        lock (_lock)
        {
            return Find((TopicKind)key[0], key[1..])?.Subscriptions.Length ?? 0;
        }
    }

    /// <summary>How many channels or patterns have subscribers.</summary>
    public int Count(TopicKind kind)
    {
        lock (_lock)
        {
            return _topics[(int)kind].Count;
        }
    }

    /// <summary>There are at most so many topics of a kind, and their names have at most so many bytes together.</summary>
    public bool HasFewNames(TopicKind kind, int countMax, int bytesMax)
    {
        lock (_lock)
        {
            var topics = _topics[(int)kind];
            return topics.Count <= countMax && topics.ToArray().Sum(static topic => (long)topic.Name.Length) <= bytesMax;
        }
    }

    public int SubscribersOf(TopicKind kind, ReadOnlySpan<byte> name)
    {
        lock (_lock)
        {
            return Find(kind, name)?.Subscribers ?? 0;
        }
    }

    /// <summary>The channels or patterns that have subscribers, in no order.</summary>
    public byte[][] NamesOf(TopicKind kind)
    {
        Topic[] topics;
        lock (_lock)
        {
            topics = _topics[(int)kind].ToArray();
        }

        return Array.ConvertAll(topics, static topic => topic.Name.ToArray());
    }

    /// <summary>Copies who listens to a topic, and when each began to.</summary>
    public void CopySubscriptions(Topic topic, List<Subscription> target)
    {
        lock (_lock)
        {
            target.AddRange(topic.Subscriptions);
        }
    }

    /// <summary>A PDEL raises an event for each key, and no budget counts these. So an event beyond the dispatcher's bound is lost here already.
    /// The first lost event of each topic stays, without its body, and the dispatcher cuts off that topic's subscribers.</summary>
    /// <returns>False: the event is not needed for that.</returns>
    private bool AdmitEvent(PublishedMessage published)
    {
        if (_eventBytes < CommandLimits.MessagesWaitingBytesMax)
        {
            published.EventBytes = published.Body.Length + CommandLimits.SubscriptionBytes;
            _eventBytes += published.EventBytes;
            return true;
        }

        published.Lose();
        var known = _lostTopics.Count;
        _lostTopics.UnionWith(published.Topics);
        return _lostTopics.Count > known;
    }

    // Under the lock.
    private PublishedMessage? Post(TopicKind kind, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, out long receivers)
    {
        _published++;
        PublishedMessage? published = null;
        receivers = 0;
        if (Find(kind, channel) is { } topic)
        {
            receivers += Address(ref published, topic);
        }

        if (kind == TopicKind.Channel)
        {
            foreach (var pattern in _topics[(int)TopicKind.Pattern])
            {
                if (pattern.Matcher!.Matches(channel))
                {
                    receivers += Address(ref published, pattern);
                }
            }
        }

        published?.Write(channel, message);
        return published;
    }

    // Under the lock. Only clients of this node need the message itself.
    private int Address(ref PublishedMessage? published, Topic topic)
    {
        if (topic.Subscriptions.Length > 0)
        {
            (published ??= new PublishedMessage(_published)).Add(topic);
        }

        return topic.Subscribers;
    }

    // Under the lock.
    private Topic AddTopic(TopicKind kind, ReadOnlySpan<byte> name)
    {
        var topic = new Topic(kind, name);
        _topics[(int)kind].Add(topic);
        _patternCost += kind == TopicKind.Pattern ? CostOf(name) : 0;
        _count++;
        return topic;
    }

    // Under the lock.
    private void RemoveIfUnused(Topic topic)
    {
        if (topic.Subscribers == 0)
        {
            _topics[(int)topic.Kind].Remove(topic);
            _patternCost -= topic.Kind == TopicKind.Pattern ? CostOf(topic.Name) : 0;
            _count--;
        }
    }

    // Under the lock.
    private Topic? Find(TopicKind kind, ReadOnlySpan<byte> name) => _topics[(int)kind].Find(name);

    // Its matcher takes as much memory, and as many steps for each byte of a channel's name.
    private static int CostOf(ReadOnlySpan<byte> pattern) => 1 + (pattern.Length / 64);
}
