using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Replicas;

namespace KvNode.Shards.Copy;

/// <summary>Makes the pieces of one copy of some slots: their keys in key order, and the changes of the keys before the mark.</summary>
/// <remarks>Invariant: after the changes up to a view, the target has each key before the mark as that view does, unless the key is owed.
/// One thread at a time.</remarks>
internal sealed class CopyWalk : IDisposable
{
    private readonly ChangeQueue _queue;
    private readonly PieceWriter _pieces;
    private readonly ChangeWriter _values;
    private readonly SinkFork _relay;
    private readonly ItemWarmer _warmer;
    private readonly OwedKeys _owed = new();
    private ArgRange[] _ranges = new ArgRange[16];

    // Of the last view. A prefix that it has gained had no key then.
    private SpreadRule _rule = SpreadRule.Everything;

    // The last key that the walk has passed; null: none.
    private byte[]? _mark;
    private bool _isAtEnd;

    // Of all slots: at the beginning, and passed since.
    private long _keys;
    private long _keysPassed;

    /// <param name="send">Takes a piece, and may wait or throw.</param>
    public CopyWalk(ChangeQueue queue, Action<byte[]> send)
    {
        _queue = queue;
        _pieces = new PieceWriter(send);
        _values = new ChangeWriter { Sent = AddAll, StringBytesMax = StoreLimits.WholeStringBytesMax };
        _relay = new SinkFork(_values);
        _warmer = new ItemWarmer(queue.Slots);
    }

    /// <summary>The mark is behind all keys, and none is owed.</summary>
    public bool IsDone => _isAtEnd && _owed.IsEmpty;

    /// <summary>All keys were removed at once. The copy must begin anew.</summary>
    public bool IsVoid { get; private set; }

    /// <inheritdoc cref="Store.HasColdPages"/>
    public bool IsCold { get; set; }

    public long KeysSent { get; private set; }

    /// <summary>The part of the keys that the mark has passed, from 0 to 1.</summary>
    public double Fraction => _isAtEnd ? 1 : Math.Min(1, (double)_keysPassed / Math.Max(1, _keys));

    public void Dispose()
    {
        _relay.Dispose();
        _values.Dispose();
        _pieces.Dispose();
    }

    /// <summary>Passes on the changes of the oldest batch, unless it is behind this index.</summary>
    public bool TryPassChanges(ulong indexMax)
    {
        if (IsVoid || !_queue.TryTake(indexMax, out var changes))
        {
            return false;
        }

        for (ReadOnlySpan<byte> rest = changes; !rest.IsEmpty && !IsVoid;)
        {
            Pass(Next(ref rest));
        }

        if (_owed.IsHopeless)
        {
            _queue.Fail("keys of the slots are renamed or replaced faster than they are copied");
        }

        return true;
    }

    /// <summary>Sends the changes up to the view, some owed keys, and the next stretch.</summary>
    /// <param name="view">No older than the queue, and than the changes that were passed on.</param>
    /// <param name="keysMax">The stretch passes so many keys at most.</param>
    public void Step(StoreReadView view, int keysMax = ShardLimits.CopyStretchKeysMax)
    {
        _rule = SpreadRule.In(view);
        while (TryPassChanges(view.Index))
        {
            // Each of them is older than the keys that follow.
        }

        if (IsVoid)
        {
            return;
        }

        // The target tells of the keys that expire after SEAL, so it must get and keep them.
        view.ShowKeptTime();
        (_pieces.ClockMs, _values.ClockOffset) = (view.WallMs, view.ClockOffset);
        SendOwed(view, keysMax);
        if (_isAtEnd)
        {
            _owed.EndStretch();
        }
        else
        {
            SendStretch(view, keysMax);
        }

        _pieces.Flush();
    }

    private CommandArgs Next(scoped ref ReadOnlySpan<byte> commands)
    {
        var isWhole = CommandReader.TryParse(commands, ref _ranges, out var args, out var length);
        Invariant.Check(isWhole, "the changes of a copy are whole commands");
        commands = commands[length..];
        return args;
    }

    private void Pass(CommandArgs args)
    {
        var name = args[0];
        if (name.SequenceEqual(Piece.At))
        {
            _ = CommandNumbers.TryParse(args[1], out var revision);
            _pieces.At(revision);
        }
        else if (name.SequenceEqual(Piece.Delete))
        {
            for (var i = 1; i < args.Count; i++)
            {
                Delete(args[i]);
            }
        }
        else if (name.SequenceEqual(SlotFilter.Owe))
        {
            Owe(args[1]);
        }
        else if (name.SequenceEqual(Piece.Rename) && !(IsAtTarget(args[1]) && IsAtTarget(args[2])))
        {
            Delete(args[1]);
            Owe(args[2]);
        }
        else if (name.SequenceEqual("FLUSHALL"u8))
        {
            IsVoid = true;
        }
        else if (!name.SequenceEqual("SELECT"u8) && IsAtTarget(args[1]))
        {
            _pieces.Add(args.Raw);
        }
    }

    private bool IsAtTarget(ReadOnlySpan<byte> key) =>
        (_isAtEnd || (_mark is not null && key.SequenceCompareTo(_mark) <= 0)) && _queue.Slots.ContainsKey(_rule, database: 0, key) && !_owed.Contains(key);

    private void Delete(ReadOnlySpan<byte> key)
    {
        if (IsAtTarget(key))
        {
            _pieces.Delete(key);
        }
    }

    private void Owe(ReadOnlySpan<byte> key)
    {
        if (IsAtTarget(key))
        {
            _owed.Add(key);
        }
    }

    private void SendOwed(StoreReadView view, int keysMax)
    {
        for (var end = _pieces.Bytes + ShardLimits.CopyStretchBytes; !_owed.IsEmpty && _pieces.Bytes < end && keysMax-- > 0; _owed.RemoveOldest())
        {
            if (view.TryGetInfo(_owed.Oldest, out var info))
            {
                SendWhole(view, _owed.Oldest, info);
            }
            else
            {
                _pieces.Delete(_owed.Oldest);
            }
        }
    }

    private void SendStretch(StoreReadView view, int keysMax)
    {
        _keys = _mark is null ? view.Count : _keys;
        var end = _pieces.Bytes + ShardLimits.CopyStretchBytes;
        using var keys = view.Scan(new KeyRange { Start = _mark, StartExclusive = _mark is not null });
        while (keys.Step())
        {
            if (keys.IsLive)
            {
                _keysPassed++;
                if (_queue.Slots.ContainsKey(_rule, database: 0, keys.Key))
                {
                    Send(view, keys);
                }
            }

            if (--keysMax == 0 || _pieces.Bytes >= end)
            {
                _mark = keys.Key.ToArray();
                return;
            }
        }

        _isAtEnd = true;
    }

    private void Send(StoreReadView view, KeyCursor key)
    {
        var info = key.Info;
        if (info.Kind == ValueKind.String && key.Value is { Length: <= PieceWriter.PutBytesMax } value)
        {
            // The walk has the value at hand, so no lookup is needed.
            _pieces.Put(key.Key, value.Join(), info.Revision, _values.ClockOffset.ToWall(info.ExpireAtMs));
        }
        else
        {
            if (IsCold)
            {
                _warmer.WarmFrom(view, key.Key);
            }

            SendWhole(view, key.Key, info);
        }

        KeysSent++;
    }

    private void SendWhole(StoreReadView view, ReadOnlySpan<byte> key, in KeyInfo info)
    {
        _pieces.At(info.Revision);
        if (view.Layouts[info.Kind].ReportsItems)
        {
            _values.Remove(0, key);
            ItemCopy.WriteWhole(_values, view, key, info);
            DataType.Of(info.Kind).Rewrite(view, key, _relay.For(key, isRelayed: true, replicas: null));
            _relay.Flush();
            if (info.ExpireAtMs != 0)
            {
                _values.SetExpiry(0, key, info.ExpireAtMs);
            }
        }
        else
        {
            _values.SetWhole(view, key);
        }

        _values.Close();
        AddAll(_values.Written);
        _values.Reset();
    }

    private void AddAll(ReadOnlySpan<byte> commands)
    {
        while (!commands.IsEmpty)
        {
            _pieces.Add(Next(ref commands).Raw);
        }
    }
}
