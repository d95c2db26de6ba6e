using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Keys move to other servers: by MIGRATE, and by the commands for Codis's slots.</summary>
internal sealed class CodisFeature : IFeature
{
    public static CommandSpec[] Commands => NotInShards(
    [
        .. SlotCommands.Table, .. SlotRestoreCommands.Table, .. SlotPieceCommands.Table, .. SyncMoveCommands.Table, MigrateCommand.Row,
        .. AsyncMoveCommands.Table, .. WrapperCommands.Table,
    ]);

    public static CommandSpec[] NodeCommands => SlotLogCommands.Table;

    public SlotIndexer Indexer { get; } = new();

    public SlotMoves Moves { get; } = new();

    public IKeyIndex KeyIndex => Indexer;

    public void Load(KeyspaceView view) => Indexer.Load(view);

    public void BeginCluster(WriteView view, NewCluster cluster)
    {
        if (!cluster.IsRestored)
        {
            return;
        }

        foreach (var database in CodisDatabases.In(view))
        {
            using var selected = new SelectedDatabase(view, database);
            using var moving = new MovingKeys(view);
            if (moving.Batch != 0)
            {
                moving.Clear();
                cluster.SwitchedOff?.Invoke($"the move of keys of database {database} to another server, which may have them too");
            }
        }

        Indexer.LookForBatches(view);
    }

    /// <summary>These commands take several entries for one key, or reach keys by other slots. Neither fits a move between shards.</summary>
    private static CommandSpec[] NotInShards(CommandSpec[] rows)
    {
        Array.ForEach(rows, static row => row.ShardRefusal = (_, _) => $"ERR {row.Name} is not allowed in a shard; CLUSTER MIGRATESLOTS moves keys");
        return rows;
    }
}

internal static class CodisFeatureAccess
{
    extension(ClusterState state)
    {
        public SlotIndexer Slots => state.Feature<CodisFeature>().Indexer;

        public SlotMoves Moves => state.Feature<CodisFeature>().Moves;
    }
}
