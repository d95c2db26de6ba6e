using System.Runtime.InteropServices;

namespace KvNode.Storage;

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
    public HeadSize Find(int table, ReadOnlySpan<byte> key)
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

    public void Replace(int table, in HeadSize before, in HeadSize after)
    {
        var slot = SizeSlots.SlotOf(table);
        if (before.Id == after.Id && (before.ExpireAtMs == 0) == (after.ExpireAtMs == 0) && UntilMs(before) == UntilMs(after))
        {
            Add(slot, after, after.Size.Counted - before.Size.Counted + TakePending(after.Id));
            return;
        }

        Add(slot, before, -(before.Size.Counted + OfItems(before.Id, before.Layout)));
        _ = TakePending(after.Id);
        Add(slot, after, after.Size.Counted + OfItems(after.Id, after.Layout));
    }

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

    private void Add(int slot, in HeadSize head, long bytes)
    {
        if (bytes == 0)
        {
            return;
        }

        var change = new SizeChange(Id: 0, slot, UntilMs(head), ByteCounts.Of(bytes, head.ExpireAtMs));
        if (_changes.Count > _marked && _changes[^1] is { Id: 0 } last && last.Slot == slot && last.UntilMs == change.UntilMs)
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
        _changes.Add(new SizeChange(id, Slot: 0, UntilMs: 0, new ByteCounts(bytes, 0)));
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
