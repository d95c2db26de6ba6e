using KvNode.Archive.Reading;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Tools;

/// <summary>A shard without a history in an archive, because its nodes have no <c>--backup-to</c> or another one.</summary>
/// <param name="Slots">The hashed slots that no history of its Redis Cluster has.</param>
internal sealed record MissingShard(ulong Id, SlotSet Slots)
{
    /// <summary>A single node begins its history only when it gets slots, and until then the archive lacks nothing.</summary>
    public bool HasSlots => !Slots.IsEmpty;

    /// <summary>For people.</summary>
    public string Text => HasSlots
        ? $"shard {Id:x16} has no history here, and no history has the slots {Slots}. Give its nodes this --backup-to, or name one history with --history"
        : $"shard {Id:x16} has no history here. The other shards have all hashed slots";

    public static List<MissingShard> In(ShardRoster roster) =>
    [
        .. roster.Missing.Select(id => new MissingShard(id, roster.Present.Select(static history => history.Shard!).Where(note => note.Others.Contains(id))
            .Aggregate(SlotSet.All, static (rest, note) => SlotSet.TryParse(note.Slots, out var slots) ? rest.Except(slots) : rest))),
    ];
}
