using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Tells what is wrong with a record that does not match its checksum.</summary>
/// <param name="TrueName">Set if one bit of the name is wrong.</param>
/// <param name="LinkEnd">If that bit is in a link: the bytes of the name up to the link's end. Otherwise 0.</param>
internal sealed record RecordFlaw(DamageKind Kind, byte[]? TrueName = null, int LinkEnd = 0)
{
    /// <exception cref="ColdPageException">The reader must not wait.</exception>
    public static RecordFlaw Of(DiskReader reader, int tree, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        if (WrongBit.Find(name, record) is not { } bit)
        {
            return new(MayBeOfStructure(name, record) ? DamageKind.Structure : DamageKind.SeveralBits);
        }

        if (bit >= 8L * name.Length)
        {
            return new(DamageKind.Value);
        }

        var trueName = WrongBit.Flip(name, bit);
        var at = (int)(bit / 8);
        var linkEnd = Layout.LinkBytes + (Layout.LinksOf(at) * Layout.ChunkBytes);
        if (linkEnd > name.Length)
        {
            // A record that has the true name is newer than this one, which is then only in the way.
            return reader.TryPeek(tree, trueName, out _) ? new(DamageKind.Value) : new(DamageKind.Mendable, trueName);
        }

        // If the true link exists, a wrong bucket id has led to the keys behind it.
        return HasKeyWith(reader, tree, trueName.AsSpan(0, linkEnd)) ? new(DamageKind.Structure) : new(DamageKind.Mendable, trueName, linkEnd);
    }

    private static bool HasKeyWith(DiskReader reader, int tree, ReadOnlySpan<byte> prefix)
    {
        using var trust = reader.TrustGaps();
        using var keys = reader.OpenCursor(tree);
        return keys.SeekAtOrAfter(prefix) && keys.Key.StartsWith(prefix);
    }

    /// <summary>One wrong bit outside of a record can look like many within it.</summary>
    /// <remarks>A link may lead to the bucket of other keys. And LMDB pads each node to an even length, so the check of a page misses a name or a value
    /// that has become one byte longer or shorter. The checksum, or its first three bytes, then stands one byte beside its place.</remarks>
    private static bool MayBeOfStructure(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        const int CutBytes = RecordChecksum.Bytes - 1;
        if (name.Length > Layout.ShortKeyBytesMax || record.Length < RecordChecksum.Bytes)
        {
            return true;
        }

        Span<byte> checksum = stackalloc byte[RecordChecksum.Bytes];
        BinaryPrimitives.WriteUInt32BigEndian(checksum, Crc32C.Of(name, record[..^CutBytes]));
        byte[] joined = [.. name, .. record[..^1]];
        return record.EndsWith(checksum[..CutBytes]) || RecordChecksum.Matches(default, joined);
    }
}
