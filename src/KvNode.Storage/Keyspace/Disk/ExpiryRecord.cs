using System.Runtime.CompilerServices;

namespace KvNode.Storage;

/// <summary>Verifies a record of the index of expiry. From cluster level 5 on its value is a checksum. An earlier record is empty, and only the head of
/// its key can confirm it, which takes a lookup.</summary>
/// <remarks>The index decides what DBSIZE answers, and whether a read must first move the clock past a key's time. So a wrong record would show an
/// expired key. Each method may throw <see cref="ColdPageException"/> if the reader must not wait.</remarks>
internal static class ExpiryRecord
{
    /// <summary>For a record of any table that does not match its checksum.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static bool IsSoundWithoutChecksum(DiskReader reader, int table, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record) =>
        table == Tables.Expiry && record.IsEmpty && FitsItsKey(reader, name);

    /// <summary>Neither its checksum nor its key contradicts the record.</summary>
    public static bool IsTrue(DiskReader reader, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record) =>
        (record.IsEmpty || RecordChecksum.Matches(name, record)) && FitsItsKey(reader, name);

    private static bool FitsItsKey(DiskReader reader, ReadOnlySpan<byte> name)
    {
        if (!ExpiryKey.IsWellFormed(name))
        {
            return false;
        }

        var table = ExpiryKey.Table(name);
        var key = ExpiryKey.UserKey(name);
        if (!reader.TryPeek(table, key, out var record))
        {
            return false;
        }

        if (HasTimeOf(name, record))
        {
            return true;
        }

        // The damage may be the key's. The index is then all that a flush knows of its time.
        var keyName = new FurtherKeys().NameOf(table, key);
        reader.Need(record);
        return !RecordChecksum.Matches(keyName, record) && (WrongBit.Mend(keyName, record) is not { } mended || HasTimeOf(name, mended));
    }

    private static bool HasTimeOf(ReadOnlySpan<byte> name, ReadOnlySpan<byte> record) =>
        record.Length >= ValueHead.ExpiringBytesMin && ValueHead.ExpireAt(record) is not 0 and var expireAtMs && ExpiryKey.HasTime(name, expireAtMs);
}
