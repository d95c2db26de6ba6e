using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types.TimeSeries;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Decides whether a cluster can take a <see cref="SpreadRule"/> without hiding a key, or leaving one out of a query.</summary>
/// <remarks>A cluster without shards has all keys, so its setting can change freely, and the first MEET checks it. Afterwards a key's slot must not change.
/// So the rule only gains prefixes that have no key. The anchor shard would have such a key, so its log decides, and the others learn the rule from its
/// record. Until they have, they take the new prefix for anchored and refuse it, so no two shards serve one key.</remarks>
internal static class SpreadChange
{
    private const int ShownBytesMax = 64;

    /// <summary>For CONFIG SET. The apply thread's.</summary>
    /// <returns>Null: the rule can be set.</returns>
    public static string? RefusalOf(in WriteContext cx, SpreadRule rule)
    {
        var view = cx.Db;
        if (SlotTable.In(view) is not { } table || table.Rule.Equals(rule))
        {
            return null;
        }

        if (cx.State.OtherShards?.OwnShard is null)
        {
            return "this cluster has left its shards; CLUSTER ADDSLOTSRANGE 0 16383 makes it standalone";
        }

        if (!table.Rule.HasAnchor || !rule.HasAnchor)
        {
            return "it cannot change from or to * after the first CLUSTER MEET; drain all shards but one first";
        }

        if (table.Rule.PrefixesBeyond(rule).FirstOrDefault() is { } lost)
        {
            return $"shards cannot take the prefix {Show(lost)}* back; list it too, or drain all shards but one first";
        }

        if (!table.Serves(ClusterSlots.Anchor) || cx.ScriptBudget is not null)
        {
            return "only the anchor shard adds a prefix, and not in a transaction; send the command to a balancer port";
        }

        using var paused = view.Meter.Pause();
        return FindAnchoredPrefix(view, table.Rule, rule) is { } used
            ? $"the prefix {Show(used)}* has keys, which other shards would not find; choose an unused prefix, or drain all shards but one first"
            : FindObstacle(view, cx.State, rule);
    }

    /// <summary>Finds an index or a series that queries would see only in part.</summary>
    /// <returns>A sentence about "it", the cluster; null: there is none.</returns>
    public static string? FindObstacle(KeyspaceView view, ClusterState state, SpreadRule rule)
    {
        using var first = new SelectedDatabase(view, 0);
        if (state.Features.Select(feature => feature.ObjectToSpread(view, rule)).FirstOrDefault(static reason => reason is not null) is { } objection)
        {
            return objection;
        }

        // A series that is spread already can have labels from ts-compaction-policy or RESTORE. Queries skip it under both rules.
        return LabelIndex.AllKeys(view).FirstOrDefault(key => rule.IsSpread(0, key) && LabelFilter.MayFind(view, key)) is { } series
            ? $"its time series {Show(series)} has labels and is spread: rename it, or remove them with TS.ALTER"
            : null;
    }

    /// <returns>A prefix of the later rule with a key that the earlier one anchors; null: there is none.</returns>
    public static byte[]? FindAnchoredPrefix(KeyspaceView view, SpreadRule earlier, SpreadRule later)
    {
        using var first = new SelectedDatabase(view, 0);
        return later.PrefixesBeyond(earlier).FirstOrDefault(prefix => HasAnchoredKey(view, earlier, prefix));
    }

    private static bool HasAnchoredKey(KeyspaceView view, SpreadRule rule, byte[] prefix)
    {
        for (var start = prefix; start is not null;)
        {
            using var keys = view.Scan(new KeyRange { Start = start });
            if (!keys.MoveNext() || !keys.Key.StartsWith(prefix))
            {
                return false;
            }

            if (rule.PrefixThatSpreads(0, keys.Key) is not { } spread)
            {
                return true;
            }

            start = KeyRange.EndOf(spread);
        }

        return false;
    }

    private static string Show(byte[] name) => Encoding.UTF8.GetString(name.AsSpan(0, Math.Min(name.Length, ShownBytesMax))).ReplaceLineEndings(" ");
}
