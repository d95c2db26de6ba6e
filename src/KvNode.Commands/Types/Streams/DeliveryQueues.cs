using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>A group's pending entries in the order in which XREADGROUP's option CLAIM takes them: the released ones, then the others by their age.</summary>
/// <remarks>The second queue costs each delivery a record, so only a group that has used CLAIM has it. An entry that was deleted from the stream
/// may be missing in both. The storage README shows the items. PERSISTED.</remarks>
internal struct DeliveryQueues
{
    public const byte Kind = (byte)'q';

    /// <summary>Its length behind the state of a group, if it <see cref="IsUsed"/>.</summary>
    public const int Bytes = sizeof(long) + 1 + (2 * QueuePosition.Bytes);

    private const int PrefixBytes = sizeof(ulong) + 1;

    private long _lastOrder;

    // No item of a queue is before its bound. Walks begin there, so that they pass no tombstones.
    private QueuePosition _releasedBound;
    private QueuePosition _ownedBound;

    public readonly bool IsUsed => _lastOrder > 0;

    /// <summary>The entries that have a consumer are in their queue.</summary>
    public bool HasOwned { get; private set; }

    /// <summary>The item at a bound was removed, and <see cref="FindFirst"/> has not run since.</summary>
    public bool IsFirstGone { get; private set; }

    public static DeliveryQueues Read(ReadOnlySpan<byte> bytes) => bytes.IsEmpty ? default : new DeliveryQueues
    {
        _lastOrder = BinaryPrimitives.ReadInt64BigEndian(bytes),
        HasOwned = bytes[sizeof(long)] != 0,
        _releasedBound = QueuePosition.Read(bytes[(sizeof(long) + 1)..]),
        _ownedBound = QueuePosition.Read(bytes[^QueuePosition.Bytes..]),
    };

    /// <summary>Puts all entries that have a consumer into their queue, unless they are there. The caller saves the group.</summary>
    public static void AddOwned(ref StreamValue stream, ref StreamGroup group)
    {
        if (group.Queues.HasOwned)
        {
            return;
        }

        _ = group.Queues.NextOrder();
        group.Queues.HasOwned = true;
        using var pending = stream.ScanPending(group, default, StreamId.Last);
        while (pending.MoveNext())
        {
            if (stream.TryGetPending(group, pending.Id, out var delivery) && !delivery.IsReleased)
            {
                group.Queues.Add(ref stream.Items, group.Number, pending.Id, delivery);
            }
        }
    }

    public readonly void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt64BigEndian(target, _lastOrder);
        target[sizeof(long)] = HasOwned ? (byte)1 : (byte)0;
        _releasedBound.Write(target[(sizeof(long) + 1)..]);
        _ownedBound.Write(target[^QueuePosition.Bytes..]);
    }

    /// <summary>Whether the pending entries of this consumer are in a queue.</summary>
    public readonly bool Takes(ulong consumer) => HasOwned || consumer == StreamConsumer.Nobody;

    /// <summary>The next <see cref="StreamDelivery.Order"/>.</summary>
    public long NextOrder()
    {
        if (!IsUsed)
        {
            _releasedBound = _ownedBound = QueuePosition.End;
        }

        return ++_lastOrder;
    }

    public void Add(ref Collection items, ulong group, StreamId id, in StreamDelivery delivery)
    {
        var position = new QueuePosition(delivery.TimeMs, delivery.Order, id);
        items.Put(Kind, NameOf(stackalloc byte[PrefixBytes + QueuePosition.Bytes], group, delivery.IsReleased, position), default, isNew: true);
        ref var bound = ref delivery.IsReleased ? ref _releasedBound : ref _ownedBound;
        bound = position.IsBefore(bound) ? position : bound;
    }

    public void Remove(ref Collection items, ulong group, StreamId id, in StreamDelivery delivery)
    {
        var position = new QueuePosition(delivery.TimeMs, delivery.Order, id);
        _ = items.Delete(Kind, NameOf(stackalloc byte[PrefixBytes + QueuePosition.Bytes], group, delivery.IsReleased, position));
        IsFirstGone |= position == (delivery.IsReleased ? _releasedBound : _ownedBound);
    }

    /// <summary>Names the item that <see cref="Remove"/> reads.</summary>
    public static void Warm(scoped in Collection items, ulong group, StreamId id, in StreamDelivery delivery)
    {
        var position = new QueuePosition(delivery.TimeMs, delivery.Order, id);
        _ = items.Warm(Kind, NameOf(stackalloc byte[PrefixBytes + QueuePosition.Bytes], group, delivery.IsReleased, position));
    }

    /// <summary>Walks one queue, as it is now.</summary>
    public readonly StreamCursor Scan(scoped in Collection items, ulong group, bool isReleased)
    {
        var bound = isReleased ? _releasedBound : _ownedBound;
        return !IsUsed || bound == QueuePosition.End ? default : new StreamCursor(items.Scan(Kind, new KeyRange
        {
            Start = NameOf(stackalloc byte[PrefixBytes + QueuePosition.Bytes], group, isReleased, bound),
            End = NameOf(stackalloc byte[PrefixBytes + QueuePosition.Bytes], group, isReleased, QueuePosition.End),
            HasEnd = true,
        }));
    }

    /// <summary>Moves the bounds to the first items, after removals.</summary>
    public void FindFirst(scoped in Collection items, ulong group)
    {
        if (IsFirstGone)
        {
            using var released = Scan(items, group, isReleased: true);
            using var owned = Scan(items, group, isReleased: false);
            _releasedBound = released.MoveNext() ? QueuePosition.At(released) : QueuePosition.End;
            _ownedBound = owned.MoveNext() ? QueuePosition.At(owned) : QueuePosition.End;
            IsFirstGone = false;
        }
    }

    private static ReadOnlySpan<byte> NameOf(Span<byte> target, ulong group, bool isReleased, QueuePosition position)
    {
        BinaryPrimitives.WriteUInt64BigEndian(target, group);
        target[sizeof(ulong)] = isReleased ? (byte)0 : (byte)1;
        position.Write(target[PrefixBytes..]);
        return target;
    }
}

/// <summary>The position of a pending entry in one of the <see cref="DeliveryQueues"/>. Its bytes sort as positions do.</summary>
internal readonly record struct QueuePosition(long TimeMs, long Order, StreamId Id)
{
    public const int Bytes = (2 * sizeof(long)) + StreamId.Bytes;

    /// <summary>Behind all entries.</summary>
    public static QueuePosition End { get; } = new(long.MaxValue, long.MaxValue, StreamId.Last);

    public static QueuePosition At(in StreamCursor queue) => Read(queue.Name[^Bytes..]);

    // A payload may have a negative time.
    public static QueuePosition Read(ReadOnlySpan<byte> bytes) => new(
        BinaryPrimitives.ReadInt64BigEndian(bytes) ^ long.MinValue, BinaryPrimitives.ReadInt64BigEndian(bytes[sizeof(long)..]),
        StreamId.Read(bytes[(2 * sizeof(long))..]));

    public void Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt64BigEndian(target, TimeMs ^ long.MinValue);
        BinaryPrimitives.WriteInt64BigEndian(target[sizeof(long)..], Order);
        Id.Write(target[(2 * sizeof(long))..]);
    }

    public bool IsBefore(QueuePosition other) => TimeMs != other.TimeMs ? TimeMs < other.TimeMs : Order != other.Order ? Order < other.Order : Id < other.Id;
}
