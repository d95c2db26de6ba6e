using KvNode.Commands.Table.Costs;

namespace KvNode.Commands.Table.Level1;

/// <summary>The differences of a row at cluster level 1.</summary>
internal readonly struct Level1Rules
{
    /// <summary>A script of cluster level 1 pays this instead of <see cref="CostRules.Work"/>; null: the same.</summary>
    public CommandWork? Work { get; init; }

    /// <summary>A script of cluster level 1 asks this instead of <see cref="CommandSpec.Check"/>; null: the same.</summary>
    public ArgumentCheck? Check { get; init; }
}
