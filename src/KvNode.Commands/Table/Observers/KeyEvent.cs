using System.Text;
using KvNode.Commands.PubSub.Events;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Observers;

/// <summary>Publishes the keyspace events of a command that has succeeded, with Redis's names.</summary>
internal delegate void KeyEventRule(in CommandEvents events);

/// <summary>The usual rules for <see cref="WriteCommand.Event"/>: one event for each key that the store has seen written.</summary>
/// <remarks>A name may have any letter case, so a row can pass its own.</remarks>
internal static class KeyEvent
{
    /// <summary>The command has no event of its own. The commands of a script have theirs.</summary>
    public static KeyEventRule None { get; } = static (in _) => { };

    public static KeyEventRule Deleted { get; } = Plain("del", KeyEventKinds.Generic);

    /// <inheritdoc cref="CommandEvents.Plain"/>
    /// <param name="kind">Null: the class of the row's group.</param>
    public static KeyEventRule Plain(string name, KeyEventKinds? kind = null) =>
        ForEachKey(name, (in events, bytes, in key) => (kind is { } own ? events.As(own) : events).Plain(bytes, key));

    /// <summary>The key is new, even where there was one before.</summary>
    public static KeyEventRule Anew(string name) =>
        ForEachKey(name, static (in events, bytes, in key) => events.Plain(bytes, key, isReplaced: true));

    /// <inheritdoc cref="CommandEvents.Emptying"/>
    public static KeyEventRule Emptying(string name) =>
        ForEachKey(name, static (in events, bytes, in key) => events.Emptying(bytes, key));

    /// <summary>For LMPOP and its like, whose event depends on the word behind the keys.</summary>
    /// <param name="countAt">The argument that counts the keys.</param>
    public static KeyEventRule Popping(int countAt, string word, string name, string otherwise)
    {
        var other = Encoding.ASCII.GetBytes(otherwise);
        return ForEachKey(name, (in events, bytes, in key) =>
        {
            var args = events.Args;
            var hasWord = CommandNumbers.TryParse(args[countAt], out var count) && Ascii.EqualsIgnoreCase(args[countAt + 1 + (int)count], word);
            events.Emptying(hasWord ? bytes : other, key);
        });
    }

    private static KeyEventRule ForEachKey(string name, KeyRule rule)
    {
        var bytes = Encoding.ASCII.GetBytes(name.ToLowerInvariant());
        return (in events) =>
        {
            foreach (var key in events.Changed)
            {
                rule(events, bytes, key);
            }
        };
    }

    private delegate void KeyRule(in CommandEvents events, ReadOnlySpan<byte> name, in ChangedKey key);
}
