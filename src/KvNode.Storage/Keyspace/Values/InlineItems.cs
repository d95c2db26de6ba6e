using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>The items of a small collection, which stand in its head. The default value is for a collection that has another form.</summary>
/// <remarks>
/// PERSISTED: the entries follow each other in the order that <see cref="ItemPacking"/> gives.
/// <code>
/// entry   length of the value (4 bits), of the name (4 bits) | for each length of 15: what it has more, 1 | value | name
/// </code>
/// With <see cref="ItemPacking.Timed"/>, their <see cref="InlineTimes"/> follow the entries.
/// Stored entries never change, and live as long as the spans of their view. A writer changes a draft, which is a copy.
/// </remarks>
internal struct InlineItems
{
    private const int LongLength = 15;
    private const int LengthMax = LongLength + byte.MaxValue;

    // An index pays from so many entries on, and in a draft from so many changes on.
    private const int IndexedEntriesMin = 12;
    private const int IndexedChangesMin = 3;

    private nint _stored;
    private int _length;
    private int _indexVersion;
    private InlineIndex? _index;

    /// <summary>An empty draft.</summary>
    public InlineItems(ValueLayout layout, InlineDraft draft) => (Layout, Draft) = (layout, draft);

    /// <param name="stored">An inline head, in a write buffer or in LMDB's map.</param>
    public InlineItems(ValueLayout layout, ReadOnlySpan<byte> stored)
    {
        Layout = layout;
        Count = (int)ValueHead.CountWithoutTimes(stored) >> (layout.Packing == ItemPacking.ByValue ? 1 : 0);
        First = layout.Packing == ItemPacking.Numbered ? BinaryPrimitives.ReadInt64BigEndian(ValueHead.Metadata(stored, layout)) : 0;
        MoveTo(ValueHead.InlineEntries(stored, layout));
    }

    public ValueLayout Layout { get; private set; }

    public readonly bool IsPresent => Layout is not null;

    /// <summary>Null for stored entries.</summary>
    public InlineDraft? Draft { get; private set; }

    /// <summary>Number of entries.</summary>
    public int Count { get; private set; }

    /// <summary>Number of the items that they stand for.</summary>
    public readonly int Items => HasTimes ? Count + Times.CountItems() : Count * Layout.ItemKinds.Length;

    /// <summary>For <see cref="ItemPacking.Numbered"/>: the name of the first item.</summary>
    public long First { get; private set; }

    /// <summary>The entries and their times.</summary>
    public readonly unsafe ReadOnlySpan<byte> Bytes
    {
        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        get => Draft is null ? new ReadOnlySpan<byte>((byte*)_stored, _length) : new ReadOnlySpan<byte>(Draft.Bytes, 0, _length);
    }

    public readonly bool HasTimes => Layout.Packing == ItemPacking.Timed;

    public readonly InlineTimes Times => new(Bytes[TimesAt..]);

    public readonly ReadOnlySpan<byte> Entries => Bytes[..TimesAt];

    private readonly int TimesAt => HasTimes ? _length - (Count * InlineTimes.Bytes) : _length;

    private readonly InlineIndex? Index => _index is { } index && index.Version == _indexVersion ? index : null;

    /// <summary>A new collection may begin with inline items. The system database is left out: features open a key there twice at a time.</summary>
    public static bool AreAllowed(ValueLayout layout, int database, bool isCompact) =>
        layout.Packing != ItemPacking.None && (layout.Packing != ItemPacking.Timed || isCompact) && database != KeyspaceView.SystemDatabase;

    /// <summary>The most bytes of entries and times that the head of a key may get.</summary>
    public static int RoomOf(ValueLayout layout, ReadOnlySpan<byte> key, ReadOnlySpan<byte> order, bool isCompact) => isCompact
        ? Math.Max(StoreLimits.InlineBytesMax, StoreLimits.WholeInlineBytesMax - key.Length - layout.MetadataBytes - ValueHead.BytesOf(order))
        : StoreLimits.InlineBytesMax;

    /// <summary>The items of this kind have no entries of their own: see <see cref="ItemPacking"/>.</summary>
    public readonly bool IsDerived(byte kind) => kind != Layout.ItemKinds[0];

    /// <summary>A head with this metadata can hold the entries.</summary>
    public readonly bool AgreesWith(ReadOnlySpan<byte> metadata) => Layout.Packing switch
    {
        ItemPacking.Numbered => Count == 0 || First == BinaryPrimitives.ReadInt64BigEndian(metadata),
        ItemPacking.Timed => Count == ItemTimes.Read(metadata).Members,
        _ => true,
    };

    /// <summary>The command that ends may leave the items in their head.</summary>
    /// <remarks>Each write stores the whole head again. That is cheaper than records for a command that writes most of the entries, and dearer
    /// for a counter in a large hash. A removal keeps the form, because records would need more space.</remarks>
    /// <param name="room">See <see cref="RoomOf"/>.</param>
    public readonly bool MayStay(int room)
    {
        if (Draft is null || (_length <= StoreLimits.InlineBytesMax && Count <= StoreLimits.InlineEntriesMax))
        {
            return true;
        }

        var isWrittenWhole = 2 * Draft.WrittenBytes >= _length && _length <= room;
        return (isWrittenWhole || _length < Draft.BytesBefore) && Items <= StoreLimits.WholeInlineItemsMax;
    }

    /// <summary>Makes a draft of stored entries.</summary>
    public void CopyTo(InlineDraft draft)
    {
        Bytes.CopyTo(draft.Bytes);
        draft.BytesBefore = _length;
        Draft = draft;
    }

    /// <summary>Makes the next lookups and changes quicker, until somebody else uses the index.</summary>
    public void Use(InlineIndex index)
    {
        if (Count >= IndexedEntriesMin && Index is null)
        {
            index.Build(Entries);
            (_index, _indexVersion) = (index, index.Version);
        }
    }

    /// <summary>Lets the members of a draft have times, or no longer.</summary>
    /// <inheritdoc cref="TryPut" path="/returns"/>
    public bool TryChangeLayout(ValueLayout layout)
    {
        if (layout == Layout)
        {
            return true;
        }

        var length = layout.Packing == ItemPacking.Timed ? _length + (Count * InlineTimes.Bytes) : TimesAt;
        if (layout.Packing == ItemPacking.None || length > Math.Max(_length, Draft!.BytesMax))
        {
            return false;
        }

        Draft.Bytes.AsSpan(TimesAt..length).Clear();
        (Layout, _length) = (layout, length);
        return true;
    }

    /// <summary>Goes on with a stored copy of the entries.</summary>
    public unsafe void MoveTo(ReadOnlySpan<byte> stored) =>
        (_stored, _length, Draft) = ((nint)Unsafe.AsPointer(ref MemoryMarshal.GetReference(stored)), stored.Length, null);

    /// <param name="value">Of a draft it is valid until the next change.</param>
    public readonly bool TryGet(byte kind, scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value)
    {
        var isDerived = IsDerived(kind);
        if (isDerived && HasTimes)
        {
            return TryGetOfTimes(kind, name, out value);
        }

        var entry = isDerived ? FindDerived(name) : Find(name, out _);
        value = isDerived ? default : entry.Value(Bytes);
        return entry.Exists;
    }

    /// <summary>Stores an item in a draft.</summary>
    /// <param name="isNew">The caller knows that there is no item of this name.</param>
    /// <returns>False when a head cannot hold the result. Nothing has changed then.</returns>
    public bool TryPut(byte kind, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value, bool isNew)
    {
        if (IsDerived(kind))
        {
            ChangeDerived(kind, name, value);
            return true;
        }

        var isNumbered = Layout.Packing == ItemPacking.Numbered;
        if (!(isNumbered && isNew))
        {
            CountChange();
        }

        var storedName = isNumbered ? default : name;
        var place = 0;
        var old = isNew ? default : Find(name, out place);
        var bytes = SizeOf(storedName.Length, value.Length);
        var timeBytes = HasTimes ? InlineTimes.Bytes : 0;
        var draft = Draft!;
        if (Math.Max(name.Length, value.Length) > LengthMax || _length - old.Length + bytes + (old.Exists ? 0 : timeBytes) > draft.BytesMax
            || (!old.Exists && (Count >= draft.EntriesMax || (isNumbered && !IsNeighbour(name)))))
        {
            return false;
        }

        draft.WrittenBytes += bytes + timeBytes;
        if (old.Exists && Layout.Packing != ItemPacking.ByValue)
        {
            Write(Replace(old.At, old.Length, bytes), storedName, value);
            ChangeIndex()?.Resize(place, bytes - old.Length);
            return true;
        }

        if (old.Exists)
        {
            Remove(old, place);
        }

        var at = isNumbered ? TakeNumber(name, out place) : FindPlace(name, value, out place);
        if (HasTimes)
        {
            Replace(TimesAt + (place * InlineTimes.Bytes), 0, InlineTimes.Bytes).Clear();
        }

        Write(Replace(at, 0, bytes), storedName, value);
        ChangeIndex()?.Insert(place, at, bytes, storedName);
        Count++;
        return true;
    }

    /// <summary>Deletes an item that a draft has.</summary>
    /// <inheritdoc cref="TryPut" path="/returns"/>
    public bool TryDelete(byte kind, scoped ReadOnlySpan<byte> name)
    {
        if (IsDerived(kind))
        {
            ChangeDerived(kind, name, value: default);
            return true;
        }

        CountChange();
        var entry = Find(name, out var place);
        Invariant.Check(entry.Exists, "an item that is deleted is there");
        if (Layout.Packing == ItemPacking.Numbered)
        {
            if (entry.At != 0 && entry.End != _length)
            {
                return false;
            }

            First += entry.At == 0 ? 1 : 0;
        }

        if (HasTimes && !Times.TimeAt(place).IsEmpty)
        {
            Draft!.IsMemberLeaving = true;
        }
        else
        {
            Remove(entry, place);
        }

        return true;
    }

    /// <summary>Takes an item of a derived kind from a snapshot, which has all entries before it.</summary>
    /// <returns>False when it contradicts them.</returns>
    public bool TryLoadDerived(byte kind, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        if (!HasTimes)
        {
            return TryGet(kind, name, out _);
        }

        if (kind != ItemTimes.ByMember)
        {
            return true;
        }

        return Find(name, out var place).Exists && value.Length == InlineTimes.Bytes && value.TryCopyTo(RoomOfTime(place));
    }

    /// <summary>The entries fill their bytes, are in order, and are as many as the head says.</summary>
    public readonly bool IsSound(long items, ReadOnlySpan<byte> metadata)
    {
        var bytes = Entries;
        var before = default(InlineEntry);
        for (var i = 0; i < Count; i++)
        {
            var at = before.End;
            if (at == bytes.Length || at + SizeOf(bytes[at] & LongLength, bytes[at] >> 4) > bytes.Length)
            {
                return false;
            }

            var entry = InlineEntry.Read(bytes, at);
            if (entry.End > bytes.Length || !(Layout.Packing == ItemPacking.Numbered
                ? entry.Name(bytes).IsEmpty
                : i == 0 || Compare(bytes, before, entry.Name(bytes), entry.Value(bytes)) < 0))
            {
                return false;
            }

            before = entry;
        }

        return before.End == bytes.Length && items == Items && (Count > 0 || Layout.MayBeEmpty) && (!HasTimes || Times.Match(ItemTimes.Read(metadata)));
    }

    private static int SizeOf(int nameBytes, int valueBytes) =>
        1 + nameBytes + valueBytes + (nameBytes < LongLength ? 0 : 1) + (valueBytes < LongLength ? 0 : 1);

    private static void Write(Span<byte> target, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        target[0] = (byte)((Math.Min(value.Length, LongLength) << 4) | Math.Min(name.Length, LongLength));
        var at = 1;
        if (value.Length >= LongLength)
        {
            target[at++] = (byte)(value.Length - LongLength);
        }

        if (name.Length >= LongLength)
        {
            target[at++] = (byte)(name.Length - LongLength);
        }

        value.CopyTo(target[at..]);
        name.CopyTo(target[(at + value.Length)..]);
    }

    /// <param name="place">The number of entries before it.</param>
    private readonly InlineEntry Find(scoped ReadOnlySpan<byte> name, out int place)
    {
        if (Layout.Packing == ItemPacking.Numbered)
        {
            var distance = name.Length == sizeof(long) ? BinaryPrimitives.ReadInt64BigEndian(name) - First : -1;
            place = (int)distance;
            return (ulong)distance < (ulong)Count ? EntryAt(place) : default;
        }

        var bytes = Entries;
        if (Index is { } index)
        {
            return index.Find(bytes, name, out place);
        }

        // Names often differ only at their end.
        var last = name.IsEmpty ? -1 : name[^1];
        for (int at = 0, passed = 0; (uint)at < (uint)bytes.Length; passed++)
        {
            var entry = InlineEntry.Read(bytes, at);
            if ((bytes[entry.End - 1] == last || last < 0) && entry.Name(bytes).SequenceEqual(name))
            {
                place = passed;
                return entry;
            }

            at = entry.End;
        }

        place = 0;
        return default;
    }

    private readonly InlineEntry EntryAt(int place)
    {
        var bytes = Bytes;
        if (Index is { } index)
        {
            return index.EntryAt(bytes, place);
        }

        var entry = default(InlineEntry);
        for (; place >= 0; place--)
        {
            entry = InlineEntry.Read(bytes, entry.End);
        }

        return entry;
    }

    private readonly bool TryGetOfTimes(byte kind, scoped ReadOnlySpan<byte> name, out ReadOnlySpan<byte> value)
    {
        if (kind == ItemTimes.CountByTime)
        {
            value = Times.CountOf(name);
            return !value.IsEmpty;
        }

        var timeInName = kind == ItemTimes.ByTime ? name[..Math.Min(name.Length, InlineTimes.Bytes)] : default;
        var time = Find(name[timeInName.Length..], out var place).Exists ? Times.TimeAt(place) : default;
        value = kind == ItemTimes.ByMember ? time : default;
        return !time.IsEmpty && (kind == ItemTimes.ByMember || time.SequenceEqual(timeInName));
    }

    /// <summary>The three items of a time change one after the other, and the type reads the old count in between. All of them follow from
    /// the same 8 bytes here, so these change only with the last item. A member that had a time leaves at that moment too.</summary>
    /// <param name="value">Empty: the item is deleted.</param>
    private void ChangeDerived(byte kind, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        if (!HasTimes)
        {
            return;
        }

        var draft = Draft!;
        if (kind == ItemTimes.ByMember)
        {
            CountChange();
            var entry = Find(name, out var place);
            Invariant.Check(entry.Exists, "only a member has a time");
            draft.NextTime = (place, value.IsEmpty ? 0 : ItemTimes.ReadNumber(value));
            draft.WrittenBytes += value.IsEmpty ? 0 : entry.Length + InlineTimes.Bytes;
        }
        else if (kind == ItemTimes.CountByTime && draft.IsMemberLeaving)
        {
            draft.IsMemberLeaving = false;
            Remove(EntryAt(draft.NextTime.Place), draft.NextTime.Place);
        }
        else if (kind == ItemTimes.CountByTime)
        {
            _ = ItemTimes.WriteNumber(RoomOfTime(draft.NextTime.Place), draft.NextTime.Ms);
        }
    }

    private readonly Span<byte> RoomOfTime(int place) => Draft!.Bytes.AsSpan(TimesAt + (place * InlineTimes.Bytes), InlineTimes.Bytes);

    private void CountChange()
    {
        if (++Draft!.Changes >= IndexedChangesMin)
        {
            Use(Draft.Index);
        }
    }

    /// <summary>The index, for exactly one change; null: there is none.</summary>
    private InlineIndex? ChangeIndex()
    {
        _index = Index;
        _indexVersion++;
        return _index;
    }

    private readonly InlineEntry FindDerived(scoped ReadOnlySpan<byte> name)
    {
        var bytes = Bytes;
        for (var at = 0; at < bytes.Length;)
        {
            var entry = InlineEntry.Read(bytes, at);
            if (entry.DerivedName(bytes).SequenceEqual(name))
            {
                return entry;
            }

            at = entry.End;
        }

        return default;
    }

    /// <summary>The offset at which a new entry belongs.</summary>
    /// <param name="place">The number of entries before it.</param>
    private readonly int FindPlace(scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value, out int place)
    {
        var bytes = Entries;
        var (at, low) = (0, 0);
        if (Index is { } index)
        {
            // The last entry comes first, because many commands bring their items in order.
            for (int high = Count, middle = Count - 1; low < high; middle = (low + high) / 2)
            {
                var entry = index.EntryAt(bytes, middle);
                if (Compare(bytes, entry, name, value) < 0)
                {
                    (low, at) = (middle + 1, entry.End);
                }
                else
                {
                    high = middle;
                }
            }
        }
        else
        {
            for (; at < bytes.Length && InlineEntry.Read(bytes, at) is var entry && Compare(bytes, entry, name, value) < 0; low++)
            {
                at = entry.End;
            }
        }

        place = low;
        return at;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private readonly int Compare(ReadOnlySpan<byte> bytes, InlineEntry entry, scoped ReadOnlySpan<byte> name, scoped ReadOnlySpan<byte> value)
    {
        var order = Layout.Packing != ItemPacking.ByValue ? 0
            : value.Length == sizeof(ulong) && entry.NameAt - entry.ValueAt == sizeof(ulong)
                ? BinaryPrimitives.ReadUInt64BigEndian(entry.Value(bytes)).CompareTo(BinaryPrimitives.ReadUInt64BigEndian(value))
            : entry.Value(bytes).SequenceCompareTo(value);
        return order != 0 ? order : NameOrder.Compare(entry.Name(bytes), name);
    }

    /// <summary>A new item of this number leaves no gap.</summary>
    private readonly bool IsNeighbour(scoped ReadOnlySpan<byte> name) =>
        name.Length == sizeof(long) && BinaryPrimitives.ReadInt64BigEndian(name) is var number && (Count == 0 || number == First - 1 || number == First + Count);

    /// <returns>The offset of the new entry.</returns>
    private int TakeNumber(scoped ReadOnlySpan<byte> name, out int place)
    {
        var number = BinaryPrimitives.ReadInt64BigEndian(name);
        First = Count == 0 ? number : Math.Min(First, number);
        place = number == First ? 0 : Count;
        return number == First ? 0 : _length;
    }

    private void Remove(InlineEntry entry, int place)
    {
        if (HasTimes)
        {
            _ = Replace(TimesAt + (place * InlineTimes.Bytes), InlineTimes.Bytes, 0);
        }

        _ = Replace(entry.At, entry.Length, 0);
        ChangeIndex()?.Remove(place, entry.Length);
        Count--;
    }

    /// <summary>Gives a part of the draft another length.</summary>
    private Span<byte> Replace(int at, int oldBytes, int newBytes)
    {
        if (oldBytes != newBytes)
        {
            Bytes[(at + oldBytes)..].CopyTo(Draft!.Bytes.AsSpan(at + newBytes));
            _length += newBytes - oldBytes;
        }

        return Draft!.Bytes.AsSpan(at, newBytes);
    }

    /// <summary>The offsets of an entry and of its parts. The default value is no entry.</summary>
    internal readonly record struct InlineEntry(int At, int ValueAt, int NameAt, int End)
    {
        public bool Exists => End != 0;

        public int Length => End - At;

        [MethodImpl(MethodImplOptions.AggressiveInlining)]
        public static InlineEntry Read(ReadOnlySpan<byte> bytes, int at)
        {
            var (valueBytes, nameBytes, valueAt) = (bytes[at] >> 4, bytes[at] & LongLength, at + 1);
            if (valueBytes == LongLength)
            {
                valueBytes += bytes[valueAt++];
            }

            if (nameBytes == LongLength)
            {
                nameBytes += bytes[valueAt++];
            }

            return new InlineEntry(at, valueAt, valueAt + valueBytes, valueAt + valueBytes + nameBytes);
        }

        public ReadOnlySpan<byte> Value(ReadOnlySpan<byte> bytes) => bytes[ValueAt..NameAt];

        public ReadOnlySpan<byte> Name(ReadOnlySpan<byte> bytes) => bytes[NameAt..End];

        public ReadOnlySpan<byte> DerivedName(ReadOnlySpan<byte> bytes) => bytes[ValueAt..End];
    }
}
