namespace KvNode.Storage;

/// <summary>The directory holds something this program must not touch: a damaged store, another program's data or an unknown format.</summary>
/// <param name="advice">For a node that nobody else can repair. It follows the finding in the message.</param>
public sealed class DiskFormatException(string finding, string? advice = null) : IOException(advice is null ? finding : $"{finding}. {advice}")
{
    public string Finding { get; } = finding;

    public string? Advice { get; } = advice;

    /// <summary>The key whose value or item is damaged; null: the damage is of another kind, or its key is not known.</summary>
    public byte[]? Key { get; init; }

    /// <summary>The <see cref="Key"/>'s own record is sound, so commands for its other items succeed.</summary>
    public bool IsOfItem { get; init; }

    public DamageKind Kind { get; init; }
}

/// <summary>The way in which a record that fails its checksum is damaged.</summary>
public enum DamageKind
{
    /// <summary>The failure is not of one record.</summary>
    Other,

    /// <summary>One bit of the value is wrong. A write may replace the record.</summary>
    Value,

    /// <summary>The name or the value may be wrong. A write may replace the record.</summary>
    SeveralBits,

    /// <summary>One bit of the name is wrong, or the record is of the index of expiry. The next flush mends it.</summary>
    Mendable,

    /// <summary>A length or a link may be wrong. No flush can change the record.</summary>
    Structure,
}
