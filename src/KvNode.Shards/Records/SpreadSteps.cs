using System.Text;
using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>Gives all shards one <see cref="SpreadRule"/>. <see cref="SpreadChange"/> says how it may change.</summary>
/// <remarks>ON THE WIRE: <c>SPREAD</c> returns the called cluster's <c>spread-keys</c>.</remarks>
internal static class SpreadSteps
{
    private const string Ask = "SPREAD";

    public static ShardCommand Row { get; } = new(Ask, 1, static request => Task.FromResult(CommandArgs.Encode([Encoding.Latin1.GetBytes(request.Host.State.SpreadKeys.Text)])))
    {
        Caller = ShardCaller.AnyNode,
    };

    /// <summary>The table of a cluster that admits another one for the first time, and so becomes the anchor shard. The apply thread's.</summary>
    /// <returns>Null: it has none yet, and all keys are spread.</returns>
    public static SlotTable? OfFirstShard(in WriteContext cx)
    {
        var (table, rule) = (SlotTable.In(cx.Db), cx.State.SpreadKeys);

        // The last survivor of a lost anchor shard has the rule already. Only ADDSLOTS may give it that slot, because it also raises the revisions.
        return rule.HasAnchor && table is not { Rule.HasAnchor: true } ? (table ?? SlotTable.AllServed).WithRule(rule).With(SlotSet.Anchor, SlotState.Served) : table;
    }

    /// <summary>Stores a map, and the table with each prefix that a record has. Prefixes are never taken back, so all shards end with the same. The apply thread's.</summary>
    public static void Adopt(ref WriteContext cx, ShardMap map, SlotTable? table)
    {
        var (view, records) = (cx.Db, cx.State.Records);
        var rules = map.Others.Values.Select(static record => record.Rule).Append(table?.Rule ?? SpreadRule.Everything).Where(static rule => rule.HasAnchor).ToArray();
        if (table is null || rules.Length == 0)
        {
            records.Change(view, map, table);
            return;
        }

        // Only an anchor shard that was restored to an earlier time can have keys of a new prefix. They were deleted before the prefix was added.
        var rule = rules.Aggregate(static (all, next) => all.Union(next));
        var hasStaleKeys = table.Rule.HasAnchor && SpreadChange.FindAnchoredPrefix(view, table.Rule, rule) is not null;
        records.Change(view, map, table.WithRule(rule));
        if (hasStaleKeys)
        {
            records.Moves?.Trim(view, table.SlotsIn(SlotState.Foreign).Except(SlotSet.Anchor));
        }

        if (!cx.State.SpreadKeys.Equals(rule))
        {
            var settings = ClusterSettings.In(view) with { SpreadKeys = rule.Prefixes };
            settings.Save(view);
            cx.State.TakeSettings(settings, view, cx.Channels, cx.Stats);
        }
    }

    /// <summary>A new shard takes the other's settings. Its operator may have set the prefixes at the wrong one of the two, and could not set them later.</summary>
    /// <returns>An obstacle, as those of <see cref="Obstacles"/>.</returns>
    public static async Task<string?> ObjectToJoinAsync(IFeatureHost host, ShardConnection other, CancellationToken cancellation)
    {
        var own = host.State.SpreadKeys;
        if (!own.HasAnchor || SlotTable.Of(host.Store) is not null)
        {
            return null;
        }

        var text = string.Concat((await other.RequireAsync([ShardWords.Of(Ask)], cancellation)).Texts());
        return SpreadRule.Parse(text) is { HasAnchor: true } rule && !own.PrefixesBeyond(rule).Any() ? null
            : $"it has spread-keys '{ByteText.Decode(own.Text)}', and the other cluster '{ByteText.Decode(text)}': set the prefixes there, or * here";
    }
}
