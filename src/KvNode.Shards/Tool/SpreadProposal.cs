using System.Globalization;
using System.Text;
using System.Text.Unicode;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;

namespace KvNode.Shards.Tool;

/// <summary>Proposes a value of <c>spread-keys</c> by the largest prefixes of database 0.</summary>
internal static class SpreadProposal
{
    /// <summary>A prefix is worth spreading if it has one in so many bytes.</summary>
    private const int ShareMin = 20;

    /// <summary>A shard holds a key whole, so a few large keys gain nothing.</summary>
    private const int KeysMin = 1000;

    /// <summary>Prints nothing if <c>spread-keys</c> names all large prefixes already.</summary>
    /// <param name="rows">The whole reply to MEMORY PREFIXES.</param>
    /// <param name="setting">The present value.</param>
    public static void Print(PrefixSize[] rows, string setting, TextWriter output)
    {
        var present = PrefixList.Parse(ByteText.Encode(setting)) is { } list && !list.Cover([]) ? list : PrefixList.None;
        var bytes = rows.Sum(static row => row.Bytes);
        var large = Array.FindAll(rows, row =>
            row.Keys >= KeysMin && row.Bytes * ShareMin >= bytes && CanBeTyped(row.Prefix) && !present.Cover(Encoding.Latin1.GetBytes(row.Prefix)));
        if (large is [])
        {
            return;
        }

        output.WriteLine("Large prefixes:");
        foreach (var row in large)
        {
            var keys = (row.IsExact ? "" : "about ") + row.Keys.ToString("N0", CultureInfo.InvariantCulture);
            output.WriteLine($"  {ByteText.Decode(row.Prefix)}* has {keys} keys and {InfoFields.Human(row.Bytes)}, {100 * row.Bytes / bytes}% of database 0");
        }

        var words = ByteText.Decode($"{present.Text} {string.Join(' ', large.Select(static row => row.Prefix + "*"))}".TrimStart(' '));
        output.WriteLine($"Proposal: CONFIG SET spread-keys '{words}'");
        output.WriteLine("  Leave out the prefixes of queues. Then let the application run, and check again.");
    }

    /// <summary>The setting can hold the prefix, and a terminal and a shell keep its bytes.</summary>
    private static bool CanBeTyped(string prefix) =>
        prefix.Length > 0 && !prefix.Any(static letter => letter is <= ' ' or '\'' or '\x7f') && PrefixList.Parse(prefix + "*") is not null
        && Utf8.IsValid(Encoding.Latin1.GetBytes(prefix));
}
