using KvNode.Protocol.Resp;

namespace KvNode.Commands.PubSub;

/// <summary>Keeps the last messages of the log, for the subscribers of other shards' fronts. The apply thread's.</summary>
internal interface IKeptMessages
{
    /// <summary>Of the entry that is being applied.</summary>
    ulong EntryIndex { get; }

    /// <param name="index">Of the message's entry.</param>
    /// <param name="body">A <see cref="PublishedMessage.Body"/>.</param>
    /// <returns>Its <see cref="MessagePosition"/>; 0: it has none.</returns>
    ulong Add(ulong index, TopicKind kind, ReadOnlySpan<byte> body);
}

/// <summary>The place of a message in its shard's log, which is the same at each member: the entry's index, and the message's number in that entry.</summary>
/// <remarks>Keyspace events have none, because a member makes them only for its own subscribers. ON THE WIRE: a session on a link sends the push
/// <c>at position</c> before each message that has one. The end of an entry is sent in the same way, and says that no earlier message follows.</remarks>
internal static class MessagePosition
{
    private const int NumberBits = 20;
    private const ulong EndNumber = (1UL << NumberBits) - 1;

    public static NumberPush Push { get; } = new("at");

    public static ulong FirstIn(ulong index) => index << NumberBits;

    /// <summary>The position after all messages of an entry. No message has this position.</summary>
    public static ulong EndOf(ulong index) => FirstIn(index) | EndNumber;

    public static bool IsEnd(ulong position) => (position & EndNumber) == EndNumber;
}
