using System.Buffers.Binary;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>A consumer group. Its stream writes it after changes.</summary>
internal struct StreamGroup
{
    public const long UnknownCount = -1;

    public PendingIds Pending;
    public DeliveryQueues Queues;

    /// <summary>The last entry that was delivered to a consumer.</summary>
    public StreamId LastId { readonly get; set; }

    /// <summary>How many of the stream's entries were read; <see cref="UnknownCount"/> when nobody can tell.</summary>
    public long EntriesRead { readonly get; set; }

    /// <summary>Entries that were delivered and not acknowledged.</summary>
    public readonly long PendingCount => Pending.Count;

    public long ConsumerCount { readonly get; set; }

    public ulong Number { readonly get; init; }
}

/// <summary>A consumer of a group. The stream writes it after changes.</summary>
internal struct StreamConsumer
{
    /// <summary>The number of the owner of the entries that XNACK has released. It has no name, and its group does not count it. PERSISTED.</summary>
    public const ulong Nobody = ulong.MaxValue;

    /// <summary>Of <see cref="ActiveMs"/>.</summary>
    public const long Never = -1;

    public PendingIds Pending;

    /// <summary>Never 0.</summary>
    public ulong Number { readonly get; init; }

    /// <summary>When it last asked for entries, in milliseconds since 1970.</summary>
    public long SeenMs { readonly get; set; }

    /// <summary>When it last got new or claimed entries. At cluster level 1 this is <see cref="SeenMs"/>.</summary>
    public long ActiveMs { readonly get; set; }

    /// <summary>Entries that were delivered to it and not acknowledged.</summary>
    public readonly long PendingCount => Pending.Count;
}

/// <summary>Number of the pending entries, and the first of them. Walks begin there: the acknowledged ones before it may be
/// many.</summary>
internal struct PendingIds
{
    public long Count;
    public StreamId First;

    /// <summary>The first was acknowledged, and <see cref="First"/> is only a bound until the next one is looked for.</summary>
    public bool IsFirstGone;

    public void Add(StreamId id)
    {
        if (Count++ == 0 || id <= First)
        {
            First = id;
            IsFirstGone = false;
        }
    }

    public void Remove(StreamId id)
    {
        Count--;
        if (id == First)
        {
            First = id.Next;
            IsFirstGone = true;
        }
    }
}

/// <summary>How an entry that is pending was delivered last.</summary>
/// <param name="Consumer">The consumer's number.</param>
/// <param name="TimeMs">Milliseconds since 1970.</param>
/// <param name="Count">How often it was delivered.</param>
/// <param name="Order">It orders the entries of one time in <see cref="DeliveryQueues"/>; 0 if the entry was in no queue when it was delivered.</param>
internal readonly record struct StreamDelivery(ulong Consumer, long TimeMs, long Count, long Order)
{
    public const int BytesMax = 3 * sizeof(long);

    /// <summary>XNACK has taken it from its consumer.</summary>
    public bool IsReleased => Consumer == StreamConsumer.Nobody;

    public static StreamDelivery Read(ulong consumer, ReadOnlySpan<byte> value) => new(
        consumer, BinaryPrimitives.ReadInt64BigEndian(value), BinaryPrimitives.ReadInt64BigEndian(value[sizeof(long)..]),
        value.Length == BytesMax ? BinaryPrimitives.ReadInt64BigEndian(value[(2 * sizeof(long))..]) : 0);

    /// <summary>The count after another delivery. From level 2 on the greatest one stays: XNACK's FATAL sets it.</summary>
    public static long OneMore(long count, int level) => count == long.MaxValue && level >= Since.Redis8StreamCounters ? count : unchecked(count + 1);

    public ReadOnlySpan<byte> Write(Span<byte> target)
    {
        BinaryPrimitives.WriteInt64BigEndian(target, TimeMs);
        BinaryPrimitives.WriteInt64BigEndian(target[sizeof(long)..], Count);
        BinaryPrimitives.WriteInt64BigEndian(target[(2 * sizeof(long))..], Order);
        return target[..(Order == 0 ? 2 * sizeof(long) : BytesMax)];
    }
}

/// <summary>Walks names of groups or consumers.</summary>
internal readonly ref struct StreamNameCursor
{
    private readonly ItemCursor _items;

    public StreamNameCursor(ItemCursor items) => _items = items;

    public ReadOnlySpan<byte> Name => _items.Name[sizeof(ulong)..];

    public ulong Number => BinaryPrimitives.ReadUInt64BigEndian(_items.Value);

    public bool MoveNext() => _items.MoveNext();

    public void Dispose() => _items.Dispose();
}
