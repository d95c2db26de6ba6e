using System.Buffers.Binary;
using System.Runtime.Intrinsics;
using KvNode.Protocol.Resp;

namespace KvNode.Commands.Table.Shards;

/// <summary>Redis Cluster's slots. The <see cref="SlotTable"/> says which of them a shard serves.</summary>
internal static class ClusterSlots
{
    /// <summary>Of the slots to which keys are hashed.</summary>
    public const int Count = 16_384;

    /// <summary>The slot of the keys that a <see cref="SpreadRule"/> does not spread. It never moves, and clients of Redis Cluster do not see it. PERSISTED.</summary>
    public const int Anchor = Count;

    public const int CountWithAnchor = Count + 1;

    private const int StepBytes = 8;

    // At 256 * n + b: the CRC of the byte b with n zeros behind it. So the lookups for eight bytes do not wait for each other.
    private static readonly ushort[] Table = MakeTable();

    /// <summary>CRC-16/XMODEM, modulo 16384, of the key's hash tag: what stands between the first <c>{</c> and the next
    /// <c>}</c> when that is not empty, else the whole key.</summary>
    public static int Of(ReadOnlySpan<byte> key) => Crc(MayHaveTag(key) ? TagOf(key) : key) & (Count - 1);

    /// <summary>The slot of a command's first key; 0 for one that names none.</summary>
    public static int Of(CommandSpec spec, CommandArgs args)
    {
        var keys = new KeyPositions(spec, args);
        return keys.MoveNext() ? Of(args[keys.Current]) : 0;
    }

    /// <summary>The slot of all keys with this prefix; null: it has no whole hash tag.</summary>
    public static int? OfPrefix(ReadOnlySpan<byte> prefix) => TagOf(prefix).Length < prefix.Length ? Of(prefix) : null;

    /// <summary>Looks at a key of ordinary length without a call. False: it has no <c>{</c>.</summary>
    private static bool MayHaveTag(ReadOnlySpan<byte> key)
    {
        var open = Vector128.Create((byte)'{');
        return key.Length switch
        {
            >= 16 and <= 32 => Vector128.EqualsAny(Vector128.Create(key), open) || Vector128.EqualsAny(Vector128.Create(key[^16..]), open),
            >= 8 and < 16 => Vector128.EqualsAny(
                Vector128.Create(BinaryPrimitives.ReadUInt64LittleEndian(key), BinaryPrimitives.ReadUInt64LittleEndian(key[^8..])).AsByte(), open),
            _ => true,
        };
    }

    private static ReadOnlySpan<byte> TagOf(ReadOnlySpan<byte> key) =>
        key.IndexOf((byte)'{') is >= 0 and var open && key[(open + 1)..].IndexOf((byte)'}') is > 0 and var length ? key.Slice(open + 1, length) : key;

    private static int Crc(ReadOnlySpan<byte> key)
    {
        var table = new ReadOnlySpan<ushort>(Table, 0, 256 * StepBytes);
        var crc = 0;
        for (; key.Length >= StepBytes; key = key[StepBytes..])
        {
            var bytes = BinaryPrimitives.ReadUInt64BigEndian(key) ^ ((ulong)crc << 48);
            crc = table[(byte)bytes] ^ table[256 + (byte)(bytes >> 8)] ^ table[512 + (byte)(bytes >> 16)] ^ table[768 + (byte)(bytes >> 24)]
                ^ table[1024 + (byte)(bytes >> 32)] ^ table[1280 + (byte)(bytes >> 40)] ^ table[1536 + (byte)(bytes >> 48)] ^ table[1792 + (byte)(bytes >> 56)];
        }

        if (key.Length >= 4)
        {
            var bytes = BinaryPrimitives.ReadUInt32BigEndian(key) ^ ((uint)crc << 16);
            crc = table[(byte)bytes] ^ table[256 + (byte)(bytes >> 8)] ^ table[512 + (byte)(bytes >> 16)] ^ table[768 + (byte)(bytes >> 24)];
            key = key[4..];
        }

        foreach (var octet in key)
        {
            crc = (ushort)(crc << 8) ^ table[(byte)((crc >> 8) ^ octet)];
        }

        return crc;
    }

    // Polynomial x^16 + x^12 + x^5 + 1, most significant bit first.
    private static ushort[] MakeTable()
    {
        var table = new ushort[256 * StepBytes];
        for (var at = 0; at < table.Length; at++)
        {
            var crc = at < 256 ? at << 8 : table[at - 256];
            for (var bit = 0; bit < 8; bit++)
            {
                crc = (crc & 0x8000) != 0 ? (crc << 1) ^ 0x1021 : crc << 1;
            }

            table[at] = (ushort)crc;
        }

        return table;
    }
}
