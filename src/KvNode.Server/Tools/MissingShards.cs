using KvNode.Archive.Reading;
using KvNode.Commands.Table.Shards;

namespace KvNode.Server.Tools;

/// <summary>Finds the shards whose keys an archive lacks, because their nodes have no <c>--backup-to</c> or another one.</summary>
internal static class MissingShards
{
    /// <returns>A sentence for each such shard.</returns>
    public static IEnumerable<string> Describe(ShardRoster roster)
    {
        foreach (var id in roster.Missing)
        {
            // A single node begins its history only when it gets slots, and until then nothing is missing.
            var lacking = roster.Present.Select(static history => history.Shard!).Where(note => note.Others.Contains(id))
                .Aggregate(SlotSet.All, static (rest, note) => SlotSet.TryParse(note.Slots, out var slots) ? rest.Except(slots) : rest);
            if (!lacking.IsEmpty)
            {
                yield return $"shard {id:x16} has no history here, and no history has the slots {lacking}. Give its nodes this --backup-to, "
                    + "or name one history with --history";
            }
        }
    }
}
