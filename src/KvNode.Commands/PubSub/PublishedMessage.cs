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

    /// <summary>Too much waits: its subscribers are cut off, so that they know that they have missed something.</summary>
    public bool IsLost { get; private set; }

    /// <summary>It is no message, but the end of all subscriptions of its topics.</summary>
    public bool EndsTopics { get; init; }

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
        var copy = new PublishedMessage(Number) { _body = new RespWriter(firstBytes: Body.Length) };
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
    public void WriteTo(RespWriter writer)
    {
        if (Subscription.IsOver)
        {
            return;
        }

        var topic = Subscription.Topic;
        writer.PushHeader(topic.Kind == TopicKind.Pattern ? 4 : 3);
        switch (topic.Kind)
        {
            case TopicKind.Pattern:
                writer.Raw("$8\r\npmessage\r\n"u8);
                writer.Bulk(topic.Name);
                break;
            case TopicKind.ShardChannel:
                writer.Raw("$8\r\nsmessage\r\n"u8);
                break;
            default:
                writer.Raw("$7\r\nmessage\r\n"u8);
                break;
        }

        writer.Raw(PublishedMessage.Body);
    }
}
