using System.IO.Hashing;

namespace KvNode.Storage;

/// <summary>The hashes of the clients' keys that the writer has stored since <see cref="Clear"/>, in their order and without undone writes.
/// The writer's thread.</summary>
/// <remarks>PERSISTED by its owner, so it is the same on all nodes. The form of a value decides how often a command stores its key in a row,
/// so such a run counts once.</remarks>
public sealed class KeyJournal
{
    /// <summary>PERSISTED. The journal keeps so many hashes.</summary>
    public const int Capacity = 1 << 17;

    private ulong[] _hashes = new ulong[64];

    /// <summary>False: no key is noted.</summary>
    public bool IsOn { get; set; }

    /// <summary>Gets each hash for which the journal has no room.</summary>
    public Action<ulong>? Overflowing { get; set; }

    /// <summary>Is called before two databases exchange their keys, also while the journal is off.</summary>
    public Action<WriteView, int, int>? Swapping { get; set; }

    public ReadOnlySpan<ulong> Hashes => _hashes.AsSpan(0, Math.Min(Count, Capacity));

    public bool HasOverflowed => Count > Capacity;

    /// <summary>Two databases have exchanged their keys, also while the journal is off.</summary>
    public bool HasSwapped { get; internal set; }

    /// <summary>One more than the capacity after an overflow.</summary>
    internal int Count { get; set; }

    /// <summary>PERSISTED.</summary>
    public static ulong HashOf(int database, ReadOnlySpan<byte> key) => unchecked(XxHash3.HashToUInt64(key) + (ulong)database);

    public void Clear()
    {
        Count = 0;
        HasSwapped = false;
    }

    internal void NoteSwap(WriteView view, int first, int second)
    {
        if (first != second)
        {
            HasSwapped = true;
            Swapping?.Invoke(view, first, second);
        }
    }

    internal void Note(int database, ReadOnlySpan<byte> key)
    {
        if (IsOn && database < StoreLimits.DatabasesMax)
        {
            Add(database, key);
        }
    }

    private void Add(int database, ReadOnlySpan<byte> key)
    {
        var hash = HashOf(database, key);
        if (Hashes is [.., var last] && last == hash)
        {
            return;
        }

        if (Count >= Capacity)
        {
            Count = Capacity + 1;
            Overflowing?.Invoke(hash);
            return;
        }

        if (Count == _hashes.Length)
        {
            Array.Resize(ref _hashes, 2 * Count);
        }

        _hashes[Count++] = hash;
    }
}
