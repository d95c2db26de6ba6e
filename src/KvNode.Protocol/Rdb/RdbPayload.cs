using System.Buffers.Binary;
using System.IO.Hashing;
using KvNode.Protocol.Resp;

namespace KvNode.Protocol.Rdb;

/// <summary>The bytes that DUMP returns and RESTORE takes: a value, the version of its format, and a checksum.</summary>
/// <remarks><code>
/// type 1 | value | version 2, little-endian | CRC-64 "Jones" 8 of all before it, little-endian
/// </code></remarks>
internal static class RdbPayload
{
    /// <summary>Every Redis since 2.6 and every codis-server reads this version.</summary>
    public const int Version = 6;

    public const int FooterBytes = sizeof(ushort) + sizeof(ulong);

    private const int Redis7Version = 10;
    private const int PackedSetVersion = 11;

    // Of Redis 7.4. An earlier one then refuses a hash with times of fields for its version, and Valkey does too.
    private const int TimedHashVersion = 12;

    // Of Valkey 9. A reader of Redis 8.8's version knows it too.
    private const int ValkeyVersion = 80;

    public static readonly Crc64ParameterSet Jones = Crc64ParameterSet.Create(
        polynomial: 0xAD93_D235_94C9_35A9, initialValue: 0, finalXorValue: 0, reflectValues: true);

    /// <summary>The type and the value, if the version is known and the checksum right. FUNCTION DUMP may return neither.</summary>
    public static bool TryOpen(ReadOnlySpan<byte> payload, out ReadOnlySpan<byte> value, RdbVersion newest = RdbVersion.Redis86)
    {
        value = payload.Length >= FooterBytes ? payload[..^FooterBytes] : default;
        return payload.Length >= FooterBytes
            && Knows(BinaryPrimitives.ReadUInt16LittleEndian(payload[value.Length..]), newest)
            && (newest < RdbVersion.Redis88 || value is not [RdbTypes.ValkeyTimedHash, ..]
                || BinaryPrimitives.ReadUInt16LittleEndian(payload[value.Length..]) == ValkeyVersion)
            && BinaryPrimitives.ReadUInt64LittleEndian(payload[^sizeof(ulong)..]) == Checksum(payload[..^sizeof(ulong)]);
    }

    /// <summary>Whether the program reads this version of the format, in a payload or in a file.</summary>
    public static bool Knows(int version, RdbVersion newest) => version <= (int)newest || (version == ValkeyVersion && newest >= RdbVersion.Redis88);

    /// <summary>Redis 7.0 refuses this payload, which <see cref="TryOpen"/> has accepted.</summary>
    public static bool IsNewerThanRedis7(ReadOnlySpan<byte> payload) => BinaryPrimitives.ReadUInt16LittleEndian(payload[^FooterBytes..]) > Redis7Version;

    /// <summary>Adds version and checksum to a type and its value.</summary>
    /// <param name="start">The position of the type in the writer.</param>
    public static void Close(RespWriter payload, int start = 0)
    {
        var checksum = new Crc64(Jones);
        checksum.Append(payload.Written[start..]);
        Close(payload, checksum, payload.Length == start ? default : payload.Written[start]);
    }

    /// <summary>The same for a payload that is written in pieces.</summary>
    /// <param name="checksum">It has got all of them.</param>
    /// <param name="type">The payload's first byte; by default that of a string.</param>
    public static void Close(RespWriter to, Crc64 checksum, byte type = 0)
    {
        Span<byte> footer = stackalloc byte[FooterBytes];
        BinaryPrimitives.WriteUInt16LittleEndian(footer, (ushort)VersionOf(type));
        checksum.Append(footer[..sizeof(ushort)]);
        BinaryPrimitives.WriteUInt64LittleEndian(footer[sizeof(ushort)..], checksum.GetCurrentHashAsUInt64());
        to.Raw(footer);
    }

    public static ulong Checksum(ReadOnlySpan<byte> bytes) => Crc64.HashToUInt64(Jones, bytes);

    private static int VersionOf(byte type) => type switch
    {
        RdbTypes.ValkeyTimedHash => ValkeyVersion,
        RdbTypes.PackedSet => PackedSetVersion,
        _ => RdbTypes.HasFieldTimes(type) ? TimedHashVersion : Version,
    };
}

/// <summary>The last version of the format that a reader takes. They differ only by further types.</summary>
internal enum RdbVersion
{
    Redis86 = 13,
    Redis88 = 14,

    /// <summary>Of Redis 8.10.</summary>
    Newest = 15,
}
