namespace KvNode.Storage;

/// <summary>The one record of the <see cref="KeyspaceView.SystemDatabase"/> that each view has in memory, because every command may need it. It
/// never changes.</summary>
public sealed class PinnedRecord
{
    internal PinnedRecord(ReadOnlySpan<byte> bytes) => Bytes = bytes.ToArray();

    /// <summary>PERSISTED.</summary>
    public static ReadOnlySpan<byte> Key => "k"u8;

    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>The bytes as their owner has parsed them; null until then. Any thread may set it.</summary>
    public object? Parsed { get; set; }

    /// <returns>Null when the disk has none.</returns>
    internal static PinnedRecord? Read(DiskReader reader) =>
        reader.TryGetStored(Tables.Replicated, Key, KeyHash.Of(Tables.Replicated, Key), out var stored) ? new PinnedRecord(ValueHead.Payload(stored)) : null;
}
