namespace KvNode.Storage;

/// <summary>What the store knows of a type of value. Immutable; any thread.</summary>
/// <remarks>PERSISTED: the tag, the length of the metadata, the item kinds and <see cref="MayBeEmpty"/> of a type never change.</remarks>
/// <param name="tag">See <see cref="Tag"/>.</param>
public sealed class ValueLayout(ValueKind tag)
{
    /// <summary>A string has its bytes in its head, and no items.</summary>
    public static ValueLayout OfStrings { get; } = new(ValueKind.String);

    /// <summary>The number of the type in each head and in snapshots: 1 to 15 for a collection.</summary>
    public ValueKind Tag { get; } = tag;

    /// <summary>The length of the metadata in the head, 80 at most.</summary>
    public int MetadataBytes { get; init; }

    /// <summary>The kinds of its items, one ASCII letter each, ascending. A snapshot names the kind of an item only if there are several.</summary>
    public string ItemKinds { get; init; } = "";

    /// <summary>The key stays when its last item goes.</summary>
    public bool MayBeEmpty { get; init; }
}
