using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The common part of all collections: a head at the user's key, and items under the collection's id or, while they are few, in the
/// head. No result depends on which it is.</summary>
/// <remarks>Each type of value wraps one of these and gives its items names. A collection without items does not exist: the
/// first item makes the key, and <see cref="Save"/> removes it with the last. <see cref="ValueLayout.MayBeEmpty"/> is the exception.
/// Nobody else may look at the key between a change and <see cref="Save"/>, and no copy of the struct may be used after a change.</remarks>
public ref struct Collection
{
    internal const int PrefixBytes = Layout.ItemPrefixBytes;

    /// <summary>The longest name of an item behind the collection's id: its kind, 8 bytes that order it, and a member.</summary>
    internal const int NameBytesMax = Layout.ItemBytesMax - sizeof(ulong);

    /// <summary>Items of this kind have the names that clients give: fields and members. PERSISTED.</summary>
    public const byte Member = (byte)'m';

    private readonly KeyspaceView _view;
    private readonly ReadOnlySpan<byte> _key;
    private readonly bool _hasExisted;
    private ValueLayout _layout;
    private KeyInfo _info;

    // Invariant: a collection that exists has either an id or inline items.
    private ulong _id;
    private InlineItems _inline;
    private bool _isChanged;

    // A watcher has seen the key come, or go for a moment: it does not know when it expires.
    private bool _isNewToWatcher;
    private HeadMetadata _metadata;

    // It has had item times since it was opened, and the index of such keys lists it under this time.
    private bool _hadTimes;
    private long _indexedMs;

    /// <summary>Looks the key up, once.</summary>
    /// <param name="kind">The tag of one of the view's layouts.</param>
    public Collection(KeyspaceView view, ReadOnlySpan<byte> key, ValueKind kind)
    {
        _view = view;
        _layout = view.Layouts[kind];
        _key = key;
        if (!view.TryGetStored(key, out var stored))
        {
            _info = new KeyInfo(kind, 0, 0);
            return;
        }

        _info = ValueHead.Info(stored);
        if (HasTimes && view.Layouts[ItemTimes.Tag] is var timed && (kind == timed.Tag || kind == timed.PlainTag))
        {
            (_layout, _hadTimes, _indexedMs) = (timed, true, TimedIndex.TimeOf(stored));
        }

        IsWrongType = _info.Kind != _layout.Tag;
        if (!IsWrongType)
        {
            _hasExisted = true;
            _id = ValueHead.CollectionId(stored);
            Items = ValueHead.ItemCount(stored);
            _inline = ValueHead.IsInline(stored) ? new InlineItems(_layout, stored) : default;
            HasPieces = ValueHead.HasPieces(stored);
            (HasPieces ? stored[^StoredMetadata.Length..] : ValueHead.Metadata(stored, _layout)).CopyTo(_metadata);
            Order = ValueHead.Order(stored, _layout);
        }
    }

    public readonly bool IsWrongType { get; }

    /// <summary>The key is there, with this type of value.</summary>
    public readonly bool Exists => _id != 0 || _inline.IsPresent;

    /// <summary>Number of items of all kinds.</summary>
    public long Items { get; private set; }

    /// <summary>Its metadata is <see cref="ItemTimes"/>.</summary>
    public readonly bool HasTimes => _info.Kind == ItemTimes.Tag;

    /// <summary>All zero unless it <see cref="HasTimes"/>.</summary>
    public readonly ItemTimes Times => HasTimes ? ItemTimes.Read(_metadata) : default;

    /// <summary>Some members are absent, and still stored. Walks leave them out. Lookups and <see cref="Items"/> do not.</summary>
    public readonly bool HasDueMembers => HasTimes && Times.HasDue(_view.ClockMs);

    public readonly KeyspaceView View => _view;

    /// <summary>No watcher hears of the changes. The caller tells of them.</summary>
    public bool IsSilent { get; set; }

    /// <summary>Hears of changes of this key; null: nobody wants to know. The type of value tells it of the items.</summary>
    public readonly IValueWatcher? Watcher => IsSilent ? null : Writer().Watcher;

    public readonly ReadOnlySpan<byte> Key => _key;

    public readonly int Database => _view.Database;

    public readonly WorkMeter Meter => _view.Meter;

    public readonly ValueKind Tag => _layout.Tag;

    /// <summary>The bytes that the type keeps in the head; zeros in a new collection. Call <see cref="Touch"/> after a change.</summary>
    [UnscopedRef]
    public Span<byte> Metadata => _metadata[.._layout.MetadataBytes];

    /// <summary>Its <see cref="StoredOrder"/>; empty: it has none. The type makes it fit the members before <see cref="Save"/>. No walk follows it.</summary>
    public ReadOnlySpan<byte> Order { get; set; }

    /// <summary>0: it has no records.</summary>
    internal readonly ulong Id => _id;

    /// <summary>It is a list whose records only <see cref="ListItems"/> understands.</summary>
    internal bool HasPieces { get; set; }

    /// <summary>The <see cref="ListShape"/> of such a list.</summary>
    [UnscopedRef]
    internal Span<byte> Shape => _metadata[_layout.MetadataBytes..];

    [UnscopedRef]
    private Span<byte> StoredMetadata => _metadata[..(_layout.MetadataBytes + (HasPieces ? ListShape.Bytes : 0))];

    private readonly IItemWatcher? ItemWatcher => _layout.ReportsItems ? Writer().Watcher as IItemWatcher : null;

    private readonly WatchedCollection Watched => new(Database, _key, Tag);

    /// <summary>The stored bytes of an item in a record of its own.</summary>
    public static long BytesOfItem(int memberBytes, int valueBytes) => RecordSizes.StoredOfItem(PrefixBytes + memberBytes, valueBytes);

    /// <summary>Writes the key of an item in the table of items: id 8, kind 1, member.</summary>
    internal static ReadOnlySpan<byte> NameItem(Span<byte> target, ulong id, byte kind, scoped ReadOnlySpan<byte> member)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, id);
        target[sizeof(ulong)] = kind;
        member.CopyTo(target[PrefixBytes..]);
        return target[..(PrefixBytes + member.Length)];
    }

    /// <summary>Walks all items of a collection, as a snapshot names them.</summary>
    internal static ItemCursor ScanAll(KeyspaceView view, ulong id, ValueLayout layout) =>
        new ItemCursor(ScanId(view, id), layout.HasOneItemKind ? PrefixBytes : sizeof(ulong), view.Meter).Of(view, layout.Tag);

    /// <summary>The same from such a name on.</summary>
    internal static ItemCursor ScanAll(KeyspaceView view, ulong id, ValueLayout layout, ReadOnlySpan<byte> first)
    {
        Span<byte> end = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(end, id + 1);
        var start = layout.HasOneItemKind ? view.NameItem(id, (byte)layout.ItemKinds[0], first) : view.NameItem(id, first[0], first[1..]);
        var records = view.Layers.ScanItems(id, new KeyRange { Start = start, End = end, HasEnd = true });
        return new ItemCursor(records, layout.HasOneItemKind ? PrefixBytes : sizeof(ulong), view.Meter).Of(view, layout.Tag);
    }

    /// <summary>Walks the items of a kind in a collection of either form, or in none.</summary>
    internal static ItemCursor Scan(KeyspaceView view, ulong id, in InlineItems inline, byte kind, scoped in KeyRange members)
    {
        if (id == 0)
        {
            return inline.IsPresent ? ItemCursor.Over(view, inline, kind, members) : ItemCursor.Empty;
        }

        Span<byte> end = members.End.Length == 0 ? stackalloc byte[PrefixBytes] : new byte[PrefixBytes + members.End.Length];
        return new ItemCursor(view.Layers.ScanItems(id, new KeyRange
        {
            Start = view.NameItem(id, kind, members.Start),
            StartExclusive = members.StartExclusive,
            End = NameItem(end, id, members.HasEnd ? kind : (byte)(kind + 1), members.End),
            HasEnd = true,
            Descending = members.Descending,
        }), PrefixBytes, view.Meter, view.Layers);
    }

    /// <summary>Walks the members of a collection that has due ones, and leaves these out.</summary>
    internal static ItemCursor ScanLive(KeyspaceView view, ulong id, in InlineItems inline, scoped in KeyRange members) =>
        Scan(view, id, inline, Member, members).Without(Scan(view, id, inline, ItemTimes.ByMember, members), view.ClockMs, members.Descending);

    /// <summary>Reads an item of a collection of either form, or of none.</summary>
    /// <param name="tag">Only a document needs it. Its value may be compressed.</param>
    internal static bool TryGet(
        KeyspaceView view, ulong id, scoped in InlineItems inline, byte kind, scoped ReadOnlySpan<byte> member, out ReadOnlySpan<byte> value, ValueKind tag = default)
    {
        value = default;
        if ((id == 0 && !inline.IsPresent) || member.Length > NameBytesMax)
        {
            return false;
        }

        view.Meter.Lookup(member.Length);
        view.SearchedCollection = id;
        if (id >= view.FirstFilledId)
        {
            return false;
        }

        var name = id == 0 ? default : view.NameItem(id, kind, member);
        var isFound = id == 0 ? inline.TryGet(kind, member, out value) : view.Layers.TryGetItem(id, name, KeyHash.Of(Tables.Items, name), out value);
        view.Meter.Read(isFound ? CompressedText.LengthOfItem(tag, value) : 0);
        return isFound;
    }

    /// <summary>Copies the items of a collection, of all kinds.</summary>
    /// <returns>The id of the copy.</returns>
    internal static ulong CopyItems(WriteView writer, ulong id, ValueKind kind)
    {
        using var items = ScanId(writer, id);
        var copy = writer.TakeCollectionId();
        using var fill = writer.Fill();
        while (items.MoveNext())
        {
            var name = writer.NameItem(copy, items.Key[sizeof(ulong)], items.Key[PrefixBytes..]);
            var value = StringValue.OfItem(writer.Layers, kind, items.Stored);
            writer.Meter.Write((long)name.Length - PrefixBytes + value.Length);
            writer.PutItem(kind, name, value.Join(), isNew: true);
        }

        return copy;
    }

    /// <summary>Walks the items of a collection for their number and their size.</summary>
    /// <param name="most">So many at most.</param>
    internal static (long Items, RecordSize Size) MeasureItems(KeyspaceView view, ulong id, ValueLayout? layout, long most = long.MaxValue)
    {
        var (count, size) = (0L, default(RecordSize));
        using var items = ScanId(view, id);
        for (; count < most && items.MoveNext(); count++)
        {
            size += RecordSizes.OfItem(layout, items.Key, items.StoredHead);
        }

        return (count, size);
    }

    /// <summary>Counts for a copy of inline items what <see cref="CopyItems"/> counts.</summary>
    internal static void CountCopy(WriteView writer, in InlineItems inline)
    {
        var items = new InlineCursor();
        foreach (var kind in inline.Layout.ItemKinds)
        {
            for (items.Open(inline, (byte)kind, default); items.MoveNext();)
            {
                writer.Meter.Write(items.Name.Length + items.Value.Length);
            }
        }
    }

    /// <summary>Reads an item; that of a document needs <see cref="StringOf"/>. The span lives as long as those of the view.</summary>
    public readonly bool TryGet(byte kind, scoped ReadOnlySpan<byte> member, out ReadOnlySpan<byte> value)
    {
        var isFound = TryGet(_view, _id, _inline, kind, member, out value, Tag);
        value = _inline.Draft is null || value.IsEmpty ? value : _view.Layers.Top.Writer.Keep(value);
        return isFound;
    }

    /// <summary>Reads an item whose value is a big-endian number of 8 bytes; 0: there is none.</summary>
    public readonly long NumberOf(byte kind, scoped ReadOnlySpan<byte> member) =>
        TryGet(_view, _id, _inline, kind, member, out var value) ? BinaryPrimitives.ReadInt64BigEndian(value) : 0;

    /// <summary>The same as <c>TryGet</c>, with the same charge, for a name that is a big-endian number. The collection exists, and its type has no inline items.</summary>
    /// <remarks>The key and its hash are made in registers. A hash of bytes that were just stored one by one has to wait for these stores.</remarks>
    /// <param name="nameBytes">From 1 to 6.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly bool TryGetNumbered(byte kind, ulong number, int nameBytes, out ReadOnlySpan<byte> value)
    {
        Meter.Lookup(nameBytes);
        var first = BinaryPrimitives.ReverseEndianness(_id);
        var last = BinaryPrimitives.ReverseEndianness((((_id << 8) | kind) << (8 * nameBytes)) | number);
        var room = default(UInt128);
        var name = MemoryMarshal.AsBytes(new Span<UInt128>(ref room))[..(PrefixBytes + nameBytes)];
        BinaryPrimitives.WriteUInt64LittleEndian(name[^sizeof(ulong)..], last);
        BinaryPrimitives.WriteUInt64LittleEndian(name, first);
        var isFound = _view.Layers.TryGetItem(_id, name, KeyHash.Of(Tables.Items, first, last, name.Length), out value);
        Meter.Read(isFound ? value.Length : 0);
        return isFound;
    }

    /// <summary>Makes the lookups of a few items cheaper, if they follow at once. It changes no result, and the meter does not count it.</summary>
    /// <param name="members">Their names, one behind the other, each of <paramref name="memberBytes"/>.</param>
    public readonly void Fetch(byte kind, scoped ReadOnlySpan<byte> members, int memberBytes)
    {
        Span<ulong> hashes = stackalloc ulong[members.Length / memberBytes];
        for (var i = 0; i < hashes.Length; i++)
        {
            hashes[i] = HashOf(kind, members.Slice(i * memberBytes, memberBytes));
        }

        Fetch(hashes);
    }

    /// <summary>The same for names of any length.</summary>
    /// <param name="hashes">See <see cref="HashOf"/>.</param>
    public readonly void Fetch(scoped ReadOnlySpan<ulong> hashes) => _view.Layers.FetchItems(hashes);

    /// <summary>Names an item to <c>Fetch</c>.</summary>
    public readonly ulong HashOf(byte kind, scoped ReadOnlySpan<byte> member) => KeyHash.Of(Tables.Items, _view.NameItem(_id, kind, member));

    /// <summary>Says that many lookups follow.</summary>
    /// <returns>True when the items are in records, so that a <c>Fetch</c> pays.</returns>
    public bool ExpectLookups()
    {
        if (_inline.IsPresent)
        {
            _inline.Use(_view.InlineIndex);
        }

        return _id != 0;
    }

    /// <summary>Notes in <see cref="KeyspaceView.Cold"/> the next page that a lookup of an item lacks, and throws nothing for it. The meter counts a lookup.</summary>
    /// <returns>True when the lookup lacks no page.</returns>
    public readonly bool Warm(byte kind, scoped ReadOnlySpan<byte> member)
    {
        Meter.Lookup(member.Length);
        return _id == 0 || !_view.Layers.MayBeOnDisk(_id) || _view.WarmItem(_id, kind, member);
    }

    /// <summary>A member of this name is stored, due or not.</summary>
    public readonly bool Contains(scoped ReadOnlySpan<byte> member) => TryGet(_view, _id, _inline, Member, member, out _);

    /// <summary>Reads an item for code that also takes strings. It is empty where there is none.</summary>
    public readonly StringValue StringOf(byte kind, scoped ReadOnlySpan<byte> member) =>
        TryGet(kind, member, out var value) ? StringValue.OfItem(_view.Layers, Tag, value) : default;

    /// <summary>Stores an item, replacing the one of this name.</summary>
    /// <returns>True when there was none.</returns>
    public bool Put(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value)
    {
        var isNew = !TryGet(_view, _id, _inline, kind, member, out _);
        Put(kind, member, value, isNew);
        return isNew;
    }

    /// <summary>The same for a caller who knows whether there is an item of this name.</summary>
    public void Put(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value, bool isNew)
    {
        var writer = Writer();
        writer.Meter.Write((long)member.Length + value.Length);
        TellMember(writer, kind, member, value);
        Create();
        if (!TryDraft(writer) || !_inline.TryPut(kind, member, value, isNew))
        {
            MoveToRecords(writer);
            var name = writer.NameItem(_id, kind, member);
            writer.NoteLength(value.Length);
            writer.PutItem(Tag, name, value, isNew);
            if (isNew)
            {
                writer.Layers.Top.Notes.NoteAdded(writer.Sequence, _id, name);
            }
        }

        Items += isNew ? 1 : 0;
        _isChanged = true;
        ItemWatcher?.PutItem(Watched, kind, member, value);
    }

    /// <summary>Stores an item that cannot be there yet, without the lookup. The meter counts that lookup, because its prices are a part of the log's meaning.</summary>
    public void PutNew(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value)
    {
        if (Exists)
        {
            Meter.Lookup(member.Length);
        }

        Put(kind, member, value, isNew: true);
    }

    /// <summary>Replaces the value of an item that is no member, and on which no cursor stands. A counter that a command changes a thousand
    /// times then takes one record in the write buffer.</summary>
    public void Amend(byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value)
    {
        var writer = Writer();
        if (_id == 0 || _layout.ReportsItems || !writer.TryGetOwnItem(writer.NameItem(_id, kind, member), out var own) || own.Length != value.Length)
        {
            Put(kind, member, value, isNew: false);
            return;
        }

        writer.Meter.Write((long)member.Length + value.Length);
        writer.Layers.Top.Writer.Overwrite(own, value);
        _isChanged = true;
    }

    /// <summary>Stores the only item of a type that each change writes anew. A long one has an id on every node.</summary>
    public void PutWhole(scoped ReadOnlySpan<byte> value)
    {
        Put(Member, default, value, isNew: !Exists);
        Meter.NoteRewrite(_id, value.Length);
    }

    /// <returns>True when there was an item of this name.</returns>
    public bool Delete(byte kind, scoped ReadOnlySpan<byte> member)
    {
        var exists = TryGet(_view, _id, _inline, kind, member, out _);
        if (exists)
        {
            DeleteKnown(kind, member);
        }

        return exists;
    }

    /// <summary>Deletes an item that is there.</summary>
    public void DeleteKnown(byte kind, scoped ReadOnlySpan<byte> member)
    {
        var writer = Writer();
        writer.Meter.RemoveItem(member.Length);
        TellMember(writer, kind, member, value: default);
        if (!TryDraft(writer) || !_inline.TryDelete(kind, member))
        {
            MoveToRecords(writer);
            var name = writer.NameItem(_id, kind, member);
            writer.Sizes?.ChangeItem(Tag, name, value: default, isDeleted: true, isNew: false);
            writer.Removal.Delete(_id, kind, name);
        }

        CountItems(-1);
        ItemWatcher?.DeleteItem(Watched, kind, member);
    }

    /// <summary>Until the result is disposed, the caller deletes neighbors of a kind, in one direction and without a gap, each before its twin.
    /// It stores no item meanwhile, and looks at none that it has deleted. Any number of them then takes the same memory.</summary>
    /// <param name="onlyValue">The run leaves out the items that have another value than this short one, and no others.</param>
    public readonly ItemRun BeginRun(byte kind, ItemTwins twins = default, byte[]? onlyValue = null) => Writer().Removal.BeginRun(kind, twins, onlyValue);

    /// <summary>Makes an empty collection where there is none.</summary>
    public void Create()
    {
        if (Exists)
        {
            return;
        }

        var writer = Writer();
        if (writer.Forms.InlineItemsAndChunks && InlineItems.AreAllowed(_layout, Database, writer.Forms.CompactCollections))
        {
            _inline = new InlineItems(_layout, writer.Drafts.Rent(InlineRoom(writer)));
        }
        else
        {
            _id = writer.TakeCollectionId();
        }

        if (writer.ValueWatcher is not null && Watcher is { } watcher)
        {
            // It may still have a key that has expired here.
            watcher.Remove(writer.Database, _key);
            _isNewToWatcher = true;
        }
    }

    /// <summary>Lets the members of a collection that exists have times, or no longer. Members in records stay where they are, so the cost does not
    /// depend on their number.</summary>
    /// <param name="times">Null: it has no other items than its members any more.</param>
    public void SetTimes(ItemTimes? times)
    {
        var writer = Writer();
        var layout = _view.Layouts[times is null ? _layout.PlainTag : ItemTimes.Tag];
        if (!(HasTimes || writer.Forms.CompactCollections) || !TryDraft(writer) || !_inline.TryChangeLayout(layout))
        {
            MoveToRecords(writer);
        }

        _layout = layout;
        _info = _info with { Kind = _layout.Tag };
        times?.Write(_metadata);
        _hadTimes = _isChanged = true;
    }

    /// <summary>Says that the head changes.</summary>
    public void Touch() => _isChanged = true;

    /// <summary>Removes all items at once, whatever their number. Further ones belong to a new collection at the same key.</summary>
    public void Clear()
    {
        Remove(Writer());
        Items = 0;
        _isChanged = true;
        ItemWatcher?.ClearItems(Watched);
    }

    /// <summary>Walks the items of a kind, as they are now.</summary>
    /// <param name="members">Only these.</param>
    public readonly ItemCursor Scan(byte kind, scoped in KeyRange members) =>
        kind == Member && HasDueMembers ? ScanLive(_view, _id, LastingItems(), members) : Scan(_view, _id, LastingItems(), kind, members).Of(_view, Tag);

    /// <summary>Copies all stored members, due ones too, and arranges them by the <see cref="Order"/>. Their times do not count yet.</summary>
    public readonly ListedMembers ListMembers(bool withValues)
    {
        var listed = ListedMembers.Rent();
        if (_inline.IsPresent && _inline.Layout.Packing is ItemPacking.ByName or ItemPacking.Timed)
        {
            listed.Load(_inline.Entries, _inline.Count, Meter);
        }
        else
        {
            using var members = Scan(_view, _id, _inline, Member, default);
            while (members.MoveNext())
            {
                listed.Append(members.Name, withValues ? members.Value : default);
            }
        }

        listed.Arrange(Order);
        return listed;
    }

    /// <summary>The same without values, for a writer who will change the members. The list of <see cref="KeepNames"/> spares the walk.</summary>
    public readonly ListedMembers TakeNames() => (_id == 0 ? null : Writer().KeptNames.Take(_id, Order)) ?? ListMembers(withValues: false);

    /// <summary>Takes over the list that has given the saved collection its <see cref="Order"/>, for the next writer.</summary>
    public readonly void KeepNames(ListedMembers names)
    {
        if (_id == 0)
        {
            names.Dispose();
            return;
        }

        names.Compact();
        var writer = Writer();
        writer.KeptNames.Keep(_id, names, writer.Sequence);
    }

    /// <summary>The order of the items of a kind, to ask for ranks.</summary>
    /// <param name="count">Items of this kind.</param>
    public readonly ItemOrder OrderOf(byte kind, long count) =>
        new(_view, _id, LastingItems(), kind, count) { DueMembers = kind == Member && HasDueMembers ? Times.Members - count : 0 };

    /// <summary>Writes the head if anything changed.</summary>
    public void Save()
    {
        if (!_isChanged)
        {
            return;
        }

        _isChanged = false;
        var writer = Writer();
        if (Items == 0 && !_layout.MayBeEmpty)
        {
            Remove(writer);
            return;
        }

        Create();
        _info = _info with { Revision = writer.Revision };
        if (_inline.IsPresent && _inline.AgreesWith(Metadata) && _inline.MayStay(InlineRoom(writer)))
        {
            writer.PutHead(_key, _info, ref _inline, Metadata, Order, isAmended: _hasExisted);
        }
        else
        {
            MoveToRecords(writer);
            writer.PutHead(_key, _info, _id, Items, StoredMetadata, Order, isAmended: _hasExisted);
        }

        ItemWatcher?.SetHead(Watched, _info.Revision, Metadata);
        if (_hadTimes)
        {
            _indexedMs = writer.NoteItemTimes(writer.Table, _key, _info.ExpireAtMs, Times, _indexedMs);
        }

        if (_isNewToWatcher && _info.ExpireAtMs != 0)
        {
            Watcher?.SetExpiry(writer.Database, _key, _info.ExpireAtMs);
        }
    }

    /// <summary>Ends a change that has only replaced values of items in records. The key keeps its revision, and only an <see cref="IItemWatcher"/> hears of it.</summary>
    /// <remarks>The head is stored again, because a flush writes the items only of those collections whose heads are in the buffer.</remarks>
    public void SaveUnnoticed()
    {
        Invariant.Check(_id != 0, "a change that nobody notices is of a collection in records");
        _isChanged = false;
        Writer().StoreHead(_key, _info, _id, Items, Metadata, Order);
        ItemWatcher?.SetHead(Watched, _info.Revision, Metadata);
    }

    /// <summary>Items have come or gone.</summary>
    internal void CountItems(long change)
    {
        Items += change;
        _isChanged = true;
        _isNewToWatcher |= Items == 0;
    }

    /// <summary>The head will probably keep its items if it gets so many more, of so many bytes.</summary>
    internal readonly bool KeepsInline(int count, int bytes) => _inline.IsPresent && Items + count <= StoreLimits.WholeInlineItemsMax
        && _inline.Bytes.Length + bytes <= (bytes >= _inline.Bytes.Length ? InlineRoom(Writer()) : StoreLimits.InlineBytesMax);

    /// <summary>Gives an inline collection an id. The caller stores its items anew.</summary>
    internal void DropInlineItems()
    {
        var writer = Writer();
        writer.Drafts.Return(_inline.Draft);
        (_id, _inline) = (writer.TakeCollectionId(), default);
    }

    private static MergedCursor ScanId(KeyspaceView view, ulong id)
    {
        Span<byte> bounds = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64BigEndian(bounds, id);
        BinaryPrimitives.WriteUInt64BigEndian(bounds[sizeof(ulong)..], id + 1);
        return view.Layers.ScanItems(
            id, new KeyRange { Start = bounds[..sizeof(ulong)], End = bounds[sizeof(ulong)..], HasEnd = true });
    }

    private readonly void TellMember(WriteView writer, byte kind, scoped ReadOnlySpan<byte> member, scoped ReadOnlySpan<byte> value)
    {
        if (writer.KeyWatcher is not null && _hasExisted && kind == Member && Database < StoreLimits.DatabasesMax)
        {
            writer.Observers.ChangingMember(_view, _key, Tag, member, value);
        }
    }

    /// <summary>The inline items as they are now, whatever is changed later.</summary>
    private readonly InlineItems LastingItems()
    {
        var items = _inline;
        if (items.Draft is not null)
        {
            items.MoveTo(_view.Layers.Top.Writer.Keep(items.Bytes));
        }

        return items;
    }

    private readonly int InlineRoom(WriteView writer) => InlineItems.RoomOf(_layout, _key, Order, writer.Forms.CompactCollections);

    /// <summary>Prepares a change of inline items.</summary>
    /// <returns>False when the change is for records.</returns>
    private bool TryDraft(WriteView writer)
    {
        if (_inline.IsPresent && _inline.Draft is null && writer.Drafts.TryReplace(_info.Revision, _inline.Bytes.Length))
        {
            _inline.CopyTo(writer.Drafts.Rent(InlineRoom(writer)));
        }

        return _inline.Draft is not null;
    }

    /// <summary>Makes records of inline items, if it has such. Nothing counts this work: another node may have records already.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    internal void MoveToRecords(WriteView writer)
    {
        if (_inline.IsPresent)
        {
            MoveInlineItems(writer);
        }
    }

    private void MoveInlineItems(WriteView writer)
    {
        using var paused = writer.Meter.Pause();
        using var fill = writer.Fill();
        _id = writer.TakeCollectionId();
        foreach (var kind in _layout.ItemKinds)
        {
            using var items = ItemCursor.Over(writer, _inline, (byte)kind, default);
            while (items.MoveNext())
            {
                writer.PutItem(Tag, writer.NameItem(_id, (byte)kind, items.Name), items.Value, isNew: true);
            }
        }

        writer.Drafts.Return(_inline.Draft);
        _inline = default;
    }

    private void Remove(WriteView writer)
    {
        _ = writer.RemoveSilently(_key);
        writer.Drafts.Return(_inline.Draft);
        (_id, _inline, HasPieces) = (0, default, false);
        Order = default;
        _indexedMs = _indexedMs == 0 ? 0 : writer.NoteItemTimes(writer.Table, _key, expireAtMs: 0, default, _indexedMs);
    }

    private readonly WriteView Writer() =>
        _view as WriteView ?? throw new InvalidOperationException("a read command does not write");

    [InlineArray(ValueHead.MetadataBytesMax)]
    private struct HeadMetadata
    {
        private byte _first;
    }
}

/// <summary>A collection at a key, of any type. It is the empty collection where there is no key.</summary>
public interface ICollectionValue
{
    /// <summary>The key holds something else; nothing but Dispose may follow.</summary>
    bool IsWrongType { get; }

    /// <summary>The key is there.</summary>
    bool Exists { get; }
}
