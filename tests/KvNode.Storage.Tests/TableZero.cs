namespace KvNode.Storage.Tests;

/// <summary>Calls of the layers below the views, for tests in which one table is enough.</summary>
internal static class TableZero
{
    public static void Put(this DiskWriter writer, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> tail = default) =>
        writer.Put(0, key, value, tail);

    public static bool Delete(this DiskWriter writer, ReadOnlySpan<byte> key) => writer.Delete(0, key);

    public static bool TryGet(this DiskReader reader, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value) =>
        reader.TryGet(0, key, out value);

    public static DiskCursor OpenCursor(this DiskReader reader) => reader.OpenCursor(0);

    public static bool TryGet(this KeyspaceView view, ReadOnlySpan<byte> key, out ReadOnlySpan<byte> value)
    {
        var isFound = view.TryGet(key, out var text, out _);
        value = text.Join();
        return isFound;
    }

    /// <summary>Says how many keys table 0 has.</summary>
    public static void SetCount(this DiskWriter writer, long keys)
    {
        var counts = new ByTable<KeyCounts>();
        counts[0] = new KeyCounts(keys, 0);
        writer.WriteDatabases(DatabaseTables.First, counts);
    }

    /// <summary>A string as it stands on disk.</summary>
    public static byte[] Record(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long revision = 1, long expireAtMs = 0)
    {
        var head = new byte[ValueHead.BytesMax];
        var length = ValueHead.Write(head, new KeyInfo(ValueKind.String, revision, expireAtMs));
        return Seal(key, [.. head.AsSpan(0, length), .. value]);
    }

    /// <summary>Adds the checksum.</summary>
    public static byte[] Seal(ReadOnlySpan<byte> key, byte[] stored)
    {
        var record = new byte[stored.Length + RecordChecksum.Bytes];
        stored.CopyTo(record, 0);
        RecordChecksum.Write(record.AsSpan(stored.Length), key, stored);
        return record;
    }
}

/// <summary>A batch that is published at its end, also when an assertion fails in it: a store cannot be closed inside a
/// batch.</summary>
internal sealed class TestBatch(Store store, ulong index, ulong term = 1, long clockMs = 0) : IDisposable
{
    public WriteView View { get; } = store.BeginBatch();

    public void Dispose() => store.Publish(index, term, Math.Max(clockMs, View.ClockMs));
}
