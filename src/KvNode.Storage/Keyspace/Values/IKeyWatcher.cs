namespace KvNode.Storage;

/// <summary>Hears of every key that a batch writes, before it does. The writer's thread.</summary>
public interface IKeyWatcher
{
    /// <summary>The key gets another value, or goes. The view still shows it as it was.</summary>
    void Changing(int database, ReadOnlySpan<byte> key);

    /// <summary>The same for one of the many keys that go by a pattern. The key exists, and the command does nothing else to it.</summary>
    void Removing(int database, ReadOnlySpan<byte> key) => Changing(database, key);

    /// <summary>The same for a collection that exists and stays. Of its members, only those differ that <see cref="ChangingMember"/> has named.</summary>
    void Amending(int database, ReadOnlySpan<byte> key) => Changing(database, key);

    /// <summary>A collection that exists gets or loses a member, or the member gets another value.</summary>
    void ChangingMember(in MemberChange change)
    {
    }

    /// <summary>All keys of the database go.</summary>
    void Clearing(int database);

    /// <summary>All keys of the database go, and others come in their place.</summary>
    void Replacing(int database);

    /// <summary>Each of two databases gets the keys of the other.</summary>
    void Swapping(int first, int second);
}

/// <summary>A member that is about to change, at a key of the view's selected database.</summary>
public readonly ref struct MemberChange
{
    public required KeyspaceView View { get; init; }

    public required ReadOnlySpan<byte> Key { get; init; }

    public required ValueKind Kind { get; init; }

    public required ReadOnlySpan<byte> Member { get; init; }

    /// <summary>The new one; empty if the member goes.</summary>
    public required ReadOnlySpan<byte> Value { get; init; }
}

/// <summary>Hears of the collections that a batch writes, and of keys that come from elsewhere. The writer's thread.</summary>
public interface IWrittenKeys
{
    /// <summary>The key may hold a new value.</summary>
    void Note(int database, ReadOnlySpan<byte> key);

    /// <summary>The key may lose its value. It is called for each string that is stored, so it must be cheap.</summary>
    void NoteLoss(int database, ReadOnlySpan<byte> key);

    /// <summary>Any key may hold a new value, or none.</summary>
    void NoteAll();
}

/// <summary>Hears the name of each key that a batch stores or removes, also if the write is undone. Expiry names no key. The writer's thread.</summary>
public interface IChangedKeys
{
    void Note(int database, ReadOnlySpan<byte> key);

    /// <summary>Any key may change.</summary>
    void NoteAll();
}
