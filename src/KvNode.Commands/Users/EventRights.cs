using System.Buffers.Text;
using KvNode.Commands.PubSub.Events;

namespace KvNode.Commands.Users;

/// <summary>A keyspace event shows the name of a key. Many users have <c>&amp;*</c> by habit, and all applications share a channel such as
/// <c>__keyevent@0__:expired</c>, so channel rules cannot keep these names apart. A selector therefore needs the event's database too, and under
/// <c>acl-strict-keyspace</c> its key.</summary>
internal static class EventRights
{
    /// <summary>Whether a subscription by this name or pattern is meant for keyspace events.</summary>
    public static bool IsForEvents(ReadOnlySpan<byte> name) => name.StartsWith("__keyspace"u8) || name.StartsWith("__keyevent"u8) || name.StartsWith("__key*"u8);

    /// <summary>Sentinel's clients drop their connections at a message on such a channel.</summary>
    public static bool IsOfSentinel(ReadOnlySpan<byte> channel) =>
        channel.SequenceEqual("+switch-master"u8) || channel.SequenceEqual("+sdown"u8) || channel.SequenceEqual("-sdown"u8) || channel.SequenceEqual("+slave"u8);

    /// <summary>Whether a subscriber of the channel gets the message.</summary>
    public static bool MayHear(UserRights rights, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, bool isStrict)
    {
        if (!KeyEvents.IsEventChannel(channel))
        {
            return true;
        }

        foreach (var selector in rights.Selectors)
        {
            if (selector.HasChannel(channel, isPattern: false) && Allows(selector, channel, message, isStrict))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>True for a message that is no keyspace event.</summary>
    public static bool Allows(Selector selector, ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message, bool isStrict)
    {
        // __keyspace@DATABASE__:KEY or __keyevent@DATABASE__:EVENT
        var rest = KeyEvents.IsEventChannel(channel) ? channel["__keyspace@"u8.Length..] : default;
        if (!Utf8Parser.TryParse(rest, out int database, out var digits) || !rest[digits..].StartsWith("__:"u8))
        {
            return true;
        }

        var key = channel.StartsWith("__keyspace@"u8) ? rest[(digits + "__:"u8.Length)..] : message;
        return Shows(selector, database, key, isStrict);
    }

    /// <summary>Whether a client that tracks a prefix hears that this key has changed.</summary>
    public static bool MayHearOfKey(UserRights rights, int database, ReadOnlySpan<byte> key, bool isStrict)
    {
        foreach (var selector in rights.Selectors)
        {
            if (Shows(selector, database, key, isStrict))
            {
                return true;
            }
        }

        return false;
    }

    private static bool Shows(Selector selector, int database, ReadOnlySpan<byte> key, bool isStrict) =>
        selector.Databases.Contains(database) && (!isStrict || selector.Lists(key));
}
