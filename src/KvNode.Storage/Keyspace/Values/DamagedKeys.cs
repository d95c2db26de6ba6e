namespace KvNode.Storage;

/// <summary>Lets a write replace or delete a key whose record is damaged. That is how a user heals a store that has no other copy.</summary>
/// <remarks>Such a write needs nothing of the old value, but others look it up: DEL for its reply, and keyspace events, feeds and mirrors for theirs.
/// So the writer first covers the damaged record with an empty string. All of them then find an ordinary key, and need no rule for damage.</remarks>
internal static class DamagedKeys
{
    /// <summary>For a removal. Damage beside a missing key still throws, because nobody knows whether that key exists. So does a record
    /// whose name is known to be wrong, or that no flush could remove.</summary>
    public static bool ExistsOrIsDamaged(WriteView view, ReadOnlySpan<byte> key)
    {
        try
        {
            return view.TryGetStored(key, out _);
        }
        catch (DiskFormatException e) when (view.Survives(e))
        {
            if (e.Kind is DamageKind.Mendable or DamageKind.Structure || !HasRecord(view.Layers, view.Table, key))
            {
                throw;
            }

            Cover(view, view.Database, key);
            return true;
        }
    }

    /// <summary>A lookup of a key has met damage, and the caller is about to replace that key. If the damage is a neighbor's, the key gets a tombstone.</summary>
    public static void Cover(WriteView view, int database, ReadOnlySpan<byte> key)
    {
        var table = view.DatabaseTables[database];
        if (!HasRecord(view.Layers, table, key))
        {
            view.Layers.Top.Delete(++view.Layers.Sequence, table, key, KeyHash.Of(table, key));
            return;
        }

        Span<byte> head = stackalloc byte[ValueHead.BytesMax];
        var length = ValueHead.Write(head, new KeyInfo(ValueKind.String, WriteView.FirstRevision, ExpireAtMs: 0));
        view.PutKey(table, key, head[..length]);
    }

    private static bool HasRecord(LayerStack layers, int table, ReadOnlySpan<byte> key) =>
        layers.NewestBuffer(table, key) is not null || layers.Lost?.Covers(table, key) == true || UnverifiedKeys.HasRecord(layers.Disk, table, key);
}
