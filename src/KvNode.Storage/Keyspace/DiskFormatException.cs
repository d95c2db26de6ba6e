namespace KvNode.Storage;

/// <summary>The directory holds something this program must not touch: a damaged store, another program's data or an unknown format.</summary>
public sealed class DiskFormatException(string message) : IOException(message)
{
    /// <summary>The key whose value or item is damaged; null: the damage is of another kind, or its key is not known.</summary>
    public byte[]? Key { get; init; }

    /// <summary>The <see cref="Key"/>'s own record is sound, so commands for its other items succeed.</summary>
    public bool IsOfItem { get; init; }

    /// <summary>The damage is in the index of expiry, which the next flush rebuilds from the keys.</summary>
    public bool IsOfIndex { get; init; }
}
