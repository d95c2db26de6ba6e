using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Storage;
using KvNode.Transfer.Sync;

namespace KvNode.Server.Tools;

/// <summary><c>kvnode restore --into</c>: puts the keys with some prefixes from an earlier state into a running cluster.</summary>
/// <remarks>It keeps no checkpoint, because a second run finds the keys of the first one, and leaves them.</remarks>
internal sealed class PutBackRun(PutBackOrder order, TextWriter output)
{
    private readonly SyncRules _rules = SyncOptions.Of(order.Rules, source: null, order.Target).Rules;
    private readonly PutBackTally _tally = new(order, output);
    private readonly KeyFilter _chosen = new();

    // No prefix here begins with another one, so no key is walked twice.
    private readonly byte[][] _prefixes =
    [
        .. order.Rules.Only.Distinct(StringComparer.Ordinal)
            .Where(prefix => !order.Rules.Only.Any(other => other.Length < prefix.Length && prefix.StartsWith(other, StringComparison.Ordinal)))
            .Select(Encoding.UTF8.GetBytes),
    ];

    /// <summary>Returns only if each key is back as it should be, exists or has expired. It writes nothing before the whole state is built.</summary>
    /// <exception cref="FileNotFoundException">The state has no key with one of the prefixes.</exception>
    /// <exception cref="IOException">The target has failed, or has refused a key.</exception>
    /// <exception cref="UnauthorizedAccessException">The target's user lacks a right.</exception>
    /// <exception cref="StaleKeysException">The keys are back, but the operator must check some.</exception>
    public static int Run(RestoreOptions options, PutBackOrder order, TextWriter output)
    {
        using var past = new PastState(options, order, output);
        new PutBackRun(order, output).Run(past);
        return ExitCodes.Ok;
    }

    private void Run(PastState past)
    {
        using var target = new PutBackTarget(order.Target);
        target.Probe();
        var startMs = target.NowMs;
        past.Build(_tally.ReportInterruption);
        var (total, databases, unmatched) = Survey(past);

        // A time that is far too early has no key at all, and the warning then names the right one.
        var live = past.ReadLaterWrites(_rules.Keys.Has, _chosen.MayContain, databases, startMs);
        RequireKeys(total, unmatched);

        // The live table grows as the corrections read on, and they compare it with this one.
        var later = live is null ? null : live with { Keys = live.Keys.Where(pair => !IsCopy(pair.Key)).ToDictionary() };
        _tally.Begin(total, later);
        var note = past.BeginProgress(order.IsDryRun ? "looking for the keys" : "putting the keys back", total);
        var corrections = later is not null && order is { IsDryRun: false, Replaces: false } ? new LateCorrections(past, later, target, _tally) : null;
        try
        {
            using var writer = new PutBackWriter(order, _rules, target, _tally) { Mark = corrections is null ? null : past.Mark };
            Walk(past, (store, view, key) =>
            {
                if (_rules.Keys.Has(key))
                {
                    writer.Add(store, view, key);
                    note(_tally.Total);
                }
            });
            writer.Flush();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException && !order.IsDryRun)
        {
            output.WriteLine($"NOT COMPLETE: {PutBackTally.Keys(total - _tally.Total + _tally[KeyOutcome.Refused])} of {total} may still be missing. "
                + "Remove the cause, and run the same command again");
            throw;
        }

        string? problem = null;
        if (corrections is not null)
        {
            output.WriteLine("the keys are back; looking for deletions and TTLs that clients have sent meanwhile");
            problem = corrections.Run(live!);
            if (problem is null && (_tally.NeedsRepair || live!.LacksNewKeys))
            {
                problem = "some need a check or a repair, as the warnings above say. See 'Repair partial and changed keys' in docs/recovery.md";
            }
        }

        Invariant.Check(_tally.Total == total, "each key has one outcome");
        _tally.Report();
        if (_tally[KeyOutcome.Refused] > 0)
        {
            throw new IOException($"not complete: {order.Target} has refused {PutBackTally.Keys(_tally[KeyOutcome.Refused])}");
        }

        if (problem is not null)
        {
            throw new StaleKeysException($"the keys are back, but {problem}");
        }
    }

    private static bool LooksLikePattern(string prefix) => prefix.AsSpan().ContainsAny("*?[");

    /// <summary>A mistyped prefix beside a right one must not pass in silence, and neither must an exception that was meant as a pattern.</summary>
    private static void RequireKeys(long total, string? unmatched)
    {
        if (unmatched is not null)
        {
            var hint = LooksLikePattern(unmatched) ? "This is a prefix and no pattern: only a * at its end has a meaning"
                : "Check the prefix, and choose a time just before the deletion, which 'kvnode log' shows";
            throw new FileNotFoundException($"no key began with '{PrintableText.Of(unmatched)}' at that time, so nothing was put back. {hint}");
        }

        if (total == 0)
        {
            throw new FileNotFoundException("--except leaves out all keys of --only, so nothing was put back");
        }
    }

    /// <summary>A key that gets another name or database is a copy, which is meant to have the old value.</summary>
    /// <param name="source">Its name has one character for each byte.</param>
    private bool IsCopy((int Database, string Key) source)
    {
        var key = Encoding.Latin1.GetBytes(source.Key);
        return _rules.Databases.GetValueOrDefault(source.Database, source.Database) != source.Database || !_rules.Keys.NameOf(key).SequenceEqual(key);
    }

    /// <returns>The number of chosen keys, their databases, and the first prefix that no key has.</returns>
    private (long Total, HashSet<int> Databases, string? Unmatched) Survey(PastState past)
    {
        var unmatched = order.Rules.Only.Concat(order.Rules.Except.Where(LooksLikePattern)).Select(static text => (Text: text, Bytes: Encoding.UTF8.GetBytes(text))).ToList();
        var total = 0L;
        HashSet<int> databases = [];
        Walk(past, (store, view, key) =>
        {
            if (_rules.Keys.Has(key))
            {
                total++;
                _chosen.Add(view.Database, key);
                _ = databases.Add(view.Database);
            }

            _ = unmatched.RemoveAll(prefix => key.AsSpan().StartsWith(prefix.Bytes));
        });
        return (total, databases, unmatched.FirstOrDefault().Text);
    }

    /// <summary>Goes over the keys with the prefixes as they were then, also those that have expired since.</summary>
    private void Walk(PastState past, Action<Store, StoreReadView, byte[]> take) => past.Visit((store, slots) =>
    {
        List<int> databases;
        using (var view = store.OpenView())
        {
            databases = view.ListDatabases();
        }

        var rule = SpreadRule.Of(store);
        foreach (var (database, prefix) in databases.SelectMany(_ => _prefixes, static (database, prefix) => (database, prefix)))
        {
            // The cursor keeps the state's time, while the writer moves that of the view.
            using var view = store.OpenView();
            view.Database = database;
            var end = KeyRange.EndOf(prefix);
            using var keys = view.Scan(new KeyRange { Start = prefix, End = end, HasEnd = end is not null });
            while (keys.MoveNext())
            {
                // During a move two shards store the keys of a slot.
                if (slots.ContainsKey(rule, database, keys.Key))
                {
                    take(store, view, keys.Key.ToArray());
                }
            }
        }
    });
}
