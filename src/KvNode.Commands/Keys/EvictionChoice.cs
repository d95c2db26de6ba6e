using System.IO.Hashing;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Storage;

namespace KvNode.Commands.Keys;

/// <summary>Chooses the keys that <c>maxmemory-policy</c> evicts. It begins with the least used ones of an even sample, as Redis does.</summary>
/// <remarks>Only a page that is less than a quarter full is freed. Scattered deletions would take most keys before that. So each chosen key takes a
/// run of its neighbors with it, except those among the most used eighth. The choice is one node's own: the log gets the names of the keys.</remarks>
/// <param name="uses">Null: only the last write of each key is known.</param>
internal sealed class EvictionChoice(Store store, ClusterSettings settings, KeyUses? uses, Random random)
{
    /// <summary>Redis's default of <c>maxmemory-samples</c>.</summary>
    private const int SamplesOfKey = 5;
    private const int SamplesMin = 1000;

    /// <summary>A drawn key brings the keys behind it into the sample: they lie in the same page.</summary>
    private const int KeysOfDraw = 8;

    /// <summary>A run fills several pages, and more than these only as far as the excess asks for.</summary>
    private const int RunBytesMin = 16 * 1024;
    private const int RunBytesMax = 256 * 1024;

    /// <summary>Larger keys free their space one by one.</summary>
    private const int OwnPagesBytes = 8 * 1024;

    /// <summary>A run has at most one in so many keys, so that a small store keeps most of its keys.</summary>
    private const int RunShare = 32;

    /// <summary>One in so many keys is used too much to go with a run.</summary>
    private const int KeptShare = 8;

    /// <summary>A view is slow when many keys are newer than it.</summary>
    private const int DrawsOfView = 25;

    private readonly List<(ExpiringKey Key, (long Use, long Revision) Worth)> _sample = [];
    private readonly HashSet<ulong> _seen = [];

    /// <param name="keyBytes">The space that a key takes on average.</param>
    /// <returns>At most so many keys and one run; none if the policy allows none.</returns>
    public IReadOnlyList<ExpiringKey> Choose(int count, long keyBytes)
    {
        _sample.Clear();
        _seen.Clear();
        if (settings.EvictionOrder == EvictionOrder.SoonestExpiry)
        {
            using var index = store.OpenView();
            return HiddenKeys.MayBeIn(index)
                ? [.. index.FindExpiring(Math.Max(SamplesMin, count * SamplesOfKey)).Where(key => !index.Hides(key.Key)).Take(count)]
                : index.FindExpiring(count);
        }

        var wanted = Math.Max(SamplesMin, count * SamplesOfKey);
        var ends = CountKeys();
        for (var drawn = 0; drawn < wanted && ends[^1] > 0; drawn += DrawsOfView * KeysOfDraw)
        {
            Draw(ends);
        }

        using var view = store.OpenView();

        // Draws miss the keys that expire if they are few among many.
        foreach (var key in settings.EvictsAnyKey || _sample.Count >= wanted / 2 ? [] : view.FindExpiring(wanted - _sample.Count))
        {
            Add(view, key);
        }

        var runBytes = Math.Clamp(count * keyBytes, RunBytesMin, RunBytesMax);
        return Take(view, count, keyBytes > OwnPagesBytes ? 0 : (int)Math.Min(runBytes / keyBytes, ends[^1] / RunShare));
    }

    /// <param name="run">So many records from each chosen key on may go with it.</param>
    private List<ExpiringKey> Take(StoreReadView view, int count, int run)
    {
        _sample.Sort(static (left, right) => left.Worth.CompareTo(right.Worth));
        _seen.Clear();
        var chosen = new List<ExpiringKey>();
        var passedMax = (long)count * SamplesOfKey;
        for (var (i, passed) = (0, 0L); i * SamplesOfKey < _sample.Count && chosen.Count < count; i++)
        {
            var first = _sample[i].Key;
            if (!IsNew(first))
            {
                continue;
            }

            chosen.Add(first);
            var worthMax = _sample[(_sample.Count - 1) * (KeptShare - 1) / KeptShare].Worth;
            view.Database = first.Database;
            using var keys = view.Scan(new KeyRange { Start = first.Key, StartExclusive = true });
            for (var left = passed < passedMax ? run : 0; left > 0 && keys.Step(); left--, passed++)
            {
                if (TryRead(view, keys, out var key) && WorthOf(view, key).CompareTo(worthMax) <= 0 && IsNew(key))
                {
                    chosen.Add(key);
                }
            }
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
            if (TryRead(view, keys, out var key))
            {
                Add(view, key);
            }
        }

        return count;
    }

    /// <returns>False when the record is no key that the policy may evict.</returns>
    private bool TryRead(StoreReadView view, KeyCursor keys, out ExpiringKey key)
    {
        var mayGo = keys.IsLive && (settings.EvictsAnyKey || keys.Info.ExpireAtMs != 0) && !view.Hides(keys.Key);
        key = mayGo ? new ExpiringKey(view.Database, keys.Key.ToArray(), keys.Info.Revision) : default;
        return mayGo;
    }

    private void Add(StoreReadView view, ExpiringKey key)
    {
        if (!view.Hides(key.Key) && IsNew(key))
        {
            _sample.Add((key, WorthOf(view, key)));
        }
    }

    private bool IsNew(ExpiringKey key) => _seen.Add(XxHash3.HashToUInt64(key.Key, key.Database));

    private (long Use, long Revision) WorthOf(StoreReadView view, ExpiringKey key)
    {
        var used = uses?.WorthOf(view, key.Database, key.Key) ?? 0;
        var worth = settings.EvictionOrder == EvictionOrder.Random ? random.NextInt64()
            : uses is { CountsFrequency: true } ? used

            // A read at a revision comes after the write of that revision.
            : Math.Max((2 * used) + 1, 2 * key.Revision);
        return (worth, key.Revision);
    }
}
