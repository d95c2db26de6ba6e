using System.Globalization;
using System.Text;
using KvNode.Commands.Table.Features;

namespace KvNode.Transfer.PutBack;

/// <summary>The result for one key of the earlier state.</summary>
internal enum KeyOutcome
{
    /// <summary>It is put back, or would be.</summary>
    Written,

    /// <summary>The target has a key of its name.</summary>
    Existing,

    /// <summary>Its TTL has run out since, or that of all its fields.</summary>
    Expired,

    /// <summary>It is the stream of a change feed, which only the server writes.</summary>
    Feed,

    /// <summary>The target does not take this one key.</summary>
    Refused,
}

/// <summary>Counts the keys of each outcome, and keeps a few names for the report.</summary>
internal sealed class PutBackTally(PutBackOrder order)
{
    private readonly long[] _counts = new long[Enum.GetValues<KeyOutcome>().Length];
    private readonly List<(KeyOutcome Outcome, string Text)> _examples = [];

    public long Total { get; private set; }

    public long this[KeyOutcome outcome] => _counts[(int)outcome];

    /// <summary>A key for people, with its database unless that is 0.</summary>
    public static string Describe(int database, ReadOnlySpan<byte> key)
    {
        var shown = key[..Math.Min(key.Length, TransferLimits.PutBackShownKeyBytesMax)];
        var text = PrintableText.Of(ByteText.Decode(Encoding.Latin1.GetString(shown)));
        return $"'{text}{(shown.Length < key.Length ? "..." : "")}'{(database == 0 ? "" : $" in database {database}")}";
    }

    public static string Keys(long count) => string.Create(CultureInfo.InvariantCulture, $"{count:n0} {(count == 1 ? "key" : "keys")}");

    /// <param name="reason">The target's error.</param>
    public void Add(KeyOutcome outcome, int database, ReadOnlySpan<byte> key, string? reason = null)
    {
        Total++;
        if (++_counts[(int)outcome] <= TransferLimits.PutBackShownKeysMax)
        {
            _examples.Add((outcome, reason is null ? Describe(database, key) : $"{Describe(database, key)} ({PrintableText.Of(reason)})"));
        }
    }

    public void Report(TextWriter output)
    {
        if (order.IsDryRun)
        {
            Name(KeyOutcome.Written, "missing now", output);
        }

        Name(KeyOutcome.Existing, order.Replaces ? "to be replaced" : "kept as they are now", output);
        Name(KeyOutcome.Feed, "change feeds, which FEED CREATE makes again", output);
        Name(KeyOutcome.Refused, "refused", output);
        var written = this[KeyOutcome.Written] + (order.Replaces ? this[KeyOutcome.Existing] : 0);
        var done = written == 1 ? "was" : "were";
        List<string> parts = [$"{Keys(written)} {(order.IsDryRun ? "would be" : done)} put back"];
        if (!order.Replaces)
        {
            parts.Add(Phrase(KeyOutcome.Existing, "exists and stays", "exist and stay"));
        }
        else if (order.IsDryRun)
        {
            parts.Add(Phrase(KeyOutcome.Existing, "of them over a key that exists", "of them over keys that exist"));
        }

        parts.Add(Phrase(KeyOutcome.Expired, "has expired", "have expired"));
        if (this[KeyOutcome.Feed] > 0)
        {
            parts.Add(Phrase(KeyOutcome.Feed, "feed is left out", "feeds are left out"));
        }

        output.WriteLine($"{string.Join(", ", parts)}.");
    }

    private string Phrase(KeyOutcome outcome, string ofOne, string ofMany) =>
        string.Create(CultureInfo.InvariantCulture, $"{this[outcome]:n0} {(this[outcome] == 1 ? ofOne : ofMany)}");

    private void Name(KeyOutcome outcome, string title, TextWriter output)
    {
        var names = _examples.Where(example => example.Outcome == outcome).Select(static example => example.Text).ToList();
        if (names.Count > 0)
        {
            var more = this[outcome] - names.Count;
            output.WriteLine($"{title}: {string.Join(", ", names)}{(more > 0 ? string.Create(CultureInfo.InvariantCulture, $" and {more:n0} more") : "")}");
        }
    }
}
