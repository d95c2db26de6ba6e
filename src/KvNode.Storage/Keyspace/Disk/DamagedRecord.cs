namespace KvNode.Storage;

/// <summary>Says which key a damaged record belongs to.</summary>
internal static class DamagedRecord
{
    /// <summary>Advice for the person who reads the message.</summary>
    public const string Remedy = "Unless another member has the data, keep these files, and restore a backup or save the sound keys with kvnode salvage";
    private const string RemedyOfKey = "Unless another member has the data, overwrite or delete the key";

    private const string Mismatch = "does not match its checksum";

    /// <summary>For damage that is not of one record.</summary>
    public static DiskFormatException Of(string finding) => new($"the store is damaged: {finding}", Remedy);

    public static DiskFormatException OfExpiry(ReadOnlySpan<byte> name)
    {
        var key = ExpiryKey.IsWellFormed(name) ? ExpiryKey.UserKey(name) : name;
        return new($"the store is damaged: the index of expiry has a wrong record for key {KeyText.Show(key)}") { Kind = DamageKind.Mendable };
    }

    public static DiskFormatException OfExpiryPage(string finding) => new($"the store is damaged: in the index of expiry, {finding}") { Kind = DamageKind.Mendable };

    /// <summary>For a record that a reader found.</summary>
    public static DiskFormatException Found(DiskReader reader, int tree, ReadOnlySpan<byte> name, RecordFlaw flaw)
    {
        if (tree == Tables.Expiry)
        {
            var isBehindWrongLink = flaw.Kind == DamageKind.Structure && name.Length > Layout.ShortKeyBytesMax;
            return isBehindWrongLink ? Of($"the index of expiry has a wrong link to the record {KeyText.Show(name)}") : OfExpiry(name);
        }

        var mismatch = OfMismatch(reader, tree, flaw.TrueName ?? name);
        return flaw.Kind switch
        {
            DamageKind.Mendable => new($"{mismatch.Finding}, for a wrong bit in its name") { Kind = flaw.Kind },
            DamageKind.Structure => new(mismatch.Finding, Remedy) { Kind = flaw.Kind },
            _ => new(mismatch.Finding, mismatch.Advice) { Kind = flaw.Kind, Key = mismatch.Key, IsOfItem = mismatch.IsOfItem },
        };
    }

    /// <summary>For a user key's value, or a replicated record.</summary>
    public static DiskFormatException Of(DatabaseTables databases, int table, ReadOnlySpan<byte> key, string finding)
    {
        if (table == Tables.Replicated)
        {
            return Of($"record {KeyText.Show(key)} {finding}");
        }

        var database = databases.OwnerOf(table) % DatabaseCode.FirstAside;
        return OfKey(key.ToArray(), $"key {KeyText.Show(key)}{(database > 0 ? $" of database {database}" : "")} {finding}");
    }

    /// <summary>An item and the key of its collection, as far as they are known.</summary>
    public static string NameItem(DiskReader reader, ReadOnlySpan<byte> item) => NameItem(item, OwnerOf(reader, item));

    private static DiskFormatException OfMismatch(DiskReader reader, int table, ReadOnlySpan<byte> key)
    {
        var databases = reader.ReadDatabases();
        if (table == Tables.Items && FurtherKeys.IsOne(key))
        {
            return Of(databases, FurtherKeys.TableOf(key), key[FurtherKeys.PrefixBytes..], Mismatch);
        }

        if (table != Tables.Items)
        {
            return Of(databases, table, key, Mismatch);
        }

        var owner = OwnerOf(reader, key);
        var finding = $"{NameItem(key, owner)} {Mismatch}";
        return owner is null ? Of(finding) : OfKey(owner, finding, isOfItem: true);
    }

    private static DiskFormatException OfKey(byte[] key, string finding, bool isOfItem = false) =>
        new($"the store is damaged: {finding}", RemedyOfKey) { Key = key, IsOfItem = isOfItem };

    private static byte[]? OwnerOf(DiskReader reader, ReadOnlySpan<byte> item) =>
        item.Length < Layout.ItemPrefixBytes ? null : reader.Owners.Find(reader, Layout.ReadId(item));

    private static string NameItem(ReadOnlySpan<byte> item, byte[]? owner)
    {
        if (item.Length < Layout.ItemPrefixBytes)
        {
            return $"item {KeyText.Show(item)}";
        }

        var name = $"item {KeyText.Show(item[Layout.ItemPrefixBytes..])} of ";
        return name + (owner is null ? $"collection {Layout.ReadId(item)}" : $"key {KeyText.Show(owner)}");
    }
}
