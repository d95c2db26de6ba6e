using System.Buffers;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Keeps the items and the metadata of <see cref="ItemTimes"/> true, for <see cref="HashValue"/>.</summary>
/// <remarks>Between a change and <see cref="Settle"/>, the first and the last time of the metadata are only bounds.</remarks>
internal static class FieldTimes
{
    /// <returns>0: the field has no time.</returns>
    public static long Of(scoped in Collection items, scoped ReadOnlySpan<byte> field) => items.HasTimes ? items.NumberOf(ItemTimes.ByMember, field) : 0;

    /// <summary>The number of fields that are not due. It takes a step for each millisecond in which a stored field has expired.</summary>
    public static long CountLive(scoped in Collection items)
    {
        var count = items.Times.Members;
        if (items.HasDueMembers)
        {
            using var due = ScanDue(items, ItemTimes.CountByTime);
            for (var steps = 0; due.MoveNext(); steps++)
            {
                count -= steps < items.View.DeletedItemsMax ? ItemTimes.ReadNumber(due.Value) : throw new LongWalkException();
            }
        }

        return count;
    }

    /// <summary>Walks the due items of a kind whose names begin with a time.</summary>
    public static ItemCursor ScanDue(scoped in Collection items, byte kind) => Scan(items, kind, items.Times.FirstMs, items.View.ClockMs, descending: false);

    public static void CountFields(ref Collection items, int change) => items.SetTimes(items.Times with { Members = items.Times.Members + change });

    /// <summary>Gives a time to a stored field that has none.</summary>
    public static void Add(ref Collection items, scoped ReadOnlySpan<byte> field, long timeMs)
    {
        var times = items.HasTimes ? items.Times : new ItemTimes(0, 0, items.Items, 0);
        items.SetTimes(new ItemTimes(times.Timed == 0 ? timeMs : Math.Min(times.FirstMs, timeMs), Math.Max(times.LastMs, timeMs), times.Members, times.Timed + 1));
        using var name = new TimedName(timeMs, field);
        items.Put(ItemTimes.ByMember, field, name.Time, isNew: true);
        items.Put(ItemTimes.ByTime, name.Bytes, default, isNew: true);
        Count(ref items, name.Time, 1);
    }

    /// <summary>Takes its time from a field.</summary>
    public static void Remove(ref Collection items, scoped ReadOnlySpan<byte> field, long timeMs)
    {
        items.SetTimes(items.Times with { Timed = items.Times.Timed - 1 });
        using var name = new TimedName(timeMs, field);
        items.DeleteKnown(ItemTimes.ByMember, field);
        items.DeleteKnown(ItemTimes.ByTime, name.Bytes);
        Count(ref items, name.Time, -1);
    }

    /// <summary>Names the items that <see cref="Of"/> and <see cref="Remove"/> read for a field.</summary>
    public static void Warm(scoped in Collection items, scoped ReadOnlySpan<byte> field)
    {
        if (!items.HasTimes || !items.Warm(ItemTimes.ByMember, field) || Of(items, field) is not (not 0 and var timeMs))
        {
            return;
        }

        using var name = new TimedName(timeMs, field);
        _ = items.Warm(ItemTimes.CountByTime, name.Time);
        if (items.View.ReadsReplacedKeys)
        {
            _ = items.Warm(ItemTimes.ByTime, name.Bytes);
        }
    }

    /// <summary>Ends a change. A hash without times is a plain one again, and one that has only due fields left is gone.</summary>
    public static void Settle(ref Collection items)
    {
        var times = items.Times;
        if (times.Timed == 0)
        {
            items.SetTimes(null);
            return;
        }

        times = times with { FirstMs = FindBound(items, isLast: false), LastMs = FindBound(items, isLast: true) };
        items.SetTimes(times);
        if (times.EndMs != 0 && times.EndMs <= items.View.ClockMs)
        {
            // Replicas still have the due fields.
            items.Watcher?.Remove(items.Database, items.Key);
            items.Clear();
        }
    }

    private static long FindBound(scoped in Collection items, bool isLast)
    {
        var times = items.Times;
        var boundMs = isLast ? times.LastMs : times.FirstMs;
        if (items.NumberOf(ItemTimes.CountByTime, ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], boundMs)) != 0)
        {
            return boundMs;
        }

        using var counts = Scan(items, ItemTimes.CountByTime, times.FirstMs, times.LastMs, descending: isLast);
        return counts.MoveNext() ? ItemTimes.ReadNumber(counts.Name) : 0;
    }

    private static ItemCursor Scan(scoped in Collection items, byte kind, long firstMs, long lastMs, bool descending) => items.Scan(kind, new KeyRange
    {
        Start = ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], firstMs),
        End = ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], lastMs + 1),
        HasEnd = true,
        Descending = descending,
    });

    private static void Count(ref Collection items, scoped ReadOnlySpan<byte> time, int change)
    {
        var before = items.NumberOf(ItemTimes.CountByTime, time);
        var count = ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], before + change);
        if (before + change == 0)
        {
            items.DeleteKnown(ItemTimes.CountByTime, time);
        }
        else if (before == 0)
        {
            items.Put(ItemTimes.CountByTime, time, count, isNew: true);
        }
        else
        {
            items.Amend(ItemTimes.CountByTime, time, count);
        }
    }

    /// <summary>The name of a field's item of the kind <see cref="ItemTimes.ByTime"/>.</summary>
    private readonly ref struct TimedName
    {
        private readonly byte[] _rented;

        public TimedName(long timeMs, scoped ReadOnlySpan<byte> field)
        {
            _rented = ArrayPool<byte>.Shared.Rent(sizeof(long) + field.Length);
            field.CopyTo(_rented.AsSpan(ItemTimes.WriteNumber(_rented, timeMs).Length));
            Bytes = _rented.AsSpan(0, sizeof(long) + field.Length);
        }

        public ReadOnlySpan<byte> Bytes { get; }

        public ReadOnlySpan<byte> Time => Bytes[..sizeof(long)];

        public void Dispose() => ArrayPool<byte>.Shared.Return(_rented);
    }
}
