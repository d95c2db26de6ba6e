namespace KvNode.Storage.Snapshots;

/// <summary>The keys of a snapshot, whichever program wrote it, with their values in pieces. One thread at a time.</summary>
public interface ISnapshotRecords : IDisposable
{
    int Database => 0;

    /// <summary>As stored; valid until the next <see cref="MoveNext"/>.</summary>
    ReadOnlySpan<byte> Key { get; }

    KeyInfo Info => default;

    /// <summary>Items of the key's collection; 0 for a string.</summary>
    long ItemCount => 0;

    /// <summary>See <see cref="Collection.Metadata"/>.</summary>
    ReadOnlySpan<byte> Metadata => default;

    /// <summary>See <see cref="Collection.Order"/>.</summary>
    ReadOnlySpan<byte> Order => default;

    /// <summary>Valid until the next move.</summary>
    ReadOnlySpan<byte> ItemName => default;

    /// <summary>Of the string, or of the item in hand.</summary>
    long ValueLength { get; }

    /// <summary>Goes to the next key, over what was left of this one. False: the whole file has been verified.</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short.</exception>
    bool MoveNext();

    /// <summary>Goes to the key's next item; false at the end.</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short.</exception>
    bool MoveNextItem() => false;

    /// <summary>Takes the next piece of the value; 0 when all of it has been taken.</summary>
    /// <exception cref="SnapshotFormatException">Damaged or cut short.</exception>
    int ReadValue(Span<byte> target);
}
