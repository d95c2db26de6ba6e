using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Keys of the table <c>e</c>: expire-at 6, table as a <see cref="ShortNumber"/>, user key. PERSISTED.</summary>
internal static class ExpiryKey
{
    /// <summary>With table 0.</summary>
    public const int PrefixBytes = TimeBytes + 1;

    private const int TimeBytes = 6;

    /// <summary>In the year 10889. Keys that expire later stand in the index as if they expired then.</summary>
    private const long LastMs = (1L << 48) - 1;

    public static long ExpireAt(ReadOnlySpan<byte> key) =>
        ((long)BinaryPrimitives.ReadUInt32BigEndian(key) << 16) | BinaryPrimitives.ReadUInt16BigEndian(key[4..]);

    public static bool HasTime(ReadOnlySpan<byte> key, long expireAtMs) => ExpireAt(key) == Math.Min(expireAtMs, LastMs);

    /// <summary>The place before all records from a time on. No record has this name, so a seek verifies the two beside it.</summary>
    public static byte[] StartOf(long timeMs) => Write(stackalloc byte[PrefixBytes], timeMs, 0, default)[..TimeBytes].ToArray();

    public static int Table(ReadOnlySpan<byte> key) => ShortNumber.Read(key[TimeBytes..]);

    /// <summary>The key has a time and a table whose keys can expire.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> key) =>
        key.Length >= PrefixBytes && key.Length >= TimeBytes + ShortNumber.BytesAt(key[TimeBytes..]) && (Tables.HasUserKeys(Table(key)) || Table(key) == Tables.Replicated);

    public static int BytesOf(int table, ReadOnlySpan<byte> key) => TimeBytes + ShortNumber.BytesOf(table) + key.Length;

    public static ReadOnlySpan<byte> UserKey(ReadOnlySpan<byte> key) => key[(TimeBytes + ShortNumber.BytesAt(key[TimeBytes..]))..];

    /// <param name="target">Room for the prefix and the key.</param>
    /// <returns>The written part.</returns>
    public static ReadOnlySpan<byte> Write(Span<byte> target, long expireAtMs, int table, ReadOnlySpan<byte> key)
    {
        expireAtMs = Math.Min(expireAtMs, LastMs);
        BinaryPrimitives.WriteUInt32BigEndian(target, (uint)(expireAtMs >> 16));
        BinaryPrimitives.WriteUInt16BigEndian(target[4..], (ushort)expireAtMs);
        var keyAt = TimeBytes + ShortNumber.Write(target[TimeBytes..], table).Length;
        key.CopyTo(target[keyAt..]);
        return target[..(keyAt + key.Length)];
    }
}
