namespace KvNode.Storage;

/// <summary>Tells all parties that follow the writer's keys of each change. The writer's thread.</summary>
/// <remarks>
/// <para>Five parties must hear that a key changes: the <see cref="KeyWatcher"/>, the <see cref="WrittenKeys"/>, the <see cref="ChangedKeys"/>,
/// the <see cref="Journal"/> and the counter <see cref="KeyChanges"/>. An HSET, for example, updates a search index,
/// may wake a blocked client, repeats a read over shards, breaks a WATCH, and tells a copy by SCAN that its
/// source has changed. A write that told the parties one by one could forget one, and no reply would show that. So a write names its event, and
/// this class alone knows who hears of it.</para>
/// <para>The journal's hashes are PERSISTED. It must hear the same keys in the same order in every release.</para>
/// <para>An <see cref="IValueWatcher"/> is no party here, because its messages carry values.</para>
/// </remarks>
internal sealed class KeyObservers
{
    /// <summary>Keyspace events, client tracking, search indexes and feeds. Null: nobody wants to know.</summary>
    public IKeyWatcher? KeyWatcher { get; set; }

    /// <summary>The blocked clients. Null: nobody wants to know.</summary>
    public IWrittenKeys? WrittenKeys { get; set; }

    /// <summary>The reads over several shards. Null: nobody wants to know.</summary>
    public IChangedKeys? ChangedKeys { get; set; }

    /// <summary>For WATCH. The journal hears of no removal: a key that was there and is gone shows that by its revision.</summary>
    public KeyJournal Journal { get; } = new();

    /// <inheritdoc cref="StoreStatus.KeyChanges"/>
    public long KeyChanges { get; set; }

    /// <summary>A key is about to get another value.</summary>
    /// <param name="isAmended">See <see cref="IKeyWatcher.Amending"/>.</param>
    public void Changing(int database, ReadOnlySpan<byte> key, bool isAmended = false)
    {
        if (isAmended)
        {
            KeyWatcher?.Amending(database, key);
        }
        else
        {
            KeyWatcher?.Changing(database, key);
        }

        WrittenKeys?.NoteLoss(database, key);
        ChangedKeys?.Note(database, key);
        Journal.Note(database, key);
        Count(database);
    }

    /// <inheritdoc cref="IKeyWatcher.ChangingMember"/>
    public void ChangingMember(KeyspaceView view, ReadOnlySpan<byte> key, ValueKind kind, ReadOnlySpan<byte> member, ReadOnlySpan<byte> value) =>
        KeyWatcher?.ChangingMember(new MemberChange { View = view, Key = key, Kind = kind, Member = member, Value = value });

    /// <summary>Follows <see cref="Changing"/>, when the key holds a collection or a value that comes from another key.</summary>
    public void Stored(int database, ReadOnlySpan<byte> key) => WrittenKeys?.Note(database, key);

    /// <summary>A key that exists is about to be removed.</summary>
    public void Removing(int database, ReadOnlySpan<byte> key)
    {
        KeyWatcher?.Changing(database, key);
        WrittenKeys?.NoteLoss(database, key);
        ChangedKeys?.Note(database, key);
    }

    /// <summary>The same for one of the many keys that match a pattern.</summary>
    public void RemovingMatch(int database, ReadOnlySpan<byte> key)
    {
        KeyWatcher?.Removing(database, key);
        WrittenKeys?.NoteLoss(database, key);
        ChangedKeys?.Note(database, key);
    }

    /// <summary>A key is about to give its value to another key.</summary>
    public void Moving(int database, ReadOnlySpan<byte> key)
    {
        KeyWatcher?.Changing(database, key);
        ChangedKeys?.Note(database, key);
    }

    /// <summary>Follows <see cref="Moving"/>, when the other key is stored. So the clients that are blocked on the other key wake first.</summary>
    public void Moved(int database, ReadOnlySpan<byte> key) => WrittenKeys?.NoteLoss(database, key);

    /// <summary>A key or a range of keys gets a tombstone, for whatever reason.</summary>
    public void Deleting(int database) => Count(database);

    /// <inheritdoc cref="IKeyWatcher.Clearing"/>
    public void Clearing(int database)
    {
        Count(database);
        KeyWatcher?.Clearing(database);
        WrittenKeys?.NoteAll();
        ChangedKeys?.NoteAll();
    }

    /// <summary>A database is about to get the keys of the one aside.</summary>
    public void Replacing(WriteView view, int database)
    {
        Count(database);
        KeyWatcher?.Replacing(database);
        Journal.NoteSwap(view, database, KeyspaceView.AsideOf(database));
        WrittenKeys?.NoteAll();
        ChangedKeys?.NoteAll();
    }

    /// <inheritdoc cref="IKeyWatcher.Swapping"/>
    public void Swapping(WriteView view, int first, int second)
    {
        Count(first);
        KeyWatcher?.Swapping(first, second);
        Journal.NoteSwap(view, first, second);
        WrittenKeys?.NoteAll();
        ChangedKeys?.NoteAll();
    }

    /// <summary>Until <see cref="Unmute"/>, only the counter hears of changes.</summary>
    public Muted Mute()
    {
        var muted = new Muted(KeyWatcher, WrittenKeys, ChangedKeys, Journal.IsOn);
        KeyWatcher = null;
        WrittenKeys = null;
        ChangedKeys = null;
        Journal.IsOn = false;
        return muted;
    }

    public void Unmute(in Muted muted)
    {
        KeyWatcher = muted.KeyWatcher;
        WrittenKeys = muted.WrittenKeys;
        ChangedKeys = muted.ChangedKeys;
        Journal.IsOn = muted.WasJournalOn;
    }

    private void Count(int database) => KeyChanges += database < StoreLimits.DatabasesMax ? 1 : 0;

    /// <summary>The parties that listened before <see cref="Mute"/>.</summary>
    public readonly record struct Muted(IKeyWatcher? KeyWatcher, IWrittenKeys? WrittenKeys, IChangedKeys? ChangedKeys, bool WasJournalOn);
}
