using System.Text;
using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Shards.Records;

/// <summary>The steps of cluster level 3 that decide what becomes of a suspended shard. Each is one entry of the log, and only nodes give them.</summary>
internal static class SuspensionSteps
{
    /// <summary>The words for <see cref="NewCluster.SwitchedOff"/>.</summary>
    public const string SwitchedOff = "all slots of this shard, until the other shards have answered";

    public const string Hold = "SHARD.HOLD";
    public const string Return = "SHARD.RETURN";
    public const string Yield = "SHARD.YIELD";
    public const string Detach = "SHARD.DETACH";
    public const string NotSuspended = "this cluster is no restored shard that waits for the other shards";

    public static CommandSpec[] Table { get; } =
    [
        RecordSteps.Row(Hold, 2, "address", "Notes that the original of a restored shard runs. An empty address ends the hold.", PutOnHold, Since.SuspendedShards),
        RecordSteps.Row(Return, 3, "shard new-id", "Suspends a shard that the others have forgotten, and gives it a new id.", ComeBack, Since.SuspendedShards),
        RecordSteps.Row(Yield, 2, "slots", "Lets a restored shard give up slots that another restored one has.", GiveUp, Since.SuspendedShards),
        RecordSteps.Row(Detach, 1, "", "Makes a restored shard a cluster of its own. It serves all slots once its hidden keys are deleted.", GoAlone, Since.SuspendedShards),
    ];

    /// <summary>The commands that follow <see cref="NewCluster"/> in a restored shard's first write.</summary>
    /// <param name="forgotten">Shards that are not restored.</param>
    /// <param name="yielded">Slots that another restored shard has.</param>
    /// <param name="detaches">The shard becomes a cluster of its own.</param>
    /// <param name="heldBy">For people: where the original runs. Null: it is not known to run.</param>
    public static IEnumerable<byte[]> OfRestore(ulong[] forgotten, SlotSet yielded, bool detaches, string? heldBy)
    {
        if (forgotten.Length > 0)
        {
            yield return CommandArgs.Encode(ShardWords.Of("SHARD.LEARN"), RecordSteps.Encode(forgotten));
        }

        if (!yielded.IsEmpty)
        {
            yield return CommandArgs.Encode(ShardWords.Of(Yield), ShardWords.Of(yielded.ToString()));
        }

        if (detaches)
        {
            yield return CommandArgs.Encode([ShardWords.Of(Detach)]);
        }
        else if (heldBy is not null)
        {
            yield return CommandArgs.Encode(ShardWords.Of(Hold), ShardWords.Of(heldBy));
        }
    }

    private static string? PutOnHold(ref WriteContext cx, ShardMap map)
    {
        if (map.Own is not { IsSuspended: true })
        {
            return NotSuspended;
        }

        cx.State.Records.Change(cx.Db, map with { HeldBy = cx.Args[1].IsEmpty ? null : Encoding.UTF8.GetString(cx.Args[1]) }, SlotTable.In(cx.Db));
        return null;
    }

    /// <summary>The old id stays forgotten, so no late step of its moves counts anywhere.</summary>
    private static string? ComeBack(ref WriteContext cx, ShardMap map)
    {
        if (map is not { Own: { } own, HasOthers: true } || own.Id != ShardWords.NumberOf(cx.Args[1]))
        {
            return "this cluster is not that shard any more";
        }

        var records = cx.State.Records;
        map = map with { Own = own with { Id = ShardWords.NumberOf(cx.Args[2]) }, Original = map.Original ?? own, Forgotten = map.Forgotten.Add(own.Id), Intent = null };
        records.Change(cx.Db, map, SlotTable.In(cx.Db)!.WithSuspended(isSuspended: true));
        records.Moves?.Recover(cx.Db);
        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
        return null;
    }

    private static string? GiveUp(ref WriteContext cx, ShardMap map)
    {
        if (SlotTable.In(cx.Db) is not { IsSuspended: true } table)
        {
            return NotSuspended;
        }

        var slots = SlotSet.Parse(Encoding.ASCII.GetString(cx.Args[1])).Intersect(table.SlotsIn(SlotState.Served));
        cx.State.Records.Change(cx.Db, map, table.With(slots, SlotState.Foreign));
        cx.State.Records.Moves?.Trim(cx.Db, slots);
        return null;
    }

    /// <summary>Hidden keys are parts of other shards' data, so their slots wait. The leader repeats the step when they are deleted.</summary>
    private static string? GoAlone(ref WriteContext cx, ShardMap map)
    {
        var (records, table) = (cx.State.Records, SlotTable.In(cx.Db));
        if (table is null || !(table.IsSuspended || map.IsDetaching))
        {
            return NotSuspended;
        }

        var hidden = (records.Moves?.Hidden ?? SlotSet.Empty).Except(table.SlotsIn(SlotState.Served));
        var alone = map.Alone() with { Replaced = map.Own is { } own ? map.Replaced.Add(own.Id) : map.Replaced, IsDetaching = !hidden.IsEmpty };
        records.Change(cx.Db, alone, table.WithoutSlots().With(table.Rule.Slots.Except(hidden), SlotState.Served));
        records.Moves?.Trim(cx.Db, hidden);
        return null;
    }
}
