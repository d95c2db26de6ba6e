namespace KvNode.Storage;

/// <summary>Hears of all changes in the databases of clients, in order, so that another server can repeat them. The writer's thread.</summary>
/// <remarks>It hears the same on every node, because it depends on the state and the commands only, and not on how a node has put them into
/// batches.</remarks>
public interface IValueWatcher : IStreamWatcher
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

    /// <summary>Stores a field, a member, or a member's score.</summary>
    void SetItem(int database, ReadOnlySpan<byte> key, ValueKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value);

    void RemoveItem(int database, ReadOnlySpan<byte> key, ValueKind kind, ReadOnlySpan<byte> name);

    /// <summary>Adds an element at an end of a list.</summary>
    void Push(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> element, bool isFront);

    void SetElement(int database, ReadOnlySpan<byte> key, long index, ReadOnlySpan<byte> element);

    /// <summary>Adds an element beside the first one that is equal to the pivot.</summary>
    void InsertElement(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> pivot, bool isAfter, ReadOnlySpan<byte> element);

    /// <summary>Removes elements, as LREM does.</summary>
    void RemoveElements(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> element, long most);

    /// <summary>Only these elements stay in the list. A negative index counts from the end.</summary>
    void Trim(int database, ReadOnlySpan<byte> key, long first, long last);

    /// <summary>The changes from here on can be taken back.</summary>
    int Mark();

    /// <summary>Nothing has happened since the mark.</summary>
    void UndoTo(int mark);
}

/// <summary>The part of <see cref="IValueWatcher"/> that hears of streams.</summary>
public interface IStreamWatcher
{
    void AddEntry(int database, ReadOnlySpan<byte> key, StreamId id, ReadOnlySpan<byte> fields);

    void RemoveEntry(int database, ReadOnlySpan<byte> key, StreamId id);

    /// <summary>Only the newest so many entries stay.</summary>
    void KeepEntries(int database, ReadOnlySpan<byte> key, long count);

    /// <summary>The stream goes on after another id.</summary>
    /// <param name="isNew">There was no such key.</param>
    void SetIds(int database, ReadOnlySpan<byte> key, StreamId lastId, long entriesAdded, StreamId greatestDeletedId, bool isNew);

    /// <summary>Adds a group, and the stream if need be.</summary>
    void AddGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group);

    /// <param name="entriesRead">-1 when nobody can tell.</param>
    void SetGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, StreamId lastId, long entriesRead);

    void RemoveGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group);

    void AddConsumer(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer);

    void RemoveConsumer(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer);

    /// <summary>An entry is pending for a consumer, whoever had it before.</summary>
    void SetPending(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer, StreamId id, long timeMs, long count);

    void RemovePending(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, StreamId id);
}
