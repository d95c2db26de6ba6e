using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace KvNode.Storage;

/// <summary>Finds a record to which two tables lead.</summary>
/// <remarks>A checksum covers the key, and not the table. So a wrong bit in the number of a value's pages, of a leaf or of a bucket can lead to the value
/// that the same key has in another database, and that value passes. Two databases that were filled alike have such pages at the same distance
/// from each other, again and again. The other database still leads to the record too, so a lookup there shows the damage.</remarks>
internal static class SharedRecords
{
    /// <param name="tablesEnd">The search covers the tables before this one.</param>
    /// <exception cref="ColdPageException">The reader must not wait.</exception>
    public static bool HasOtherOwner(DiskReader reader, int table, scoped ReadOnlySpan<byte> name, ReadOnlySpan<byte> record, int tablesEnd)
    {
        for (var other = 0; other < tablesEnd; other++)
        {
            if (other != table && reader.HasTree(other) && reader.TryPeek(other, name, out var twin)
                && Unsafe.AreSame(ref MemoryMarshal.GetReference(twin), ref MemoryMarshal.GetReference(record)))
            {
                return true;
            }
        }

        return false;
    }
}
