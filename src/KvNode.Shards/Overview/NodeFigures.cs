using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Overview;

/// <summary>The figures of a node that only the server can measure. A number that is not known is -1.</summary>
/// <param name="Bytes">The live keys and values, as <c>used_memory</c>.</param>
/// <param name="BackupAgeMs">Of the archive if the node has one, and else of the newest backup on its disk.</param>
/// <param name="Problem">Says why writes are refused, or why the archive fails; empty for none.</param>
/// <param name="FreeDiskBytes">By the id of each member that answers.</param>
internal sealed record NodeFigures(long Bytes, long BackupAgeMs, string Problem, IReadOnlyDictionary<ulong, long> FreeDiskBytes);

/// <summary>A <see cref="IFeatureHost"/> that has them. Any thread that may read files.</summary>
internal interface IMeasuredNode
{
    NodeFigures Measure();
}
