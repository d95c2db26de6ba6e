using KvNode.Archive.Format;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Records;
using KvNode.Storage;

namespace KvNode.Server.Backups;

/// <summary>A running shard, as its archiver sees it. Any thread.</summary>
internal static class ArchivedShard
{
    /// <inheritdoc cref="Archive.Writing.IArchiveSource.Shard"/>
    public static (ShardNote Note, bool IsSuspended) Of(ClusterState state, Store store)
    {
        var shard = state.Records.Standing;
        return SlotTable.Of(store) is { } table
            ? (new ShardNote(shard is null ? [] : [shard.Id], shard?.Others ?? [], $"{table.SlotsIn(SlotState.Served)}"), table.IsSuspended)
            : (ShardNote.OfWholeCluster, false);
    }

    /// <inheritdoc cref="Archive.Writing.Archiver.IsSpare"/>
    public static bool IsSpare(ClusterState state, Store store) => SlotTable.Of(store) is { } table
        ? table is { IsSuspended: false, AreAllForeign: true }
        : state.NewShard?.Waiting is not null;
}
