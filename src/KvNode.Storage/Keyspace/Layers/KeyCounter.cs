namespace KvNode.Storage;

/// <summary>Counts the keys of tables. No write knows whether its key is new, so this finds out when somebody asks.</summary>
/// <remarks>A count is remembered. The next one looks only at keys that have come, gone or expired since, as the write
/// buffers and the disk's index of expiry name them. Without a count to begin with it starts from what the disk holds. Any thread.</remarks>
/// <param name="isOfTimed">It counts as <see cref="TimedIndex.CountOf(in KeyInfo)"/> does.</param>
internal sealed class KeyCounter(bool isOfTimed)
{
    private readonly Lock _gate = new();
    private readonly ByTable<Known> _known = new();

    // The writer's, of a moment within its batch: a script may ask again and again.
    private readonly ByTable<Known> _ofWriter = new();

    public KeyCounts Count(LayerStack layers, int table, long clockMs)
    {
        layers.Lost?.VerifyWalk(table, keys: default);
        var flushing = layers.IsFlushed ? null : layers.Flushing;
        var known = FindStart(layers, flushing, table, clockMs);

        // The count goes to the view's time first, and then to its sequence number.
        var count = MoveClock(known, layers, flushing, table, clockMs) - CountInRanges(layers, known.Sequence, table, clockMs);
        count += ReferenceEquals(known.Buffer, layers.Top)
            ? CountChanges(layers, layers.Top, known.Sequence > layers.Sequence ? layers.Changes : known.Changes, known.Sequence, table, clockMs)
            : CountChanges(layers, known.Buffer, known.Changes, known.Sequence, table, clockMs) +
                CountChanges(layers, layers.Top, 0, known.Sequence, table, clockMs);
        if (!layers.IsPublished)
        {
            _ofWriter[table] = new Known(layers.Top, layers.Top.Changes, layers.Sequence, clockMs, count);
            return count;
        }

        lock (_gate)
        {
            if (!ReferenceEquals(_known[table].Buffer, layers.Top) || (_known[table].Sequence, _known[table].ClockMs).CompareTo((layers.Sequence, clockMs)) < 0)
            {
                _known[table] = new Known(layers.Top, layers.Changes, layers.Sequence, clockMs, count);
            }
        }

        return count;
    }

    /// <summary>The count from which <see cref="Count"/> would start: an earlier one, or that of the last flush. It looks no key up.</summary>
    public KeyCounts LastCount(LayerStack layers, int table, long clockMs) => FindStart(layers, layers.IsFlushed ? null : layers.Flushing, table, clockMs).Count;

    /// <summary>About how many records <see cref="Count"/> would look at now. Any number above <paramref name="stepsMax"/> only means "too many".</summary>
    public long PredictSteps(LayerStack layers, int table, long clockMs, int stepsMax)
    {
        var flushing = layers.IsFlushed ? null : layers.Flushing;
        var known = FindStart(layers, flushing, table, clockMs);
        long steps = known.Buffer.HasKeysOf(table) ? known.Buffer.Changes - known.Changes : 0;
        if (!ReferenceEquals(known.Buffer, layers.Top) && layers.Top.HasKeysOf(table))
        {
            steps += layers.Top.Changes;
        }

        var ranges = layers.RangesBetween(known.Sequence, layers.Sequence);
        for (var i = 0; i < ranges.Count; i++)
        {
            steps += ranges[i].Table == table ? ranges[i].Keys : 0;
        }

        if (steps > stepsMax || !MayExpireBetween(known, clockMs))
        {
            return steps;
        }

        var (afterMs, upToMs) = (Math.Min(known.ClockMs, clockMs), Math.Max(known.ClockMs, clockMs));
        foreach (var buffer in (ReadOnlySpan<WriteBuffer?>)[layers.Top, flushing])
        {
            steps += buffer is null || known.Sequence <= buffer.FirstSequence ? 0 : buffer.Expiries.Count(afterMs, upToMs);
        }

        using var index = layers.Disk.OpenCursor(Tables.Expiry);
        var more = index.SeekAtOrAfter(ExpiryKey.StartOf(afterMs + 1));
        while (more && steps <= stepsMax && ExpiryKey.ExpireAt(index.Key) <= upToMs)
        {
            steps++;
            more = index.MoveNext();
        }

        return steps;
    }

    /// <summary>The writer takes back its writes after a sequence number, and with them what it counted since.</summary>
    public void UndoTo(ulong sequence)
    {
        foreach (ref var known in _ofWriter.AsSpan())
        {
            known = known.Sequence > sequence ? default : known;
        }
    }

    /// <summary>Forgets the buffers of before.</summary>
    public void Clear()
    {
        _ofWriter.AsSpan().Clear();
        lock (_gate)
        {
            _known.AsSpan().Clear();
        }
    }

    /// <summary>These layers show the moment of the count. It may be later than their own, because another thread was faster.</summary>
    private static bool Fits(in Known known, LayerStack layers, WriteBuffer? flushing, long clockMs)
    {
        var isShown = known.Sequence <= layers.Sequence
            ? known.Buffer is not null && (ReferenceEquals(known.Buffer, layers.Top) || ReferenceEquals(known.Buffer, flushing))
            : ReferenceEquals(known.Buffer, layers.Top) && !(layers.Top.Ranges is [.., var last] && last.Sequence > layers.Sequence);

        // A flush removes the keys that are due by its clock, and then no index names them.
        return isShown && (known.ClockMs == clockMs || layers.Disk.State.ClockMs <= Math.Min(known.ClockMs, clockMs));
    }

    private static bool HasWritten(WriteBuffer? buffer, int table, ReadOnlySpan<byte> key, ulong sequence) =>
        buffer is not null && sequence > buffer.FirstSequence && buffer.LastWrite(sequence, table, key, KeyHash.Of(table, key)) != 0;

    /// <summary>The newest count whose moment these layers show.</summary>
    private Known FindStart(LayerStack layers, WriteBuffer? flushing, int table, long clockMs)
    {
        Known known;
        lock (_gate)
        {
            known = _known[table];
        }

        if (!layers.IsPublished && _ofWriter[table].Sequence >= known.Sequence)
        {
            known = _ofWriter[table];
        }

        if (Fits(known, layers, flushing, clockMs))
        {
            return known;
        }

        var oldest = flushing ?? layers.Top;
        var onDisk = isOfTimed ? TimedIndex.ReadCounts(layers.Disk, table) : layers.Disk.CountKeys(table);
        return new Known(oldest, 0, oldest.FirstSequence, ClockMs: 0, onDisk);
    }

    /// <summary>False: the count of the same writes is the same at this time.</summary>
    private bool MayExpireBetween(in Known known, long clockMs) =>
        clockMs < known.ClockMs || (clockMs > known.ClockMs && (isOfTimed ? known.Count.Keys : known.Count.Expiring) != 0);

    /// <summary>The count of the same writes at another time.</summary>
    private KeyCounts MoveClock(in Known known, LayerStack layers, WriteBuffer? flushing, int table, long clockMs)
    {
        if (!MayExpireBetween(known, clockMs))
        {
            return known.Count;
        }

        return clockMs < known.ClockMs
            ? known.Count + CountExpired(layers, flushing, table, known.Sequence, clockMs, known.ClockMs)
            : known.Count - CountExpired(layers, flushing, table, known.Sequence, known.ClockMs, clockMs);
    }

    /// <summary>The keys of a sequence number that expire after one time and up to another. Each counts in the newest layer that has it.</summary>
    private KeyCounts CountExpired(LayerStack layers, WriteBuffer? flushing, int table, ulong sequence, long afterMs, long upToMs)
    {
        var count = CountInBuffer(layers.Top, newer: null) + CountInBuffer(flushing, newer: layers.Top);
        var ranges = layers.RangesBetween((flushing ?? layers.Top).FirstSequence, sequence);
        using var index = layers.Disk.OpenCursor(Tables.Expiry);
        for (var more = index.SeekAtOrAfter(ExpiryKey.StartOf(afterMs + 1)); more; more = index.MoveNext(), layers.Steps++)
        {
            index.VerifyShort();
            if (ExpiryKey.ExpireAt(index.Key) > upToMs)
            {
                break;
            }

            var key = ExpiryKey.UserKey(index.Key);
            if (ExpiryKey.Table(index.Key) == table && !HasWritten(layers.Top, table, key, sequence) && !HasWritten(flushing, table, key, sequence))
            {
                // The index is exact, so most keys need no page of their table.
                count += isOfTimed || ranges.Matches(table, key) ? CountOne(layers, table, key, sequence, afterMs, upToMs) : new KeyCounts(1, 1);
            }
        }

        return count;

        KeyCounts CountInBuffer(WriteBuffer? buffer, WriteBuffer? newer)
        {
            var inBuffer = default(KeyCounts);
            if (buffer is null || sequence <= buffer.FirstSequence)
            {
                return inBuffer;
            }

            foreach (var found in buffer.Expiries.Find(table, afterMs, upToMs))
            {
                var key = WriteBuffer.KeyAt(found);
                if (HasWritten(buffer, table, key, sequence) && !HasWritten(newer, table, key, sequence))
                {
                    inBuffer += CountOne(layers, table, key, sequence, afterMs, upToMs);
                }
            }

            return inBuffer;
        }
    }

    /// <summary>By how much the keys that a buffer noted from a position on have changed the count.</summary>
    private KeyCounts CountChanges(LayerStack layers, WriteBuffer buffer, int from, ulong since, int table, long clockMs)
    {
        var keys = buffer.CopyChanges(from, table);
        var ranges = layers.RangesBetween(since, layers.Sequence);
        var hasRanges = layers.RangesBetween(0, layers.Sequence).Count > 0;
        var change = default(KeyCounts);
        if (keys.Length == 0)
        {
            return change;
        }

        using var disk = new SortedLookups(layers.Disk, table, keys.Length);
        for (var i = 0; i < keys.Length; i++)
        {
            BufferKey.FetchAhead(keys, i);
            if (i % ColdPages.ReadsMax == 0 && !disk.IsWalking && layers.Disk is { Cold: null, HasColdPages: true })
            {
                Warm(layers.Disk, table, keys.AsSpan(i, Math.Min(ColdPages.ReadsMax, keys.Length - i)));
            }

            var key = WriteBuffer.KeyAt(keys[i]);
            if ((i > 0 && keys[i] == keys[i - 1]) || (!ReferenceEquals(buffer, layers.Top) && layers.Top.Knows(table, key)))
            {
                // Counted already, or with the newer buffer.
                continue;
            }

            change += CountAt(keys[i], layers.Sequence) - (ranges.Matches(table, key) ? default : CountAt(keys[i], since));
        }

        return change;

        // The buffer's own record spares a search in its hash table, which is a cache miss.
        KeyCounts CountAt(nint record, ulong sequence)
        {
            var key = WriteBuffer.KeyAt(record);
            var found = WriteBuffer.TryGetAt(record, sequence, out var stored);
            try
            {
                if (hasRanges || (found == BufferLookup.Missing && buffer != (layers.Flushing ?? layers.Top)))
                {
                    return CountOne(layers, table, key, sequence, clockMs);
                }

                layers.Steps++;
                var isStored = found == BufferLookup.Missing ? disk.TryGet(key, out stored) : found == BufferLookup.Value;
                return isStored && !ValueHead.IsDue(stored, clockMs) ? CountOf(stored) : default;
            }
            catch (DiskFormatException e) when (e.Kind == DamageKind.Value && !isOfTimed && !hasRanges && layers.IsPublished)
            {
                // A write has replaced a damaged record, or stands beside one. After other damage nobody knows whether the key existed.
                return UnverifiedKeys.Count(layers.Disk, table, key, clockMs);
            }
        }
    }

    /// <summary>The keys of an earlier moment that later range tombstones match. If one of them exists now, a buffer has noted it.</summary>
    private KeyCounts CountInRanges(LayerStack layers, ulong since, int table, long clockMs)
    {
        var ranges = layers.RangesBetween(since, layers.Sequence);
        var count = default(KeyCounts);
        for (var i = 0; i < ranges.Count; i++)
        {
            if (ranges[i].Table != table)
            {
                continue;
            }

            using var keys = layers.ScanKeys(table, ranges[i].Range, clockMs, since);
            while (keys.MoveNext())
            {
                count += ranges.IndexOf(table, keys.Key) == i ? CountOf(keys.StoredHead) : default;
            }
        }

        return count;
    }

    private static void Warm(DiskReader disk, int table, ReadOnlySpan<nint> keys)
    {
        var next = new KeyList();
        foreach (var key in keys)
        {
            next.Add(table, WriteBuffer.KeyAt(key));
        }

        _ = next.Warm(0, disk, new ColdPages());
    }

    private KeyCounts CountOf(ReadOnlySpan<byte> stored) => isOfTimed ? TimedIndex.CountOf(stored) : KeyCounts.Of(stored);

    /// <summary>Counts a key if it exists at one time, and no longer at another.</summary>
    /// <param name="goneByMs">Null: it may never expire.</param>
    private KeyCounts CountOne(LayerStack layers, int table, ReadOnlySpan<byte> key, ulong sequence, long clockMs, long? goneByMs = null)
    {
        layers.Steps++;
        return layers.TryGetKey(table, key, sequence, out var stored) && !ValueHead.IsDue(stored, clockMs) && (goneByMs is not { } endMs || ValueHead.IsDue(stored, endMs))
            ? CountOf(stored) : default;
    }

    /// <param name="Buffer">The newest buffer at that moment.</param>
    /// <param name="Changes">Keys that it had noted.</param>
    private readonly record struct Known(WriteBuffer Buffer, int Changes, ulong Sequence, long ClockMs, KeyCounts Count);
}
