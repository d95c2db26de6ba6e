using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Names the keys of further tables, which are items of the id 0. A tree for each table would cost memory in every transaction.</summary>
/// <remarks>PERSISTED, from cluster level 4 on: <c>id 0 (8), 'k', table 2, user key</c>. The record's checksum covers that whole name.</remarks>
internal sealed class FurtherKeys
{
    public const int PrefixBytes = Layout.ItemPrefixBytes + sizeof(ushort);

    private byte[] _name = [];

    private static ReadOnlySpan<byte> Start => "\0\0\0\0\0\0\0\0k"u8;

    public static byte[] PrefixOf(int table) => [.. Start, (byte)(table >> 8), (byte)table];

    public static bool IsOne(ReadOnlySpan<byte> item) => item.Length >= PrefixBytes && item.StartsWith(Start);

    public static int TableOf(ReadOnlySpan<byte> item) => BinaryPrimitives.ReadUInt16BigEndian(item[Start.Length..]);

    /// <summary>The table whose tree has the records of this one.</summary>
    public static int TreeOf(int table) => Tables.IsFurther(table) ? Tables.Items : table;

    /// <summary>The name of a key of any table in its tree. Valid until the next call for a further table.</summary>
    public ReadOnlySpan<byte> NameOf(int table, ReadOnlySpan<byte> key) => Tables.IsFurther(table) ? Join(table, key) : key;

    private ReadOnlySpan<byte> Join(int table, ReadOnlySpan<byte> key)
    {
        var length = PrefixBytes + key.Length;
        if (_name.Length < length)
        {
            _name = new byte[2 * length];
            Start.CopyTo(_name);
        }

        BinaryPrimitives.WriteUInt16BigEndian(_name.AsSpan(Start.Length), (ushort)table);
        key.CopyTo(_name.AsSpan(PrefixBytes));
        return _name.AsSpan(0, length);
    }
}
