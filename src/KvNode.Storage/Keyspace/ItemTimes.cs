using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The metadata of a collection whose members may expire, and the kinds of its items. PERSISTED, big-endian.</summary>
/// <remarks>
/// <code>
/// metadata  the key's own expire-at 8 | first time 8 | last time 8 | members 8 | members with a time 8
/// m         member         -> value
/// n         time 8         -> number of members with this time 8
/// t         time 8, member -> nothing
/// x         member         -> time 8
/// </code>
/// A member is absent from its time on, by the state's clock. Its items stay until a write command deletes them. The expire-at in the head is the
/// moment at which the key is absent, by its own time or with its last member. So the rest of the store needs no rule for such keys.
/// </remarks>
/// <param name="FirstMs">The earliest time of a member, due or not; 0: none has a time.</param>
/// <param name="Members">Due ones included.</param>
public readonly record struct ItemTimes(long FirstMs, long LastMs, long Members, long Timed)
{
    /// <summary>Of the one layout with such metadata.</summary>
    public const ValueKind Tag = (ValueKind)6;

    public const int MetadataBytes = 40;
    public const string Kinds = "mntx";
    public const byte CountByTime = (byte)'n';
    public const byte ByTime = (byte)'t';
    public const byte ByMember = (byte)'x';

    /// <summary>The latest time of a member, in the year 4199. Redis has the same limit.</summary>
    public const long TimeMsMax = (1L << 46) - 1;

    /// <summary>When the last member goes; 0: one of them has no time.</summary>
    public long EndMs => Members == Timed ? LastMs : 0;

    public static ItemTimes Read(ReadOnlySpan<byte> metadata) =>
        new(ReadNumber(metadata[8..]), ReadNumber(metadata[16..]), ReadNumber(metadata[24..]), ReadNumber(metadata[32..]));

    public static long ReadNumber(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadInt64BigEndian(bytes);

    /// <returns>The 8 bytes that were written.</returns>
    public static ReadOnlySpan<byte> WriteNumber(Span<byte> target, long number)
    {
        BinaryPrimitives.WriteInt64BigEndian(target, number);
        return target[..sizeof(long)];
    }

    /// <summary>The store writes the key's own time.</summary>
    public void Write(Span<byte> metadata)
    {
        _ = WriteNumber(metadata[8..], FirstMs);
        _ = WriteNumber(metadata[16..], LastMs);
        _ = WriteNumber(metadata[24..], Members);
        _ = WriteNumber(metadata[32..], Timed);
    }

    /// <summary>Some members are absent by this time, and still stored.</summary>
    public bool HasDue(long clockMs) => FirstMs != 0 && FirstMs <= clockMs;

    /// <summary>The time under which <c>TimedIndex</c> lists the key; 0: no member goes before the key does.</summary>
    internal long IndexedMs(long ownExpireAtMs) => (ownExpireAtMs != 0 && ownExpireAtMs <= FirstMs) || EndMs == FirstMs ? 0 : FirstMs;
}
