using System.Diagnostics;

namespace KvNode.Storage;

/// <summary>Says which key a damaged record belongs to.</summary>
internal static class DamagedRecord
{
    /// <summary>Advice for the person who reads the message.</summary>
    public const string Remedy = "Keep these files. Start this node on new directories, and let it join its cluster again or restore a backup";

    private const string Mismatch = "does not match its checksum";

    // An item has no key in it. In a large store it may take too long to find the collection's key.
    private static readonly TimeSpan SearchMax = TimeSpan.FromSeconds(2);

    /// <summary>For damage that is not of one record.</summary>
    public static DiskFormatException Of(string finding) => new($"the store is damaged: {finding}. {Remedy}");

    /// <summary>For a record that a reader found.</summary>
    public static DiskFormatException Found(DiskReader reader, int table, ReadOnlySpan<byte> key)
    {
        var databases = reader.ReadDatabases();
        if (table == Tables.Items && FurtherKeys.IsOne(key))
        {
            return Of(databases, FurtherKeys.TableOf(key), key[FurtherKeys.PrefixBytes..], Mismatch);
        }

        return Of(databases, table, table == Tables.Items ? default : key, table == Tables.Items ? NameItem(reader, key) : null, Mismatch);
    }

    /// <summary>For a user key's value, or a replicated record.</summary>
    public static DiskFormatException Of(DatabaseTables databases, int table, ReadOnlySpan<byte> key, string finding) =>
        Of(databases, table, key, name: null, finding);

    /// <summary>An item and the key of its collection, as far as they are known.</summary>
    public static string NameItem(DiskReader reader, ReadOnlySpan<byte> item)
    {
        if (item.Length < Layout.ItemPrefixBytes)
        {
            return $"item {KeyText.Show(item)}";
        }

        var name = $"item {KeyText.Show(item[Layout.ItemPrefixBytes..])} of ";
        return name + (FindKeyOf(reader, Layout.ReadId(item)) is { } key ? $"key {key}" : $"collection {Layout.ReadId(item)}");
    }

    private static DiskFormatException Of(
        DatabaseTables databases, int table, ReadOnlySpan<byte> key, string? name, string finding)
    {
        var database = databases.OwnerOf(table) % DatabaseCode.FirstAside;
        name ??= (table == Tables.Replicated ? "record " : "key ") + KeyText.Show(key) + (database > 0 ? $" of database {database}" : "");
        return Of($"{name} {finding}");
    }

    private static string? FindKeyOf(DiskReader reader, ulong id)
    {
        var began = Stopwatch.GetTimestamp();
        for (var table = 0; table < reader.Counts.End; table = Tables.After(table))
        {
            using var cursor = reader.OpenCursor(table);
            for (var more = cursor.SeekFirst(); more; more = cursor.MoveNext())
            {
                var record = cursor.Value;
                if (record.Length <= ReadVerifier.ShortBytesMax && record.Length >= ValueHead.CollectionBytesMin + RecordChecksum.Bytes &&
                    RecordChecksum.Matches(cursor.Name, record) && ValueHead.CollectionId(record) == id)
                {
                    return KeyText.Show(cursor.Key);
                }

                if (Stopwatch.GetElapsedTime(began) > SearchMax)
                {
                    return null;
                }
            }
        }

        return null;
    }
}
