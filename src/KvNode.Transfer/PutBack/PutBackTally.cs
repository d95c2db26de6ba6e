using System.Globalization;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.PutBack;

/// <summary>The result for one key of the earlier state.</summary>
internal enum KeyOutcome
{
    /// <summary>It is put back, or would be.</summary>
    Written,

    /// <summary>The target has a key of its name.</summary>
    Existing,

    /// <summary>It is missing, and stays so: a client has deleted it since, or has given it a value that is gone too.</summary>
    Superseded,

    /// <summary>Its TTL has run out since, or that of all its fields.</summary>
    Expired,

    /// <summary>It is the stream of a change feed, which only the server writes.</summary>
    Feed,

    /// <summary>The target does not take this one key.</summary>
    Refused,
}

/// <summary>Counts the keys of each outcome, and keeps a few names for the report.</summary>
internal sealed class PutBackTally(PutBackOrder order, TextWriter output)
{
    private readonly long[] _counts = new long[Enum.GetValues<KeyOutcome>().Length];
    private readonly List<(KeyOutcome Outcome, string Text)> _examples = [];

    // The keys that come back although a client has written or deleted them after the deletion.
    private readonly List<string> _changedExamples = [];
    private long _changed;
    private LaterChanges? _later;

    // The number of all keys; 0 while the state is being built.
    private long _expected;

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

    /// <param name="later">Its keys have their names and databases at the target.</param>
    public void Begin(long expected, LaterChanges? later) => (_expected, _later) = (expected, later);

    /// <summary>A client's later deletion is a newer write too, so only <c>--replace</c> undoes it.</summary>
    /// <returns>Null: the key keeps its own TTL.</returns>
    public Lifetime? LifetimeOf(int database, ReadOnlySpan<byte> key) => order.Replaces ? null : _later?.Of(database, key)?.Lifetime;

    /// <param name="reason">The target's error.</param>
    public void Add(KeyOutcome outcome, int database, ReadOnlySpan<byte> key, string? reason = null)
    {
        Total++;
        if (++_counts[(int)outcome] <= TransferLimits.PutBackShownKeysMax)
        {
            _examples.Add((outcome, reason is null ? Describe(database, key) : $"{Describe(database, key)} ({PrintableText.Of(reason)})"));
        }

        var comesBack = outcome == KeyOutcome.Written || (outcome == KeyOutcome.Existing && order.Replaces);
        var isChanged = comesBack && _later?.Of(database, key) is { } later && (later.HasOtherWrite || order.Replaces);
        if (isChanged && ++_changed <= TransferLimits.PutBackShownKeysMax)
        {
            _changedExamples.Add(Describe(database, key));
        }

        if (order.ListsKeys)
        {
            using var name = new RespWriter();
            Monitors.Quote(name, key, bytesMax: int.MaxValue);
            output.WriteLine($"{(isChanged ? "changed" : WordFor(outcome))}\t{database}\t\"{Encoding.Latin1.GetString(name.Written)}\"");
        }
    }

    /// <summary>A key that was counted as written is deleted again.</summary>
    public void TakeBack(int database, ReadOnlySpan<byte> key)
    {
        Total--;
        _counts[(int)KeyOutcome.Written]--;
        if (_later?.Of(database, key) is { HasOtherWrite: true })
        {
            _changed--;
            _ = _changedExamples.Remove(Describe(database, key));
        }

        Add(KeyOutcome.Superseded, database, key);
    }

    /// <summary>Any thread. The target may already have keys whose replies are still on their way.</summary>
    public void ReportInterruption() => output.WriteLine(order.IsDryRun || _expected == 0
        ? "INTERRUPTED: nothing was put back"
        : string.Create(CultureInfo.InvariantCulture, $"INTERRUPTED: at least {this[KeyOutcome.Written]:n0} of {Keys(_expected)} were put back")
            + ". Run the same command again to finish");

    public void Report()
    {
        if (order.IsDryRun)
        {
            Name(KeyOutcome.Written, "missing now");
        }

        Name(KeyOutcome.Existing, order.Replaces ? "to be replaced" : "kept as they are now");
        Name(KeyOutcome.Superseded, $"deleted or overwritten by a client after {_later?.Deletion}, so only --replace puts them back");
        Name(KeyOutcome.Feed, "change feeds, which FEED CREATE makes again");
        Name(KeyOutcome.Refused, "refused");
        var effect = order.IsDryRun ? "would be put back" : "put back";
        Name($"WARNING: {Keys(_changed)} {effect}, although written or deleted by a client after {_later?.Deletion}", _changedExamples, _changed);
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
        if (this[KeyOutcome.Superseded] > 0)
        {
            parts.Add(Phrase(KeyOutcome.Superseded, "stays deleted", "stay deleted"));
        }

        if (this[KeyOutcome.Feed] > 0)
        {
            parts.Add(Phrase(KeyOutcome.Feed, "feed is left out", "feeds are left out"));
        }

        output.WriteLine($"{string.Join(", ", parts)}.");
    }

    private string Phrase(KeyOutcome outcome, string ofOne, string ofMany) =>
        string.Create(CultureInfo.InvariantCulture, $"{this[outcome]:n0} {(this[outcome] == 1 ? ofOne : ofMany)}");

    private string WordFor(KeyOutcome outcome) => outcome switch
    {
        KeyOutcome.Written => "back",
        KeyOutcome.Existing => order.Replaces ? "back" : "kept",
        KeyOutcome.Superseded => "deleted",
        KeyOutcome.Expired => "expired",
        KeyOutcome.Feed => "feed",
        _ => "refused",
    };

    private void Name(KeyOutcome outcome, string title) =>
        Name(title, [.. _examples.Where(example => example.Outcome == outcome).Select(static example => example.Text)], this[outcome]);

    private void Name(string title, List<string> names, long count)
    {
        if (count > 0)
        {
            var more = string.Create(CultureInfo.InvariantCulture, $" and {count - names.Count:n0} more{(order.ListsKeys ? "" : " (--list names all)")}");
            output.WriteLine($"{title}: {string.Join(", ", names)}{(count > names.Count ? more : "")}");
        }
    }
}
