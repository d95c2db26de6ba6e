using KvNode.Commands.Keys;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>The probe of a KEYS. It keeps the names of the keys that change within its range.</summary>
/// <remarks>The apply thread only compares a key with the two ends. The reader matches the pattern, because that can take long.</remarks>
internal sealed class RangeProbe : ReadProbe
{
    // In place of a time of expiry: an entry has left the key absent.
    private const long Absent = 0;

    private readonly KeysRequest _request;
    private readonly byte[] _start;
    private readonly byte[]? _end;

    // For each key, the earliest time at which one of its values would have expired.
    private readonly Dictionary<byte[], long> _changed = new(KeyComparer.Instance);
    private readonly List<byte[]> _ofEntry = [];
    private long _bytes;

    public RangeProbe(SlotTable? table, KeysRequest request)
        : base(table)
    {
        _request = request;
        _ = request.TryGetRange(out var range);

        // The pivot is not a part of the page, and a reader that follows new keys may well change it.
        _start = range.StartExclusive ? [.. range.Start, 0] : range.Start.ToArray();
        _end = range.HasEnd ? range.End.ToArray() : null;
    }

    public void Note(ReadOnlySpan<byte> key)
    {
        if (HasAnyChange || key.SequenceCompareTo(_start) < 0 || (_end is not null && key.SequenceCompareTo(_end) >= 0))
        {
            return;
        }

        if (_ofEntry is not [.., var last] || !key.SequenceEqual(last))
        {
            _ofEntry.Add(key.ToArray());
            _bytes += Limits.ProbedKeyBytes + key.Length;
        }

        if (_bytes > Limits.ProbedRangeBytesMax)
        {
            NoteAnyChange();
        }
    }

    /// <summary>Looks up what the entry has left of its keys. They have just been written, so that needs no disk.</summary>
    public void EndEntry(WriteView view)
    {
        if (_ofEntry.Count == 0)
        {
            return;
        }

        using var paused = view.Meter.Pause();
        using var selected = new SelectedDatabase(view, 0);
        foreach (var key in _ofEntry)
        {
            _changed[key] = Math.Min(_changed.GetValueOrDefault(key, long.MaxValue), _request.WithValues ? Absent : ExpiryOf(view, key));
        }

        _ofEntry.Clear();
    }

    /// <summary>Finds the first key, in the order of the reply, at which the view may be out of date. A new value of an existing key changes no list of names.</summary>
    /// <param name="view">Opened after the probe began.</param>
    /// <param name="endMs">The state's clock when the probe was removed.</param>
    /// <returns>Null: there is none.</returns>
    public byte[]? FindFirstChange(StoreReadView view, long endMs)
    {
        var matcher = new KeyMatcher(_request.Pattern);
        byte[][] keys = [.. _changed.Keys];
        Array.Sort(keys, (left, right) => _request.Descending ? right.AsSpan().SequenceCompareTo(left) : left.AsSpan().SequenceCompareTo(right));
        return Array.Find(keys, key => matcher.Matches(key) && !view.Hides(key) && (_changed[key] <= endMs || !view.Exists(key)));
    }

    private static long ExpiryOf(WriteView view, byte[] key)
    {
        try
        {
            return view.TryGetInfo(key, out var info) ? Math.Min(OrNever(info.ExpireAtMs), OrNever(info.EndMs)) : Absent;
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // The write was undone. The read meets the damage itself.
            return Absent;
        }

        static long OrNever(long timeMs) => timeMs > 0 ? timeMs : long.MaxValue;
    }
}
