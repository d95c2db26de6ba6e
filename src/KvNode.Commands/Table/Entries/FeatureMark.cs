using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Tracking;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Commands.Table.Entries;

/// <summary>The part of an undo that is outside of the store: messages, tracked keys, the replicas' stream and the features' memory. Apply thread.</summary>
internal readonly struct FeatureMark(ClusterState state, Channels channels)
{
    private readonly int _messages = channels.Mark();
    private readonly TrackingMark _tracked = channels.Tracking.Mark();
    private readonly bool _wasStreamWhole = state.Sink is { IsBroken: false };
    private readonly int _journaled = state.Journal?.Count ?? 0;

    /// <summary>Takes back the writes, and all that would follow from them.</summary>
    /// <param name="writes">Null: those of the view's step.</param>
    public void Undo(WriteView view, WriteMark? writes, ServerStats? stats)
    {
        view.Meter.Stop();
        view.IsWriting = false;
        using var paused = view.Meter.Pause();

        // The indexes write to the store, so the undo covers what they still have of the last command.
        state.Indexes.EndCommand();
        if (_wasStreamWhole)
        {
            state.Sink?.Mend();
        }

        if (writes is { } mark)
        {
            view.UndoTo(mark);
        }
        else
        {
            view.UndoStep();
        }

        state.Journal?.UndoTo(_journaled);
        channels.UndoTo(_messages);
        channels.Tracking.UndoTo(_tracked);
        foreach (var feature in state.Features)
        {
            feature.Undo(view);
        }

        if (state.Budget is null)
        {
            state.TakeSettings(ClusterSettings.In(view), view, channels, stats);
        }
    }
}
