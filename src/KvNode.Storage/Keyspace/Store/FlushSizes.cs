using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Keeps the <see cref="DiskSizes"/> through one transaction of the flush thread. It counts data that has no sizes yet, in steps.</summary>
/// <remarks>A head counts with the items that its collection had before the transaction. <see cref="EndItems"/> adds their changes.</remarks>
internal sealed class FlushSizes
{
    /// <summary>Records that one transaction counts anew, and the rest of the last collection.</summary>
    public const int CountedMax = 200_000;

    private readonly DiskWriter _writer;
    private readonly ValueLayouts _layouts;
    private readonly DatabaseTables _databases;
    private readonly ulong _firstNewId;

    // The collections whose heads the transaction has written.
    private readonly Dictionary<ulong, Owner> _owners = [];

    public FlushSizes(DiskWriter writer, ValueLayouts layouts, DatabaseTables databases)
    {
        (_writer, _layouts, _databases, _firstNewId) = (writer, layouts, databases, writer.Before.State.NextCollectionId);
        Sizes = DiskSizes.Read(writer.Before) ?? BeginAnew(writer);
        for (var table = 0; table < Sizes.Tables.End; table = Tables.After(table))
        {
            Sizes.Tables[table] = IsUsed(table) ? Sizes.Tables[table] : default;
        }

        CountMore();
    }

    public DiskSizes Sizes { get; private set; }

    /// <param name="old">Empty: there was no key.</param>
    /// <param name="stored">Empty: the key is gone.</param>
    public void Replace(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, ReadOnlySpan<byte> stored)
    {
        // Most writes replace a string by one with the same tag, so only the length can change.
        if (old.IsEmpty || stored.IsEmpty || old[0] != stored[0] || !ValueHead.IsWholeString(stored))
        {
            ReplaceHead(table, key, old, stored);
        }
        else if (old.Length != stored.Length && IsCounted(table, key))
        {
            Sizes.Tables[SizeSlots.SlotOf(table)] += ByteCounts.Of(new RecordSize(stored.Length - old.Length, stored.Length - old.Length), ValueHead.ExpireAt(stored));
        }
    }

    /// <summary>The caller is about to store or delete an item.</summary>
    /// <param name="isNew">The disk is known to lack the item, so no search is needed.</param>
    /// <returns>The type of its collection.</returns>
    public ValueKind ChangeItem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value, bool isDeleted, bool isNew)
    {
        var id = Layout.ReadId(name);
        ref var owner = ref CollectionsMarshal.GetValueRefOrNullRef(_owners, id);
        if (Unsafe.IsNullRef(ref owner))
        {
            return ValueKind.String;
        }

        if (!isDeleted)
        {
            owner.Change += RecordSizes.OfItem(owner.Layout, name, value);
        }

        if (!isNew && id < _firstNewId && _writer.TryGet(Tables.Items, name, out var old))
        {
            owner.Change -= RecordSizes.OfItem(owner.Layout, name, old[..^RecordChecksum.Bytes]);
        }

        return owner.Layout?.Tag ?? ValueKind.String;
    }

    /// <summary>After all heads and items of the buffer.</summary>
    public void EndItems()
    {
        foreach (var (id, owner) in _owners)
        {
            if (owner.Slot >= 0)
            {
                Sizes.Tables[owner.Slot] += ByteCounts.Of(owner.Change, owner.ExpireAtMs);
            }

            var recorded = FindItems(id);
            if (recorded is null ? owner is { IsLarge: true, Slot: >= 0 } : owner.Change != default)
            {
                DiskSizes.WriteItems(_writer, id, (recorded ?? Walk(id, owner.Layout)) + owner.Change);
            }
        }

        _owners.Clear();
    }

    /// <summary>A change had a size that nobody knows. The next transactions count all data again. After all changes of this one.</summary>
    public void CountAnew() => Sizes = BeginAnew(_writer);

    /// <summary>The last item of a collection without a head is gone.</summary>
    public void Forget(ulong id) => _ = _writer.DeleteSystem(DiskSizes.NameItems(id));

    private static DiskSizes BeginAnew(DiskWriter writer)
    {
        while (writer.TryGetFirstSystem(DiskSizes.ItemsPrefix, out var name))
        {
            _ = writer.DeleteSystem(name);
        }

        return new DiskSizes();
    }

    private void ReplaceHead(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, ReadOnlySpan<byte> stored)
    {
        var (before, after) = (HeadSize.Of(key.Length, old, _layouts), HeadSize.Of(key.Length, stored, _layouts));
        var isCounted = IsCounted(table, key);
        if (after.Id != 0)
        {
            _owners[after.Id] = new Owner(isCounted ? SizeSlots.SlotOf(table) : -1, after.ExpireAtMs, after.Layout, ValueHead.ItemCount(stored) > DiskSizes.WalkedItemsMax);
        }

        if (isCounted)
        {
            var keepsItems = before.Id == after.Id && (before.ExpireAtMs == 0) == (after.ExpireAtMs == 0);
            Sizes.Tables[SizeSlots.SlotOf(table)] += ByteCounts.Of(after.Size + (keepsItems ? default : OfItems(after)), after.ExpireAtMs)
                - ByteCounts.Of(before.Size + (keepsItems ? default : OfItems(before)), before.ExpireAtMs);
        }
    }

    private bool IsCounted(int table, ReadOnlySpan<byte> key) => IsUsed(table) && Sizes.HasCounted(table, key);

    private bool IsUsed(int table) => table == Tables.Replicated || _databases.Contains(table);

    private int SlotAfter(int slot) => SizeSlots.After(slot) < _writer.Before.Counts.End ? SizeSlots.After(slot) : DiskSizes.NoSlot;

    private RecordSize OfItems(in HeadSize head) => head.Id == 0 ? default : FindItems(head.Id) ?? Walk(head.Id, head.Layout);

    private RecordSize? FindItems(ulong id) => id < _firstNewId && _writer.TryGetSealed(DiskSizes.NameItems(id), out var record) ? DiskSizes.ReadItems(record) : null;

    private RecordSize Walk(ulong id, ValueLayout? layout) => id < _firstNewId ? DiskSizes.WalkItems(_writer.Before, id, layout) : default;

    /// <summary>It comes before all changes, so it counts the state that the transaction began with.</summary>
    private void CountMore()
    {
        for (var budget = (long)CountedMax; !Sizes.IsComplete; (Sizes.NextSlot, Sizes.NextKey) = (SlotAfter(Sizes.NextSlot), []))
        {
            var table = SizeSlots.TableAt(Sizes.NextSlot);
            using var keys = _writer.Before.OpenCursor(table);
            for (var more = IsUsed(table) && keys.SeekAtOrAfter(Sizes.NextKey); more; more = keys.MoveNext(), budget--)
            {
                if (budget <= 0)
                {
                    Sizes.NextKey = keys.Key.ToArray();
                    return;
                }

                // A rotten value counts nothing. The flush that replaces it counts anew.
                var stored = keys.HeadUnlessRotten;
                var head = HeadSize.Of(keys.Key.Length, stored, _layouts);
                var (items, itemBytes) = (head.Id == 0 ? 0 : ValueHead.ItemCount(stored), OfItems(head));
                if (items > DiskSizes.WalkedItemsMax)
                {
                    DiskSizes.WriteItems(_writer, head.Id, itemBytes);
                }

                Sizes.Tables[Sizes.NextSlot] += ByteCounts.Of(head.Size + itemBytes, head.ExpireAtMs);
                budget -= items;
            }
        }
    }

    /// <param name="Slot">Negative: its key is not counted.</param>
    private record struct Owner(int Slot, long ExpireAtMs, ValueLayout? Layout, bool IsLarge)
    {
        public RecordSize Change { get; set; }
    }
}
