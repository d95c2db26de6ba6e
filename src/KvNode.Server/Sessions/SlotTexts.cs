using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Sessions;

/// <summary>Remembers the texts of sets of slots. Each read over shards carries them, and they change only with a move. Any thread.</summary>
internal static class SlotTexts
{
    private static readonly ConditionalWeakTable<SlotSet, byte[]> Texts = [];
    private static readonly ConcurrentDictionary<string, SlotSet> Sets = new(StringComparer.Ordinal);

    public static byte[] TextOf(SlotSet slots) => Texts.GetValue(slots, static slots => Encoding.ASCII.GetBytes(slots.ToString()));

    public static SlotSet Parse(ReadOnlySpan<byte> text)
    {
        var name = Encoding.ASCII.GetString(text);
        if (Sets.TryGetValue(name, out var known))
        {
            return known;
        }

        if (Sets.Count >= Limits.SlotTextsMax)
        {
            Sets.Clear();
        }

        return Sets[name] = SlotSet.Parse(name);
    }
}
