using KvNode.Storage;

namespace KvNode.Commands.Types.Sets;

/// <summary>Sets: members without an order.</summary>
internal sealed class SetType : DataType
{
    public const ValueKind Tag = (ValueKind)3;

    // Redis's set-max-intset-entries.
    private const int PackedNumbersMax = 512;

    public override ValueLayout Layout { get; } = new(Tag) { ItemKinds = "m" };

    public override ReadOnlySpan<byte> Name => "set"u8;

    public override CommandSpec[] Commands => [.. SetCommands.Table, .. SetAlgebraCommands.Table];

    public override ReadOnlySpan<byte> Encoding(KeyspaceView db, ReadOnlySpan<byte> key)
    {
        var set = db.Set(key);
        if (set.Count > PackedNumbersMax)
        {
            return "hashtable"u8;
        }

        using var members = set.Scan();
        while (members.MoveNext())
        {
            if (!CommandNumbers.TryParse(members.Name, out _))
            {
                return "hashtable"u8;
            }
        }

        return "intset"u8;
    }
}
