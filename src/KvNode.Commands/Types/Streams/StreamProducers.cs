using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams;

/// <summary>The messages that a stream remembers of its producers, so that XADD with IDMP adds each only once. <see cref="Save"/> writes the counts.</summary>
/// <remarks>A message has expired when its entry's id is older than <see cref="DurationSeconds"/>. Later messages remove its items. Items name
/// producers and messages by hashes, so that a long name is stored once. The storage README shows them. PERSISTED.</remarks>
internal struct StreamProducers
{
    public const byte Kind = (byte)'i';
    public const long DurationSecondsMax = 86_400;
    public const long MessagesMaxMax = 10_000;
    public const long SettingDefault = 100;

    // The first byte of an item's name. A snapshot has each producer before its messages.
    public const byte StateMark = 0;
    public const byte ProducerMark = 1;
    private const byte LookupMark = 2;
    private const byte AgeMark = 3;

    /// <summary>The length of the name of a producer's own item. The items of its messages have longer names.</summary>
    public const int ProducerNameBytes = 1 + HashBytes;

    /// <summary>Before the name in a producer's item stand the number of its messages, and a bound of their entries' ids.</summary>
    public const int ProducerStateBytes = sizeof(long) + StreamId.Bytes;

    /// <summary>The longest name of a producer. Its item must not be longer than any other value.</summary>
    public const int NameBytesMax = StoreLimits.ValueBytesMax - ProducerStateBytes;

    private const int HashBytes = 16;
    private const int LookupNameBytes = 1 + (2 * HashBytes);
    private const int MessageNameBytes = LookupNameBytes + StreamId.Bytes;
    private const int StateBytes = (6 * sizeof(long)) + StreamId.Bytes;

    // A new message removes so many that have expired.
    private const int ExpiredAtOnce = 8;

    // No stored message has a lower entry id. Walks begin there, so that they pass no tombstones.
    private StreamId _oldest;

    public long DurationSeconds { get; private set; }

    /// <summary>The most messages that it remembers of one producer.</summary>
    public long MessagesMax { get; private set; }

    /// <summary>Stored producers, also those whose messages have all expired.</summary>
    public long Producers { get; private set; }

    /// <summary>Stored messages, also those that have expired.</summary>
    public long Messages { get; private set; }

    /// <summary>Messages that it has ever remembered.</summary>
    public long Added { get; set; }

    /// <summary>Messages that came again.</summary>
    public long Duplicates { get; set; }

    public readonly bool HasDefaultSettings => DurationSeconds == SettingDefault && MessagesMax == SettingDefault;

    /// <summary>The stream has never used any of this.</summary>
    public readonly bool IsUnused => HasDefaultSettings && Messages == 0 && Added == 0 && Duplicates == 0;

    public static StreamProducers Of(ref StreamValue stream) => Read(stream.Items.TryGet(Kind, [StateMark], out var state) ? state : default);

    /// <param name="state">The value of the item <see cref="StateMark"/>; empty if there is none.</param>
    public static StreamProducers Read(ReadOnlySpan<byte> state) => state.IsEmpty ? new() { DurationSeconds = SettingDefault, MessagesMax = SettingDefault } : new()
    {
        DurationSeconds = BinaryPrimitives.ReadInt64BigEndian(state),
        MessagesMax = BinaryPrimitives.ReadInt64BigEndian(state[8..]),
        Producers = BinaryPrimitives.ReadInt64BigEndian(state[16..]),
        Messages = BinaryPrimitives.ReadInt64BigEndian(state[24..]),
        Added = BinaryPrimitives.ReadInt64BigEndian(state[32..]),
        Duplicates = BinaryPrimitives.ReadInt64BigEndian(state[40..]),
        _oldest = StreamId.Read(state[48..]),
    };

    /// <summary>The message id of IDMPAUTO. It is Redis's, so a producer can repeat a message across a migration. The order of the fields does not count.</summary>
    /// <param name="first">The first field among the arguments.</param>
    public static byte[] IdOfFields(CommandArgs args, int first)
    {
        var hash = new XxHash128();
        Span<byte> length = stackalloc byte[sizeof(long)];
        var (low, high, mixed) = (0UL, 0UL, UInt128.Zero);
        for (var i = first; i + 1 < args.Count; i += 2)
        {
            BinaryPrimitives.WriteInt64LittleEndian(length, args[i].Length);
            hash.Reset();
            hash.Append(args[i]);
            hash.Append(length);
            hash.Append(args[i + 1]);
            var pair = hash.GetCurrentHashAsUInt128();
            (low, high, mixed) = unchecked((low + (ulong)pair, high + (ulong)(pair >> 64), mixed ^ pair));
        }

        var id = new byte[HashBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(
            id, new UInt128(high ^ ulong.RotateLeft(unchecked((ulong)mixed), 1), low ^ ulong.RotateLeft((ulong)(mixed >> 64), 1)));
        return id;
    }

    /// <summary>The entry's id in the name of a message's item.</summary>
    public static StreamId EntryOf(ReadOnlySpan<byte> name) => StreamId.Read(name[ProducerNameBytes..]);

    /// <summary>Walks the items of the producers, each with those of its messages behind it, the oldest first.</summary>
    public static ItemCursor Scan(ref StreamValue stream) =>
        stream.Items.Scan(Kind, new KeyRange { Start = [ProducerMark], End = [LookupMark], HasEnd = true });

    /// <summary>Looks for a message, which may have expired.</summary>
    public static bool TryFind(ref StreamValue stream, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, out StreamId entry) =>
        TryFind(ref stream.Items, new MessageKey(XxHash128.HashToUInt128(producer), XxHash128.HashToUInt128(message), default), out entry);

    public readonly bool HasExpired(StreamId entry, long nowMs) => nowMs >= DurationSeconds * 1000 && entry.Ms <= (ulong)(nowMs - (DurationSeconds * 1000));

    /// <summary>Remembers a message, instead of an earlier one of this id. The producer's oldest one goes if there are too many.</summary>
    public void Add(ref StreamValue stream, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, StreamId entry)
    {
        ref var items = ref stream.Items;
        var key = new MessageKey(XxHash128.HashToUInt128(producer), XxHash128.HashToUInt128(message), entry);
        if (TryFind(ref items, key, out var earlier))
        {
            Remove(ref items, key with { Entry = earlier }, isOldest: false);
        }

        var (count, bound) = ReadProducer(ref items, key, out _);
        if (count >= MessagesMax)
        {
            Remove(ref items, OldestOf(ref items, key with { Entry = bound }), isOldest: true);
            (count, bound) = ReadProducer(ref items, key, out _);
        }

        Span<byte> name = stackalloc byte[MessageNameBytes];
        Span<byte> id = stackalloc byte[StreamId.Bytes];
        entry.Write(id);
        items.Put(Kind, key.InProducer(name), message, isNew: true);
        items.Put(Kind, key.InLookup(name), id, isNew: true);
        items.Put(Kind, key.ByAge(name), default, isNew: true);
        WriteProducer(ref items, key, count + 1, count == 0 || entry < bound ? entry : bound, producer);
        _oldest = Messages == 0 || entry < _oldest ? entry : _oldest;
        Producers += count == 0 ? 1 : 0;
        Messages++;
        Added++;
        items.Changes?.AddMessage(items.Key, producer, message, entry);
    }

    /// <summary>Names the items that <see cref="RemoveExpired"/> and <see cref="Add"/> read.</summary>
    public static void Warm(ref StreamValue stream, ReadOnlySpan<byte> producer, ReadOnlySpan<byte> message, long nowMs)
    {
        ref var items = ref stream.Items;
        var key = new MessageKey(XxHash128.HashToUInt128(producer), XxHash128.HashToUInt128(message), default);
        Warm(items, key);
        var producers = Of(ref stream);
        if (ReadProducer(ref items, key, out _) is var (count, bound) && count >= producers.MessagesMax)
        {
            Warm(items, OldestOf(ref items, key with { Entry = bound }));
        }

        if (producers.Messages > 0 && producers.HasExpired(producers._oldest, nowMs))
        {
            using var messages = producers.ScanByAge(ref stream);
            for (var left = ExpiredAtOnce; left >= 0 && messages.MoveNext(); left--)
            {
                Warm(items, MessageKey.OfAge(messages.Name));
            }
        }
    }

    /// <summary>Removes the items of a few messages that have expired.</summary>
    public void RemoveExpired(ref StreamValue stream, long nowMs)
    {
        if (Messages == 0 || !HasExpired(_oldest, nowMs))
        {
            return;
        }

        using var messages = ScanByAge(ref stream);
        for (var removed = 0; messages.MoveNext(); removed++)
        {
            var key = MessageKey.OfAge(messages.Name);
            _oldest = key.Entry;
            if (removed == ExpiredAtOnce || !HasExpired(key.Entry, nowMs))
            {
                return;
            }

            Remove(ref stream.Items, key, isOldest: true);
        }
    }

    /// <summary>Counts the messages that have not expired, and their producers.</summary>
    public readonly (long Producers, long Messages) CountLive(ref StreamValue stream, long nowMs)
    {
        var (producers, live) = (Producers, Messages);
        if (Messages == 0 || !HasExpired(_oldest, nowMs))
        {
            return (producers, live);
        }

        var left = new Dictionary<UInt128, long>();
        using var messages = ScanByAge(ref stream);
        for (; messages.MoveNext() && MessageKey.OfAge(messages.Name) is var key && HasExpired(key.Entry, nowMs); live--)
        {
            var count = left[key.Producer] = (left.TryGetValue(key.Producer, out var known) ? known : ReadProducer(ref stream.Items, key, out _).Count) - 1;
            producers -= count == 0 ? 1 : 0;
        }

        return (producers, live);
    }

    /// <summary>Other settings make the stream forget all messages.</summary>
    /// <returns>False when the settings are these already.</returns>
    public bool TryConfigure(ref StreamValue stream, long durationSeconds, long messagesMax)
    {
        if (durationSeconds == DurationSeconds && messagesMax == MessagesMax)
        {
            return false;
        }

        using var items = stream.Items.Scan(Kind, new KeyRange { Start = [ProducerMark] });
        while (items.MoveNext())
        {
            stream.Items.DeleteKnown(Kind, items.Name);
        }

        (DurationSeconds, MessagesMax, Producers, Messages) = (durationSeconds, messagesMax, 0, 0);
        stream.Items.Changes?.Configure(stream.Items.Key, durationSeconds, messagesMax);
        return true;
    }

    public readonly void Save(ref StreamValue stream)
    {
        Span<byte> state = stackalloc byte[StateBytes];
        ReadOnlySpan<long> numbers = [DurationSeconds, MessagesMax, Producers, Messages, Added, Duplicates];
        for (var i = 0; i < numbers.Length; i++)
        {
            BinaryPrimitives.WriteInt64BigEndian(state[(i * sizeof(long))..], numbers[i]);
        }

        _oldest.Write(state[^StreamId.Bytes..]);
        _ = stream.Items.Put(Kind, [StateMark], state);
    }

    private static void Warm(scoped in Collection items, in MessageKey key)
    {
        Span<byte> name = stackalloc byte[MessageNameBytes];
        _ = items.Warm(Kind, key.InProducer(name)[..ProducerNameBytes]);
        _ = items.Warm(Kind, key.InLookup(name));
        if (items.View.ReadsReplacedKeys)
        {
            _ = items.Warm(Kind, key.InProducer(name));
            _ = items.Warm(Kind, key.ByAge(name));
        }
    }

    private static bool TryFind(ref Collection items, in MessageKey key, out StreamId entry)
    {
        var isFound = items.TryGet(Kind, key.InLookup(stackalloc byte[LookupNameBytes]), out var value);
        entry = isFound ? StreamId.Read(value) : default;
        return isFound;
    }

    private static (long Count, StreamId Bound) ReadProducer(scoped ref Collection items, scoped in MessageKey key, out ReadOnlySpan<byte> name)
    {
        var isFound = items.TryGet(Kind, key.InProducer(stackalloc byte[MessageNameBytes])[..ProducerNameBytes], out var value);
        name = isFound ? value[ProducerStateBytes..] : default;
        return isFound ? (BinaryPrimitives.ReadInt64BigEndian(value), StreamId.Read(value[sizeof(long)..])) : default;
    }

    private static void WriteProducer(ref Collection items, in MessageKey key, long count, StreamId bound, scoped ReadOnlySpan<byte> name)
    {
        var value = name.Length <= 128 ? stackalloc byte[ProducerStateBytes + name.Length] : new byte[ProducerStateBytes + name.Length];
        BinaryPrimitives.WriteInt64BigEndian(value, count);
        bound.Write(value[sizeof(long)..]);
        name.CopyTo(value[ProducerStateBytes..]);
        _ = items.Put(Kind, key.InProducer(stackalloc byte[MessageNameBytes])[..ProducerNameBytes], value);
    }

    /// <param name="from">Names a producer that has messages, and the bound of their entries' ids.</param>
    private static MessageKey OldestOf(ref Collection items, in MessageKey from)
    {
        using var messages = items.Scan(Kind, new KeyRange { Start = from.InProducer(stackalloc byte[MessageNameBytes])[..^HashBytes] });
        _ = messages.MoveNext();
        return new MessageKey(from.Producer, BinaryPrimitives.ReadUInt128BigEndian(messages.Name[^HashBytes..]), EntryOf(messages.Name));
    }

    private readonly ItemCursor ScanByAge(ref StreamValue stream) =>
        stream.Items.Scan(Kind, new KeyRange { Start = new MessageKey(0, 0, _oldest).ByAge(stackalloc byte[MessageNameBytes]) });

    /// <param name="isOldest">The producer has no older message.</param>
    private void Remove(ref Collection items, in MessageKey key, bool isOldest)
    {
        Span<byte> name = stackalloc byte[MessageNameBytes];
        items.DeleteKnown(Kind, key.InProducer(name));
        items.DeleteKnown(Kind, key.InLookup(name));
        items.DeleteKnown(Kind, key.ByAge(name));
        Messages--;
        var (count, bound) = ReadProducer(ref items, key, out var producer);
        if (count > 1)
        {
            WriteProducer(ref items, key, count - 1, isOldest ? key.Entry : bound, producer);
            return;
        }

        items.DeleteKnown(Kind, key.InProducer(name)[..ProducerNameBytes]);
        Producers--;
    }

    /// <summary>A message, by the hashes of its producer's name and of its own id. It gives the names of its three items.</summary>
    private readonly record struct MessageKey(UInt128 Producer, UInt128 Message, StreamId Entry)
    {
        public static MessageKey OfAge(ReadOnlySpan<byte> name) => new(
            BinaryPrimitives.ReadUInt128BigEndian(name[(1 + StreamId.Bytes)..]), BinaryPrimitives.ReadUInt128BigEndian(name[^HashBytes..]), StreamId.Read(name[1..]));

        public ReadOnlySpan<byte> InProducer(Span<byte> name)
        {
            name[0] = ProducerMark;
            BinaryPrimitives.WriteUInt128BigEndian(name[1..], Producer);
            Entry.Write(name[ProducerNameBytes..]);
            BinaryPrimitives.WriteUInt128BigEndian(name[^HashBytes..], Message);
            return name;
        }

        public ReadOnlySpan<byte> InLookup(Span<byte> name)
        {
            name[0] = LookupMark;
            BinaryPrimitives.WriteUInt128BigEndian(name[1..], Producer);
            BinaryPrimitives.WriteUInt128BigEndian(name[ProducerNameBytes..], Message);
            return name[..LookupNameBytes];
        }

        public ReadOnlySpan<byte> ByAge(Span<byte> name)
        {
            name[0] = AgeMark;
            Entry.Write(name[1..]);
            BinaryPrimitives.WriteUInt128BigEndian(name[(1 + StreamId.Bytes)..], Producer);
            BinaryPrimitives.WriteUInt128BigEndian(name[^HashBytes..], Message);
            return name;
        }
    }
}
