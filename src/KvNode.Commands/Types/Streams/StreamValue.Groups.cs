using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

// Consumer groups. Groups and consumers have numbers, because an entry that is pending names both: a long name must not stand in
// each of thousands of records.
internal ref partial struct StreamValue
{
    // Behind a group's or a consumer's number: what changes often, apart from the name. PERSISTED.
    private const byte StateMark = 0;

    public const int NumberBytes = sizeof(ulong);
    public const int GroupStateBytes = (2 * StreamId.Bytes) + (3 * sizeof(long));
    public const int ConsumerStateBytes = StreamId.Bytes + (2 * sizeof(long));

    /// <summary>Number of consumer groups.</summary>
    public long GroupCount
    {
        get => ReadNumber(GroupCountAt);
        private set => WriteNumber(GroupCountAt, value);
    }

    public readonly bool TryGetGroup(ReadOnlySpan<byte> name, out StreamGroup group)
    {
        var isFound = TryFindName(0, name, out var number);
        group = isFound ? GroupAt(number) : default;
        return isFound;
    }

    /// <summary>The group that <see cref="ScanGroups"/> stands on.</summary>
    public readonly StreamGroup GroupAt(ulong number)
    {
        Span<byte> name = stackalloc byte[NumberBytes + 1];
        BinaryPrimitives.WriteUInt64BigEndian(name, number);
        name[^1] = StateMark;
        _ = _items.TryGet(GroupKind, name, out var state);
        return new StreamGroup
        {
            Number = number,
            LastId = StreamId.Read(state),
            EntriesRead = BinaryPrimitives.ReadInt64BigEndian(state[32..]),
            Pending = new PendingIds { First = StreamId.Read(state[StreamId.Bytes..]), Count = BinaryPrimitives.ReadInt64BigEndian(state[40..]) },
            ConsumerCount = BinaryPrimitives.ReadInt64BigEndian(state[48..]),
            Queues = DeliveryQueues.Read(state[GroupStateBytes..]),
        };
    }

    /// <summary>Adds a group whose name is not taken. <see cref="Save(ref StreamGroup)"/> writes it.</summary>
    public StreamGroup AddGroup(ReadOnlySpan<byte> name)
    {
        GroupCount++;
        var number = AddName(0, name);
        _items.Changes?.AddGroup(_items.Key, name);
        return new StreamGroup { Number = number };
    }

    /// <summary>Writes a group after changes.</summary>
    public void Save(ref StreamGroup group)
    {
        Span<byte> name = stackalloc byte[NumberBytes + 1];
        BinaryPrimitives.WriteUInt64BigEndian(name, group.Number);
        name[^1] = StateMark;
        FindFirst(PendingKind, name[..NumberBytes], ref group.Pending);
        group.Queues.FindFirst(_items, group.Number);
        if (_items.Changes is { } changes)
        {
            using var paused = _items.Meter.Pause();
            if (!_items.TryGet(GroupKind, name, out _) || GroupAt(group.Number) is var old && (old.LastId != group.LastId || old.EntriesRead != group.EntriesRead))
            {
                changes.SetGroup(_items.Key, NameOfGroup(group), group.LastId, group.EntriesRead);
            }
        }

        Span<byte> state = stackalloc byte[GroupStateBytes + DeliveryQueues.Bytes];
        group.LastId.Write(state);
        group.Pending.First.Write(state[StreamId.Bytes..]);
        BinaryPrimitives.WriteInt64BigEndian(state[32..], group.EntriesRead);
        BinaryPrimitives.WriteInt64BigEndian(state[40..], group.PendingCount);
        BinaryPrimitives.WriteInt64BigEndian(state[48..], group.ConsumerCount);
        group.Queues.Write(state[GroupStateBytes..]);
        _ = _items.Put(GroupKind, name, group.Queues.IsUsed ? state : state[..GroupStateBytes]);
    }

    /// <summary>Removes a group with its consumers and all that is pending.</summary>
    public void RemoveGroup(ReadOnlySpan<byte> name, in StreamGroup group)
    {
        _items.Changes?.RemoveGroup(_items.Key, name);
        RemoveName(0, name);
        RemoveAll(GroupKind, group.Number);
        RemoveAll(PendingKind, group.Number);
        RemoveAll(NameKind, group.Number);
        RemoveAll(DeliveryQueues.Kind, group.Number);
        GroupCount--;
    }

    /// <summary>Walks the names of all groups in byte order.</summary>
    public readonly StreamNameCursor ScanGroups() => ScanNames(0);

    /// <summary>Walks the names of a group's consumers in byte order.</summary>
    public readonly StreamNameCursor ScanConsumers(in StreamGroup group) => ScanNames(group.Number);

    public readonly bool TryGetConsumer(in StreamGroup group, ReadOnlySpan<byte> name, out StreamConsumer consumer)
    {
        var isFound = TryFindName(group.Number, name, out var number);
        consumer = isFound ? ConsumerAt(group, number) : default;
        return isFound;
    }

    public readonly StreamConsumer ConsumerAt(in StreamGroup group, ulong number)
    {
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + 1];
        WriteNumbers(name, group.Number, number);
        name[^1] = StateMark;

        // The owner of released entries has no state before the first one.
        return !_items.TryGet(GroupKind, name, out var state) ? new StreamConsumer { Number = number } : new StreamConsumer
        {
            Number = number,
            ActiveMs = BinaryPrimitives.ReadInt64BigEndian(state[(state.Length > ConsumerStateBytes ? ConsumerStateBytes : 16)..]),
            SeenMs = BinaryPrimitives.ReadInt64BigEndian(state[16..]),
            Pending = new PendingIds { First = StreamId.Read(state), Count = BinaryPrimitives.ReadInt64BigEndian(state[24..]) },
        };
    }

    /// <summary>XNACK has released an entry of the group, though somebody may have claimed it since.</summary>
    public readonly bool HasEverReleased(in StreamGroup group)
    {
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + 1];
        WriteNumbers(name, group.Number, StreamConsumer.Nobody);
        name[^1] = StateMark;
        return group.Queues.IsUsed && _items.TryGet(GroupKind, name, out _);
    }

    /// <summary>It is free: a command must not cost more while a replica follows.</summary>
    public readonly ReadOnlySpan<byte> NameOfGroup(in StreamGroup group)
    {
        using var paused = _items.Meter.Pause();
        Span<byte> name = stackalloc byte[NumberBytes];
        BinaryPrimitives.WriteUInt64BigEndian(name, group.Number);
        _ = _items.TryGet(GroupKind, name, out var found);
        return found;
    }

    /// <inheritdoc cref="NameOfGroup"/>
    public readonly ReadOnlySpan<byte> NameOfConsumer(in StreamGroup group, ulong number)
    {
        using var paused = _items.Meter.Pause();
        Span<byte> name = stackalloc byte[2 * NumberBytes];
        WriteNumbers(name, group.Number, number);
        _ = _items.TryGet(GroupKind, name, out var found);
        return found;
    }

    /// <summary>Adds a consumer whose name is not taken. <see cref="Save(in StreamGroup, ref StreamConsumer)"/> writes it.</summary>
    public StreamConsumer AddConsumer(ref StreamGroup group, ReadOnlySpan<byte> name)
    {
        group.ConsumerCount++;
        _items.Changes?.AddConsumer(_items.Key, NameOfGroup(group), name);
        return new StreamConsumer { Number = AddName(group.Number, name) };
    }

    /// <summary>Writes a consumer after changes.</summary>
    public void Save(in StreamGroup group, ref StreamConsumer consumer)
    {
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + 1];
        WriteNumbers(name, group.Number, consumer.Number);
        name[^1] = StateMark;
        FindFirst(GroupKind, name[..^1], ref consumer.Pending);

        Span<byte> state = stackalloc byte[ConsumerStateBytes + sizeof(long)];
        consumer.Pending.First.Write(state);
        BinaryPrimitives.WriteInt64BigEndian(state[16..], consumer.SeenMs);
        BinaryPrimitives.WriteInt64BigEndian(state[24..], consumer.PendingCount);
        BinaryPrimitives.WriteInt64BigEndian(state[ConsumerStateBytes..], consumer.ActiveMs);
        _ = _items.Put(GroupKind, name, consumer.ActiveMs == consumer.SeenMs ? state[..ConsumerStateBytes] : state);
    }

    /// <summary>Removes a consumer with all that is pending for it. The caller saves the group.</summary>
    public void RemoveConsumer(ref StreamGroup group, ReadOnlySpan<byte> name, StreamConsumer consumer)
    {
        _items.Changes?.RemoveConsumer(_items.Key, NameOfGroup(group), name);
        var owner = new byte[NumberBytes];
        BinaryPrimitives.WriteUInt64BigEndian(owner, consumer.Number);
        using (var pending = ScanPending(group, consumer, default, StreamId.Last))
        using (_items.BeginRun(GroupKind))
        using (_items.BeginRun(PendingKind, onlyValue: owner))
        {
            while (pending.MoveNext())
            {
                DeletePending(ref group, ref consumer, pending.Id);
            }
        }

        RemoveState(group, consumer.Number);
        Span<byte> item = stackalloc byte[2 * NumberBytes];
        WriteNumbers(item, group.Number, consumer.Number);
        _ = _items.Delete(GroupKind, item);
        RemoveName(group.Number, name);
        group.ConsumerCount--;
    }

    public void RemoveState(in StreamGroup group, ulong consumer)
    {
        Span<byte> item = stackalloc byte[(2 * NumberBytes) + 1];
        WriteNumbers(item, group.Number, consumer);
        item[^1] = StateMark;
        _ = _items.Delete(GroupKind, item);
    }

    /// <summary>Walks the ids of the entries that are pending in a group.</summary>
    public readonly StreamCursor ScanPending(in StreamGroup group, StreamId first, StreamId last, bool isDescending = false)
    {
        Span<byte> prefix = stackalloc byte[NumberBytes];
        BinaryPrimitives.WriteUInt64BigEndian(prefix, group.Number);
        first = first < group.Pending.First ? group.Pending.First : first;
        return group.PendingCount == 0 ? default : Scan(PendingKind, prefix, first, last, isDescending);
    }

    /// <summary>Walks the ids of the entries that are pending for a consumer.</summary>
    public readonly StreamCursor ScanPending(in StreamGroup group, in StreamConsumer consumer, StreamId first, StreamId last)
    {
        Span<byte> prefix = stackalloc byte[2 * NumberBytes];
        WriteNumbers(prefix, group.Number, consumer.Number);
        first = first < consumer.Pending.First ? consumer.Pending.First : first;
        return consumer.PendingCount == 0 ? default : Scan(GroupKind, prefix, first, last);
    }

    public readonly bool TryGetPending(in StreamGroup group, StreamId id, out StreamDelivery delivery)
    {
        delivery = default;
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + StreamId.Bytes];
        if (!_items.TryGet(PendingKind, NamePending(name, group, id), out var owner))
        {
            return false;
        }

        var consumer = BinaryPrimitives.ReadUInt64BigEndian(owner);
        _ = _items.TryGet(GroupKind, NamePending(name, group, consumer, id), out var value);
        delivery = StreamDelivery.Read(consumer, value);
        return true;
    }

    /// <summary>Makes an entry pending for a consumer, whoever had it before. The caller saves the group and the consumer.</summary>
    /// <param name="before">The owner before, from <see cref="TryGetPending"/>; 0 when the entry was not pending.</param>
    public void SetPending(ref StreamGroup group, ref StreamConsumer consumer, StreamId id, ulong before, long timeMs, long count)
    {
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + StreamId.Bytes];
        if (before != consumer.Number)
        {
            if (before != 0)
            {
                var owner = ConsumerAt(group, before);
                DeletePending(ref group, ref owner, id);
                Save(group, ref owner);
            }

            Span<byte> number = stackalloc byte[NumberBytes];
            BinaryPrimitives.WriteUInt64BigEndian(number, consumer.Number);
            _items.PutNew(PendingKind, NamePending(name, group, id), number);
            group.Pending.Add(id);
            consumer.Pending.Add(id);
        }
        else
        {
            Dequeue(ref group, before, id);
        }

        var delivery = new StreamDelivery(consumer.Number, timeMs, count, group.Queues.Takes(consumer.Number) ? group.Queues.NextOrder() : 0);
        var value = delivery.Write(stackalloc byte[StreamDelivery.BytesMax]);
        if (before == consumer.Number)
        {
            _ = _items.Put(GroupKind, NamePending(name, group, consumer.Number, id), value);
        }
        else
        {
            _items.PutNew(GroupKind, NamePending(name, group, consumer.Number, id), value);
        }

        if (delivery.Order != 0)
        {
            group.Queues.Add(ref _items, group.Number, id, delivery);
        }

        _items.Changes?.SetPending(_items.Key, NameOfGroup(group), NameOfConsumer(group, consumer.Number), id, delivery);
    }

    /// <summary>Ends that an entry is pending for its consumer. The caller saves the group and the consumer.</summary>
    public void RemovePending(ref StreamGroup group, ref StreamConsumer consumer, StreamId id)
    {
        _items.Changes?.RemovePending(_items.Key, NameOfGroup(group), id);
        DeletePending(ref group, ref consumer, id);
    }

    /// <summary>The same for whoever has the entry. The caller saves the group.</summary>
    /// <returns>False when the entry was not pending.</returns>
    public bool TryAcknowledge(ref StreamGroup group, StreamId id)
    {
        var isPending = TryGetPending(group, id, out var delivery);
        if (isPending)
        {
            var owner = ConsumerAt(group, delivery.Consumer);
            RemovePending(ref group, ref owner, id);
            Save(group, ref owner);
        }

        return isPending;
    }

    private void DeletePending(ref StreamGroup group, ref StreamConsumer consumer, StreamId id)
    {
        Dequeue(ref group, consumer.Number, id);
        Span<byte> name = stackalloc byte[(2 * NumberBytes) + StreamId.Bytes];
        _ = _items.Delete(PendingKind, NamePending(name, group, id));
        _ = _items.Delete(GroupKind, NamePending(name, group, consumer.Number, id));
        group.Pending.Remove(id);
        consumer.Pending.Remove(id);
    }

    private void Dequeue(ref StreamGroup group, ulong owner, StreamId id)
    {
        if (group.Queues.Takes(owner) && TryGetPending(group, id, out var delivery))
        {
            group.Queues.Remove(ref _items, group.Number, id, delivery);
        }
    }

    private readonly void FindFirst(byte kind, scoped ReadOnlySpan<byte> prefix, ref PendingIds pending)
    {
        if (pending.IsFirstGone)
        {
            pending.First = pending.Count == 0 ? default : FirstOf(kind, prefix, pending.First);
            pending.IsFirstGone = false;
        }
    }

    private static void WriteNumbers(Span<byte> target, ulong group, ulong consumer)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, group);
        BinaryPrimitives.WriteUInt64BigEndian(target[NumberBytes..], consumer);
    }

    public static ReadOnlySpan<byte> NamePending(Span<byte> target, in StreamGroup group, StreamId id)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, group.Number);
        id.Write(target[NumberBytes..]);
        return target[..(NumberBytes + StreamId.Bytes)];
    }

    public static ReadOnlySpan<byte> NamePending(Span<byte> target, in StreamGroup group, ulong consumer, StreamId id)
    {
        WriteNumbers(target, group.Number, consumer);
        id.Write(target[(2 * NumberBytes)..]);
        return target;
    }

    /// <summary>The item that leads from a name to its number: the group's number, 0 for the name of a group, and the name.</summary>
    private static byte[] ItemOfName(ulong group, ReadOnlySpan<byte> name)
    {
        var item = new byte[NumberBytes + name.Length];
        BinaryPrimitives.WriteUInt64BigEndian(item, group);
        name.CopyTo(item.AsSpan(NumberBytes));
        return item;
    }

    private readonly bool TryFindName(ulong group, ReadOnlySpan<byte> name, out ulong number)
    {
        var isFound = _items.TryGet(NameKind, ItemOfName(group, name), out var value);
        number = isFound ? BinaryPrimitives.ReadUInt64BigEndian(value) : 0;
        return isFound;
    }

    /// <summary>Gives a name the next number, and writes both ways between them.</summary>
    private ulong AddName(ulong group, ReadOnlySpan<byte> name)
    {
        var number = (ulong)ReadNumber(NextNumberAt) + 1;
        WriteNumber(NextNumberAt, (long)number);
        Span<byte> value = stackalloc byte[NumberBytes];
        BinaryPrimitives.WriteUInt64BigEndian(value, number);
        _ = _items.Put(NameKind, ItemOfName(group, name), value);
        Span<byte> item = stackalloc byte[2 * NumberBytes];
        WriteNumbers(item, group, number);
        _ = _items.Put(GroupKind, group == 0 ? item[NumberBytes..] : item, name);
        return number;
    }

    private void RemoveName(ulong group, ReadOnlySpan<byte> name) => _ = _items.Delete(NameKind, ItemOfName(group, name));

    private readonly StreamNameCursor ScanNames(ulong group) => new(ScanNumber(NameKind, group));

    /// <summary>Walks the items of a kind whose names begin with a group's number.</summary>
    public readonly ItemCursor ScanNumber(byte kind, ulong group)
    {
        Span<byte> bounds = stackalloc byte[2 * NumberBytes];
        WriteNumbers(bounds, group, group + 1);
        return _items.Scan(kind, new KeyRange { Start = bounds[..NumberBytes], End = bounds[NumberBytes..], HasEnd = true });
    }

    private void RemoveAll(byte kind, ulong group)
    {
        using var items = ScanNumber(kind, group);
        using var run = _items.BeginRun(kind);
        while (items.MoveNext())
        {
            _items.DeleteKnown(kind, items.Name);
        }
    }
}
