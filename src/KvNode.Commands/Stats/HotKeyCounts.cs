using System.Diagnostics;
using System.IO.Hashing;

namespace KvNode.Commands.Stats;

/// <summary>The time in their handlers and the bytes of requests and replies that some commands have taken.</summary>
internal readonly record struct KeyCost(long Nanoseconds, long Bytes)
{
    public KeyCost Plus(KeyCost other) => new(Nanoseconds + other.Nanoseconds, Bytes + other.Bytes);
}

/// <param name="Hash">Of the whole key, and the same at each node. Two long keys may have the same <paramref name="Name"/>.</param>
/// <param name="Cost">A part is 0 if the key is not among the heaviest by that metric.</param>
internal readonly record struct HotKey(ulong Hash, byte[] Name, KeyCost Cost)
{
    /// <summary>Adds up the parts of each key, and keeps the heaviest keys by each metric.</summary>
    public static HotKey[] Merge(IEnumerable<HotKey> parts)
    {
        var keys = parts.GroupBy(static key => key.Hash).Select(static same => same.Aggregate(static (sum, key) => sum with { Cost = sum.Cost.Plus(key.Cost) })).ToArray();
        var byTime = Heaviest(keys, static cost => cost.Nanoseconds, CommandLimits.ReportedHotKeysMax);
        var byBytes = Heaviest(keys, static cost => cost.Bytes, CommandLimits.ReportedHotKeysMax);
        return [.. byTime.UnionBy(byBytes, static key => key.Hash)];
    }

    /// <summary>In descending order.</summary>
    public static HotKey[] Heaviest(HotKey[] keys, Func<KeyCost, long> metric, int count) =>
        [.. keys.Where(key => metric(key.Cost) > 0).OrderByDescending(key => metric(key.Cost)).ThenBy(static key => key.Hash).Take(count)];
}

/// <summary>The cost of all commands with keys, of those in the selected slots, and of the sample of these that was added to its keys.</summary>
internal readonly record struct HotKeyTotals(KeyCost All, KeyCost Selected, KeyCost Sampled)
{
    public HotKeyTotals Plus(HotKeyTotals other) => new(All.Plus(other.All), Selected.Plus(other.Selected), Sampled.Plus(other.Sampled));
}

/// <summary>One node's counts for one recording of HOTKEYS. Any thread.</summary>
/// <remarks>As in a <see cref="LoopCounter"/>, each socket loop has a part of its own, and all other threads share one. So its lock is rarely contended.</remarks>
/// <param name="isSelected">Says whether the recording has chosen a key's slot; null: it takes all keys.</param>
internal sealed class HotKeyCounts(bool ranksTime, bool ranksBytes, int sampleRatio, Func<ReadOnlySpan<byte>, bool>? isSelected, TimeSpan duration)
{
    private readonly Part?[] _parts = new Part?[LoopCounter.Parts];

    /// <summary>Stopwatch's time.</summary>
    public long Began { get; } = Stopwatch.GetTimestamp();

    public bool IsOverAt(long timestamp) => Stopwatch.GetElapsedTime(Began, timestamp) >= duration;

    /// <summary>Decides whether the next command belongs to the sample.</summary>
    public bool DrawSample() => sampleRatio == 1 || Random.Shared.Next(sampleRatio) == 0;

    /// <summary>Counts one key's share of a command.</summary>
    public void Add(ReadOnlySpan<byte> key, KeyCost share, bool isSampled)
    {
        var isInSlots = isSelected?.Invoke(key) != false;
        var isRanked = isInSlots && isSampled;
        var hash = isRanked ? XxHash3.HashToUInt64(key) : 0;
        var part = LazyInitializer.EnsureInitialized(ref _parts[LoopCounter.OwnPart], static () => new Part());
        lock (part.Lock)
        {
            part.Totals = part.Totals.Plus(new HotKeyTotals(share, isInSlots ? share : default, isRanked ? share : default));
            if (isRanked && ranksTime)
            {
                part.ByTime.Add(hash, key, share.Nanoseconds);
            }

            if (isRanked && ranksBytes)
            {
                part.ByBytes.Add(hash, key, share.Bytes);
            }
        }
    }

    /// <summary>Sorts thousands of keys, so a socket loop should not call it.</summary>
    public (HotKeyTotals Totals, HotKey[] Keys) Read()
    {
        var totals = default(HotKeyTotals);
        var keys = new List<HotKey>();
        foreach (var part in _parts.OfType<Part>())
        {
            lock (part.Lock)
            {
                totals = totals.Plus(part.Totals);
                keys.AddRange(part.ByTime.Heaviest(CommandLimits.ReportedHotKeysMax).Select(static key => new HotKey(key.Hash, key.Name, new KeyCost(key.Sum, 0))));
                keys.AddRange(part.ByBytes.Heaviest(CommandLimits.ReportedHotKeysMax).Select(static key => new HotKey(key.Hash, key.Name, new KeyCost(0, key.Sum))));
            }
        }

        return (totals, HotKey.Merge(keys));
    }

    private sealed class Part
    {
        public Lock Lock { get; } = new();

        public HeavyKeys ByTime { get; } = new();

        public HeavyKeys ByBytes { get; } = new();

        public HotKeyTotals Totals { get; set; }
    }
}
