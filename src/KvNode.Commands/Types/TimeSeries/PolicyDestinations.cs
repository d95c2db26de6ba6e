using System.Globalization;
using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Users;
using KvNode.Storage;

namespace KvNode.Commands.Types.TimeSeries;

/// <summary>Gives a new series the rules of <c>ts-compaction-policy</c>, and creates their destinations. The series is the first key of the running command.</summary>
/// <remarks>The client has not named these keys, so nothing has checked them yet. <see cref="Admits"/> does that before the command writes anything.
/// Replicas get each destination and rule as a command of its own, so their settings do not matter.</remarks>
internal static class PolicyDestinations
{
    /// <param name="labels">Of the new series.</param>
    /// <returns>False after the error has been written.</returns>
    public static bool Admits(scoped in WriteContext cx, CompactionPolicy policy, scoped ReadOnlySpan<byte> labels)
    {
        foreach (var rule in policy.Rules)
        {
            var key = KeyOf(cx.Args[1], rule);
            cx.Db.Meter.Visit(key.Length + labels.Length);
            if (key.Length > CommandLimits.KeyBytesMax)
            {
                return cx.Reply.RefuseOverLimit("ERR TSDB: the key is too long for the names of the keys that ts-compaction-policy creates"u8);
            }

            if (LabelsOf(labels, rule) is null)
            {
                return cx.Reply.Refuse("ERR TSDB: the labels leave no room for the two that ts-compaction-policy adds"u8);
            }

            if (!CommandUser.MayRunOn(cx, key))
            {
                ReadableKeys.DenyKey(cx, key, "NOPERM No permissions to access a key that ts-compaction-policy creates"u8);
                return false;
            }

            if (SlotTable.In(cx.Db)?.Rule is { } spread && spread.SlotOf(cx.Db.Database, key) != spread.SlotOf(cx.Db.Database, cx.Args[1]))
            {
                return cx.Reply.Refuse("CROSSSLOT The keys that ts-compaction-policy creates don't hash to the slot of the series: give its key a hash tag"u8);
            }
        }

        return true;
    }

    /// <summary>As in Redis, a rule is left out if a key has the name of its destination.</summary>
    /// <param name="labels">Of the new series.</param>
    /// <returns>The links for <see cref="Attach"/>.</returns>
    public static SeriesLinks Create(scoped in WriteContext cx, ModuleSettings defaults, scoped ReadOnlySpan<byte> labels)
    {
        var db = cx.Db;
        var links = new SeriesLinks();
        foreach (var rule in defaults.CompactionPolicy.Rules)
        {
            var key = KeyOf(cx.Args[1], rule);
            if (db.Exists(key) || (cx.State.HasFeeds && db.IsFeed(key)))
            {
                cx.State.PolicyRuleSkipped?.Invoke(key);
                continue;
            }

            var destination = db.Series(key);
            SeriesSettings.OfDestination(defaults, rule.Retention, LabelsOf(labels, rule)!).Apply(ref destination);
            var buckets = new Bucketing(Bucketing.Parse(Encoding.ASCII.GetBytes(rule.AggregatorName)), rule.Duration, rule.Alignment);
            links.Rules.Add((key, new RuleState { Buckets = buckets }));
            SeriesWriteCommands.Link(db, key, new SeriesLinks { Source = cx.Args[1].ToArray() });
        }

        return links;
    }

    /// <summary>Names the records that <see cref="Create"/> reads.</summary>
    public static void Warm(KeyspaceView view, ReadOnlySpan<byte> source, ReadOnlySpan<byte> labels)
    {
        foreach (var rule in ClusterSettings.In(view).Modules.CompactionPolicy.Rules)
        {
            var key = KeyOf(source, rule);
            _ = view.WarmHead(key);
            LabelIndex.Warm(view, key, LabelsOf(labels, rule));
        }
    }

    /// <summary>Gives the series its rules. The caller creates it after its destinations, because a key gets its event again if another key is written in between.</summary>
    public static void Attach(WriteView db, ReadOnlySpan<byte> key, SeriesLinks links)
    {
        foreach (var (destination, state) in links.Rules)
        {
            SeriesWords.WriteRule(db.Series(key).Changes, key, destination, state.Buckets);
        }

        if (links.Rules.Count > 0)
        {
            SeriesWriteCommands.Link(db, key, links);
        }
    }

    /// <remarks><code>source "_" AGGREGATOR "_" duration ["_" alignment]</code></remarks>
    private static byte[] KeyOf(ReadOnlySpan<byte> source, PolicyRule rule)
    {
        var alignment = rule.Alignment == 0 ? "" : $"_{TextOf(rule.Alignment)}";
        return [.. source, .. Encoding.ASCII.GetBytes($"_{rule.AggregatorName.ToUpperInvariant()}_{TextOf(rule.Duration)}{alignment}")];
    }

    /// <returns>Null: they would be too long.</returns>
    private static byte[]? LabelsOf(ReadOnlySpan<byte> ofSource, PolicyRule rule)
    {
        List<byte> labels = [.. ofSource];
        string[] words = ["aggregation", rule.AggregatorName.ToUpperInvariant(), "time_bucket", TextOf(rule.Duration)];
        return Array.TrueForAll(words, word => SeriesLabels.TryAdd(labels, Encoding.ASCII.GetBytes(word))) ? [.. labels] : null;
    }

    private static string TextOf(long number) => number.ToString(CultureInfo.InvariantCulture);
}
