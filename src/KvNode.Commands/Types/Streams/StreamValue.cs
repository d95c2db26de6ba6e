using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>A stream at a key, or an empty one where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>The storage README shows its items. A stream stays when its last entry goes. In a read view it can only be
/// read.</remarks>
internal ref partial struct StreamValue : ICollectionValue
{
    /// <summary>The longest entry, as <see cref="StreamFields"/> writes it.</summary>
    public const int EntryBytesMax = StoreLimits.ValueBytesMax;

    // Offsets in the metadata. PERSISTED.
    public const int LastIdAt = 0;
    public const int GreatestDeletedIdAt = 16;
    private const int FirstIdAt = 32;
    public const int EntriesAddedAt = 48;
    public const int LengthAt = 56;
    private const int GroupCountAt = 64;
    private const int NextNumberAt = 72;

    // Kinds of items. PERSISTED. In this order a snapshot can be turned into commands while it is read.
    public const byte EntryKind = (byte)'e';
    public const byte GroupKind = (byte)'g';
    public const byte PendingKind = (byte)'p';
    public const byte NameKind = (byte)'u';

    // So many entries are trimmed one by one, whatever stays.
    public const int FewEntries = 1024;

    private Collection _items;

    // The first entry was deleted, and FirstId is only a bound until the next one is looked for.
    private bool _isFirstGone;

    // No entry up to this id is left, so that search need not pass the trimmed ones again.
    private StreamId _lastTrimmedId;

    public StreamValue(KeyspaceView view, ReadOnlySpan<byte> key) => _items = new Collection(view, key, StreamType.Tag);

    /// <summary>The times of groups are by the state's clock. The ids of entries have wall time, because clients read and choose them.</summary>
    public readonly ClockOffset ClockOffset => _items.View.ClockOffset;

    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    /// <summary>For <see cref="DeliveryQueues"/> and <see cref="StreamProducers"/>, which keep items of their own kinds.</summary>
    [UnscopedRef]
    public ref Collection Items => ref _items;

    public readonly WorkMeter Meter => _items.Meter;

    /// <summary>Number of entries.</summary>
    public long Length
    {
        get => ReadNumber(LengthAt);
        private set => WriteNumber(LengthAt, value);
    }

    /// <summary>The greatest id that an entry has had, or a greater one that XSETID gave.</summary>
    public StreamId LastId
    {
        get => StreamId.Read(_items.Metadata[LastIdAt..]);
        private set => WriteId(LastIdAt, value);
    }

    /// <summary>The greatest id that XDEL has deleted.</summary>
    public StreamId GreatestDeletedId
    {
        get => StreamId.Read(_items.Metadata[GreatestDeletedIdAt..]);
        private set => WriteId(GreatestDeletedIdAt, value);
    }

    /// <summary>The first entry's id; 0-0 when there is none. Walks begin here, so that they do not pass all entries that were
    /// deleted before.</summary>
    public StreamId FirstId
    {
        get => StreamId.Read(_items.Metadata[FirstIdAt..]);
        private set => WriteId(FirstIdAt, value);
    }

    /// <summary>Entries that were ever added.</summary>
    public long EntriesAdded
    {
        get => ReadNumber(EntriesAddedAt);
        private set => WriteNumber(EntriesAddedAt, value);
    }

    /// <summary>The number of entries, from a stream's metadata; 0 when that is empty.</summary>
    public static long LengthIn(ReadOnlySpan<byte> metadata) => metadata.IsEmpty ? 0 : BinaryPrimitives.ReadInt64BigEndian(metadata[LengthAt..]);

    /// <summary>The same for the entries that were ever added.</summary>
    public static long EntriesAddedIn(ReadOnlySpan<byte> metadata) => metadata.IsEmpty ? 0 : BinaryPrimitives.ReadInt64BigEndian(metadata[EntriesAddedAt..]);

    /// <summary>The same for the groups and consumers that it ever had.</summary>
    public static long NamesGivenIn(ReadOnlySpan<byte> metadata) => metadata.IsEmpty ? 0 : BinaryPrimitives.ReadInt64BigEndian(metadata[NextNumberAt..]);

    /// <summary>The bytes of an entry, as <c>maxmemory</c> counts them.</summary>
    public static long StoredBytesOf(ReadOnlySpan<byte> fields) => Collection.BytesOfItem(StreamId.Bytes, fields.Length);

    /// <summary>Makes the stream go on after another id. The key exists from then on, with or without entries.</summary>
    /// <param name="lastId">No entry is behind it.</param>
    public void SetIds(StreamId lastId, long entriesAdded, StreamId greatestDeletedId)
    {
        var isNew = !Exists;
        _items.Create();
        if (isNew)
        {
            _items.Changes?.AddEmpty(_items.Key, lastId);
        }

        _items.Changes?.SetIds(_items.Key, lastId, entriesAdded, greatestDeletedId);
        LastId = lastId;
        EntriesAdded = entriesAdded;
        GreatestDeletedId = greatestDeletedId;
    }

    /// <summary>Adds an entry behind all others.</summary>
    /// <param name="id">Greater than <see cref="LastId"/>.</param>
    /// <param name="fields">As <see cref="StreamFields"/> writes them.</param>
    public void Add(StreamId id, ReadOnlySpan<byte> fields)
    {
        Invariant.Check(id > LastId, "a stream grows at its end");
        Span<byte> name = stackalloc byte[StreamId.Bytes];
        id.Write(name);
        _items.PutNew(EntryKind, name, fields);
        _items.Changes?.AddEntry(_items.Key, id, fields);
        if (Length == 0)
        {
            FirstId = id;
            _isFirstGone = false;
            _lastTrimmedId = default;
        }

        LastId = id;
        Length++;
        EntriesAdded++;
    }

    public readonly bool TryGet(StreamId id, out ReadOnlySpan<byte> fields)
    {
        Span<byte> name = stackalloc byte[StreamId.Bytes];
        id.Write(name);
        return _items.TryGet(EntryKind, name, out fields);
    }

    /// <returns>True when there was such an entry.</returns>
    public bool Remove(StreamId id)
    {
        var isRemoved = TryGet(id, out _);
        if (isRemoved)
        {
            RemoveTrimmed(id);
        }

        if (isRemoved && id > GreatestDeletedId)
        {
            GreatestDeletedId = id;
        }

        return isRemoved;
    }

    /// <summary>Removes an entry that is there. It does not count as a deleted one.</summary>
    public void RemoveTrimmed(StreamId id)
    {
        RemoveKnown(id);
        _items.Changes?.RemoveEntry(_items.Key, id);
    }

    /// <summary>Removes entries from the front, as trimming does: they do not count as deleted ones.</summary>
    /// <param name="most">So many at most.</param>
    /// <param name="last">None behind this id.</param>
    /// <returns>How many there were.</returns>
    public long RemoveFirst(long most, StreamId last)
    {
        var removed = most > FewEntries ? CountOf(default, last, most) : 0;
        if (removed <= FewEntries || !TryKeepRest(removed))
        {
            using var entries = Scan(default, last);
            using var run = _items.BeginRun(EntryKind);
            for (removed = 0; removed < most && entries.MoveNext(); removed++)
            {
                _lastTrimmedId = entries.Id;
                RemoveKnown(_lastTrimmedId);
            }
        }

        if (removed > 0)
        {
            _items.Changes?.KeepEntries(_items.Key, Length);
        }

        return removed;
    }

    /// <summary>Deletes entries from the front, as XDEL does, until it has both so many and so many bytes. There is at least one to delete.</summary>
    /// <param name="most">Fewer than the stream has.</param>
    /// <returns>Their bytes: see <see cref="StoredBytesOf"/>.</returns>
    public long DeleteFirst(long count, long bytes, long most)
    {
        var (deleted, freed, last) = (0L, 0L, FirstId);
        using var entries = Scan(default, StreamId.Last);
        using var run = _items.BeginRun(EntryKind);
        for (; entries.MoveNext() && deleted < most && (deleted < count || freed < bytes); deleted++)
        {
            freed += StoredBytesOf(entries.Value);
            last = entries.Id;
            RemoveKnown(last);
        }

        (FirstId, _isFirstGone) = (entries.Id, false);
        GreatestDeletedId = last > GreatestDeletedId ? last : GreatestDeletedId;
        if (deleted > 1)
        {
            _items.Changes?.KeepEntries(_items.Key, Length + 1);
        }

        _items.Changes?.RemoveEntry(_items.Key, last);
        return freed;
    }

    /// <summary>Walks entries, as they are now.</summary>
    /// <param name="first">Only from this id on.</param>
    /// <param name="last">And up to this one.</param>
    public StreamCursor Scan(StreamId first, StreamId last, bool isDescending = false)
    {
        first = first < FirstId ? FirstId : first;
        return Length == 0 ? default : Scan(EntryKind, prefix: default, first, last, isDescending);
    }

    /// <summary>Counts entries, with a walk if need be.</summary>
    /// <inheritdoc cref="Scan(StreamId, StreamId, bool)"/>
    /// <param name="most">It stops there.</param>
    public long CountOf(StreamId first, StreamId last, long most)
    {
        if (first <= FirstId && last >= LastId)
        {
            return Math.Min(Length, most);
        }

        using var entries = Scan(first, last);
        var count = 0L;
        while (count < most && entries.MoveNext())
        {
            count++;
        }

        return count;
    }

    public void Dispose()
    {
        if (_isFirstGone)
        {
            var from = _lastTrimmedId > FirstId ? _lastTrimmedId : FirstId;
            FirstId = Length == 0 ? default : FirstOf(EntryKind, prefix: default, from);
            _isFirstGone = false;
        }

        _items.Save();
    }

    private void RemoveKnown(StreamId id)
    {
        Span<byte> name = stackalloc byte[StreamId.Bytes];
        id.Write(name);
        _items.DeleteKnown(EntryKind, name);
        Length--;
        if (id == FirstId)
        {
            FirstId = id.Next;
            _isFirstGone = true;
        }
    }

    /// <summary>Removes the first entries by copying all other items to a new collection. The flush thread removes the old one.</summary>
    /// <returns>False when that takes more memory than to delete the entries: nothing was changed.</returns>
    private bool TryKeepRest(long removed)
    {
        if (!IsRestShort(removed, out var first))
        {
            return false;
        }

        using var entries = first is { } id ? Scan(id, StreamId.Last) : default;
        using var groups = _items.Scan(GroupKind, default);
        using var pending = _items.Scan(PendingKind, default);
        using var names = _items.Scan(NameKind, default);
        using var messages = _items.Scan(StreamProducers.Kind, default);
        using var queues = _items.Scan(DeliveryQueues.Kind, default);
        _items.IsSilent = true;
        _items.Clear();
        _items.Create();
        Span<byte> name = stackalloc byte[StreamId.Bytes];
        while (entries.MoveNext())
        {
            entries.Id.Write(name);
            _items.Put(EntryKind, name, entries.Value, isNew: true);
        }

        PutAll(GroupKind, groups);
        PutAll(PendingKind, pending);
        PutAll(NameKind, names);
        PutAll(StreamProducers.Kind, messages);
        PutAll(DeliveryQueues.Kind, queues);
        _items.IsSilent = false;
        (Length, FirstId, _isFirstGone) = (Length - removed, first ?? default, false);
        return true;
    }

    /// <summary>The items that stay take no more memory than the records that would delete the first entries.</summary>
    /// <param name="first">The first entry that stays; null: none does.</param>
    private bool IsRestShort(long removed, out StreamId? first)
    {
        first = null;
        var bytesLeft = Math.Min(removed * (WorkMeter.RecordBytes + StreamId.Bytes), _items.Meter.KeptBytesMax) - ((_items.Items - removed) * WorkMeter.RecordBytes);
        using var entries = Scan(default, StreamId.Last, isDescending: true);
        for (var left = Length - removed; left > 0 && bytesLeft >= 0 && entries.MoveNext(); left--)
        {
            first = entries.Id;
            bytesLeft -= StreamId.Bytes + entries.Value.Length;
        }

        foreach (var kind in (ReadOnlySpan<byte>)[GroupKind, PendingKind, NameKind, StreamProducers.Kind, DeliveryQueues.Kind])
        {
            using var items = _items.Scan(kind, default);
            while (bytesLeft >= 0 && items.MoveNext())
            {
                bytesLeft -= (long)items.Name.Length + items.Value.Length;
            }
        }

        return bytesLeft >= 0;
    }

    private void PutAll(byte kind, ItemCursor items)
    {
        while (items.MoveNext())
        {
            _items.Put(kind, items.Name, items.Value, isNew: true);
        }
    }

    /// <summary>Walks items whose names are a prefix and an id.</summary>
    private readonly StreamCursor Scan(
        byte kind, scoped ReadOnlySpan<byte> prefix, StreamId first, StreamId last, bool isDescending = false)
    {
        if (first > last)
        {
            return default;
        }

        Span<byte> start = stackalloc byte[prefix.Length + StreamId.Bytes];
        prefix.CopyTo(start);
        first.Write(start[prefix.Length..]);

        // Behind the last id is what no id begins with.
        Span<byte> end = stackalloc byte[prefix.Length + StreamId.Bytes + 1];
        prefix.CopyTo(end);
        last.Write(end[prefix.Length..]);
        end[^1] = 0;
        return new StreamCursor(_items.Scan(kind, new KeyRange { Start = start, End = end, HasEnd = true, Descending = isDescending }));
    }

    /// <summary>The first id from here on; 0-0 when there is none.</summary>
    private readonly StreamId FirstOf(byte kind, scoped ReadOnlySpan<byte> prefix, StreamId from)
    {
        using var ids = Scan(kind, prefix, from, StreamId.Last);
        return ids.MoveNext() ? ids.Id : default;
    }

    private long ReadNumber(int at) => BinaryPrimitives.ReadInt64BigEndian(_items.Metadata[at..]);

    private void WriteNumber(int at, long number)
    {
        BinaryPrimitives.WriteInt64BigEndian(_items.Metadata[at..], number);
        _items.Touch();
    }

    private void WriteId(int at, StreamId id)
    {
        id.Write(_items.Metadata[at..]);
        _items.Touch();
    }
}

/// <summary>Walks entries of a stream, or what is pending in a group.</summary>
internal readonly struct StreamCursor : IDisposable
{
    private readonly ItemCursor? _items;

    public StreamCursor(ItemCursor items) => _items = items;

    public StreamId Id => StreamId.Read(Name[^StreamId.Bytes..]);

    public ReadOnlySpan<byte> Name => _items!.Name;

    /// <summary>An entry's fields, for <see cref="StreamFields"/>. Valid until the next call on this cursor.</summary>
    public ReadOnlySpan<byte> Value => _items!.Value;

    public bool MoveNext() => _items is not null && _items.MoveNext();

    /// <inheritdoc cref="ItemCursor.Warm"/>
    public void Warm(long count = long.MaxValue) => _items?.Warm(count);

    public void Dispose() => _items?.Dispose();
}

/// <summary>Opens a stream. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class StreamAccess
{
    public static StreamValue Stream(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static StreamValue Stream(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Stream(key));

    public static StreamValue Stream(this scoped in WriteContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Stream(key));
}
