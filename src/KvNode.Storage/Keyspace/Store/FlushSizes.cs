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

    /// <param name="groups">Null: nobody has told the store its groups yet, so it keeps the prefixes that it has.</param>
    public FlushSizes(DiskWriter writer, ValueLayouts layouts, DatabaseTables databases, KeyGroups? groups)
    {
        (_writer, _layouts, _databases, _firstNewId) = (writer, layouts, databases, writer.Before.State.NextCollectionId);
        Sizes = DiskSizes.Read(writer.Before) ?? BeginAnew(writer, PrefixMap.Empty);
        for (var table = 0; table < Sizes.Tables.End; table = Tables.After(table))
        {
            Sizes.Tables[table] = IsUsed(table) ? Sizes.Tables[table] : default;
        }

        CountMore();
        Sizes.Prefixes = Sizes.Prefixes.For(groups?.In(databases) ?? new PrefixMap(Array.FindAll(Sizes.Prefixes.Map.All, prefix => IsUsed(prefix.Table))));
        CountMorePrefixes();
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
        else if (old.Length != stored.Length)
        {
            Add(PlaceOf(table, key), ByteCounts.Of(new RecordSize(stored.Length - old.Length, stored.Length - old.Length), ValueHead.ExpireAt(stored)));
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
            Add(owner.Place, ByteCounts.Of(owner.Change, owner.ExpireAtMs));
            var recorded = FindItems(id);
            if (recorded is null ? owner is { IsLarge: true, Place.Slot: >= 0 } : owner.Change != default)
            {
                DiskSizes.WriteItems(_writer, id, (recorded ?? Walk(id, owner.Layout)) + owner.Change);
            }
        }

        _owners.Clear();
    }

    /// <summary>A change had a size that nobody knows. The next transactions count all data again. After all changes of this one.</summary>
    public void CountAnew() => Sizes = BeginAnew(_writer, Sizes.Prefixes.Map);

    /// <summary>The last item of a collection without a head is gone.</summary>
    public void Forget(ulong id) => _ = _writer.DeleteSystem(DiskSizes.NameItems(id));

    private static DiskSizes BeginAnew(DiskWriter writer, PrefixMap prefixes)
    {
        while (writer.TryGetFirstSystem(DiskSizes.ItemsPrefix, out var name))
        {
            _ = writer.DeleteSystem(name);
        }

        return new DiskSizes { Prefixes = new PrefixSizes(prefixes) };
    }

    private void ReplaceHead(int table, ReadOnlySpan<byte> key, ReadOnlySpan<byte> old, ReadOnlySpan<byte> stored)
    {
        var (before, after) = (HeadSize.Of(key.Length, old, _layouts), HeadSize.Of(key.Length, stored, _layouts));
        var place = PlaceOf(table, key);
        if (after.Id != 0)
        {
            _owners[after.Id] = new Owner(place, after.ExpireAtMs, after.Layout, ValueHead.ItemCount(stored) > DiskSizes.WalkedItemsMax);
        }

        if (place is not { Slot: < 0, Prefix: < 0 })
        {
            var keepsItems = before.Id == after.Id && (before.ExpireAtMs == 0) == (after.ExpireAtMs == 0);
            Add(place, after.With(keepsItems ? default : OfItems(after)) - before.With(keepsItems ? default : OfItems(before)));
        }
    }

    private SizePlace PlaceOf(int table, ReadOnlySpan<byte> key) =>
        new(IsUsed(table) && Sizes.HasCounted(table, key) ? SizeSlots.SlotOf(table) : -1, Sizes.Prefixes.FindCounted(table, key));

    private void Add(SizePlace place, ByteCounts counts)
    {
        if (place.Slot >= 0)
        {
            Sizes.Tables[place.Slot] += counts;
        }

        if (place.Prefix >= 0)
        {
            Sizes.Prefixes.Counts[place.Prefix] += counts;
        }
    }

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
            if (IsUsed(table) && Count(new GroupPrefix(table, []), Sizes.NextKey, new SizePlace(Sizes.NextSlot, Prefix: -1), ref budget) is { } next)
            {
                Sizes.NextKey = next;
                return;
            }
        }
    }

    /// <inheritdoc cref="CountMore"/>
    private void CountMorePrefixes()
    {
        var (prefixes, budget) = (Sizes.Prefixes, (long)CountedMax);
        for (var at = 0; at < prefixes.Map.Count; at++)
        {
            if (prefixes.NextKeys[at] is not { } next)
            {
                continue;
            }

            if (prefixes.Map[at].Bytes is [] && Sizes.IsComplete)
            {
                (prefixes.Counts[at], prefixes.NextKeys[at]) = (Sizes.Tables[SizeSlots.SlotOf(prefixes.Map[at].Table)], null);
            }
            else
            {
                prefixes.NextKeys[at] = Count(prefixes.Map[at], next, new SizePlace(Slot: -1, at), ref budget);
            }
        }
    }

    /// <summary>Adds the keys under a prefix to a place, from one key on.</summary>
    /// <returns>The key at which the budget has ended; null: all are counted.</returns>
    private byte[]? Count(GroupPrefix prefix, byte[] from, SizePlace place, ref long budget)
    {
        using var keys = _writer.Before.OpenCursor(prefix.Table);
        for (var more = keys.SeekAtOrAfter(from); more && keys.Key.StartsWith(prefix.Bytes); more = keys.MoveNext(), budget--)
        {
            if (budget <= 0)
            {
                return keys.Key.ToArray();
            }

            // A rotten value counts nothing. The flush that replaces it counts anew.
            var stored = keys.HeadUnlessRotten;
            var head = HeadSize.Of(keys.Key.Length, stored, _layouts);
            var (items, itemBytes) = (head.Id == 0 ? 0 : ValueHead.ItemCount(stored), OfItems(head));
            if (items > DiskSizes.WalkedItemsMax && place.Slot >= 0)
            {
                DiskSizes.WriteItems(_writer, head.Id, itemBytes);
            }

            Add(place, head.With(itemBytes));
            budget -= place.Slot >= 0 ? items : Math.Min(items, DiskSizes.WalkedItemsMax);
        }

        return null;
    }

    /// <param name="Place">Of the key that has the collection after the transaction, which may have renamed it.</param>
    private record struct Owner(SizePlace Place, long ExpireAtMs, ValueLayout? Layout, bool IsLarge)
    {
        public RecordSize Change { get; set; }
    }
}
