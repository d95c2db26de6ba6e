using KvNode.Commands.Table;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>A hash at a key, or the empty hash where there is none. Dispose it: that writes the key, once for all changes.</summary>
/// <remarks>One item <c>m field</c> for each field, and <see cref="FieldTimes"/> for those that expire. No member shows a due field. In a read view it
/// can only be read.</remarks>
internal ref struct HashValue : IMemberValue
{
    private Collection _items;
    private OrderDraft _order;

    // The times have changed since the hash was opened.
    private bool _isUnsettled;

    public HashValue(KeyspaceView view, ReadOnlySpan<byte> key) => _items = new Collection(view, key, HashType.Tag);

    /// <summary>The key holds something else; nothing but Dispose may follow.</summary>
    public readonly bool IsWrongType => _items.IsWrongType;

    public readonly bool Exists => _items.Exists;

    /// <summary>Some fields have expired, and are still stored.</summary>
    public readonly bool HasDueFields => _items.HasDueMembers;

    public readonly long Count => _items.HasTimes ? FieldTimes.CountLive(_items) : _items.Items;

    public readonly RandomItems Draws => new(_items.OrderOf(Collection.Member, Count));

    public readonly bool TryGet(scoped ReadOnlySpan<byte> field, out ReadOnlySpan<byte> value)
    {
        value = default;
        return !(HasDueFields && IsDue(TimeOf(field))) && _items.TryGet(Collection.Member, field, out value);
    }

    public readonly bool Contains(scoped ReadOnlySpan<byte> field) => !(HasDueFields && IsDue(TimeOf(field))) && _items.Contains(field);

    public void Fetch(scoped CommandArgs args, int first, int at, int step) => MemberArguments.Fetch(ref _items, args, first, at, step);

    /// <summary>When a field expires, or has expired if it is still stored; 0: it has no time, or is not there.</summary>
    public readonly long TimeOf(scoped ReadOnlySpan<byte> field) => FieldTimes.Of(_items, field);

    /// <summary>Sets a field, which has no time afterwards.</summary>
    /// <returns>True when the field is new.</returns>
    public bool Set(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value) => Put(field, value, keepsTime: false);

    /// <summary>The same, but the field keeps its time.</summary>
    public bool Update(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value) => Put(field, value, keepsTime: true);

    /// <summary>Gives a time to a field that is there, or deletes the field if that time is past.</summary>
    /// <param name="expireAtMs">1 to <see cref="ItemTimes.TimeMsMax"/>.</param>
    /// <param name="keepsPlace">By default the field goes before the others of its time, as in Redis.</param>
    public void ExpireAt(scoped ReadOnlySpan<byte> field, long expireAtMs, bool keepsPlace = false)
    {
        if (IsDue(expireAtMs))
        {
            _ = Remove(field);
            return;
        }

        _ = DropTime(field, TimeOf(field));
        if (!keepsPlace)
        {
            _order.Move(_items, field, toFront: true);
        }

        FieldTimes.Add(ref _items, field, expireAtMs);
        _isUnsettled = true;
        TellTime(field);
    }

    /// <summary>Takes its time from a field that is there. Replicas get its value again, because Redis 7.0 has no HPERSIST.</summary>
    /// <returns>True when it had one.</returns>
    public bool Persist(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value)
    {
        var hadTime = DropTime(field, TimeOf(field)) != 0;
        if (hadTime)
        {
            TellValue(field, value);
            TellLastPlace(field, value);
        }

        return hadTime;
    }

    /// <returns>True when there was such a field.</returns>
    public bool Remove(scoped ReadOnlySpan<byte> field)
    {
        _order.Remove(_items, field);
        if (!_items.DeleteMember("HDEL"u8, field))
        {
            return false;
        }

        return !_items.HasTimes || !IsDue(NoteRemoved(field, TimeOf(field)));
    }

    /// <summary>Deletes due fields, the earliest first.</summary>
    /// <param name="budget">Of fields; a long name counts as several. The call leaves the rest.</param>
    /// <returns>Their number.</returns>
    public int RemoveDue(ref int budget)
    {
        var removed = 0;
        using var due = FieldTimes.ScanDue(_items, ItemTimes.ByTime);
        while (budget > 0 && due.MoveNext())
        {
            var field = due.Name[sizeof(long)..];
            _order.Remove(_items, field);
            _items.DeleteKnown(Collection.Member, field);
            _items.Changes?.Add("HDEL"u8, _items.Key, field);
            _ = NoteRemoved(field, ItemTimes.ReadNumber(due.Name));
            budget -= 1 + (field.Length / CommandLimits.DueFieldBytes);
            removed++;
        }

        return removed;
    }

    /// <summary>Walks fields in ascending byte order, as they are now.</summary>
    public readonly ItemCursor Scan(KeyRange fields = default) => _items.Scan(Collection.Member, fields);

    /// <inheritdoc cref="MemberOrder.Scan"/>
    public readonly ItemCursor ScanInOrder() => MemberOrder.Scan(_items);

    /// <inheritdoc cref="MemberOrder.List(in Collection)"/>
    public readonly ListedMembers? List() => MemberOrder.List(_items);

    public void Dispose()
    {
        if (_isUnsettled)
        {
            _isUnsettled = false;
            FieldTimes.Settle(ref _items);
        }

        _order.Save(ref _items);
    }

    private bool Put(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, bool keepsTime)
    {
        if (!Exists)
        {
            _order.Begin(ref _items, isByNumber: false);
        }

        var isNew = _items.Order.IsEmpty ? _items.Put(Collection.Member, field, value) : PutInOrder(field, value);
        TellValue(field, value);
        return _items.HasTimes ? NoteStored(field, value, isNew, keepsTime) : isNew;
    }

    /// <summary>The hash loses its order where Redis makes a hash table of it.</summary>
    private bool PutInOrder(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value)
    {
        var isNew = !_items.Contains(field);
        var fields = _items.HasTimes ? _items.Times.Members : _items.Items;
        if (Math.Max(field.Length, value.Length) > HashType.PackedBytesMax || (isNew && fields == HashType.PackedFieldsMax))
        {
            _items.Order = default;
        }
        else if (isNew)
        {
            _order.Add(_items, field);
        }

        _items.Put(Collection.Member, field, value, isNew);
        return isNew;
    }

    /// <param name="isNew">No field of this name was stored.</param>
    /// <returns>True when no client could see one.</returns>
    private bool NoteStored(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value, bool isNew, bool keepsTime)
    {
        if (isNew)
        {
            FieldTimes.CountFields(ref _items, 1);
            return true;
        }

        var timeMs = TimeOf(field);
        if (timeMs != 0 && keepsTime && !IsDue(timeMs))
        {
            // A replica has lost the time by the HSET.
            TellTime(field);
            return false;
        }

        if (DropTime(field, timeMs) != 0)
        {
            TellLastPlace(field, value);
        }

        return IsDue(timeMs);
    }

    private long NoteRemoved(scoped ReadOnlySpan<byte> field, long timeMs)
    {
        FieldTimes.CountFields(ref _items, -1);
        _isUnsettled = true;
        return DropTime(field, timeMs);
    }

    /// <param name="timeMs">The field's; 0: it has none.</param>
    /// <returns>The same.</returns>
    private long DropTime(scoped ReadOnlySpan<byte> field, long timeMs)
    {
        if (timeMs != 0)
        {
            _order.Move(_items, field, toFront: false);
            FieldTimes.Remove(ref _items, field, timeMs);
            _isUnsettled = true;
        }

        return timeMs;
    }

    private readonly bool IsDue(long timeMs) => timeMs != 0 && timeMs <= _items.View.ClockMs;

    private readonly void TellValue(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value)
    {
        if (_items.Changes is { } changes)
        {
            changes.Add(HashType.SetCommand(changes), _items.Key, field, value);
        }
    }

    /// <summary>A field has lost its time, and follows the others that have none. A replica gets times late, so HSET alone may leave the field in its place.</summary>
    private readonly void TellLastPlace(scoped ReadOnlySpan<byte> field, scoped ReadOnlySpan<byte> value)
    {
        if (!_items.Order.IsEmpty && _items.Times.Members - _items.Times.Timed > 1)
        {
            _items.Changes?.Add("HDEL"u8, _items.Key, field);
            TellValue(field, value);
        }
    }

    private readonly void TellTime(scoped ReadOnlySpan<byte> field) => ((ICommandWatcher?)_items.Watcher)?.NoteTime(_items.Database, _items.Key, field);
}

/// <summary>Opens a hash. A context also answers WRONGTYPE: see <see cref="OpenedValue"/>.</summary>
internal static class HashAccess
{
    public static HashValue Hash(this KeyspaceView db, ReadOnlySpan<byte> key) => new(db, key);

    public static HashValue Hash(this scoped ref ReadContext cx, ReadOnlySpan<byte> key) => cx.Opened(cx.Db.Hash(key));

    /// <summary>A write first removes a few due fields, so that <c>hexpired</c> comes before its own event.</summary>
    public static HashValue Hash(this scoped in WriteContext cx, ReadOnlySpan<byte> key)
    {
        var hash = cx.Db.Hash(key);
        if (hash.HasDueFields)
        {
            var budget = CommandLimits.DueFieldsOfWriteMax;
            FieldExpiry.RemoveDue(cx, key, ref budget);
            hash = cx.Db.Hash(key);
        }

        return cx.Opened(hash);
    }
}
