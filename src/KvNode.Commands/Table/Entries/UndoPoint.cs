using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Commands.Table.Entries;

/// <summary>The moment before a write or a transaction that runs within the <see cref="WorkBudget"/>. Apply thread.</summary>
/// <remarks>The caller ends it with <see cref="Keep"/>, or with <see cref="Undo"/> after an <see cref="OverBudgetException"/>. The revisions that
/// the commands have taken stay used: all nodes end at the same command.</remarks>
internal readonly struct UndoPoint
{
    private readonly WriteView _view;
    private readonly WriteMark _writes;
    private readonly FeatureMark _features;

    /// <summary>Starts the view's meter.</summary>
    /// <param name="userMs">The sender's rule <c>work-budget=</c>; 0: it has none.</param>
    public UndoPoint(WriteView view, ClusterState state, Channels channels, int level, long userMs = 0)
    {
        _view = view;
        Budget = (state.Budget ??= WorkBudget.In(view, default)).LoweredTo(userMs) with { Memory = state.EntryMemory };
        _writes = view.BeginBudget(Budget.WorkMax, Budget.BytesMax, sparesRemovals: level >= Since.CheapRemovals, sparesRewrites: level >= Since.CheapRewrites);
        _features = new FeatureMark(state, channels);
    }

    public WorkBudget Budget { get; }

    public void Keep() => _view.Meter.Stop();

    /// <summary>Takes back the writes, and all that would follow from them.</summary>
    public void Undo(ServerStats? stats) => _features.Undo(_view, _writes, stats);
}
