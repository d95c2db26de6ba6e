using KvNode.Storage;

namespace KvNode.Commands.Types.Hashes;

/// <summary>Hashes: fields with values.</summary>
internal sealed class HashType : DataType
{
    public const ValueKind Tag = (ValueKind)1;

    // Redis's hash-max-listpack-entries and hash-max-listpack-value.
    private const int PackedFieldsMax = 512;
    private const int PackedBytesMax = 64;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m" };

    public override ReadOnlySpan<byte> Name => "hash"u8;

    public override CommandSpec[] Commands => [.. HashCommands.Table];

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        var hash = db.Hash(key);
        if (hash.Count > PackedFieldsMax)
        {
            return "hashtable"u8;
        }

        using var fields = hash.Scan();
        while (fields.MoveNext())
        {
            if (fields.Name.Length > PackedBytesMax || fields.Value.Length > PackedBytesMax)
            {
                return "hashtable"u8;
            }
        }

        return "listpack"u8;
    }
}
