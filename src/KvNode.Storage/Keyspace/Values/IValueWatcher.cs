namespace KvNode.Storage;

/// <summary>Hears of all changes in the databases of clients, in order, so that another server can repeat them. The writer's thread.</summary>
/// <remarks>It hears the same on every node, because it depends on the state and the commands only, and not on how a node has put them into
/// batches. The store tells it of keys and strings, and each type of collection of its items.</remarks>
public interface IValueWatcher
{
    /// <summary>The key is a string now, whatever it was.</summary>
    /// <param name="expireAtMs">0: never.</param>
    void SetString(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs);

    /// <summary>A part of a string is another one, which may be longer.</summary>
    void SetPart(int database, ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> part);

    /// <inheritdoc cref="SetString"/>
    void SetExpiry(int database, ReadOnlySpan<byte> key, long expireAtMs);

    /// <summary>The key is a copy of another one. The view has its value.</summary>
    void SetWhole(KeyspaceView view, ReadOnlySpan<byte> key);

    /// <summary>There is no such key now.</summary>
    void Remove(int database, ReadOnlySpan<byte> key);

    /// <summary>The other key has the value and the time of expiry now, whatever it was.</summary>
    void Rename(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey);

    /// <summary>The same with the key of this name in another database.</summary>
    void Move(int database, ReadOnlySpan<byte> key, int newDatabase);

    /// <summary>The database is empty.</summary>
    void Clear(int database);

    /// <summary>All databases are empty.</summary>
    void ClearAll();

    /// <summary>Each of two databases has the keys of the other.</summary>
    void Swap(int first, int second);

    /// <summary>All databases have other keys. Nobody can say which.</summary>
    void Replace();

    /// <summary>The changes from here on can be taken back.</summary>
    int Mark();

    /// <summary>Nothing has happened since the mark.</summary>
    void UndoTo(int mark);
}

/// <summary>An <see cref="IValueWatcher"/> that also hears of each item and head of the collections whose layout
/// <see cref="ValueLayout.ReportsItems"/>, silent or not.</summary>
public interface IItemWatcher
{
    void PutItem(in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value);

    void DeleteItem(in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name);

    /// <summary>All items are gone. The key stays.</summary>
    void ClearItems(in WatchedCollection owner);

    void SetHead(in WatchedCollection owner, long revision, ReadOnlySpan<byte> metadata);
}

/// <summary>The collection of which an <see cref="IItemWatcher"/> hears.</summary>
public readonly ref struct WatchedCollection(int database, ReadOnlySpan<byte> key, ValueKind tag)
{
    public int Database { get; } = database;

    public ReadOnlySpan<byte> Key { get; } = key;

    public ValueKind Tag { get; } = tag;
}
