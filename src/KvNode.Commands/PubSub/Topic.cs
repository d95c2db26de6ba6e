using System.Runtime.InteropServices;
using KvNode.Storage;

namespace KvNode.Commands.PubSub;

/// <summary>The kinds of things that a client can subscribe to. ON THE WIRE: the numbers are never reused.</summary>
internal enum TopicKind : byte
{
    Channel = 0,
    Pattern = 1,

    /// <summary>A channel of SSUBSCRIBE and SPUBLISH, which patterns do not match.</summary>
    ShardChannel = 2,
}

/// <summary>A channel or a pattern with subscribers.</summary>
/// <remarks>Under the lock of <see cref="Channels"/>.</remarks>
internal sealed class Topic(TopicKind kind, ReadOnlySpan<byte> name) : INamed
{
    // Most of many channels have one subscriber. The list takes over when a second one comes.
    private Subscription? _only;
    private List<Subscription>? _several;

    public TopicKind Kind { get; } = kind;

    public ReadOnlySpan<byte> Name => Key.AsSpan(1);

    /// <summary>Kind and name.</summary>
    public byte[] Key { get; } = [(byte)kind, .. name];

    /// <summary>Finds the channels of a pattern; null for a channel.</summary>
    public KeyMatcher? Matcher { get; } = kind == TopicKind.Pattern ? new KeyMatcher(name) : null;

    /// <summary>Subscriptions of this node's clients, in no order.</summary>
    public ReadOnlySpan<Subscription> Subscriptions => _only is null ? CollectionsMarshal.AsSpan(_several) : new ReadOnlySpan<Subscription>(in _only);

    /// <summary>How many clients of other nodes listen.</summary>
    public int Elsewhere { get; set; }

    /// <summary>How many clients listen, of all nodes.</summary>
    public int Subscribers => Subscriptions.Length + Elsewhere;

    public void Add(Subscription subscription)
    {
        subscription.Place = Subscriptions.Length;
        if (_several is not null)
        {
            _several.Add(subscription);
        }
        else if (_only is null)
        {
            _only = subscription;
        }
        else
        {
            _several = [_only, subscription];
            _only = null;
        }
    }

    /// <summary>The last subscription takes the place of the one that goes.</summary>
    public void Remove(Subscription subscription)
    {
        if (_several is null)
        {
            _only = null;
            return;
        }

        var last = _several[^1];
        last.Place = subscription.Place;
        _several[last.Place] = last;
        _several.RemoveAt(_several.Count - 1);
    }
}

/// <summary>One client listens to one topic.</summary>
/// <param name="since">The number of the last message that was applied before it.</param>
internal sealed class Subscription(Subscriptions owner, Topic topic, long since) : INamed
{
    private volatile bool _isOver;

    public Subscriptions Owner { get; } = owner;

    public Topic Topic { get; } = topic;

    public ReadOnlySpan<byte> Name => Topic.Name;

    public long Since { get; } = since;

    /// <summary>Its index in <see cref="Topic.Subscriptions"/>.</summary>
    public int Place { get; set; }

    /// <summary>The client has been told, or is about to be, that it gets no more messages.</summary>
    public bool IsOver
    {
        get => _isOver;
        set => _isOver = value;
    }
}
