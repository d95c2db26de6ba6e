using System.Buffers;
using System.Buffers.Binary;

namespace KvNode.Storage.Snapshots;

/// <summary>The keys of one range of the scrub, each with the hash of its value. Members exchange only a digest of this list. If their digests differ,
/// they fetch the list, which tells the operator in which keys.</summary>
/// <remarks>ON THE WIRE, for each key: the hash (8 bytes), the database (4), the length of the name (1), and the name, cut after 64 bytes. The numbers are
/// little-endian. One thread at a time.</remarks>
public sealed class KeyHashes
{
    private const int NameBytesMax = 64;
    private const int HeadBytes = sizeof(ulong) + sizeof(int) + 1;

    private readonly ArrayBufferWriter<byte> _bytes = new();

    public ReadOnlySpan<byte> Bytes => _bytes.WrittenSpan;

    /// <summary>Names the keys in which two lists differ, one in each line.</summary>
    public static List<string> Compare(ReadOnlySpan<byte> own, ReadOnlySpan<byte> others)
    {
        var (here, there) = (Parse(own), Parse(others));
        var changed = here.Except(there).Select(static key => key.Name).ToList();
        var missing = there.Except(here).Select(static key => key.Name).ToList();
        var inBoth = changed.Intersect(missing, StringComparer.Ordinal).ToHashSet(StringComparer.Ordinal);
        return
        [
            .. missing.Where(name => !inBoth.Contains(name)).Select(static name => $"{name} is missing from the range here"),
            .. changed.Where(name => !inBoth.Contains(name)).Select(static name => $"{name} is in the range only here"),
            .. changed.Where(inBoth.Contains).Select(static name => $"{name} has another value or revision"),
        ];
    }

    internal void Clear() => _bytes.ResetWrittenCount();

    internal void Add(int database, ReadOnlySpan<byte> key, ulong hash)
    {
        var name = key[..Math.Min(key.Length, NameBytesMax)];
        var entry = _bytes.GetSpan(HeadBytes + name.Length);
        BinaryPrimitives.WriteUInt64LittleEndian(entry, hash);
        BinaryPrimitives.WriteInt32LittleEndian(entry[sizeof(ulong)..], database);
        entry[HeadBytes - 1] = (byte)name.Length;
        name.CopyTo(entry[HeadBytes..]);
        _bytes.Advance(HeadBytes + name.Length);
    }

    private static List<(string Name, ulong Hash)> Parse(ReadOnlySpan<byte> list)
    {
        var keys = new List<(string, ulong)>();
        while (list.Length >= HeadBytes && list.Length >= HeadBytes + list[HeadBytes - 1])
        {
            var database = BinaryPrimitives.ReadInt32LittleEndian(list[sizeof(ulong)..]);
            var name = list.Slice(HeadBytes, list[HeadBytes - 1]);
            var shown = KeyText.ShowWhole(name) + (name.Length == NameBytesMax ? "..." : "");
            keys.Add((database == KeyspaceView.SystemDatabase ? $"record {shown}" : $"key {shown} of database {database}", BinaryPrimitives.ReadUInt64LittleEndian(list)));
            list = list[(HeadBytes + name.Length)..];
        }

        return keys;
    }
}
