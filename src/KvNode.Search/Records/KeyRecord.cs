namespace KvNode.Search.Records;

/// <summary>The record of a key in an index: see <see cref="Items"/>.</summary>
internal readonly ref struct KeyRecord
{
    public bool Exists { get; private init; }

    /// <summary>0: the key is no document.</summary>
    public long Number { get; private init; }

    public long Words { get; private init; }

    public ReadOnlySpan<byte> Postings { get; private init; }

    public static KeyRecord Read(ReadOnlySpan<byte> stored)
    {
        var record = new Packed(stored);
        return record.HasMore ? new KeyRecord { Exists = true, Number = record.Number(), Words = record.Number(), Postings = record.Rest } : default;
    }
}
