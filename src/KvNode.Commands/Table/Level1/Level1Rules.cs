using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Level1;

/// <summary>The differences of a row at cluster level 1.</summary>
internal readonly struct Level1Rules
{
    /// <summary>A script of cluster level 1 pays this instead of <see cref="CostRules.Work"/>; null: the same.</summary>
    public CommandWork? Work { get; init; }

    /// <summary>A script of cluster level 1 asks this instead of <see cref="CommandSpec.Check"/>; null: the same.</summary>
    public ArgumentCheck? Check { get; init; }

    /// <summary>Whether a write has an option that came with cluster level 2, so that the gate refuses it at level 1. Null for most.</summary>
    public Func<CommandArgs, bool>? LacksOption { get; init; }
}
