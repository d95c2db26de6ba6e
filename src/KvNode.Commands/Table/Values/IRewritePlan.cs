namespace KvNode.Commands.Table.Values;

/// <summary>Writes one value of a snapshot as commands, with the findings of an earlier pass over its items.</summary>
internal interface IRewritePlan
{
    void Rewrite(ReadOnlySpan<byte> key, IItemSource items, ICommandSink sink);
}
