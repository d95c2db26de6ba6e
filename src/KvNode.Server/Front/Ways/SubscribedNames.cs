using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Storage;

namespace KvNode.Server.Front;

/// <summary>The subscriptions that a client has been told of, each with the channels whose sessions have it.</summary>
internal sealed class SubscribedNames
{
    // By kind.
    private readonly Dictionary<byte[], ShardChannel[]>[] _names = [new(KeyComparer.Instance), new(KeyComparer.Instance), new(KeyComparer.Instance)];

    public long HeldBytes { get; private set; }

    public bool IsEmpty => Array.TrueForAll(_names, static ofKind => ofKind.Count == 0);

    /// <summary>The name can match keyspace events.</summary>
    public static bool HearsEvents(TopicKind kind, byte[] name)
    {
        var prefix = kind == TopicKind.Pattern ? KeyPattern.PrefixOf(name) : name;
        return kind != TopicKind.ShardChannel && (KeyEvents.IsEventChannel(prefix)
            || (kind == TopicKind.Pattern && ("__keyspace@"u8.StartsWith(prefix) || "__keyevent@"u8.StartsWith(prefix))));
    }

    public byte[][] AllOf(TopicKind kind) => [.. Of(kind).Keys];

    /// <returns>None if the client has no such subscription.</returns>
    public ShardChannel[] ChannelsOf(TopicKind kind, byte[] name) => Of(kind).GetValueOrDefault(name) ?? [];

    /// <summary>The number in a confirmation. Redis counts channels and patterns together, and shard channels by themselves.</summary>
    public int CountFor(TopicKind kind) => kind == TopicKind.ShardChannel ? Of(kind).Count : Of(TopicKind.Channel).Count + Of(TopicKind.Pattern).Count;

    public List<(TopicKind Kind, byte[] Name)> On(ShardChannel channel) =>
        [.. Enum.GetValues<TopicKind>().SelectMany(kind => Of(kind).Where(name => name.Value.Contains(channel)).Select(name => (kind, name.Key)))];

    public void Add(TopicKind kind, byte[] name, ShardChannel[] channels)
    {
        HeldBytes += Of(kind).ContainsKey(name) ? 0 : BytesOf(name);
        Of(kind)[name] = channels;
    }

    public void Remove(TopicKind kind, byte[] name) => HeldBytes -= Of(kind).Remove(name) ? BytesOf(name) : 0;

    public void Replace(ShardChannel lost, ShardChannel successor)
    {
        foreach (var channels in _names.SelectMany(static ofKind => ofKind.Values))
        {
            channels.AsSpan().Replace(lost, successor);
        }
    }

    public void Clear()
    {
        Array.ForEach(_names, static ofKind => ofKind.Clear());
        HeldBytes = 0;
    }

    private static int BytesOf(byte[] name) => name.Length + FrontLimits.QueuedCommandBytes;

    private Dictionary<byte[], ShardChannel[]> Of(TopicKind kind) => _names[(int)kind];
}
