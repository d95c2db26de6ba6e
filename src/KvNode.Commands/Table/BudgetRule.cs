using KvNode.Commands.Table.Costs;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table;

/// <summary>Says which calls of a write run within the <see cref="WorkBudget"/>. A budget keeps one call, such as the SORT of a huge list, from
/// holding up every node: the meter ends it, and its writes are taken back. That needs an undo point, which a SET should not pay for, because its
/// arguments bound its work anyway.</summary>
/// <remarks>PERSISTED. If two releases disagreed about one call, one node would refuse it and another one would apply it. So the row states its rule,
/// and the rule follows from no flag and no estimate: those may be tuned in any release. <c>budgets.txt</c> of the reference tests has all values.</remarks>
internal sealed class BudgetRule
{
    private readonly Func<CommandArgs, bool>? _applies;

    private BudgetRule(Func<CommandArgs, bool>? applies) => _applies = applies;

    /// <summary>Each call has a budget.</summary>
    public static BudgetRule Always { get; } = new(static _ => true);

    /// <summary>The arguments, or the length of one value, bound the work. A call still counts for the budget of its script or transaction.</summary>
    public static BudgetRule Never { get; } = new(applies: null);

    /// <summary>No budget ends a call, not even that of a script or a transaction. Users need such a write to get rid of data, or to change the budget.</summary>
    public static BudgetRule Exempt { get; } = new(applies: null) { IsExempt = true };

    /// <summary>For a pop, which takes one item unless a count follows the key.</summary>
    public static BudgetRule WithMoreThanKey { get; } = new(static args => args.Count > 2);

    /// <summary>The rule is <see cref="Exempt"/>.</summary>
    public bool IsExempt { get; private init; }

    /// <summary>The rule is <see cref="Never"/>.</summary>
    public bool IsNever => _applies is null && !IsExempt;

    /// <summary>For a write that only an option makes long.</summary>
    /// <param name="isGiven">PERSISTED, as the rule is.</param>
    public static BudgetRule WithOption(Func<CommandArgs, bool> isGiven) => new(isGiven);

    /// <summary>Whether a call has a budget of its own, outside of a script or a transaction.</summary>
    public bool AppliesTo(CommandArgs args) => _applies is not null && _applies(args);
}
