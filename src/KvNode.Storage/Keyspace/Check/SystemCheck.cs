using System.Buffers.Binary;

namespace KvNode.Storage;

/// <summary>Checks the names of the records in <c>sys</c>.</summary>
/// <remarks>Many of these records may be absent, so a lookup cannot tell that a wrong bit has renamed one. The engine's state or an empty key would be
/// gone in silence, and a record <c>removed</c> with another id would make the flush delete the items of a live collection. So each record must have a
/// name that needs no checksum, or match its checksum. A later release can still add records, if they have checksums.</remarks>
internal static class SystemCheck
{
    // No store ever had the level 3, and no other level is one bit from a true one.
    private const uint UnusedLevel = 3;

    /// <returns>The first fault in words; null: there is none.</returns>
    public static string? Find(DiskReader reader)
    {
        using var records = reader.OpenSystemCursor();
        for (var more = records.MoveFirst(); more; more = records.MoveNext())
        {
            if (!IsSound(reader, records.Key, records.Value))
            {
                return $"the system record {KeyText.Show(records.Key)} is damaged";
            }
        }

        return null;
    }

    private static bool IsSound(DiskReader reader, ReadOnlySpan<byte> name, ReadOnlySpan<byte> record)
    {
        if (name.SequenceEqual(Layout.LevelKey))
        {
            return BinaryPrimitives.ReadUInt32BigEndian(record) is not (0 or UnusedLevel);
        }

        if (name.StartsWith(Layout.RemovedPrefix) && name.Length == Layout.RemovedKeyBytes)
        {
            // Release 1.3.0 writes no checksum here.
            return record.IsEmpty || RecordChecksum.Matches(name, record);
        }

        // Sizes are counted anew if they are damaged. The readers of the other ones verify them, and say more.
        if (DiskSizes.IsRecord(name) || name.SequenceEqual(Layout.StateKey) || name.SequenceEqual(Layout.EngineKey) || name.SequenceEqual(Layout.LongStringKey))
        {
            return true;
        }

        for (var table = 0; table < Tables.KeyTables; table++)
        {
            if (name.SequenceEqual(Tables.EmptyKeyNames[table]))
            {
                // The checksum does not cover the table. But each record of a table's tree stands for one other key at least.
                return reader.CountKeys(table).Keys > (long)reader.StatisticsOf(table).Entries;
            }
        }

        return StructureCheck.IsKnown(name) || RecordChecksum.Matches(name, record);
    }
}
