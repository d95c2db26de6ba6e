namespace KvNode.Storage;

/// <summary>Counts the keys of a view's databases within one bound of work for all of them.</summary>
/// <remarks>An exact count looks up each key that has come, gone or expired since the last one, which takes a second after a bulk load.
/// Beyond the bound, a database gets its last count instead. That one is never older than the last flush.</remarks>
public sealed class RecentCounts(StoreReadView view)
{
    internal const int StepsMax = 2048;
    internal const int SamplesMax = 256;

    private int _stepsLeft = StepsMax;

    /// <summary>The exact <see cref="KeyspaceView.Counts"/> of the selected database stay within the bound.</summary>
    public static bool IsQuick(KeyspaceView view) => view.Notes.Counter.PredictSteps(view.Layers, view.Table, view.ClockMs, StepsMax) <= StepsMax;

    /// <summary>The <see cref="KeyspaceView.Counts"/> and <see cref="KeyspaceView.TimedCounts"/> of the selected database, or earlier ones.
    /// A database that has keys never gets 0.</summary>
    public (KeyCounts All, KeyCounts Timed, bool AreExact) Count()
    {
        var (layers, notes) = (view.Layers, view.Notes);
        var steps = notes.Counter.PredictSteps(layers, view.Table, view.ClockMs, _stepsLeft);
        steps += notes.HoldsItemTimes ? notes.TimedCounter.PredictSteps(layers, view.Table, view.ClockMs, _stepsLeft) : 0;
        if (steps <= _stepsLeft)
        {
            _stepsLeft -= (int)steps;
            return (view.Counts, view.TimedCounts, true);
        }

        var last = notes.Counter.LastCount(layers, view.Table, view.ClockMs);
        var timed = notes.HoldsItemTimes ? notes.TimedCounter.LastCount(layers, view.Table, view.ClockMs) : default;

        // The two counts may be of different moments, and the caller subtracts one from the other.
        var all = AtLeastOfBuffers(last);
        return (all, new KeyCounts(Math.Min(timed.Keys, all.Keys), Math.Min(timed.Expiring, all.Expiring)), false);
    }

    /// <summary>A database has at least the live keys of the write buffers. Without this, one that has just been loaded would look empty.</summary>
    private KeyCounts AtLeastOfBuffers(KeyCounts last)
    {
        var layers = view.Layers;
        var buffered = Sample(layers.Top) + (layers.Flushing is { } flushing ? Sample(flushing) : default);
        var keys = Math.Max(last.Keys, buffered.Keys);
        if (keys == 0)
        {
            // All keys of the database are younger than its last count, so they are in the buffers.
            keys = HasLiveValue(layers.Top) || (layers.Flushing is not null && HasLiveValue(layers.Flushing)) ? 1 : 0;
        }

        // A client may conclude from "expires=0" that no key can expire, and the sample may miss a rare TTL.
        var hasNewTimes = layers.Top.Expiries.EarliestMs != long.MaxValue || layers.Flushing?.Expiries.EarliestMs < long.MaxValue;
        var expiring = Math.Max(Math.Max(last.Expiring, buffered.Expiring), hasNewTimes ? 1 : 0);
        return new KeyCounts(keys, Math.Min(expiring, keys));
    }

    private bool HasLiveValue(WriteBuffer buffer) => buffer.HasLiveValue(view.Layers.Sequence, view.Table, view.ClockMs);

    /// <summary>Estimates the live keys about which this buffer decides, by keys at even distances. It reads nothing from the disk.</summary>
    private KeyCounts Sample(WriteBuffer buffer)
    {
        var layers = view.Layers;
        long keys = buffer.HasKeysOf(view.Table) ? buffer.Keys : 0;
        var samples = Math.Min(keys, SamplesMax);
        var live = default(KeyCounts);
        for (var i = 0; i < samples; i++)
        {
            // The middle of each stretch stands for it.
            var position = (int)(((2 * i) + 1) * keys / (2 * samples));
            if (buffer.TryGetKeyAt(position, view.Table, out var key)
                && ReferenceEquals(layers.NewestBuffer(view.Table, key), buffer)
                && layers.TryGetKey(view.Table, key, out var stored)
                && !ValueHead.IsDue(stored, view.ClockMs))
            {
                live += KeyCounts.Of(stored);
            }
        }

        return samples == 0 ? default : new KeyCounts(live.Keys * keys / samples, live.Expiring * keys / samples);
    }
}
