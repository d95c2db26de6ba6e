using System.Runtime.InteropServices;

namespace KvNode.Commands.Stats;

/// <summary>Finds the keys with the greatest sums among any number of keys, in bounded memory. One thread at a time.</summary>
/// <remarks>When the table is full, it drops its lighter half. A key that becomes hot late would then never catch up with those that have had hours to
/// add up, and would be dropped each time. So a new key is ranked as if it had the rank of the last dropped one already, as in the algorithm Space-Saving.
/// Only the ranking has that credit. A reported sum is never too high, and lacks at most the total divided by half the capacity.</remarks>
internal sealed class HeavyKeys
{
    private readonly Dictionary<ulong, Entry> _entries = [];

    // The buffers of dropped names. With uniform traffic nearly each command brings a new key, and should not allocate for it.
    private readonly Stack<byte[]> _spare = [];
    private long[]? _ranks;
    private long _droppedRank;

    /// <param name="hash">Of the whole key. It stands for the key, of which only the beginning is kept.</param>
    public void Add(ulong hash, ReadOnlySpan<byte> key, long amount)
    {
        if (_entries.Count == CommandLimits.HeavyKeysMax)
        {
            DropLighterHalf();
        }

        ref var entry = ref CollectionsMarshal.GetValueRefOrAddDefault(_entries, hash, out var exists);
        if (!exists)
        {
            entry = new Entry { Name = Copy(Beginning(key, key.Length)), KeyBytes = key.Length, Credit = _droppedRank };
        }

        entry.Sum += amount;
    }

    /// <summary>The keys with the greatest sums, in descending order. A long name is cut as in the slow log.</summary>
    public (ulong Hash, byte[] Name, long Sum)[] Heaviest(int count) =>
        [.. _entries.OrderByDescending(static pair => pair.Value.Sum).Take(count).Select(static pair => (pair.Key, NameOf(pair.Value), pair.Value.Sum))];

    private static ReadOnlySpan<byte> Beginning(ReadOnlySpan<byte> name, int keyBytes) => name[..Math.Min(keyBytes, CommandLimits.HotKeyNameBytesMax)];

    private static byte[] NameOf(Entry entry)
    {
        var kept = Beginning(entry.Name, entry.KeyBytes);
        return CommandLog.Shortened(kept, droppedBytes: entry.KeyBytes - kept.Length);
    }

    private byte[] Copy(ReadOnlySpan<byte> name)
    {
        if (!_spare.TryPop(out var buffer) || buffer.Length < name.Length)
        {
            buffer = new byte[name.Length];
        }

        name.CopyTo(buffer);
        return buffer;
    }

    private void DropLighterHalf()
    {
        var ranks = _ranks ??= new long[CommandLimits.HeavyKeysMax];
        var at = 0;
        foreach (var entry in _entries.Values)
        {
            ranks[at++] = entry.Rank;
        }

        Array.Sort(ranks);
        _droppedRank = ranks[ranks.Length / 2];
        foreach (var (hash, entry) in _entries)
        {
            if (entry.Rank <= _droppedRank)
            {
                _ = _entries.Remove(hash);
                _spare.Push(entry.Name);
            }
        }
    }

    private struct Entry
    {
        /// <summary>The buffer may be longer than the name.</summary>
        public byte[] Name;
        public int KeyBytes;
        public long Sum;
        public long Credit;

        public readonly long Rank => Credit + Sum;
    }
}
