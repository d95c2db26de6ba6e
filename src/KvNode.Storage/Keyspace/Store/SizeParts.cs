namespace KvNode.Storage;

/// <summary>The live size of one <see cref="KeyGroup"/>, or of the data outside the limited ones. Any thread may read it.</summary>
public sealed class SizePart
{
    private long _bytes;
    private long _keyBytes;
    private long _expiringBytes;
    private long _keys;
    private volatile SizeState _state;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The part of <see cref="Bytes"/> in the clients' databases.</summary>
    public long KeyBytes => Volatile.Read(ref _keyBytes);

    /// <summary>The part of <see cref="KeyBytes"/> that expires.</summary>
    public long ExpiringBytes => Volatile.Read(ref _expiringBytes);

    public long Keys => Volatile.Read(ref _keys);

    public SizeState State
    {
        get => _state;
        internal set => _state = value;
    }

    /// <param name="otherBytes">Of the system and of the databases aside.</param>
    internal void Set(ByteCounts keys, long otherBytes = 0)
    {
        Volatile.Write(ref _keyBytes, keys.All);
        Volatile.Write(ref _expiringBytes, keys.Expiring);
        Volatile.Write(ref _keys, Math.Max(0, keys.Keys));
        Volatile.Write(ref _bytes, Math.Max(0, keys.All + otherBytes));
    }
}

/// <summary>How far a count can be trusted, from best to worst.</summary>
public enum SizeState
{
    /// <summary>All published writes are counted.</summary>
    Exact,

    /// <summary>The count lacks the writes of a buffer, until that is flushed.</summary>
    Lagging,

    /// <summary>The next flush begins to count the keys on disk.</summary>
    New,

    /// <summary>The flush thread counts the keys on disk in steps, which may take minutes.</summary>
    Counting,
}

/// <summary>The sizes of the <see cref="KeyGroups"/>. The numbers change with each batch. A change of their meaning makes a new object, so that no reader
/// compares the bytes of one set of keys with the limit of another.</summary>
public sealed class SizeParts
{
    private readonly ulong _apart;
    private long _changes;

    internal SizeParts(KeyGroups groups, ulong apart)
    {
        (Groups, _apart) = (groups, apart);
        OfGroups = Array.ConvertAll<KeyGroup, SizePart>([.. groups.All], static _ => new SizePart());
    }

    public KeyGroups Groups { get; }

    public IReadOnlyList<SizePart> OfGroups { get; }

    /// <summary>All data but the groups that are <see cref="IsApart"/>.</summary>
    public SizePart Rest { get; } = new();

    /// <summary>Grows whenever one of <see cref="OfGroups"/> may have changed.</summary>
    public long Changes => Volatile.Read(ref _changes);

    /// <summary>The group is limited and its count is exact, so <see cref="Rest"/> lacks it.</summary>
    public bool IsApart(int group) => (_apart & (1UL << group)) != 0;

    internal bool Has(KeyGroups groups, ulong apart) => Groups == groups && _apart == apart;

    internal void NoteChange() => Volatile.Write(ref _changes, _changes + 1);
}
