using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>The number of a database as bytes: in snapshots, in log entries, and in front of a key.</summary>
/// <remarks>PERSISTED.
/// <code>
/// 0 .. 15       that database
/// 16 .. 31      the one aside of 0 .. 15
/// 32            the system database
/// FF, number 2  any other one, big-endian; from cluster level 4 on
/// </code></remarks>
public static class DatabaseCode
{
    /// <summary>The first byte for each database from 16 on.</summary>
    public const byte Further = ShortNumber.Escape;

    public const int BytesMax = ShortNumber.BytesMax;

    internal const int FirstAside = StoreLimits.DatabasesMax;
    internal const int System = 2 * StoreLimits.DatabasesMax;

    private const int SystemByte = 2 * StoreLimits.Databases;

    /// <returns>The length of the code.</returns>
    public static int Write(Span<byte> target, int database)
    {
        target[0] = FirstByteOf(database);
        if (target[0] != Further)
        {
            return 1;
        }

        BinaryPrimitives.WriteUInt16BigEndian(target[1..], (ushort)database);
        return BytesMax;
    }

    /// <summary>Writes the code, and a key behind it.</summary>
    /// <returns>The written part.</returns>
    public static Span<byte> Write(Span<byte> target, int database, scoped ReadOnlySpan<byte> key)
    {
        var length = Write(target, database);
        key.CopyTo(target[length..]);
        return target[..(length + key.Length)];
    }

    /// <summary>The code, and a key behind it.</summary>
    public static byte[] Of(int database, ReadOnlySpan<byte> key = default)
    {
        Span<byte> code = stackalloc byte[BytesMax];
        return [.. code[..Write(code, database)], .. key];
    }

    /// <returns>Negative: the bytes begin with no code.</returns>
    public static int Read(ReadOnlySpan<byte> name) => name switch
    {
        [< StoreLimits.Databases, ..] => name[0],
        [< SystemByte, ..] => FirstAside + name[0] - StoreLimits.Databases,
        [SystemByte, ..] => System,
        [Further, < System >> 8, _, ..] => ShortNumber.Read(name),
        _ => -1,
    };

    /// <summary>The bytes behind the code.</summary>
    public static ReadOnlySpan<byte> Skip(ReadOnlySpan<byte> name) => name[ShortNumber.BytesAt(name)..];

    internal static byte FirstByteOf(int database) => database switch
    {
        < StoreLimits.Databases => (byte)database,
        >= FirstAside and < FirstAside + StoreLimits.Databases => (byte)(database - FirstAside + StoreLimits.Databases),
        System => SystemByte,
        _ => Further,
    };
}
