using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace KvNode.Commands.PubSub;

/// <summary>The connection of a client that subscribes.</summary>
internal interface ISubscriber
{
    /// <summary>A front subscribes to the channels of keyspace events at each shard. So it gets their messages from the shard that has published them.</summary>
    bool HearsEventsOfAllShards => false;

    /// <summary>Whether the client's user may learn of a message, which may be a keyspace event. Any thread.</summary>
    /// <param name="body">A <see cref="PublishedMessage.Body"/>.</param>
    bool MayHear(ReadOnlySpan<byte> body) => true;

    /// <summary>Sends messages, in their order. The dispatcher's thread; must not block.</summary>
    void Push(ReadOnlySpan<Delivery> deliveries);

    /// <summary>A command of this client has published a message. The client gets its reply before any further message. Apply thread.</summary>
    void AnswerFirst()
    {
    }

    /// <summary>The slot of a shard channel has left. The session calls <see cref="Subscriptions.RemoveLeft"/> soon. The dispatcher's thread; must not block.</summary>
    void NoteLeft()
    {
    }

    /// <summary>The client has got its first subscription, or has lost its last.</summary>
    void Recount()
    {
    }

    /// <summary>The client gets no further message. Its connection ends after the replies in flight. Any thread.</summary>
    void Dismiss(string reason);
}

/// <summary>All that one client has subscribed to.</summary>
/// <remarks>The session's, but for <see cref="Inbox"/>, <see cref="Names"/> and <see cref="NoteLeft"/>.</remarks>
internal sealed class Subscriptions(Channels channels, ISubscriber subscriber)
{
    private readonly NamedSet<Subscription>[] _byKind = [new(), new(), new()];

    // For changes of the sets, and for other threads that read them.
    private readonly Lock _lock = new();

    // Subscriptions whose slots have left; null until there is one.
    private volatile ConcurrentQueue<Subscription>? _left;
    private volatile AnnouncedTopics? _announced;
    private long _bytes;

    /// <summary>The memory that they take. Any thread; about.</summary>
    public long Bytes => _bytes + (_announced?.HeldBytes ?? 0);

    public ISubscriber Subscriber { get; } = subscriber;

    /// <summary>The messages that the client gets next. The dispatcher's.</summary>
    public List<Delivery> Inbox { get; } = [];

    /// <summary>Channels, patterns and shard channels.</summary>
    public int Total => _byKind[0].Count + _byKind[1].Count + _byKind[2].Count;

    /// <summary>Scripts do not count a new subscription yet. Its confirmation waits for <see cref="FlushAsync"/>.</summary>
    public bool IsAheadOfLog { get; private set; }

    public bool HasAnnounced => _announced is not null;

    /// <summary><see cref="Notify"/> does nothing for now, so that many commands share one note.</summary>
    public bool HoldsNotes { get; set; }

    public int Count(TopicKind kind) => _byKind[(int)kind].Count;

    public bool Has(TopicKind kind, ReadOnlySpan<byte> name) => _byKind[(int)kind].Find(name) is not null;

    /// <summary>Begins <see cref="AnnouncedTopics"/> with topics that the client does not have.</summary>
    public void Announce(byte[][] keys)
    {
        _announced = new AnnouncedTopics(channels, this, keys);
        channels.Log!.Expect(_announced);
    }

    /// <summary>The announced commands have run, or were refused.</summary>
    public void EndAnnounced()
    {
        if (_announced is { } announced)
        {
            channels.Log!.Settle(announced, listens: false);
            Array.ForEach(announced.End(), End);
            _announced = null;
        }
    }

    /// <summary>The dispatcher's.</summary>
    public void SendInbox()
    {
        var deliveries = CollectionsMarshal.AsSpan(Inbox);
        if (_announced?.TryHold(deliveries) != true)
        {
            Subscriber.Push(deliveries);
        }

        Inbox.Clear();
    }

    /// <inheritdoc cref="ISubscriberLog.FlushAsync"/>
    public Task FlushAsync(CancellationToken gone)
    {
        IsAheadOfLog = false;
        return channels.Log!.FlushAsync(gone);
    }

    /// <returns>False when the client, or all clients, have subscribed to too much.</returns>
    public bool TryAdd(TopicKind kind, ReadOnlySpan<byte> name)
    {
        var own = _byKind[(int)kind];
        if (Has(kind, name))
        {
            return true;
        }

        var bytes = name.Length + CommandLimits.SubscriptionBytes;
        if (_bytes + bytes > CommandLimits.SubscribedBytesMax || (kind == TopicKind.Pattern && own.Count >= CommandLimits.PatternsOfClientMax)
            || (ClaimAnnounced(kind, name) ?? channels.Add(this, kind, name)) is not { } subscription)
        {
            return false;
        }

        _bytes += bytes;
        lock (_lock)
        {
            own.Add(subscription);
        }

        if (Total == 1)
        {
            Subscriber.Recount();
        }

        channels.Others?.Add(subscription.Topic);
        IsAheadOfLog |= channels.Log?.Note(subscription.Topic) == false;
        return true;
    }

    /// <summary>Ends a subscription, if there is one. No message of it reaches the client after the next reply.</summary>
    public void Remove(TopicKind kind, ReadOnlySpan<byte> name)
    {
        if (_byKind[(int)kind].Find(name) is not { } subscription)
        {
            return;
        }

        lock (_lock)
        {
            _byKind[(int)kind].Remove(subscription);
        }

        _bytes -= name.Length + CommandLimits.SubscriptionBytes;
        End(subscription);
        if (Total == 0)
        {
            Subscriber.Recount();
        }
    }

    /// <inheritdoc cref="ISubscriber.NoteLeft"/>
    public void NoteLeft(Subscription subscription)
    {
        (_left ??= new ConcurrentQueue<Subscription>()).Enqueue(subscription);
        Subscriber.NoteLeft();
    }

    /// <summary>Ends one subscription whose slot has left.</summary>
    /// <returns>Its channel; null when there is none.</returns>
    public byte[]? RemoveLeft()
    {
        while (_left?.TryDequeue(out var subscription) == true)
        {
            if (!subscription.IsOver && Has(TopicKind.ShardChannel, subscription.Topic.Name))
            {
                Remove(TopicKind.ShardChannel, subscription.Topic.Name);
                Notify();
                return subscription.Name.ToArray();
            }
        }

        return null;
    }

    /// <summary>The names of one kind, in no order.</summary>
    public byte[][] Names(TopicKind kind)
    {
        lock (_lock)
        {
            return Array.ConvertAll(_byKind[(int)kind].ToArray(), static subscription => subscription.Name.ToArray());
        }
    }

    /// <summary>Ends all of them.</summary>
    public void Clear()
    {
        EndAnnounced();
        foreach (var own in _byKind)
        {
            foreach (var subscription in own)
            {
                End(subscription);
            }

            lock (_lock)
            {
                own.Clear();
            }
        }

        _bytes = 0;
        Subscriber.Recount();
        Notify();
    }

    /// <summary>Lets the other nodes know what has changed. Before the client does: what it publishes next, at any node, is counted
    /// right.</summary>
    public void Notify()
    {
        if (!HoldsNotes)
        {
            channels.Others?.Notify();
        }
    }

    // The reply queue keeps all messages behind the confirmation that is being written.
    private Subscription? ClaimAnnounced(TopicKind kind, ReadOnlySpan<byte> name)
    {
        if (_announced is not { } announced)
        {
            return null;
        }

        channels.Log!.Settle(announced, listens: true);
        var subscription = announced.Claim(kind, name, out var wasLast);
        if (wasLast)
        {
            EndAnnounced();
        }

        return subscription;
    }

    private void End(Subscription subscription)
    {
        subscription.IsOver = true;
        channels.Remove(subscription);
        channels.Others?.Add(subscription.Topic);
        _ = channels.Log?.Note(subscription.Topic);
    }
}
