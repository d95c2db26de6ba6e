using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Settings;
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
    private readonly ClusterState _state;
    private readonly Channels _channels;
    private readonly WriteMark _writes;
    private readonly int _messages;
    private readonly TrackingMark _tracked;
    private readonly bool _wasStreamWhole;

    /// <summary>Starts the view's meter.</summary>
    public UndoPoint(WriteView view, ClusterState state, Channels channels, int level)
    {
        (_view, _state, _channels) = (view, state, channels);
        Budget = (state.Budget ??= WorkBudget.In(view, default)) with { Memory = state.EntryMemory };
        _writes = view.BeginBudget(Budget.WorkMax, Budget.BytesMax, sparesRemovals: level >= ClusterLevel.Third, sparesRewrites: level >= ClusterLevel.Fourth);
        _messages = channels.Mark();
        _tracked = channels.Tracking.Mark();
        _wasStreamWhole = state.Sink is { IsBroken: false };
    }

    public WorkBudget Budget { get; }

    public void Keep() => _view.Meter.Stop();

    /// <summary>Takes back the writes, and all that would follow from them.</summary>
    public void Undo(ServerStats? stats)
    {
        _view.Meter.Stop();
        _view.IsWriting = false;
        using var paused = _view.Meter.Pause();

        // The indexes write to the store, so the undo covers what they still have of the last command.
        _state.Indexes.EndCommand();
        if (_wasStreamWhole)
        {
            _state.Sink?.Mend();
        }

        _view.UndoTo(_writes);
        _channels.UndoTo(_messages);
        _channels.Tracking.UndoTo(_tracked);
        foreach (var feature in _state.Features)
        {
            feature.Undo(_view);
        }

        if (_state.Budget is null)
        {
            _state.TakeSettings(ClusterSettings.In(_view), _view, _channels, stats);
        }
    }
}
