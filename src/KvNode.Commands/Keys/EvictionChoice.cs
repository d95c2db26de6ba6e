using System.IO.Hashing;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Chooses the keys that a policy evicts: those in the least valuable quarter of all.</summary>
/// <remarks>
/// <para>A small random sample tells the worth at which that quarter ends. A clock hand then takes the keys up to this threshold as it meets them,
/// which costs about three steps a victim. The sample makes the threshold independent of the order of the keys, and needs no history.</para>
/// <para>The choice is one node's own: the log gets the names of the keys. One thread at a time.</para>
/// </remarks>
/// <param name="uses">Null: only the last write of each key is known.</param>
/// <param name="scope">The keys under the limit; null: all.</param>
internal sealed class EvictionChoice(Store store, EvictionPolicy policy, KeyUses? uses, Random random, SweepScope? scope = null)
{
    /// <summary>One in so many keys is below the threshold.</summary>
    private const int VictimShare = 4;
    private const int Draws = 256;

    /// <summary>For a store in which most records are deleted, hidden, or without a TTL.</summary>
    private const int DrawsMax = 8 * Draws;

    /// <summary>With fewer keys in the sample or in the store, all keys are compared.</summary>
    private const int SampledKeysMin = 32;
    private const int StoredKeysMin = CommandLimits.EvictionCandidatesMax / 2;

    /// <summary>The victims thin out the keys below a threshold. So it holds only while the hand passes one in so many keys.</summary>
    private const int ThresholdShare = 5;
    private const int ThresholdStepsMax = 64 * 1024;

    /// <summary>A walk begins with a seek, so it looks for so many keys at least.</summary>
    private const int CandidatesMin = 128;

    private readonly EvictionOrder _order = policy.Order;
    private readonly bool _evictsAnyKey = policy.EvictsAnyKey;
    private readonly KeySweep _sweep = new(onlyExpiring: !policy.EvictsAnyKey, isByExpiry: policy.Order == EvictionOrder.SoonestExpiry, scope);

    // The least valuable first. A key stays until it is gone, or has risen above the threshold.
    private readonly List<Candidate> _candidates = [];
    private readonly HashSet<ulong> _candidateHashes = [];
    private KeyWorth _threshold;
    private long _thresholdEndsAtStep;
    private int _agings;
    private long _salt;

    /// <summary>The work so far, for tests of cost.</summary>
    public long Steps => _sweep.Steps;

    /// <returns>At most so many keys, the best victim first. None only if the policy allows none. Keys that still exist come again at the next call.</returns>
    public IReadOnlyList<ExpiringKey> Choose(int count)
    {
        using var view = store.OpenView();
        if (uses is not null && uses.Agings != _agings)
        {
            // All frequencies have fallen, so the threshold is too high.
            (_agings, _thresholdEndsAtStep) = (uses.Agings, 0);
            _candidates.Clear();
        }

        if (Recheck(view, count) < count)
        {
            Refill(view, Math.Clamp(count, CandidatesMin, CommandLimits.EvictionCandidatesMax));
        }

        var victims = new ExpiringKey[Math.Min(count, _candidates.Count)];
        for (var i = 0; i < victims.Length; i++)
        {
            victims[i] = _candidates[i].Key;
        }

        return victims;
    }

    /// <summary>The log has taken the first so many keys of the last choice. The next one need not look them up to find that they are gone.</summary>
    public void Drop(int count) => _candidates.RemoveRange(0, count);

    /// <summary>Drops the candidates that are gone or were used, until so many at the front are current.</summary>
    private int Recheck(StoreReadView view, int count)
    {
        var (kept, seen) = (0, 0);
        for (; kept < count && seen < _candidates.Count; seen++)
        {
            var key = _candidates[seen].Key;
            view.Database = key.Database;
            if (view.TryGetInfo(key.Key, out var info) && (_evictsAnyKey || info.ExpireAtMs != 0)
                && WorthOf(view, key.Database, key.Key, info) is var worth && worth <= _threshold && !IsSpared(view, key.Database, key.Key, info))
            {
                _candidates[kept++] = new Candidate(worth, key with { Revision = info.Revision });
            }
        }

        _candidates.RemoveRange(kept, seen - kept);
        return kept;
    }

    private void Refill(StoreReadView view, int count)
    {
        if (Steps < _thresholdEndsAtStep && Collect(view, count))
        {
            return;
        }

        if (!TryFindThreshold(view) || (!Collect(view, count) && _candidates.Count == 0))
        {
            CompareAll(view);
        }
    }

    /// <returns>False when there are too few keys for a sample.</returns>
    private bool TryFindThreshold(StoreReadView view)
    {
        _salt = random.NextInt64();
        var sample = Sample(view, Draws);
        var keys = sample.Sum(static drawn => drawn.Weight);
        if (sample.Count < Draws / VictimShare && (sample.Count == 0 || keys >= StoredKeysMin))
        {
            sample = Sample(view, DrawsMax);
            keys = sample.Sum(static drawn => drawn.Weight);
        }

        if (sample.Count < SampledKeysMin || keys < StoredKeysMin)
        {
            return false;
        }

        sample.Sort(static (left, right) => left.Worth.CompareTo(right.Worth));
        var targets = new List<SweepPlace>();
        for (var below = 0.0; below < keys / VictimShare;)
        {
            (_threshold, var place, var weight) = sample[targets.Count];
            targets.Add(place);
            below += weight;
        }

        _sweep.Targets = targets;
        _thresholdEndsAtStep = Steps + (long)Math.Min(keys / ThresholdShare, ThresholdStepsMax);
        if (_order == EvictionOrder.SoonestExpiry)
        {
            _sweep.Rewind();
        }

        return true;
    }

    private List<(KeyWorth Worth, SweepPlace Place, double Weight)> Sample(StoreReadView view, int draws)
    {
        var sample = new List<(KeyWorth, SweepPlace, double)>(Draws);
        _sweep.Sample(view, draws, random, (database, key, in info, place, weight) =>
        {
            if (!IsSpared(view, database, key, info))
            {
                sample.Add((WorthOf(view, database, key, info), place, weight));
            }
        });
        return sample;
    }

    private void CompareAll(StoreReadView view)
    {
        _candidates.Clear();
        (_threshold, _thresholdEndsAtStep, _sweep.Targets) = (KeyWorth.Greatest, 0, null);
        _ = Collect(view, CommandLimits.EvictionCandidatesMax);
        var kept = (_candidates.Count + VictimShare - 1) / VictimShare;
        _candidates.RemoveRange(kept, _candidates.Count - kept);
        _threshold = kept > 0 ? _candidates[^1].Worth : default;
    }

    /// <summary>Adds keys up to the threshold, until there are so many candidates.</summary>
    /// <returns>False when a whole round had too few.</returns>
    private bool Collect(StoreReadView view, int count)
    {
        var bytes = 0L;
        _candidateHashes.Clear();
        foreach (var (_, key) in _candidates)
        {
            _ = _candidateHashes.Add(KeyUses.HashOf(key.Database, key.Key));
            bytes += key.Key.Length;
        }

        // The last write alone tells that most keys are too recent, without a look at their uses.
        var revisionMax = _order == EvictionOrder.LeastRecent ? _threshold.Major : long.MaxValue;
        var isEnough = bytes >= CommandLimits.EvictionCandidateBytesMax || _sweep.Walk(view, (database, key, in info) =>
        {
            if (info.Revision > revisionMax || WorthOf(view, database, key, info) is var worth && worth > _threshold || IsSpared(view, database, key, info))
            {
                return SweepVerdict.Passed;
            }

            if (_candidateHashes.Add(KeyUses.HashOf(database, key)))
            {
                _candidates.Add(new Candidate(worth, new ExpiringKey(database, key.ToArray(), info.Revision)));
                bytes += key.Length;
            }

            return _candidates.Count < count && bytes < CommandLimits.EvictionCandidateBytesMax ? SweepVerdict.Taken : SweepVerdict.Enough;
        });
        _candidates.Sort(static (left, right) => left.Worth.CompareTo(right.Worth));
        return isEnough;
    }

    private static bool IsSpared(StoreReadView view, int database, ReadOnlySpan<byte> key, in KeyInfo info) =>
        view.Hides(database, key) || (info.Kind != ValueKind.String && view.IsFeed(database, key));

    private KeyWorth WorthOf(StoreReadView view, int database, ReadOnlySpan<byte> key, in KeyInfo info) => _order switch
    {
        EvictionOrder.SoonestExpiry => new KeyWorth(info.ExpireAtMs, info.Revision),
        EvictionOrder.Random => new KeyWorth((long)(XxHash3.HashToUInt64(key, _salt + database) >> 1), 0),
        _ => uses?.WorthOf(view, database, key, info.Revision) ?? new KeyWorth(info.Revision, 0),
    };

    private readonly record struct Candidate(KeyWorth Worth, ExpiringKey Key);
}
