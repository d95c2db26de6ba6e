using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Sessions;

/// <summary>Remembers the texts of sets of slots. Each read over shards carries them, and they change only with a move. Any thread.</summary>
/// <remarks>ON THE WIRE: the served slots, a slash, and the shard's <see cref="SpreadRule"/>.</remarks>
internal static class SlotTexts
{
    private static readonly ConditionalWeakTable<SlotTable, byte[]> Texts = [];
    private static readonly ConcurrentDictionary<string, SlotSet> Sets = new(StringComparer.Ordinal);

    public static byte[] TextOf(SlotTable table) => Texts.GetValue(table, static table => Encoding.Latin1.GetBytes($"{table.Served}/{table.Rule.Text}"));

    /// <param name="rule">By which the front has chosen the shards to ask.</param>
    /// <returns>Empty if the shard has another rule. One of the two lacks a new prefix, so the answer may lack its keys.</returns>
    public static SlotSet Parse(ReadOnlySpan<byte> text, SpreadRule rule)
    {
        var end = text.IndexOf((byte)'/');
        if (Encoding.Latin1.GetString(text[(end + 1)..]) != rule.Text)
        {
            return SlotSet.Empty;
        }

        var name = Encoding.ASCII.GetString(text[..end]);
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
