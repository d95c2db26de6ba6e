namespace KvNode.Storage;

/// <summary>Counts the keys of tables. No write knows whether its key is new, so this finds out when somebody asks.</summary>
/// <remarks>A count is remembered. The next one looks only at keys that have come, gone or expired since, as the write
/// buffers have noted them. Without a count to begin with it starts from what the disk holds. Any thread.</remarks>
/// <param name="isOfTimed">It counts as <see cref="TimedIndex.CountOf(in KeyInfo)"/> does.</param>
internal sealed class KeyCounter(bool isOfTimed)
{
    private readonly Lock _gate = new();
    private readonly Known[] _known = new Known[Tables.KeyTables];

    // The writer's, of a moment within its batch: a script may ask again and again.
    private readonly Known[] _ofWriter = new Known[Tables.KeyTables];

    public KeyCounts Count(LayerStack layers, byte table, long clockMs)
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

        var flushing = layers.IsFlushed ? null : layers.Flushing;
        if (!Fits(known, layers, flushing, clockMs))
        {
            var oldest = flushing ?? layers.Top;
            var onDisk = isOfTimed ? TimedIndex.ReadCounts(layers.Disk, table) : layers.Disk.CountKeys(table);
            var mayBeDue = (isOfTimed ? onDisk.Keys : onDisk.Expiring) > 0;
            known = new Known(oldest, 0, oldest.FirstSequence, clockMs, mayBeDue ? onDisk - CountDue(layers.Disk, table, clockMs) : onDisk);
        }

        var count = known.Count - CountInRanges(layers, known.Sequence, table, clockMs) + (ReferenceEquals(known.Buffer, layers.Top)
            ? CountChanges(layers, layers.Top, known.Changes, known.Sequence, table, clockMs)
            : CountChanges(layers, known.Buffer, known.Changes, known.Sequence, table, clockMs) +
                CountChanges(layers, layers.Top, 0, known.Sequence, table, clockMs));
        if (!layers.IsPublished)
        {
            _ofWriter[table] = new Known(layers.Top, layers.Top.Changes, layers.Sequence, clockMs, count);
            return count;
        }

        lock (_gate)
        {
            if (!ReferenceEquals(_known[table].Buffer, layers.Top) || _known[table].Sequence < layers.Sequence)
            {
                _known[table] = new Known(layers.Top, layers.Changes, layers.Sequence, clockMs, count);
            }
        }

        return count;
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
        Array.Clear(_ofWriter);
        lock (_gate)
        {
            Array.Clear(_known);
        }
    }

    /// <summary>The count is of a moment in these layers, before this one, and no key has expired since.</summary>
    private static bool Fits(in Known known, LayerStack layers, WriteBuffer? flushing, long clockMs)
    {
        if (known.Buffer is null || known.Sequence > layers.Sequence || known.ClockMs > clockMs ||
            !(ReferenceEquals(known.Buffer, layers.Top) || ReferenceEquals(known.Buffer, flushing)))
        {
            return false;
        }

        if (known.ClockMs == clockMs)
        {
            return true;
        }

        using var expiring = layers.Disk.OpenCursor(Tables.Expiry);
        return layers.Top.EarliestExpiry > clockMs && (layers.Flushing?.EarliestExpiry ?? long.MaxValue) > clockMs &&
            (!expiring.SeekAtOrAfter(ExpiryKey.Write(new byte[ExpiryKey.PrefixBytes], known.ClockMs + 1, 0, default)) ||
                ExpiryKey.ExpireAt(expiring.Key) > clockMs);
    }

    /// <summary>By how much the keys that a buffer noted from a position on have changed the count.</summary>
    private KeyCounts CountChanges(LayerStack layers, WriteBuffer buffer, int from, ulong since, byte table, long clockMs)
    {
        var keys = buffer.CopyChanges(from, table);
        var ranges = layers.RangesBetween(since, layers.Sequence);
        var change = default(KeyCounts);
        for (var i = 0; i < keys.Length; i++)
        {
            if (i % ColdPages.ReadsMax == 0 && layers.Disk is { Cold: null, HasColdPages: true })
            {
                Warm(layers.Disk, table, keys.AsSpan(i, Math.Min(ColdPages.ReadsMax, keys.Length - i)));
            }

            var key = WriteBuffer.KeyAt(keys[i]);
            if ((i > 0 && keys[i] == keys[i - 1]) || (!ReferenceEquals(buffer, layers.Top) && layers.Top.Knows(table, key)))
            {
                // Counted already, or with the newer buffer.
                continue;
            }

            change += CountOne(layers, table, key, layers.Sequence, clockMs)
                - (ranges.Matches(table, key) ? default : CountOne(layers, table, key, since, clockMs));
        }

        return change;
    }

    /// <summary>The keys of an earlier moment that later range tombstones match. If one of them exists now, a buffer has noted it.</summary>
    private KeyCounts CountInRanges(LayerStack layers, ulong since, byte table, long clockMs)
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

    private static void Warm(DiskReader disk, byte table, ReadOnlySpan<nint> keys)
    {
        var next = new KeyList();
        foreach (var key in keys)
        {
            next.Add(table, WriteBuffer.KeyAt(key));
        }

        next.Warm(0, disk, new ColdPages());
    }

    private KeyCounts CountOf(ReadOnlySpan<byte> stored) => isOfTimed ? TimedIndex.CountOf(stored) : KeyCounts.Of(stored);

    private KeyCounts CountOne(LayerStack layers, byte table, ReadOnlySpan<byte> key, ulong sequence, long clockMs) =>
        layers.TryGetKey(table, key, sequence, out var stored) && !ValueHead.IsDue(stored, clockMs) ? CountOf(stored) : default;

    private KeyCounts CountDue(DiskReader disk, byte table, long clockMs)
    {
        using var expiring = disk.OpenCursor(Tables.Expiry);
        var due = default(KeyCounts);
        for (var more = expiring.SeekFirst(); more && ExpiryKey.ExpireAt(expiring.Key) <= clockMs; more = expiring.MoveNext())
        {
            var key = ExpiryKey.UserKey(expiring.Key);
            due += ExpiryKey.Table(expiring.Key) != table ? default
                : !isOfTimed ? new KeyCounts(1, 1)
                : disk.TryGetStored(table, key, KeyHash.Of(table, key), out var stored) ? CountOf(stored) : default;
        }

        return due;
    }

    /// <param name="Buffer">The newest buffer at that moment.</param>
    /// <param name="Changes">Keys that it had noted.</param>
    private readonly record struct Known(WriteBuffer Buffer, int Changes, ulong Sequence, long ClockMs, KeyCounts Count);
}
