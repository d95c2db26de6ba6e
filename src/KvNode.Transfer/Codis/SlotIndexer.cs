using KvNode.Commands;
using KvNode.Commands.Projections;
using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Storage;

namespace KvNode.Transfer.Codis;

/// <summary>Keeps the slot indexes true, and notes which moving keys are written. While there are none of both, the store's writer does not
/// know it.</summary>
/// <remarks>The store names each key that a command is about to write. When the command has run, the indexer looks at what has become of it. So
/// the index follows from the state, whatever the command was. The apply thread's.</remarks>
internal sealed class SlotIndexer : IKeyIndex
{
    // By database: no key of its index expires earlier. 0: nobody has looked.
    private readonly SortedList<int, long> _nextExpiryMs = [];

    private readonly ChangedKeys<ValueTuple> _changed = new();
    private WriteView _view = null!;
    private bool _isFollowing;
    private bool _hasBatches;

    public bool IsOn => _isFollowing || _hasBatches;

    /// <summary>Looks which indexes and batches a state has that this node has not made itself.</summary>
    public void Load(KeyspaceView view)
    {
        _isFollowing = false;
        ForgetExpiries(view);
        foreach (var database in CodisDatabases.In(view))
        {
            view.Database = database;
            using var index = new SlotIndex(view);
            _isFollowing |= index.Exists;
        }

        view.Database = 0;
        LookForBatches(view);
    }

    /// <summary>A batch has ended. There may be others.</summary>
    public void LookForBatches(KeyspaceView view)
    {
        using var selected = new SelectedDatabase(view, 0);
        _hasBatches = false;
        foreach (var database in CodisDatabases.In(view))
        {
            view.Database = database;
            using var moving = new MovingKeys(view);
            _hasBatches |= moving.Batch != 0;
        }
    }

    /// <summary>There is a new index.</summary>
    public void FollowIndex(in WriteContext cx)
    {
        _isFollowing = true;
        ForgetExpiries(cx.Db);
        _nextExpiryMs[cx.Db.Database] = 0;
        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
    }

    /// <summary>There is a new batch.</summary>
    public void FollowBatch(in WriteContext cx)
    {
        _hasBatches = true;
        cx.State.Indexes.Watch(cx.Db, cx.Channels.Events);
    }

    public void TakeExpired(WriteView view)
    {
        if (!_isFollowing)
        {
            return;
        }

        using var selected = new SelectedDatabase(view, 0);
        for (var i = 0; i < _nextExpiryMs.Count; i++)
        {
            var database = _nextExpiryMs.GetKeyAtIndex(i);
            if (_nextExpiryMs.GetValueAtIndex(i) <= view.ClockMs)
            {
                view.Database = database;
                using var index = new SlotIndex(view);
                _nextExpiryMs[database] = index.RemoveExpired(CommandLimits.ExpiredKeysMax);
            }
        }
    }

    public void BeginCommand(WriteView view) => _view = view;

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        if (database < StoreLimits.DatabasesMax)
        {
            _ = _changed.TryAdd(database, key, out _);
        }
    }

    public void Clearing(int database)
    {
        using var selected = new SelectedDatabase(_view, database);
        if (HasIndex())
        {
            SlotIndex.Clear(_view, database);
        }

        KeepBatchHere();
    }

    /// <summary>The index is emptied. The next slot command begins to take in the new keys.</summary>
    public void Replacing(int database)
    {
        Clearing(database);
        using var selected = new SelectedDatabase(_view, database);
        if (HasIndex())
        {
            SlotIndex.TakenInUpTo(_view, database, next: []);
        }
    }

    public void Swapping(int first, int second)
    {
        EndCommand();
        SlotIndex.Swap(_view, first, second);
        (_nextExpiryMs[first], _nextExpiryMs[second]) = (0, 0);
        foreach (var database in (ReadOnlySpan<int>)[first, second])
        {
            using var selected = new SelectedDatabase(_view, database);
            KeepBatchHere();
        }
    }

    public void EndCommand()
    {
        if (_changed.Count == 0)
        {
            return;
        }

        for (var i = 0; i < _changed.Count; i++)
        {
            using var selected = new SelectedDatabase(_view, _changed.DatabaseAt(i));
            Follow(_view.Database, _changed[i]);
        }

        _changed.Clear();
    }

    private void Follow(int database, ReadOnlySpan<byte> key)
    {
        if (_hasBatches)
        {
            using var moving = new MovingKeys(_view);
            if (moving.Batch != 0)
            {
                moving.NoteChange(key);
            }
        }

        var exists = _view.TryGetInfo(key, out var info);
        using var index = new SlotIndex(_view);
        if (!index.Exists)
        {
            return;
        }

        if (!exists)
        {
            index.Remove(key);
            return;
        }

        index.Put(key, info.AbsentAtMs);
        if (info.AbsentAtMs != 0)
        {
            _nextExpiryMs[database] = Math.Min(_nextExpiryMs.GetValueOrDefault(database), info.AbsentAtMs);
        }
    }

    private void ForgetExpiries(KeyspaceView view)
    {
        foreach (var database in CodisDatabases.In(view))
        {
            _nextExpiryMs[database] = 0;
        }
    }

    private bool HasIndex()
    {
        using var index = new SlotIndex(_view);
        return index.Exists;
    }

    /// <summary>All keys of the database go, or come from another one: nothing of the batch may be deleted here.</summary>
    private void KeepBatchHere()
    {
        using var moving = new MovingKeys(_view);
        if (moving.Batch != 0)
        {
            moving.Clear();
        }
    }
}
