using KvNode.Commands;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Replicas;

/// <summary>The stream of writes that a plain Redis reads when it is a replica of the cluster.</summary>
/// <remarks>Each node makes it from what the entries of the log change, so it has the same bytes everywhere, and a replica can go on at any
/// node. Without replicas there is no stream. The apply thread's, if nothing else is said.</remarks>
#pragma warning disable CA1001 // it lives as long as the node
internal sealed class ReplicaStream : IChangeSink
#pragma warning restore CA1001
{
    private readonly ChangeWriter _changes;
    private readonly CopyPiece _write;
    private ClusterState _state = null!;
    private volatile ReplicaBacklog? _backlog;
    private ReplicationPosition _position;
    private bool _isChanged;

    // As they were before the present entry; null: it has not touched them.
    private ReplicaFunctions? _functions;

    // As it was before the present entry.
    private SlotTable? _table;

    public ReplicaStream()
    {
        _changes = new ChangeWriter { Swapped = Expired.Swap, Level = () => _state.EntryLevel };
        _write = Write;
    }

    public IValueWatcher Watcher => _changes;

    public BacklogStatus? Status => _backlog is { } backlog ? new(backlog.History, backlog.First, backlog.End, BacklogBytesMax) : null;

    public bool TakesExpired => !Expired.IsFull;

    public bool IsBroken => _changes.IsBroken;

    /// <summary>The part of the stream that this node still has; null while there is no stream. Any thread.</summary>
    public ReplicaBacklog? Backlog => _backlog;

    /// <summary>Keys that have expired here, and that replicas still have.</summary>
    public ExpiredForReplicas Expired { get; } = new();

    public StreamTaps Taps { get; } = new();

    /// <inheritdoc cref="StreamTaps.Open"/>
    public StreamTap? OpenTap(StreamPlace place) => Taps.Open(Backlog, place);

    public bool IsOnlyTapped { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Bytes of the stream that the node keeps. Any thread.</summary>
    public long BacklogBytesMax { get; set; } = CommandLimits.ReplicaBacklogBytes;

    private long TimeMs => _state.EntryTimeMs;

    public void Attach(ClusterState state) => _state = state;

    /// <summary>Takes a state that this node has not made itself.</summary>
    public void Load(KeyspaceView view)
    {
        _position = ReplicationPosition.In(view);
        (_functions, _table) = (null, SlotTable.In(view));
        _changes.ClockOffset = view.ClockOffset;
        _changes.Reset();
        Begin();
    }

    public void StepClock(WriteView view) => _changes.ClockOffset = view.ClockOffset;

    /// <summary>Takes what an earlier run of the node has kept of the stream, if it leads to the present state.</summary>
    /// <param name="first">The offset of its first byte.</param>
    public void Resume(uint history, long first, ReadOnlySpan<byte> bytes)
    {
        var count = _position.Offset - first;
        if (_position.IsOn && history == _position.History && count >= 0 && count <= bytes.Length)
        {
            _backlog = new ReplicaBacklog(history, first);
            _backlog.Write(bytes[..(int)count]);
            _backlog.Release(BacklogBytesMax);
        }
    }

    /// <summary>A node has replicas: there is a stream from now on, and it does not stay silent for long.</summary>
    public void Want(WriteView view)
    {
        _isChanged = true;
        if (!_position.IsOn)
        {
            _position = new ReplicationPosition(_position.History + 1, IsOn: true, ReplicationPosition.FirstOffset, TimeMs, TimeMs);
            _table = SlotTable.In(view);
            _changes.Reset();
            Begin();
            _state.WatchValues(view);
            return;
        }

        _position = _position with { WantedMs = TimeMs };
        if (TimeMs - _position.WrittenMs >= TransferLimits.ReplicaSilenceMilliseconds / 2)
        {
            _changes.Ping();
        }
    }

    /// <summary>The stream ends with the present entry, as if no node had had replicas for long.</summary>
    /// <returns>False: there is none.</returns>
    public bool TryEnd()
    {
        _position = _position.IsOn ? _position with { WantedMs = 0 } : _position;
        return _position.IsOn;
    }

    /// <summary>A key has expired. Replicas do not delete it by themselves.</summary>
    public void Expire(WriteView view, ReadOnlySpan<byte> key)
    {
        Expired.Remove(view.Database, key);
        if (_position.IsOn && !view.Exists(key))
        {
            _changes.Remove(view.Database, key);
        }
    }

    public void Mend() => _changes.Mend();

    public void AddExpired(IReadOnlyList<ExpiredKey> keys) => Expired.Add(keys);

    public void Publish(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message) => _changes.Publish(channel, message);

    public void WatchFunctions(KeyspaceView view) => _functions ??= ReplicaFunctions.In(view);

    public void EndEntry(WriteView view)
    {
        if (TryWriteChanges(areOneStep: true) && !_changes.Times.IsEmpty)
        {
            _changes.Times.Write(view, _changes);
            _ = TryWriteChanges(areOneStep: false);
        }

        _changes.Times.Clear();
        if (_functions?.ChangesTo(view) is { Length: > 0 } commands)
        {
            Write(commands);
            _isChanged = true;
        }

        _functions = null;
        if (SlotTable.In(view) != _table)
        {
            NoteSlots(SlotTable.In(view));
        }

        if (TimeMs - _position.WantedMs > TransferLimits.ReplicaLingerMilliseconds)
        {
            _position = _position with { IsOn = false };
            _isChanged = true;
            Begin();
            _state.WatchValues(view);
        }

        if (_isChanged)
        {
            _isChanged = false;
            _position.Save(view);
        }
    }

    public void Release()
    {
        _backlog?.Release(IsOnlyTapped ? Math.Min(BacklogBytesMax, TransferLimits.TappedBacklogBytes) : BacklogBytesMax);
        Taps.Notify();
    }

    private void NoteSlots(SlotTable? table)
    {
        if (_state.EntryLevel >= Since.ExactReplicas && SlotNote.Of(table) is var note && note != SlotNote.Of(_table))
        {
            Write(note.Encode());
            _isChanged = true;
        }

        // A tap has begun with the keys of the slots that were served then.
        if (!Equals(table?.SlotsIn(SlotState.Served), _table?.SlotsIn(SlotState.Served)))
        {
            Taps.End();
        }

        _table = table;
    }

    /// <param name="areOneStep">Several commands become a transaction.</param>
    /// <returns>False when commands cannot say them: a new history has begun.</returns>
    private bool TryWriteChanges(bool areOneStep)
    {
        var isSeveral = _changes.End();
        var isBroken = _changes.IsBroken;
        if (isBroken)
        {
            _position = _position with { History = _position.History + 1 };
            _isChanged = true;
            Begin();
        }
        else if (!_changes.IsEmpty)
        {
            WriteChanges(isSeveral && areOneStep);
        }

        _changes.Reset();
        return !isBroken;
    }

    private void WriteChanges(bool isTransaction)
    {
        if (_changes.HasDropped)
        {
            SkipChanges(isTransaction);
        }
        else if (isTransaction)
        {
            ReplicaTransaction.Write(_changes.Written, _changes.HasModuleCommand, _write);
        }
        else
        {
            Write(_changes.Written);
        }

        _position = _position with { WrittenMs = TimeMs };
        _isChanged = true;
    }

    /// <summary>This node had no room for the changes. Its offset grows as that of the others does, and only its own readers need a new copy.</summary>
    private void SkipChanges(bool isTransaction)
    {
        if (isTransaction && _changes.HasModuleCommand)
        {
            // The length of such a transaction depends on the commands that are gone.
#pragma warning disable MA0012 // the node ends as it does when the kernel refuses memory
            throw new InsufficientMemoryException("neither memory nor the disk has room for the changes that replicas get");
#pragma warning restore MA0012
        }

        _position = _position with { Offset = _position.Offset + _changes.Length + (isTransaction ? ReplicaTransaction.FrameBytes : 0) };
        RenewBacklog();
    }

    /// <summary>Long changes are released piece by piece, so that the backlog never holds them whole, and the append-only files still get each byte.
    /// The entry is committed, and its last piece, which has the EXEC, waits until clients can see it.</summary>
    private void Write(ReadOnlySpan<byte> commands)
    {
        _position = _position with { Offset = _position.Offset + commands.Length };
        while (!commands.IsEmpty)
        {
            if (_backlog!.UnreleasedBytes >= TransferLimits.ChangesPieceBytes)
            {
                // A copy that begins now has a view from before this batch, so the backlog keeps as much as for a slow replica.
                _backlog.Release(Math.Max(BacklogBytesMax, TransferLimits.ReplicaLagBytesMax));
                Taps.Notify();
            }

            var piece = ChangeWriter.FirstPiece(commands);
            _backlog.Write(piece);
            commands = commands[piece.Length..];
        }
    }

    private void Begin()
    {
        Expired.Clear();
        RenewBacklog();
    }

    private void RenewBacklog()
    {
        var before = _backlog;
        _backlog = _position.IsOn ? new ReplicaBacklog(_position.History, _position.Offset) : null;
        _state.Sink = _position.IsOn ? this : null;
        before?.Close();
        Taps.Notify();
    }
}
