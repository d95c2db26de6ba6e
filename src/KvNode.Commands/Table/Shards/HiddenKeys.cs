using KvNode.Storage;

namespace KvNode.Commands.Table.Shards;

/// <summary>A shard stores keys that it does not serve: those that a move is bringing, and those that one has left. No client may see them.</summary>
internal static class HiddenKeys
{
    /// <summary>False: the view has none.</summary>
    public static bool MayBeIn(KeyspaceView view) => SlotTable.In(view) is { ServesAll: false };

    public static bool Hides(this KeyspaceView view, ReadOnlySpan<byte> key) => SlotTable.In(view)?.ServesKey(key) == false;
}
