using System.Text;

namespace KvNode.Commands.PubSub.Events;

/// <summary>The classes of keyspace events, as the setting <c>notify-keyspace-events</c> names them.</summary>
[Flags]
internal enum KeyEventKinds
{
    None = 0,

    /// <summary>K: on channels named by the key.</summary>
    ByKey = 1,

    /// <summary>E: on channels named by the event.</summary>
    ByEvent = 2,

    Generic = 4,
    String = 8,
    List = 16,
    Set = 32,
    Hash = 64,
    SortedSet = 128,
    Expired = 256,
    Evicted = 512,
    Stream = 1024,

    /// <summary>The types that Redis has as modules: JSON.</summary>
    Module = 2048,

    /// <summary>A read found no key. Only the subscribers of its node hear of it.</summary>
    Missed = 4096,

    /// <summary>A key that did not exist.</summary>
    New = 8192,

    /// <summary>A.</summary>
    All = Generic | String | List | Set | Hash | SortedSet | Expired | Evicted | Stream | Module,
}

/// <summary>The text of the setting.</summary>
internal static class KeyEventText
{
    private const string Letters = "KEg$lshzxetdmn";

    /// <returns>Null when a letter is not known.</returns>
    public static KeyEventKinds? Parse(string text)
    {
        var kinds = KeyEventKinds.None;
        foreach (var letter in text)
        {
            var at = Letters.IndexOf(letter, StringComparison.Ordinal);
            if (at < 0 && letter != 'A')
            {
                return null;
            }

            kinds |= at < 0 ? KeyEventKinds.All : (KeyEventKinds)(1 << at);
        }

        return kinds;
    }

    /// <summary>As Redis writes it. Redis leaves out the <c>n</c> behind an <c>A</c>, but here the text is also what the store keeps.</summary>
    public static string Write(KeyEventKinds kinds)
    {
        var text = new StringBuilder();
        if (kinds.HasFlag(KeyEventKinds.All))
        {
            _ = text.Append('A');
        }

        foreach (var letter in kinds.HasFlag(KeyEventKinds.All) ? "KEmn" : "g$lshzxetdnKEm")
        {
            if (kinds.HasFlag((KeyEventKinds)(1 << Letters.IndexOf(letter, StringComparison.Ordinal))))
            {
                _ = text.Append(letter);
            }
        }

        return text.ToString();
    }
}
