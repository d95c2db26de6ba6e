using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Replicas;

namespace KvNode.Shards.Copy;

/// <summary>Writes down the changes of the keys of some slots, for a <see cref="ChangeQueue"/>. Replicas hear of all changes as without it.</summary>
/// <remarks>The changes are the commands of a <see cref="Piece"/>, <see cref="Owe"/> and FLUSHALL. The filter does not know the mark of the
/// <see cref="CopyWalk"/>, so the apply thread shares nothing with it but the queue. Apply thread, but for <see cref="Replace"/>.</remarks>
internal sealed class SlotFilter : IChangeFilter, ICommandWatcher, IItemWatcher, IKeyIndex, IDisposable
{
    private const long NoRevision = -1;

    private readonly ChangeWriter _changes = new();
    private readonly SinkFork _fork;

    // Of this batch.
    private readonly List<(int Own, int OfReplicas)> _marks = [];

    // The key that gets a new revision, perhaps without a change that a command could repeat.
    private readonly RespWriter _touched = new();
    private bool _isTouched;

    private ChangeQueue? _wanted;

    // Null: the filter is off in this batch.
    private ChangeQueue? _queue;
    private ICommandWatcher? _replicas;
    private WriteView _view = null!;

    // Of the last AT.
    private long _revision = NoRevision;

    public SlotFilter() => _fork = new SinkFork(_changes);

    /// <summary>With a key: its value must be sent anew, because it is long or came from another key.</summary>
    public static ReadOnlySpan<byte> Owe => "OWE"u8;

    public bool IsOn => _queue is not null;

    public void Dispose()
    {
        _changes.Dispose();
        _fork.Dispose();
        _touched.Dispose();
    }

    /// <summary>Later batches go to this queue. Any thread.</summary>
    /// <returns>The one before.</returns>
    public ChangeQueue? Replace(ChangeQueue? queue) => Interlocked.Exchange(ref _wanted, queue);

    public void BeginBatch(WriteView view)
    {
        (_view, _queue) = (view, Volatile.Read(ref _wanted) is { IsOpen: true } queue ? queue : null);
        _changes.ClockOffset = view.ClockOffset;
    }

    public IValueWatcher? Beside(IValueWatcher? other)
    {
        if (_queue is null)
        {
            return other;
        }

        _replicas = (ICommandWatcher?)other;
        return this;
    }

    public void EndBatch(ulong index)
    {
        if (_queue is null)
        {
            return;
        }

        _changes.Close();
        if (_changes.IsBroken || _changes.HasDropped)
        {
            _queue.Fail("a few entries have changed more in these slots than a copy can hold");
        }
        else if (!_changes.IsEmpty)
        {
            _queue.Add(index, _changes.Written);
        }

        _changes.Reset();
        _marks.Clear();
        (_queue, _revision) = (null, NoRevision);
    }

    public void EndCommand()
    {
        if (_queue is null)
        {
            return;
        }

        _fork.Flush();
        WriteTouched();
        if (!_changes.Times.IsEmpty)
        {
            using var paused = _view.Meter.Pause();
            _changes.Times.Write(_view, Stamped());
            _changes.Times.Clear();
        }
    }

    public void Changing(int database, ReadOnlySpan<byte> key)
    {
        if (Takes(database, key) && !IsTouched(key))
        {
            WriteTouched();
            _touched.Reset();
            _touched.Raw(key);
            _isTouched = true;
        }
    }

    public void SetString(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        var isTaken = TakesAnew(database, key);
        _replicas?.SetString(database, key, value, expireAtMs);
        if (isTaken && value.Length > StoreLimits.WholeStringBytesMax)
        {
            WriteOwed(key);
        }
        else if (isTaken && Stamped().In(0).Begin(Piece.Put, 3, value.Length) is { } command)
        {
            Piece.WritePut(command, key, value, _view.Revision, _view.ClockOffset.ToWall(expireAtMs));
        }
    }

    public void SetPart(int database, ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> part)
    {
        WriterOf(database, key)?.SetPart(database, key, offset, part);
        _replicas?.SetPart(database, key, offset, part);
    }

    public void SetExpiry(int database, ReadOnlySpan<byte> key, long expireAtMs)
    {
        WriterOf(database, key)?.SetExpiry(database, key, expireAtMs);
        _replicas?.SetExpiry(database, key, expireAtMs);
    }

    public void SetWhole(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (TakesAnew(view.Database, key))
        {
            WriteOwed(key);
        }

        _replicas?.SetWhole(view, key);
    }

    public void Remove(int database, ReadOnlySpan<byte> key)
    {
        if (TakesAnew(database, key))
        {
            _changes.Remove(database, key);
        }

        _replicas?.Remove(database, key);
    }

    public void Rename(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
        // The walk knows whether the target has both names.
        if (TakesAnew(database, key) | TakesAnew(database, newKey))
        {
            Stamped().Rename(database, key, newKey);
        }

        _replicas?.Rename(database, key, newKey);
    }

    public void Move(int database, ReadOnlySpan<byte> key, int newDatabase)
    {
        if (TakesAnew(database, key) || TakesAnew(newDatabase, key))
        {
            WriteOwed(key);
        }

        _replicas?.Move(database, key, newDatabase);
    }

    public void Clear(int database)
    {
        WriteVoid(database == 0);
        _replicas?.Clear(database);
    }

    public void ClearAll()
    {
        WriteVoid(isVoid: true);
        _replicas?.ClearAll();
    }

    public void Swap(int first, int second)
    {
        WriteVoid(first != second && (first == 0 || second == 0));
        _replicas?.Swap(first, second);
    }

    void IValueWatcher.Replace()
    {
        WriteVoid(isVoid: true);
        _replicas?.Replace();
    }

    public int Mark()
    {
        EndCommand();
        _marks.Add((_changes.Mark(), _replicas?.Mark() ?? 0));
        return _marks.Count - 1;
    }

    public void UndoTo(int mark)
    {
        _fork.Flush();
        _changes.UndoTo(_marks[mark].Own);
        _changes.Times.Clear();
        _replicas?.UndoTo(_marks[mark].OfReplicas);
        (_isTouched, _revision) = (false, NoRevision);
    }

    public ICommandSink? SinkOf(int database, scoped ReadOnlySpan<byte> key, ValueKind tag)
    {
        var isTaken = WriterOf(database, key) is not null;
        var replicas = _replicas?.SinkOf(database, key, tag);
        return isTaken ? _fork.For(key, _view.Layouts[tag].ReportsItems, replicas) : replicas;
    }

    public void NoteTime(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> member)
    {
        WriterOf(database, key)?.NoteTime(database, key, member);
        _replicas?.NoteTime(database, key, member);
    }

    public void PutItem(in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (WriterOf(owner.Database, owner.Key) is { } changes)
        {
            ItemCopy.WritePut(changes, owner, kind, name, value);
        }
    }

    public void DeleteItem(in WatchedCollection owner, byte kind, ReadOnlySpan<byte> name)
    {
        if (WriterOf(owner.Database, owner.Key) is { } changes)
        {
            ItemCopy.WriteDelete(changes, owner, kind, name);
        }
    }

    public void ClearItems(in WatchedCollection owner)
    {
        if (WriterOf(owner.Database, owner.Key) is { } changes)
        {
            ItemCopy.WriteClear(changes, owner);
        }
    }

    public void SetHead(in WatchedCollection owner, long revision, ReadOnlySpan<byte> metadata)
    {
        if (TakesAnew(owner.Database, owner.Key))
        {
            ItemCopy.WriteHead(Stamped(), owner, revision, metadata);
        }
    }

    void IKeyIndex.BeginCommand(WriteView view)
    {
    }

    void IKeyWatcher.Clearing(int database)
    {
    }

    void IKeyWatcher.Replacing(int database)
    {
    }

    void IKeyWatcher.Swapping(int first, int second)
    {
    }

    /// <summary>Every change begins here, so that the fork's command stays before it.</summary>
    private bool Takes(int database, ReadOnlySpan<byte> key)
    {
        _fork.Flush();
        return database == 0 && _queue!.Slots.ContainsKey(SpreadRule.In(_view), database, key);
    }

    /// <summary>The same for a change that needs no TOUCH.</summary>
    private bool TakesAnew(int database, ReadOnlySpan<byte> key)
    {
        var isTaken = Takes(database, key);
        _isTouched &= !(isTaken && IsTouched(key));
        return isTaken;
    }

    private bool IsTouched(ReadOnlySpan<byte> key) => _isTouched && _touched.Written.SequenceEqual(key);

    private ChangeWriter? WriterOf(int database, ReadOnlySpan<byte> key) => Takes(database, key) ? Stamped() : null;

    private ChangeWriter Stamped()
    {
        if (_revision != _view.Revision)
        {
            _revision = _view.Revision;
            _changes.In(0).Begin(Piece.At, 1)?.Bulk(_revision);
        }

        return _changes;
    }

    private void WriteTouched()
    {
        if (_isTouched)
        {
            _isTouched = false;
            Stamped().In(0).Begin(Piece.Touch, 1)?.Bulk(_touched.Written);
        }
    }

    private void WriteOwed(ReadOnlySpan<byte> key) => _changes.In(0).Begin(Owe, 1)?.Bulk(key);

    private void WriteVoid(bool isVoid)
    {
        _fork.Flush();
        if (isVoid)
        {
            _changes.ClearAll();
        }
    }
}
