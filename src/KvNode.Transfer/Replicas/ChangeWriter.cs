using KvNode.Commands;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Native;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>Writes what happens to keys as commands that every Redis knows.</summary>
/// <remarks>Before the first command and after <see cref="End"/> the reader speaks of database 0. Commands that add to the same
/// collection become one. One thread at a time.
/// <para>A PDEL becomes a DEL of each name, so the commands may be larger than the node's memory. Long ones therefore move to a list that spills to a file.
/// If the disk is full too, the writer only counts them. Their bytes and their length never depend on where they are.</para></remarks>
internal sealed class ChangeWriter : ICommandWatcher, ICommandSink, IDisposable
{
    private const int WordsMax = 1024;
    private const int MergedBytesMax = 16 * 1024;

    // The commands are in this order: in the list, dropped, in the writer.
    private readonly SpillingList<byte> _earlier = new();
    private readonly RespWriter _written = new() { BytesMax = int.MaxValue };
    private int _droppedBytes;

    // Each SWAPDB that is written, and its position.
    private readonly Stack<(int At, int First, int Second)> _swaps = new();

    // Of the database that the reader has selected; -1: nobody knows.
    private int _database;

    // The database of the next command.
    private int _target;

    // The command that may get further words. Its header is written when it gets no more.
    private int _openAt;
    private int _openWords;
    private int _keyAt;
    private int _keyBytes;
    private int _firstEnd;

    /// <summary>Takes what was written as soon as it is a piece worth sending; null: all is kept.</summary>
    public CopyPiece? Sent { get; init; }

    /// <summary>Called when a SWAPDB is written, and again when it is taken back.</summary>
    public Action<int, int>? Swapped { get; init; }

    /// <summary>Something has happened that commands cannot say, or too much. All that was written is void.</summary>
    public bool IsBroken { get; private set; }

    /// <summary>The times of fields that are still to write. <see cref="Reset"/> leaves them.</summary>
    public PendingTimes Times { get; } = new();

    public CommandDialect Dialect => CommandDialect.Oldest;

    /// <summary>The owner keeps it equal to the store's.</summary>
    public ClockOffset ClockOffset { get; set; }

    /// <summary>The level of the entry whose changes are written, if all nodes must write the same bytes; null: only this node writes them.</summary>
    public Func<int>? Level { get; init; }

    public bool TakesStandIns => Level is null || Level() >= Since.ExactReplicas;

    public long StringBytesMax { get; init; } = CommandLimits.ValueBytes.Default;

    public PendingLinks? Links { get; init; }

    /// <summary>A command that <see cref="ReplicaTransaction.IsOfModule"/> was written since <see cref="Reset"/>, and may have been taken back.</summary>
    public bool HasModuleCommand { get; private set; }

    /// <summary>This node had no room for some commands. <see cref="Length"/> counts them, and <see cref="Written"/> lacks them.</summary>
    public bool HasDropped => _droppedBytes > 0;

    public int Length => MovedBytes + _written.Length;

    public bool IsEmpty => Length == 0;

    /// <summary>The commands, after <see cref="Close"/> or <see cref="End"/>.</summary>
    public ReadOnlySpan<byte> Written => MovedBytes == 0 ? _written.Written : _earlier.Slice(0, (int)_earlier.Count);

    private int MovedBytes => (int)_earlier.Count + _droppedBytes;

    /// <summary>The first whole commands, of about <see cref="TransferLimits.ChangesPieceBytes"/>. A reader copies no more than that at once.</summary>
    public static ReadOnlySpan<byte> FirstPiece(ReadOnlySpan<byte> commands)
    {
        var length = commands.Length <= TransferLimits.ChangesPieceBytes ? commands.Length : 0;
        while (length < Math.Min(commands.Length, TransferLimits.ChangesPieceBytes))
        {
            length += ReplyReader.LengthOfFirst(commands[length..]);
        }

        return commands[..length];
    }

    public void Dispose()
    {
        _earlier.Clear();
        _written.Dispose();
    }

    public void Reset()
    {
        _earlier.Clear();
        _droppedBytes = 0;
        _written.Reset();
        _swaps.Clear();
        HasModuleCommand = false;
        (_database, _openWords, _firstEnd, IsBroken) = (0, 0, 0, false);
    }

    /// <summary>Ends the last command.</summary>
    public void Close()
    {
        if (_openWords > 0)
        {
            _written.InsertArrayHeader(_openAt, _openWords);
            _openWords = 0;
        }

        _firstEnd = _firstEnd == 0 ? Length : _firstEnd;
        if (Sent is not null && _written.Length >= CommandLimits.ReplyChunkBytes)
        {
            Sent(_written.Written);
            _written.Reset();
        }
        else if (MovedBytes > 0 || Length > Math.Max(_firstEnd, TransferLimits.ChangesPieceBytes))
        {
            // A single long command, such as a SET, is not worth this copy.
            if (HasDropped || !_earlier.TryAdd(_written.Written))
            {
                _droppedBytes += _written.Length;
            }

            _written.Reset();
        }
    }

    /// <summary>Ends the last command, and lets the reader speak of database 0 again.</summary>
    /// <returns>True when there is more than one command.</returns>
    public bool End()
    {
        Close();
        var isSeveral = Length > _firstEnd;
        if (!IsEmpty || Sent is not null)
        {
            Select(0);
            Close();
        }

        return isSeveral;
    }

    public int Mark()
    {
        Close();
        return Length;
    }

    public void UndoTo(int mark)
    {
        if (!IsBroken)
        {
            while (_swaps.TryPeek(out var swap) && swap.At >= mark)
            {
                _ = _swaps.Pop();
                Swapped?.Invoke(swap.First, swap.Second);
            }

            _written.Truncate(Math.Max(0, mark - MovedBytes));
            _droppedBytes = Math.Clamp(mark - (int)_earlier.Count, 0, _droppedBytes);
            _earlier.Truncate(mark);
            (_database, _openWords) = (-1, 0);
            _firstEnd = mark == 0 ? 0 : _firstEnd;
        }
    }

    /// <summary>Lets <see cref="UndoTo"/> go back to a mark from before the break.</summary>
    public void Mend() => IsBroken = false;

    /// <summary>Keeps a connection alive.</summary>
    public void Ping()
    {
        Close();
        _written.Raw("*1\r\n$4\r\nPING\r\n"u8);
    }

    /// <summary>Sends a message to the subscribers of replicas.</summary>
    public void Publish(ReadOnlySpan<byte> channel, ReadOnlySpan<byte> message)
    {
        Close();
        if (HasRoom(message.Length))
        {
            _written.ArrayHeader(3);
            _written.Bulk("PUBLISH"u8);
            _written.Bulk(channel);
            _written.Bulk(message);
        }
    }

    public void SetString(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expireAtMs)
    {
        In(database).Write("SET"u8, key, value);
        if (expireAtMs != 0)
        {
            SetExpiry(database, key, expireAtMs);
        }
    }

    public void SetPart(int database, ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> part) =>
        In(database).Write("SETRANGE"u8, key, offset, part);

    public void SetExpiry(int database, ReadOnlySpan<byte> key, long expireAtMs)
    {
        if (expireAtMs == 0)
        {
            In(database).Begin("PERSIST"u8, 1)?.Bulk(key);
        }
        else
        {
            In(database).Write("PEXPIREAT"u8, key, ClockOffset.ToWall(expireAtMs));
        }
    }

    public void Remove(int database, ReadOnlySpan<byte> key)
    {
        if (!IsOpen(database, "DEL"u8))
        {
            Open(database, "DEL"u8, key);
        }
        else if (!OpenKey.SequenceEqual(key))
        {
            Add(key);
            NoteKey(key);
        }
    }

    public void Rename(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey)
    {
        Times.Rename(database, key, newKey);
        In(database).Write("RENAME"u8, key, newKey);
    }

    public void NoteTime(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> member) => Times.Add(database, key, member);

    /// <summary>A full sync has no transaction.</summary>
    bool ICommandSink.TryPutOffTimes(ReadOnlySpan<byte> key)
    {
        if (Sent is null)
        {
            Times.Add(_target, key);
        }

        return Sent is null;
    }

    public void Move(int database, ReadOnlySpan<byte> key, int newDatabase)
    {
        // Redis moves no key to where one is, and there may be one that has expired here.
        Remove(newDatabase, key);
        Times.Mix(database, newDatabase);
        In(database).Write("MOVE"u8, key, newDatabase);
    }

    public void Clear(int database) => _ = In(database).Begin("FLUSHDB"u8, 0);

    public void ClearAll()
    {
        Close();
        if (HasRoom(0))
        {
            _written.Raw("*1\r\n$8\r\nFLUSHALL\r\n"u8);
        }
    }

    public void Swap(int first, int second)
    {
        Close();
        if (HasRoom(0))
        {
            Times.Mix(first, second);
            _swaps.Push((Length, first, second));
            Swapped?.Invoke(first, second);
            _written.ArrayHeader(3);
            _written.Bulk("SWAPDB"u8);
            _written.Bulk(first);
            _written.Bulk(second);
        }
    }

    public void Replace() => Break();

    public void SetWhole(KeyspaceView view, ReadOnlySpan<byte> key)
    {
        if (!view.TryGetInfo(key, out var info))
        {
            return;
        }

        if (info.Kind != ValueKind.String)
        {
            Remove(view.Database, key);
        }

        DataType.Of(info.Kind).Rewrite(view, key, In(view.Database));
        if (info.ExpireAtMs != 0)
        {
            SetExpiry(view.Database, key, info.ExpireAtMs);
        }
    }

    public ICommandSink SinkOf(int database, scoped ReadOnlySpan<byte> key, ValueKind tag) => In(database);

    /// <summary>The sink for commands in a database; valid until the next call.</summary>
    public ICommandSink In(int database)
    {
        _target = database;
        return this;
    }

    RespWriter? ICommandSink.Begin(ReadOnlySpan<byte> name, int arguments, long bytes)
    {
        Close();
        if (!HasRoom(bytes))
        {
            return null;
        }

        HasModuleCommand |= ReplicaTransaction.IsOfModule(name);
        Select(_target);
        _written.ArrayHeader(1 + arguments);
        _written.Bulk(name);
        return _written;
    }

    /// <summary>Adds to the last command if it does the same to the same key.</summary>
    RespWriter? ICommandSink.BeginItem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, int words, long bytes, long count)
    {
        if (!(IsOpen(_target, name) && OpenKey.SequenceEqual(key)) && !Open(_target, name, key, bytes))
        {
            return null;
        }

        _openWords += words;
        return _written;
    }

    private ReadOnlySpan<byte> OpenKey => _written.Written.Slice(_keyAt, _keyBytes);

    private bool IsOpen(int database, ReadOnlySpan<byte> name)
    {
        // A name stands behind "$5\r\n".
        const int NameAt = 4;
        return _openWords > 0 && _openWords < WordsMax && database == _database && _written.Length - _openAt < MergedBytesMax
            && _written.Written[_openAt + 1] == '0' + name.Length && _written.Written.Slice(_openAt + NameAt, name.Length).SequenceEqual(name);
    }

    private bool Open(int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, long bytes = 0)
    {
        Close();
        if (!HasRoom(bytes))
        {
            return false;
        }

        HasModuleCommand |= ReplicaTransaction.IsOfModule(name);
        Select(database);
        _openAt = _written.Length;
        Add(name);
        Add(key);
        NoteKey(key);
        return true;
    }

    private void Add(ReadOnlySpan<byte> word)
    {
        _written.Bulk(word);
        _openWords++;
    }

    /// <summary>The last word is a key.</summary>
    private void NoteKey(ReadOnlySpan<byte> key) => (_keyAt, _keyBytes) = (_written.Length - key.Length - 2, key.Length);

    /// <summary>False when nothing more is written.</summary>
    private bool HasRoom(long bytes)
    {
        // A full sync keeps nothing, and must have everything.
        if (!IsBroken && Sent is null && Length + bytes > TransferLimits.ReplicaEntryBytesMax)
        {
            Break();
        }

        return !IsBroken;
    }

    private void Break() => (IsBroken, _openWords) = (true, 0);

    private void Select(int database)
    {
        if (database != _database)
        {
            _written.Select(database);
            _database = database;
        }
    }
}
