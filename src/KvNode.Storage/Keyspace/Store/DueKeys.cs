namespace KvNode.Storage;

/// <summary>Finds each key that expires when the state's clock passes its time. It costs nothing while nobody wants to know.</summary>
/// <remarks>
/// <para>The disk has an index of expiry. Each write buffer lists its own expiring keys in <see cref="WriteBuffer.Expiring"/>.
/// A buffer that was begun before somebody wanted to know has no list: nothing is found until it is on disk.</para>
/// <para>The flush removes no key that was not found yet. The apply thread's, but for <see cref="IsOn"/> and the times.</para>
/// </remarks>
internal sealed class DueKeys
{
    private volatile bool _isOn;
    private bool _hasBegun;

    // All keys before this place of the index have been found. A key as in the table of expiry.
    private byte[] _from = [];
    private long _fromMs = long.MaxValue;

    // Keys before that place that were written later, as an import does. The index would not show them after a flush.
    private readonly SortedSet<byte[]> _overdue = new(KeyComparer.Instance);
    private long _overdueMs = long.MaxValue;

    // No key expires earlier that was not found.
    private long _nextMs;

    public bool IsOn
    {
        get => _isOn;
        set => _isOn = value;
    }

    /// <summary>The flush may remove keys that expired before. Any thread.</summary>
    public long KeepFromMs => IsOn ? Math.Min(Volatile.Read(ref _fromMs), Volatile.Read(ref _overdueMs)) : long.MaxValue;

    /// <summary>Called when <see cref="NextMs"/> has become earlier. Apply thread; must not block.</summary>
    public Action Moved { get; set; } = static () => { };

    /// <summary>The earliest time of expiry that is not past, or one before it. Any thread.</summary>
    public long NextMs => Volatile.Read(ref _nextMs);

    /// <summary>Another state has taken the place of all that was known.</summary>
    public void Reset() => _hasBegun = false;

    public void BeginBatch(WriteView view)
    {
        if (!IsOn)
        {
            _hasBegun = false;
            return;
        }

        var top = view.Layers.Top;
        if (top.Expiring is null && top.Keys == 0)
        {
            top.Expiring = new ExpiringKeys();
        }

        if (!_hasBegun)
        {
            _hasBegun = true;
            _nextMs = 0;
            _overdue.Clear();
            Volatile.Write(ref _overdueMs, long.MaxValue);
            MoveTo(view.ClockMs + 1);
        }
    }

    public void Add(WriteBuffer buffer, long expireAtMs, int table, ReadOnlySpan<byte> key)
    {
        if (buffer.Expiring is not null && Tables.HasUserKeys(table))
        {
            var place = ExpiryKey.Write(new byte[ExpiryKey.BytesOf(table, key)], expireAtMs, table, key).ToArray();
            buffer.Expiring.Add(place);
            if (_hasBegun && expireAtMs <= _fromMs && KeyComparer.Instance.Compare(place, _from) < 0)
            {
                _ = _overdue.Add(place);
                Volatile.Write(ref _overdueMs, Math.Min(_overdueMs, expireAtMs));
            }

            if (expireAtMs < _nextMs)
            {
                Volatile.Write(ref _nextMs, expireAtMs);
                Moved();
            }
        }
    }

    public void Take(WriteView view, List<ExpiredKey> expired, int most)
    {
        if (!_hasBegun || view.ClockMs < _nextMs || view.Layers.Top.Expiring is not { } top
            || view.Layers.Flushing is { Expiring: null })
        {
            return;
        }

        byte[]? taken = null;
        try
        {
            TakeInOrder(view, top, expired, most, ref taken);
        }
        catch (IOException e) when (view.Survives(e))
        {
            // The index has a wrong record. The further keys wait until the flush has rebuilt it.
            if (taken is not null && KeyComparer.Instance.Compare(taken, _from) >= 0)
            {
                MoveTo([.. taken, 0]);
            }
        }
    }

    public bool HasPending(WriteView view) => _hasBegun && view.ClockMs >= _nextMs;

    public bool IsPending(WriteView view, ReadOnlySpan<byte> key)
    {
        if (!HasPending(view) || !view.Layers.TryGetKey(view.Table, key, out var stored) || !ValueHead.IsDue(stored, view.ClockMs))
        {
            return false;
        }

        var place = ExpiryKey.Write(new byte[ExpiryKey.BytesOf(view.Table, key)], ValueHead.ExpireAt(stored), view.Table, key);
        return place.SequenceCompareTo(_from) >= 0;
    }

    /// <param name="taken">Gets the place of the last key that is done.</param>
    private void TakeInOrder(WriteView view, ExpiringKeys top, List<ExpiredKey> expired, int most, ref byte[]? taken)
    {
        using var disk = view.Layers.Disk.OpenCursor(Tables.Expiry);
        var isOnDisk = disk.SeekAtOrAfter(_from);
        var flushing = view.Layers.Flushing?.Expiring;
        while (true)
        {
            if (isOnDisk)
            {
                disk.VerifyShort();
            }

            var next = Earlier(Earlier(_overdue.Min, Earlier(top.Min, flushing?.Min)), isOnDisk ? disk.Key.ToArray() : null);
            Volatile.Write(ref _nextMs, next is null ? long.MaxValue : ExpiryKey.ExpireAt(next));
            Volatile.Write(ref _overdueMs, _overdue.Count > 0 ? _nextMs : long.MaxValue);
            if (_nextMs > view.ClockMs)
            {
                MoveTo(view.ClockMs + 1);
                return;
            }

            if (expired.Count == most)
            {
                MoveTo(_overdue.Count > 0 ? _from : next!);
                return;
            }

            _ = _overdue.Remove(next!);
            top.Remove(next!);
            flushing?.Remove(next!);
            if (view.DatabaseOf(ExpiryKey.Table(next)) is { } database && IsTimeOf(view, next))
            {
                expired.Add(new ExpiredKey(database, ExpiryKey.UserKey(next).ToArray()));
            }

            taken = next;
            isOnDisk = isOnDisk && (!disk.Key.SequenceEqual(next) || disk.MoveNext());
        }
    }

    /// <summary>The key still expires at the time that the index gives.</summary>
    private static bool IsTimeOf(WriteView view, ReadOnlySpan<byte> place)
    {
        try
        {
            return view.Layers.TryGetKey(ExpiryKey.Table(place), ExpiryKey.UserKey(place), out var stored)
                && ValueHead.ExpireAt(stored) == ExpiryKey.ExpireAt(place);
        }
        catch (IOException e) when (view.Survives(e))
        {
            // Nobody hears that a damaged key expires.
            return false;
        }
    }

    private static byte[]? Earlier(byte[]? first, byte[]? second) =>
        first is null || (second is not null && KeyComparer.Instance.Compare(second, first) < 0) ? second : first;

    private void MoveTo(long fromMs) => MoveTo(ExpiryKey.StartOf(fromMs));

    private void MoveTo(byte[] from)
    {
        _from = from;
        Volatile.Write(ref _fromMs, ExpiryKey.ExpireAt(from));
    }
}
