namespace KvNode.Storage;

/// <summary>The clock of the store from which keys are being imported. That store may still extend the life of a key that has expired here. So a
/// flush removes, and a snapshot leaves out, only keys that are due by both clocks.</summary>
/// <remarks>PERSISTED as a record of the <see cref="KeyspaceView.SystemDatabase"/>: milliseconds since 1970, 8 bytes, big-endian. A flush obeys
/// the record of the state that it writes, so the entries that are applied again after a crash find their keys. The import ends by removing it.</remarks>
public static class ImportClock
{
    private static ReadOnlySpan<byte> Key => "oc"u8;

    public static void Set(WriteView view, long clockMs)
    {
        var selected = view.Database;
        view.Database = KeyspaceView.SystemDatabase;
        view.SetString(Key, ItemTimes.WriteNumber(stackalloc byte[sizeof(long)], clockMs));
        view.Database = selected;
    }

    /// <returns><see cref="long.MaxValue"/>: nothing is imported.</returns>
    internal static long In(LayerStack layers) => layers.TryGetKey(Tables.Replicated, Key, out var stored) ? Read(stored) : long.MaxValue;

    /// <summary>The same for the state that a flush leaves.</summary>
    /// <param name="buffer">Null: the flush only removes.</param>
    internal static long After(WriteBuffer? buffer, DiskWriter disk)
    {
        var stored = default(ReadOnlySpan<byte>);
        var found = buffer?.TryGet(ulong.MaxValue, Tables.Replicated, Key, KeyHash.Of(Tables.Replicated, Key), out stored) ?? BufferLookup.Missing;
        var isStored = found == BufferLookup.Missing ? disk.TryGetMended(Tables.Replicated, Key, out stored) : found == BufferLookup.Value;
        return isStored ? Read(stored) : long.MaxValue;
    }

    private static long Read(ReadOnlySpan<byte> stored) => ItemTimes.ReadNumber(ValueHead.Payload(stored));
}
