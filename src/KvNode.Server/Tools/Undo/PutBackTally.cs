using System.Globalization;
using System.Text;
using KvNode.Commands.Clients;
using KvNode.Protocol.Resp;
using KvNode.Server.Options;

namespace KvNode.Server.Tools;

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

/// <summary>The result for a key that has missed a client's deletion or TTL while the tool ran.</summary>
internal enum Correction
{
    Deleted,

    /// <summary>The key has got the client's TTL.</summary>
    Retimed,

    /// <summary>The operator must decide.</summary>
    Open,
}

/// <summary>Counts the keys of each outcome, and keeps a few names for the report.</summary>
internal sealed class PutBackTally(PutBackOrder order, TextWriter output)
{
    private readonly Dictionary<KeyOutcome, Group> _outcomes = GroupsOf<KeyOutcome>();
    private readonly Dictionary<Correction, Group> _corrections = GroupsOf<Correction>();

    // The keys that come back although they have missed a write after the deletion.
    private readonly Dictionary<LostWrite, Group> _lostWrites = GroupsOf<LostWrite>();

    // The keys that stay, but lack their old content.
    private readonly Group _partial = new();

    // The other keys that stay. A client may have begun one of them again after the tool had read the log.
    private readonly KeyFilter _kept = new();
    private LaterChanges? _later;

    // The number of all keys; 0 while the state is being built.
    private long _expected;

    public long Total { get; private set; }

    /// <summary>A key may differ from what it would be without the accident.</summary>
    public bool NeedsRepair => _partial.Count > 0 || _lostWrites.Values.Any(static group => group.Count > 0);

    public long this[KeyOutcome outcome] => _outcomes[outcome].Count;

    /// <summary>A key for people, with its database unless that is 0.</summary>
    public static string Describe(int database, ReadOnlySpan<byte> key)
    {
        var shown = key[..Math.Min(key.Length, Limits.PutBackShownKeyBytesMax)];
        var text = PrintableText.Of(ByteText.Decode(Encoding.Latin1.GetString(shown)));
        return $"'{text}{(shown.Length < key.Length ? "..." : "")}'{(database == 0 ? "" : $" in database {database}")}";
    }

    public static string Keys(long count) => string.Create(CultureInfo.InvariantCulture, $"{count:n0} {(count == 1 ? "key" : "keys")}");

    /// <param name="later">It has only the keys that keep their names and databases.</param>
    public void Begin(long expected, LaterChanges? later) => (_expected, _later) = (expected, later);

    /// <summary>A client's later deletion is a newer write too, so only <c>--replace</c> undoes it.</summary>
    /// <returns>Null: the key keeps its own TTL.</returns>
    public Lifetime? LifetimeOf(int database, ReadOnlySpan<byte> key) => order.Replaces ? null : _later?.Of(database, key)?.Lifetime;

    /// <summary>The archive tells that only of the cluster that has written it. Another one, such as for staging, still lacks the key.</summary>
    public bool IsBackIn(ulong cluster, int database, ReadOnlySpan<byte> key) =>
        !order.Replaces && _later?.Of(database, key) is { IsBack: true } && _later.Clusters.Contains(cluster);

    /// <param name="reason">The target's error.</param>
    public void Add(KeyOutcome outcome, int database, ReadOnlySpan<byte> key, string? reason = null)
    {
        Total++;
        _outcomes[outcome].Add(database, key, reason);
        var comesBack = outcome == KeyOutcome.Written || (outcome == KeyOutcome.Existing && order.Replaces);
        if (comesBack && LostWriteOf(database, key) is var lost and not LostWrite.None)
        {
            AddLostWrite(lost, database, key);
        }
        else if (outcome == KeyOutcome.Existing && !order.Replaces && _later?.Of(database, key) is { IsBegunAgain: true })
        {
            AddPartial(database, key);
        }
        else
        {
            if (outcome == KeyOutcome.Existing && !order.IsDryRun)
            {
                _kept.Add(database, key);
            }

            List(WordFor(outcome), database, key);
        }
    }

    /// <summary>Names the keys that have stayed, and that a client has begun again while the tool ran.</summary>
    /// <param name="now">The writes up to the end of the tool's own.</param>
    public void AddLatePartials(LaterChanges now)
    {
        foreach (var ((database, name), _) in now.Keys.Where(static pair => pair.Value.IsBegunAgain))
        {
            var key = Encoding.Latin1.GetBytes(name);
            if (_kept.MayContain(database, key) && _later?.Of(database, key) is not { IsBegunAgain: true } && now.Of(database, key) is { IsBegunAgain: true })
            {
                AddPartial(database, key);
            }
        }
    }

    /// <summary>A key has come back without this write.</summary>
    public void AddLostWrite(LostWrite lost, int database, ReadOnlySpan<byte> key)
    {
        _lostWrites[lost].Add(database, key);
        List(lost == LostWrite.Command ? "changed" : "sought", database, key);
    }

    /// <summary>The key has its outcome already.</summary>
    public void AddCorrection(Correction correction, int database, ReadOnlySpan<byte> key, string? reason = null)
    {
        _corrections[correction].Add(database, key, reason);
        List(correction switch { Correction.Deleted => "removed", Correction.Retimed => "retimed", _ => "check" }, database, key);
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
            Name(_outcomes[KeyOutcome.Written], "missing now");
        }

        Name(_outcomes[KeyOutcome.Existing], order.Replaces ? "to be replaced" : "kept as they are now");
        Name(_outcomes[KeyOutcome.Superseded], $"deleted or overwritten by a client after {_later?.Deletion}, so only --replace puts them back");
        Name(_outcomes[KeyOutcome.Feed], "change feeds, which FEED CREATE makes again");
        Name(_outcomes[KeyOutcome.Refused], "refused");
        Name(_corrections[Correction.Deleted], "removed again, because a client had deleted them just before their return");
        Name(_corrections[Correction.Retimed], "given the TTL that a client had sent just before their return");
        var effect = order.IsDryRun ? "would be put back" : "put back";
        var (changed, sought) = (_lostWrites[LostWrite.Command], _lostWrites[LostWrite.SkippedByScript]);
        Name(changed, $"WARNING: {Keys(changed.Count)} {effect}, although written by a client after {_later?.Deletion}; such a write is not repeated");
        Name(sought, $"WARNING: {Keys(sought.Count)} {effect}, although sought after {_later?.Deletion} by a script that may then have skipped a DEL, as in a logout");
        Name(_partial, $"WARNING: {Keys(_partial.Count)} kept without the old content, because a write such as HSET or INCR came first after {_later?.Deletion}. "
            + "--rename puts the old values beside the new ones, so that you can merge them. Do that only once, because a later run still names the merged keys");
        Name(_corrections[Correction.Open], "CHECK these keys, and delete those that must not be there");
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

        var summary = $"{string.Join(", ", parts)}.";
        if (_corrections[Correction.Deleted].Count is > 0 and var removed)
        {
            summary += $" Then {Keys(removed)} {(removed == 1 ? "was" : "were")} removed again.";
        }

        output.WriteLine(summary);
    }

    private static Dictionary<T, Group> GroupsOf<T>()
        where T : struct, Enum => Enum.GetValues<T>().ToDictionary(static kind => kind, static _ => new Group());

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

    /// <summary><c>--replace</c> also undoes the deletions and TTLs.</summary>
    private LostWrite LostWriteOf(int database, ReadOnlySpan<byte> key) => _later?.Of(database, key) switch
    {
        null => LostWrite.None,
        { Lifetime: not null } when order.Replaces => LostWrite.Command,
        { Lost: var lost } => lost,
    };

    private void AddPartial(int database, ReadOnlySpan<byte> key)
    {
        _partial.Add(database, key);
        List("partial", database, key);
    }

    private void List(string word, int database, ReadOnlySpan<byte> key)
    {
        if (order.ListsKeys)
        {
            using var name = new RespWriter();
            Monitors.Quote(name, key, bytesMax: int.MaxValue);
            output.WriteLine($"{word}\t{database}\t\"{Encoding.Latin1.GetString(name.Written)}\"");
        }
    }

    private void Name(Group group, string title)
    {
        if (group.Count > 0)
        {
            var more = string.Create(CultureInfo.InvariantCulture, $" and {group.Count - group.Names.Count:n0} more{(order.ListsKeys ? "" : " (--list names all)")}");
            output.WriteLine($"{title}: {string.Join(", ", group.Names)}{(group.Count > group.Names.Count ? more : "")}");
        }
    }

    /// <summary>The number of some keys, and the first names.</summary>
    private sealed class Group
    {
        public long Count { get; private set; }

        public List<string> Names { get; } = [];

        public void Add(int database, ReadOnlySpan<byte> key, string? reason = null)
        {
            if (++Count <= Limits.PutBackShownKeysMax)
            {
                Names.Add(reason is null ? Describe(database, key) : $"{Describe(database, key)} ({PrintableText.Of(reason)})");
            }
        }
    }
}
