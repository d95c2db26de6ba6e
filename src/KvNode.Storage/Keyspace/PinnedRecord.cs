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
}
