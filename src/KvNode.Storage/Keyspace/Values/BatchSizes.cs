using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>A key before a write. Its place has no slot if the key is not counted.</summary>
internal readonly record struct ReplacedKey(SizePlace Place, HeadSize Head);

/// <summary>Finds out how the writes of a batch change the size. For that it looks up each key and item that a write replaces.</summary>
/// <remarks>The writer has it only while its buffer has <see cref="BufferSizes"/>. Nothing here is metered, and no result depends on it.
/// So a damaged record counts as empty, and does not keep a write from replacing it.</remarks>
internal sealed class BatchSizes(WriteView view)
{
    // A buffer is on disk long before a later time of expiry.
    private const long HorizonMs = 5 * 60 * 1000;

    // Further changes of a batch count as lasting, so that those of a table add up to one. The flush corrects that.
    private const int TimedChangesMax = 64 * 1024;

    private readonly List<SizeChange> _changes = [];

    // Changes of items whose head is not written yet.
    private readonly Dictionary<ulong, long> _pending = [];

    // The changes before this position belong to an earlier mark, and stay as they are.
    private int _marked;

    public ReadOnlySpan<SizeChange> Changes => CollectionsMarshal.AsSpan(_changes);

    private LayerStack Layers => view.Layers;

    public void Clear()
    {
        _changes.Clear();
        _changes.Capacity = Math.Min(_changes.Capacity, 2 * TimedChangesMax);
        _pending.Clear();
        _marked = 0;
    }

    /// <summary>Before a key is written. One that has expired leaves the count by its time.</summary>
    public ReplacedKey Find(int table, ReadOnlySpan<byte> key)
    {
        var place = PlaceOf(table, key);
        return new ReplacedKey(place, place.Slot < 0 ? default : FindHead(table, key));
    }

    /// <param name="stored">Empty: the key is gone.</param>
    public void Replace(in ReplacedKey replaced, int keyBytes, ReadOnlySpan<byte> stored)
    {
        if (replaced.Place.Slot >= 0)
        {
            Replace(replaced.Place, replaced.Head, HeadSize.Of(keyBytes, stored, view.Layouts));
        }
        else if (_pending.Count > 0)
        {
            // The items of all collections are counted, because a RENAME may bring any of them under a limit.
            _ = TakePending(HeadSize.Of(keyBytes, stored, view.Layouts).Id);
        }
    }

    /// <summary>For a key that a walk has found, and that a range tombstone removes.</summary>
    public void Remove(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored) =>
        Replace(new ReplacedKey(PlaceOf(table, key), HeadSize.Of(key.Length, stored, view.Layouts)), key.Length, stored: default);

    /// <summary>Before an item is stored or deleted.</summary>
    public void ChangeItem(ValueKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, bool isDeleted, bool isNew)
    {
        var (id, layout) = (Layout.ReadId(name), view.Layouts.Find(kind));
        var before = !isNew && Layers.TryGetItem(id, name, KeyHash.Of(Tables.Items, name), out var old) ? RecordSizes.OfItem(layout, name, old) : default;
        var after = isDeleted ? default : RecordSizes.OfItem(layout, name, value);
        CollectionsMarshal.GetValueRefOrAddDefault(_pending, id, out _) += after.Counted - before.Counted;
    }

    public int Mark() => _marked = _changes.Count;

    public void UndoTo(int mark)
    {
        foreach (var change in Changes[mark..])
        {
            if (change.Id != 0)
            {
                Layers.Top.Sizes!.Items[change.Id] -= change.Bytes.All;
            }
        }

        CollectionsMarshal.SetCount(_changes, _marked = mark);
        _pending.Clear();
    }

    private long UntilMs(in HeadSize head) => head.ExpireAtMs - view.ClockMs <= HorizonMs && _changes.Count < TimedChangesMax ? head.ExpireAtMs : 0;

    private SizePlace PlaceOf(int table, ReadOnlySpan<byte> key)
    {
        var sizes = Layers.Top.Sizes!;
        var prefix = sizes.Map.Find(table, key);
        return new SizePlace(sizes.Covers(prefix) ? SizeSlots.SlotOf(table) : -1, prefix);
    }

    private HeadSize FindHead(int table, ReadOnlySpan<byte> key)
    {
        // Most keys of a cache are new. If damage hides one, it counts as empty anyway, and the flush verifies that gap.
        using var trust = Layers.Disk.TrustGaps();
        try
        {
            return Layers.TryGetKey(table, key, out var stored) && !ValueHead.IsDue(stored, view.ClockMs) ? HeadSize.Of(key.Length, stored, view.Layouts) : default;
        }
        catch (IOException e) when (view.Survives(e))
        {
            return default;
        }
    }

    private void Replace(SizePlace place, in HeadSize before, in HeadSize after)
    {
        if (before.Id == after.Id && (before.ExpireAtMs == 0) == (after.ExpireAtMs == 0) && UntilMs(before) == UntilMs(after))
        {
            Add(place, after, after.Size.Counted - before.Size.Counted + TakePending(after.Id), after.Keys - before.Keys);
            return;
        }

        Add(place, before, -(before.Size.Counted + OfItems(before.Id, before.Layout)), -before.Keys);
        _ = TakePending(after.Id);
        Add(place, after, after.Size.Counted + OfItems(after.Id, after.Layout), after.Keys);
    }

    private void Add(SizePlace place, in HeadSize head, long bytes, int keys)
    {
        if (bytes == 0 && keys == 0)
        {
            return;
        }

        var change = new SizeChange(Id: 0, place, UntilMs(head), ByteCounts.Of(bytes, head.ExpireAtMs) with { Keys = keys });
        if (_changes.Count > _marked && _changes[^1] is { Id: 0 } last && last.Place == place && last.UntilMs == change.UntilMs)
        {
            _changes[^1] = last with { Bytes = last.Bytes + change.Bytes };
        }
        else
        {
            _changes.Add(change);
        }
    }

    private long TakePending(ulong id)
    {
        if (id == 0 || !_pending.Remove(id, out var bytes))
        {
            return 0;
        }

        CollectionsMarshal.GetValueRefOrAddDefault(Layers.Top.Sizes!.Items, id, out _) += bytes;
        _changes.Add(new SizeChange(id, Place: default, UntilMs: 0, new ByteCounts(bytes, 0)));
        return bytes;
    }

    /// <summary>The bytes of a collection's items as of the last write of its head.</summary>
    private long OfItems(ulong id, ValueLayout? layout)
    {
        if (id == 0)
        {
            return 0;
        }

        var bytes = Layers.Top.Sizes!.Items.GetValueOrDefault(id);
        if (id >= Layers.Top.FirstCollectionId)
        {
            return bytes;
        }

        var flushing = Layers.IsFlushed ? null : Layers.Flushing;
        try
        {
            return flushing is { Sizes: null }
                ? Collection.MeasureItems(view, id, layout).Size.Counted - _pending.GetValueOrDefault(id)
                : bytes + (flushing?.Sizes!.Items.GetValueOrDefault(id) ?? 0) + DiskSizes.OfItems(Layers.Disk, id, layout).Counted;
        }
        catch (IOException e) when (view.Survives(e))
        {
            return bytes;
        }
    }
}
