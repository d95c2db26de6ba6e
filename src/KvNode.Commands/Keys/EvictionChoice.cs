using System.IO.Hashing;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Chooses the keys that <c>maxmemory-policy</c> evicts. It takes the least used ones of an even sample, as Redis does.</summary>
/// <remarks>The choice is one node's own. The log gets the names of the keys.</remarks>
/// <param name="uses">Null: only the last write of each key is known.</param>
internal sealed class EvictionChoice(Store store, ClusterSettings settings, KeyUses? uses, Random random)
{
    /// <summary>Redis's default of <c>maxmemory-samples</c>.</summary>
    private const int SamplesOfKey = 5;
    private const int SamplesMin = 1000;

    /// <summary>A drawn key brings the keys behind it into the sample: they lie in the same page.</summary>
    private const int KeysOfDraw = 8;

    /// <summary>A view is slow when many keys are newer than it.</summary>
    private const int DrawsOfView = 25;

    private readonly PriorityQueue<ExpiringKey, (long Worth, long Revision)> _sample = new();
    private readonly HashSet<ulong> _seen = [];

    /// <returns>At most so many keys; none if the policy allows none.</returns>
    public IReadOnlyList<ExpiringKey> Choose(int count)
    {
        _sample.Clear();
        _seen.Clear();
        var wanted = Math.Max(SamplesMin, count * SamplesOfKey);
        if (settings.EvictionOrder != EvictionOrder.SoonestExpiry)
        {
            var ends = CountKeys();
            for (var drawn = 0; drawn < wanted && ends[^1] > 0; drawn += DrawsOfView * KeysOfDraw)
            {
                Draw(ends);
            }
        }

        using var view = store.OpenView();
        if (settings.EvictionOrder == EvictionOrder.SoonestExpiry)
        {
            return view.FindExpiring(count);
        }

        // Draws miss the keys that expire if they are few among many.
        foreach (var key in settings.EvictsAnyKey || _sample.Count >= wanted / 2 ? [] : view.FindExpiring(wanted - _sample.Count))
        {
            Add(view, key);
        }

        var chosen = new List<ExpiringKey>();
        for (var left = Math.Min(count, (_sample.Count + SamplesOfKey - 1) / SamplesOfKey); left > 0; left--)
        {
            chosen.Add(_sample.Dequeue());
        }

        return chosen;
    }

    /// <summary>For each database the keys that may be evicted from it and from those before it.</summary>
    private long[] CountKeys()
    {
        using var view = store.OpenView();
        var ends = new long[StoreLimits.Databases];
        for (var (database, total) = (0, 0L); database < ends.Length; database++)
        {
            view.Database = database;
            ends[database] = total += settings.EvictsAnyKey ? view.Counts.Keys : view.Counts.Expiring;
        }

        return ends;
    }

    private void Draw(long[] ends)
    {
        using var view = store.OpenView();
        for (var draws = 0; draws < DrawsOfView; draws++)
        {
            var at = random.NextInt64(ends[^1]);
            view.Database = 0;
            while (ends[view.Database] <= at)
            {
                view.Database++;
            }

            // The walk goes on at the first key, which would otherwise be seen less often.
            if (view.TryDrawKey(random, out var first) && AddKeys(view, new KeyRange { Start = first }, KeysOfDraw) is > 0 and var left)
            {
                _ = AddKeys(view, default, left);
            }
        }
    }

    /// <returns>So many fewer records the range has.</returns>
    private int AddKeys(StoreReadView view, in KeyRange range, int count)
    {
        using var keys = view.Scan(range);
        for (; count > 0 && keys.Step(); count--)
        {
            if (keys.IsLive && (settings.EvictsAnyKey || keys.Info.ExpireAtMs != 0))
            {
                Add(view, new ExpiringKey(view.Database, keys.Key.ToArray(), keys.Info.Revision));
            }
        }

        return count;
    }

    private void Add(StoreReadView view, ExpiringKey key)
    {
        if (!_seen.Add(XxHash3.HashToUInt64(key.Key, key.Database)))
        {
            return;
        }

        var used = uses?.WorthOf(view, key.Database, key.Key) ?? 0;
        var worth = settings.EvictionOrder == EvictionOrder.Random ? random.NextInt64()
            : uses is { CountsFrequency: true } ? used

            // A read at a revision comes after the write of that revision.
            : Math.Max((2 * used) + 1, 2 * key.Revision);
        _sample.Enqueue(key, (worth, key.Revision));
    }
}
