using System.Buffers.Binary;
using KvNode.Commands.PubSub;
using KvNode.Commands.Settings;
using KvNode.Storage;

namespace KvNode.Commands.Scripting.Subscribers;

/// <summary>One member's series of reports about its subscribers. A node begins a new one at each start, and when the leader has dropped its last.</summary>
/// <param name="Reports">The number of the last applied report.</param>
/// <param name="Unlisted">The most subscribers that a channel without a record may have. It is 0 unless the member has too many channels.</param>
/// <param name="IsDropped">It counts no more, and its records are being removed.</param>
internal sealed record Registration(long Id, ulong Member, long Reports = 0, int Unlisted = 0, bool IsDropped = false);

/// <summary>The numbers of subscribers as the log has them.</summary>
/// <remarks>PERSISTED from cluster level 4 on, in <see cref="KeyspaceView.SystemDatabase"/>, big-endian:
/// <code>
/// 'P'                       -> for each registration: i64 id, u64 member, i64 reports, i32 unlisted, u8 dropped
/// 'P' i64 id, u8 kind, name -> i32 subscribers
/// </code></remarks>
internal static class SubscriberRecords
{
    private const int RegistrationBytes = 29;
    private const int TopicOffset = 1 + sizeof(long);

    private static ReadOnlySpan<byte> Letter => "P"u8;

    public static Registration[] Registrations(KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        _ = view.TryGetRecord(Letter, out var record);
        var all = new Registration[record.Length / RegistrationBytes];
        for (var i = 0; i < all.Length; i++)
        {
            var one = record[(i * RegistrationBytes)..];
            all[i] = new Registration(
                BinaryPrimitives.ReadInt64BigEndian(one),
                BinaryPrimitives.ReadUInt64BigEndian(one[8..]),
                BinaryPrimitives.ReadInt64BigEndian(one[16..]),
                BinaryPrimitives.ReadInt32BigEndian(one[24..]),
                IsDropped: one[28] == 1);
        }

        return all;
    }

    public static void Save(WriteView view, Registration[] all)
    {
        var record = new byte[all.Length * RegistrationBytes];
        for (var i = 0; i < all.Length; i++)
        {
            var one = record.AsSpan(i * RegistrationBytes);
            BinaryPrimitives.WriteInt64BigEndian(one, all[i].Id);
            BinaryPrimitives.WriteUInt64BigEndian(one[8..], all[i].Member);
            BinaryPrimitives.WriteInt64BigEndian(one[16..], all[i].Reports);
            BinaryPrimitives.WriteInt32BigEndian(one[24..], all[i].Unlisted);
            one[28] = all[i].IsDropped ? (byte)1 : (byte)0;
        }

        SetOrRemove(view, Letter, record);
    }

    /// <returns>0: the topic has no record.</returns>
    public static int Get(KeyspaceView view, long registration, TopicKind kind, ReadOnlySpan<byte> name)
    {
        using var system = new SystemDatabase(view);
        return view.TryGetRecord(KeyOf(registration, kind, name), out var record) ? BinaryPrimitives.ReadInt32BigEndian(record) : 0;
    }

    public static void Set(WriteView view, long registration, TopicKind kind, ReadOnlySpan<byte> name, int subscribers)
    {
        Span<byte> record = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(record, subscribers);
        SetOrRemove(view, KeyOf(registration, kind, name), subscribers > 0 ? record : []);
    }

    /// <summary>The subscribers of a channel at all members, without those of patterns.</summary>
    public static long SubscribersOf(KeyspaceView view, Registration[] all, TopicKind kind, ReadOnlySpan<byte> channel)
    {
        var sum = 0L;
        foreach (var registration in all)
        {
            if (!registration.IsDropped)
            {
                var listed = TopicOffset + channel.Length < StoreLimits.KeyBytesMax ? Get(view, registration.Id, kind, channel) : 0;
                sum += listed > 0 ? listed : registration.Unlisted;
            }
        }

        return sum;
    }

    /// <summary>The names of one kind in byte order, with their subscribers at all members.</summary>
    public static SortedDictionary<byte[], long> Topics(KeyspaceView view, TopicKind kind)
    {
        const int InsertSteps = 20;
        var topics = new SortedDictionary<byte[], long>(KeyComparer.Instance);
        using var system = new SystemDatabase(view);
        foreach (var registration in Array.FindAll(Registrations(view), static registration => !registration.IsDropped))
        {
            using var records = view.Scan(RangeOf(registration.Id, kind, kind));
            while (records.MoveNext())
            {
                view.Meter.Compute(InsertSteps);
                view.Meter.Hold(WorkMeter.RecordBytes + records.Key.Length);
                var name = records.Key[(TopicOffset + 1)..].ToArray();
                topics[name] = topics.GetValueOrDefault(name) + BinaryPrimitives.ReadInt32BigEndian(records.Value.Join());
            }
        }

        return topics;
    }

    /// <returns>True: the registration has no more records.</returns>
    public static bool RemoveSome(WriteView view, long registration)
    {
        using var system = new SystemDatabase(view);
        using var records = view.Scan(RangeOf(registration, TopicKind.Channel, TopicKind.ShardChannel));
        var removed = 0;
        for (; removed < CommandLimits.DroppedTopicsMax && records.MoveNext(); removed++)
        {
            _ = view.Remove(records.Key);
        }

        return removed < CommandLimits.DroppedTopicsMax;
    }

    private static void SetOrRemove(WriteView view, ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        using var system = new SystemDatabase(view);
        if (record.Length > 0)
        {
            view.SetString(key, record);
        }
        else
        {
            _ = view.Remove(key);
        }
    }

    private static KeyRange RangeOf(long registration, TopicKind first, TopicKind last) =>
        new() { Start = KeyOf(registration, first, []), End = KeyOf(registration, last + 1, []), HasEnd = true };

    private static byte[] KeyOf(long registration, TopicKind kind, ReadOnlySpan<byte> name)
    {
        var key = new byte[TopicOffset + 1 + name.Length];
        Letter.CopyTo(key);
        BinaryPrimitives.WriteInt64BigEndian(key.AsSpan(Letter.Length), registration);
        key[TopicOffset] = (byte)kind;
        name.CopyTo(key.AsSpan(TopicOffset + 1));
        return key;
    }
}
