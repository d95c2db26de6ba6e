using KvNode.Protocol.Resp;

namespace KvNode.Commands.PubSub;

/// <summary>A published message on its way to this node's subscribers.</summary>
/// <param name="number">Messages are numbered in the order of the log, by each node for itself.</param>
internal sealed class PublishedMessage(long number) : IDisposable
{
    // More than the lengths of channel and message take.
    private const int BytesAround = 64;

    private readonly List<Topic> _topics = [];
    private RespWriter? _body;

    public long Number { get; } = number;

    /// <summary>The channel itself, then the patterns that match it.</summary>
    public IReadOnlyList<Topic> Topics => _topics;

    /// <summary>Channel and message, as they stand at the end of what each subscriber gets.</summary>
    public ReadOnlySpan<byte> Body => _body is null ? default : _body.Written;

    /// <summary>It is for the other shards, and has no topics.</summary>
    public bool IsForShards { get; init; }

    /// <summary>Another shard has passed it on, and its channel is one of keyspace events.</summary>
    public bool IsRelayedEvent { get; set; }

    /// <summary>The memory that it takes of the bound for keyspace events; 0: it is no event.</summary>
    public int EventBytes { get; set; }

    /// <summary>Too much waits: its subscribers are cut off, so that they know that they have missed something.</summary>
    public bool IsLost { get; private set; }

    /// <summary>It is no message, but the end of all subscriptions of its topics.</summary>
    public bool EndsTopics { get; init; }

    /// <summary>Work that the dispatcher runs after the earlier messages, in the place of a message. Null for a message.</summary>
    public Action? FollowUp { get; init; }

    /// <summary>The kind of its channel, and its entry, if the <see cref="IKeptMessages"/> get it.</summary>
    public (TopicKind Kind, ulong Index)? Source { get; set; }

    /// <summary>Its <see cref="MessagePosition"/>; 0: it has none.</summary>
    public ulong Position { get; set; }

    public void Add(Topic topic) => _topics.Add(topic);

    public void Write(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        _body = new RespWriter(firstBytes: channel.Length + message.Length + BytesAround);
        _body.Bulk(channel);
        _body.Bulk(message);
    }

    /// <summary>The same body, for a holder that outlasts the dispatch.</summary>
    public PublishedMessage Copy()
    {
        var copy = new PublishedMessage(Number) { _body = new RespWriter(firstBytes: Body.Length), Position = Position };
        copy._body.Raw(Body);
        return copy;
    }

    public void Lose()
    {
        IsLost = true;
        Dispose();
    }

    public void Dispose() => _body?.Dispose();
}

/// <summary>A message for one subscription.</summary>
internal readonly record struct Delivery(Subscription Subscription, PublishedMessage PublishedMessage)
{
    /// <summary>Writes it as the client gets it: nothing if it has unsubscribed since.</summary>
    /// <param name="withPosition">The client is another shard's front.</param>
    public void WriteTo(RespWriter writer, bool withPosition = false)
    {
        if (Subscription.IsOver)
        {
            return;
        }

        if (withPosition && PublishedMessage.Position != 0)
        {
            MessagePosition.Push.Write(writer, PublishedMessage.Position);
        }

        Write(writer, Subscription.Topic.Kind, Subscription.Topic.Name, PublishedMessage.Body);
    }

    /// <param name="name">Of the subscription.</param>
    /// <param name="body">A <see cref="PublishedMessage.Body"/>.</param>
    public static void Write(RespWriter writer, TopicKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> body)
    {
        writer.PushHeader(kind == TopicKind.Pattern ? 4 : 3);
        switch (kind)
        {
            case TopicKind.Pattern:
                writer.Raw("$8\r\npmessage\r\n"u8);
                writer.Bulk(name);
                break;
            case TopicKind.ShardChannel:
                writer.Raw("$8\r\nsmessage\r\n"u8);
                break;
            default:
                writer.Raw("$7\r\nmessage\r\n"u8);
                break;
        }

        writer.Raw(body);
    }
}
