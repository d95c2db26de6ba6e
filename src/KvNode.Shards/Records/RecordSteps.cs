using System.Text;
using KvNode.Commands;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Records;

/// <summary>The steps that change the <see cref="ShardMap"/>: each is one entry of the log. Only nodes give them.</summary>
internal static class RecordSteps
{
    private const string NoShard = "this cluster is no shard any more";
    private const string Aborted = "the leader has changed, and nothing was changed; try again";

    /// <returns>Null, or the reason for a refusal.</returns>
    public delegate string? Step(ref WriteContext cx, ShardMap map);

    public static CommandSpec[] Table { get; } =
    [
        Row("SHARD.OWN", 3, "draft token", "Brings the own record up to date, and names the process that passes on PUBLISH.", Own),
        Row("SHARD.LEARN", -2, "forgotten [record [record ...]]", "Takes the newer records of other shards, and forgets shards.", Learn),
        Row("SHARD.SILENT", 3, "shard silent", "Marks another shard as failed, or takes the mark away.", MarkSilent),
        Row("SHARD.INTEND", 3, "token slots", "Begins a MEET or an ADDSLOTS.", Intend),
        Row("SHARD.ABORT", 2, "token", "Ends it without a change.", Abort),
        Row("SHARD.ADMIT", 3, "draft record", "Adds a shard that meets this one.", Admit),
        Row("SHARD.JOIN", -5, "draft shared forgotten record [record ...]", "Ends a MEET: gives up all slots, and takes users, functions, scripts and settings.", Join),
        Row("SHARD.ADD", 3, "token digest", "Ends an ADDSLOTS: serves its slots.", Add),
        Row("SHARD.LEAVE", 3, "shard reason", "Forgets all other shards, and serves no slot.", Leave),
        Row("SHARD.LIFE", 2, "life", "Raises the life of a restored shard above the one that others know.", RaiseLife),
        Row("SHARD.RESUME", 5, "digest kept given-up unowned", "Lets a restored shard serve the slots that no other one has.", Resume),
    ];

    public static byte[] Encode(IEnumerable<ulong> shards) => ShardWords.Of(string.Join(' ', shards));

    public static ulong[] Decode(ReadOnlySpan<byte> shards) =>
        Array.ConvertAll(TextOf(shards).Split(' ', StringSplitOptions.RemoveEmptyEntries), static shard => ShardWords.NumberOf(ShardWords.Of(shard)));

    public static WriteCommand Row(string name, int arity, string syntax, string summary, Step step, int level = Since.Shards) =>
        new(name, arity, KeySpec.None, CommandFlags.AnyKey | CommandFlags.NoScript, "cluster", summary, (ref WriteContext cx) =>
        {
            if (cx.State.Records.Run(step, ref cx) is { } refusal)
            {
                cx.Reply.Error(ShardWords.Of($"ERR {refusal}"));
            }
            else
            {
                cx.Reply.Ok();
            }
        })
        {
            Syntax = syntax,
            HiddenFlags = CommandFlags.Write,
            Level = level,
            Cost = new() { AppliesSlowly = true },
            IsSecret = static (_, at) => at > 0,
        };

    private static string? Own(ref WriteContext cx, ShardMap map)
    {
        cx.State.Records.ChooseRelay(ShardWords.NumberOf(cx.Args[2]), cx.Channels);
        var draft = RecordAt(ref cx, 1);
        if (cx.Level >= Since.SuspendedShards && map is { Own: { IsSuspended: true } own, Original: null } && own.Cluster != draft.Cluster)
        {
            map = map with { Original = own };
        }

        cx.State.Records.Change(cx.Db, map, SlotTable.In(cx.Db), draft);
        return null;
    }

    private static string? Learn(ref WriteContext cx, ShardMap map)
    {
        if (map.Own is not { } own)
        {
            return NoShard;
        }

        if (Decode(cx.Args[1]).Contains(own.Id))
        {
            GiveUpAll(ref cx, map.Alone());
            return null;
        }

        SpreadSteps.Adopt(ref cx, Merge(ref cx, map, at: 1), SlotTable.In(cx.Db));
        return null;
    }

    private static string? MarkSilent(ref WriteContext cx, ShardMap map)
    {
        var shard = ShardWords.NumberOf(cx.Args[1]);
        var silent = ShardWords.NumberOf(cx.Args[2]) != 0 && map.Find(shard) is not null ? map.Silent.Add(shard) : map.Silent.Remove(shard);
        cx.State.Records.Change(cx.Db, map with { Silent = silent }, SlotTable.In(cx.Db));
        return null;
    }

    private static string? Intend(ref WriteContext cx, ShardMap map)
    {
        var intent = new Intent(ShardWords.NumberOf(cx.Args[1]), SlotSet.Parse(TextOf(cx.Args[2])));
        var refusal = map.Intent is not null ? "another CLUSTER MEET or ADDSLOTS is running in this cluster; try again"
            : intent.IsMeeting ? WhyNotJoin(ref cx, map) : WhyNotAdd(ref cx, intent.Slots);
        if (refusal is null)
        {
            cx.State.Records.Change(cx.Db, map with { Intent = intent }, SlotTable.In(cx.Db));
        }

        return refusal;
    }

    /// <summary>The other shard may have admitted the id of a MEET. It forgets that id when this cluster denies it.</summary>
    private static string? Abort(ref WriteContext cx, ShardMap map)
    {
        if (map.Intent?.Token == ShardWords.NumberOf(cx.Args[1]))
        {
            cx.State.Records.Change(cx.Db, map with { Intent = null }, SlotTable.In(cx.Db));
        }

        return null;
    }

    /// <summary>Of two clusters that meet each other, at least one is refused here. Otherwise both would give up their slots.</summary>
    private static string? Admit(ref WriteContext cx, ShardMap map)
    {
        var (draft, record) = (RecordAt(ref cx, 1), RecordAt(ref cx, 2));
        var table = map.HasOthers ? SlotTable.In(cx.Db) : SpreadSteps.OfFirstShard(cx);
        var refusal = map.Intent is { IsMeeting: true } ? "it is meeting a cluster itself; try again"
            : SlotTable.In(cx.Db) is { IsSuspended: true } ? "it was recovered or restored, and waits for the other shards"
            : map.IsDetaching ? "it was detached, and still deletes the keys of other shards; try again"
            : map.Others.Count + 1 >= ShardLimits.ShardsMax ? $"a Redis Cluster has at most {ShardLimits.ShardsMax} shards"
            : Obstacles.OfState(cx.Db, cx.State, table?.Rule ?? SpreadRule.Everything);
        if (refusal is null)
        {
            cx.State.Records.Change(cx.Db, (map with { Own = map.Own ?? draft }).With(record), table, draft);
        }

        return refusal;
    }

    private static string? Join(ref WriteContext cx, ShardMap map)
    {
        var own = RecordAt(ref cx, 1);
        var refusal = map.Intent?.Token != own.Id ? Aborted : WhyNotJoin(ref cx, map);
        if (refusal is null)
        {
            SharedState.Apply(ref cx, cx.Args[2]);
            SpreadSteps.Adopt(ref cx, Merge(ref cx, map.Alone() with { Own = own }, at: 3), SlotTable.NoneServed);
        }

        return refusal;
    }

    private static string? Add(ref WriteContext cx, ShardMap map)
    {
        var refusal = map.Intent?.Token != ShardWords.NumberOf(cx.Args[1]) ? Aborted
            : map.Digest() != TextOf(cx.Args[2]) ? "a shard has come or gone meanwhile; try again" : WhyNotAdd(ref cx, map.Wanted);
        if (refusal is null)
        {
            // Clients may hold fencing tokens of the lost shard.
            cx.Db.RaiseRevision(NewCluster.RevisionBound(cx));
            var table = SlotTable.In(cx.Db)!.With(map.Wanted, SlotState.Served);
            if (table.Rule.HasAnchor && !map.HasOthers && table.Served.Count == ClusterSlots.Count)
            {
                // A shard that stands alone with all slots serves the anchor slot too.
                table = table.With(SlotSet.Anchor, SlotState.Served);
            }

            cx.State.Records.Change(cx.Db, map with { Intent = null }, WithNextEpoch(table, map));
        }

        return refusal;
    }

    private static string? Leave(ref WriteContext cx, ShardMap map)
    {
        if (map.Own is not { } own || own.Id != ShardWords.NumberOf(cx.Args[1]))
        {
            return null;
        }

        var (reason, table) = ((LeaveReason)ShardWords.NumberOf(cx.Args[2]), SlotTable.In(cx.Db) ?? SlotTable.AllServed);
        var refusal = reason != LeaveReason.Asked ? null
            : table[ClusterSlots.Anchor] == SlotState.Served ? "it is the anchor shard, and keeps the keys outside spread-keys: remove the other shards instead"
            : table.SlotsIn(SlotState.Served).Count is > 0 and var slots ? $"it has {slots} slots: CLUSTER MIGRATESLOTS moves them away"
            : !table.AreAllForeign || map.Intent is not null || cx.State.Records.Moves?.IsBusy(cx.Db) == true
                ? "it takes part in a move: CLUSTER GETSLOTMIGRATIONS shows it"
            : null;
        if (refusal is null)
        {
            GiveUpAll(ref cx, map.Alone() with { Replaced = reason == LeaveReason.Replaced ? map.Replaced.Add(own.Id) : map.Replaced });
        }

        return refusal;
    }

    private static void GiveUpAll(ref WriteContext cx, ShardMap alone)
    {
        cx.State.Records.Moves?.Leave(cx.Db);
        cx.State.Records.Change(cx.Db, alone, SlotTable.NoneServed.WithRule(SpreadRule.In(cx.Db)));
    }

    private static string? RaiseLife(ref WriteContext cx, ShardMap map)
    {
        var life = ShardWords.NumberOf(cx.Args[1]);
        if (map.Own is { IsSuspended: true } own && own.Life < life)
        {
            cx.State.Records.Change(cx.Db, map with { Own = own with { Life = life } }, SlotTable.In(cx.Db));
        }

        return null;
    }

    private static string? Resume(ref WriteContext cx, ShardMap map)
    {
        var (kept, givenUp, unowned) = (SlotSet.Parse(TextOf(cx.Args[2])), SlotSet.Parse(TextOf(cx.Args[3])), SlotSet.Parse(TextOf(cx.Args[4])));
        if (SlotTable.In(cx.Db) is not { IsSuspended: true, HasSealed: false } table || map.Digest() != TextOf(cx.Args[1]) || map.HeldBy is not null
            || !table.SlotsIn(SlotState.Served).Equals(kept.Union(givenUp)))
        {
            return "the shards or their slots have changed meanwhile";
        }

        table = table.With(givenUp.Union(unowned.Intersect(table.SlotsIn(SlotState.Foreign))), SlotState.Foreign).WithSuspended(isSuspended: false);
        cx.State.Records.Change(cx.Db, map with { Original = null }, WithNextEpoch(table, map));
        if (!givenUp.IsEmpty)
        {
            cx.State.Records.Moves?.Trim(cx.Db, givenUp);
        }

        return null;
    }

    private static string? WhyNotJoin(ref WriteContext cx, ShardMap map)
    {
        using var first = new SelectedDatabase(cx.Db, 0);
        var reason = map.HasOthers ? "it has met others meanwhile"
            : Obstacles.OfState(cx.Db, cx.State, SpreadRule.Everything)
                ?? (cx.Db.Count > 0 ? "it has keys. Send CLUSTER MEET to the empty cluster, with the address of the one that has the data" : null);
        return reason is null ? null : $"this cluster cannot become a new shard: {reason}";
    }

    private static string? WhyNotAdd(ref WriteContext cx, SlotSet slots)
    {
        var table = SlotTable.In(cx.Db) ?? SlotTable.AllServed;
        return cx.State.Shards.HeldBy is not null ? $"this cluster is {ShardServer.OnHold}"
            : table.IsSuspended ? "this shard was recovered or restored, and waits for the other shards"
            : slots.HasAnchor && !table.Rule.HasAnchor ? "only shards with spread-keys have an anchor slot"
            : slots.Except(table.SlotsIn(SlotState.Foreign)) is { IsEmpty: false } busy ? $"Slot {busy.Ranges.First().First} is already busy"
            : cx.State.Records.Moves?.IsBusy(cx.Db) == true ? "this shard takes part in a move, or deletes the keys of one; try again afterwards"
            : null;
    }

    /// <param name="at">The argument with the forgotten shards. The records follow it.</param>
    private static ShardMap Merge(ref WriteContext cx, ShardMap map, int at)
    {
        map = Decode(cx.Args[at]).Aggregate(map, static (map, shard) => map.Without(shard));
        for (var i = at + 1; i < cx.Args.Count; i++)
        {
            map = map.With(RecordAt(ref cx, i));
        }

        return map;
    }

    private static ShardRecord RecordAt(ref WriteContext cx, int at) => ShardRecord.Parse(cx.Args[at]).AtLevel(cx.Level);

    private static SlotTable WithNextEpoch(SlotTable table, ShardMap map) =>
        table.WithEpoch(map.All.Select(static record => record.Epoch).Append(table.Epoch).Max() + 1);

    private static string TextOf(ReadOnlySpan<byte> word) => Encoding.ASCII.GetString(word);
}

/// <summary>PERSISTED in the log.</summary>
internal enum LeaveReason : ulong
{
    /// <summary>Another shard runs CLUSTER FORGET. This one refuses while it has slots or a move.</summary>
    Asked = 0,

    /// <summary>The others have forgotten this shard while it was silent.</summary>
    Forgotten = 1,

    /// <summary>A restored cluster is this shard now, so its id stays in use.</summary>
    Replaced = 2,
}
