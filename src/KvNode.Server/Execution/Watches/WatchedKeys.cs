using System.Runtime.InteropServices;
using KvNode.Storage;

namespace KvNode.Server.Execution;

/// <summary>A key that clients of this node watch. The lock of <see cref="WatchedKeys"/> guards it.</summary>
/// <param name="name">The database's number and the key.</param>
internal sealed class WatchedKey(byte[] name)
{
    public int Database => DatabaseCode.Read(name);

    public ReadOnlySpan<byte> Key => DatabaseCode.Skip(name);

    public int Clients { get; set; }

    /// <summary>The last index of the last batch that has stored it.</summary>
    public ulong StoredAt { get; set; }
}

/// <summary>One client's watch of one key.</summary>
/// <param name="Name">The database's number and the key.</param>
/// <param name="Version">See <see cref="KeyspaceView.VersionOf"/>.</param>
/// <param name="Index">Of the view that showed that version.</param>
internal readonly record struct KeyWatch(byte[] Name, WatchedKey Shared, long Version = 0, ulong Index = 0);

/// <summary>The keys that this node's clients watch, and the entries that have stored them. It is not replicated. Any thread.</summary>
/// <remarks>A client adds its keys, waits for <see cref="WhenPublishedAsync"/>, and then opens its view. So each write is in that view, or is noted here.</remarks>
internal sealed class WatchedKeys
{
    private readonly Lock _lock = new();

    // A client can compute the hashes, so they are mixed with this process's seed.
    private readonly Dictionary<ulong, WatchedKey> _keys = new(EqualityComparer<ulong>.Create(
        static (left, right) => left == right, static hash => HashCode.Combine((uint)hash, (uint)(hash >> 32))));

    private TaskCompletionSource? _published;

    // The last index of the batch in progress; 0: there is none.
    private ulong _batch;

    // The index of the last snapshot. This node has not seen the entries before it.
    private ulong _installedAt;
    private long _offset;
    private volatile bool _isHistoryReady;

    /// <inheritdoc cref="WriteHistory.IsReady"/>
    public bool IsHistoryReady => _isHistoryReady;

    /// <param name="name">The database's number and the key.</param>
    public WatchedKey Add(byte[] name)
    {
        var hash = KeyJournal.HashOf(DatabaseCode.Read(name), DatabaseCode.Skip(name));
        using var locked = _lock.EnterScope();
        var key = CollectionsMarshal.GetValueRefOrAddDefault(_keys, hash, out _) ??= new WatchedKey(name);
        key.Clients++;
        return key;
    }

    public void Remove(WatchedKey key)
    {
        using var locked = _lock.EnterScope();
        if (--key.Clients == 0)
        {
            _ = _keys.Remove(KeyJournal.HashOf(key.Database, key.Key));
        }
    }

    /// <summary>Completes when views show the batch in progress.</summary>
    public Task WhenPublishedAsync()
    {
        lock (_lock)
        {
            return _batch == 0 ? Task.CompletedTask : (_published ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>False: none of the keys was stored between its watch and this offset of the <see cref="WriteHistory"/>.</summary>
    public bool MayHaveChanged(List<KeyWatch> watches, out long offset)
    {
        using var locked = _lock.EnterScope();
        offset = _offset;
        foreach (var watch in watches)
        {
            if (watch.Shared.StoredAt > watch.Index || (watch.Version == 0 && _installedAt > watch.Index))
            {
                return true;
            }
        }

        return false;
    }

    /// <returns>False: no client needs to hear of this batch's keys.</returns>
    public bool BeginBatch(ulong lastIndex)
    {
        using var locked = _lock.EnterScope();
        _batch = lastIndex;
        return _keys.Count > 0;
    }

    /// <summary>After the batch is published.</summary>
    public void EndBatch()
    {
        using var locked = _lock.EnterScope();
        _batch = 0;
        _published?.SetResult();
        _published = null;
    }

    public void NoteStored(ReadOnlySpan<ulong> hashes)
    {
        using var locked = _lock.EnterScope();
        for (var i = 0; i < hashes.Length && _keys.Count > 0; i++)
        {
            if (_keys.TryGetValue(hashes[i], out var key))
            {
                key.StoredAt = _batch;
            }
        }
    }

    /// <param name="isChanged">It may read the disk, so it runs without the lock.</param>
    public void NoteChanged(Func<WatchedKey, bool> isChanged)
    {
        WatchedKey[] keys;
        lock (_lock)
        {
            keys = [.. _keys.Values];
        }

        foreach (var key in keys)
        {
            if (isChanged(key))
            {
                using var locked = _lock.EnterScope();
                key.StoredAt = _batch;
            }
        }
    }

    /// <param name="hasSwapped">The skipped entries have swapped databases, so no revision proves that its key has stayed.</param>
    public void NoteSnapshot(ulong index, bool hasSwapped)
    {
        using var locked = _lock.EnterScope();
        _installedAt = index;
        if (hasSwapped)
        {
            foreach (var key in _keys.Values)
            {
                key.StoredAt = index;
            }
        }
    }

    /// <summary>All changes up to the history's present offset have been noted.</summary>
    public void Advance(WriteHistory history)
    {
        using var locked = _lock.EnterScope();
        _offset = history.Offset;
        _isHistoryReady = history.IsReady;
    }
}
