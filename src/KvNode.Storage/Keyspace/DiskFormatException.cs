namespace KvNode.Storage;

/// <summary>The directory holds something this program must not touch: a damaged store, another program's data or an unknown format.</summary>
public sealed class DiskFormatException(string message) : IOException(message)
{
    /// <summary>False: the files may be sound, and only not for this program.</summary>
    public bool IsDamage { get; init; } = true;
}
