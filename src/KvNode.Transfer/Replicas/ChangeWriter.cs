using System.Buffers.Text;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>Writes what happens to keys as commands that every Redis knows.</summary>
/// <remarks>Before the first command and after <see cref="End"/> the reader speaks of database 0. Commands that add to the same
/// collection become one. One thread at a time.</remarks>
internal sealed partial class ChangeWriter : IValueWatcher, IDisposable
{
    private const int WordsMax = 1024;
    private const int MergedBytesMax = 16 * 1024;

    private readonly RespWriter _written = new() { BytesMax = int.MaxValue };

    // Each SWAPDB that is written, and its position.
    private readonly Stack<(int At, int First, int Second)> _swaps = new();

    // Of the database that the reader has selected; -1: nobody knows.
    private int _database;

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

    public bool IsEmpty => _written.Length == 0;

    public ReadOnlySpan<byte> Written => _written.Written;

    public void Dispose() => _written.Dispose();

    public void Reset()
    {
        _written.Reset();
        _swaps.Clear();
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

        _firstEnd = _firstEnd == 0 ? _written.Length : _firstEnd;
        if (Sent is not null && _written.Length >= Limits.ReplyChunkBytes)
        {
            Sent(_written.Written);
            _written.Reset();
        }
    }

    /// <summary>Ends the last command, and lets the reader speak of database 0 again.</summary>
    /// <returns>True when there is more than one command.</returns>
    public bool End()
    {
        Close();
        var isSeveral = _written.Length > _firstEnd;
        if (!IsEmpty || Sent is not null)
        {
            Select(0);
        }

        return isSeveral;
    }

    public int Mark()
    {
        Close();
        return _written.Length;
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

            _written.Truncate(mark);
            (_database, _openWords) = (-1, 0);
            _firstEnd = mark == 0 ? 0 : _firstEnd;
        }
    }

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
        Write(database, "SET"u8, key, value);
        if (expireAtMs != 0)
        {
            SetExpiry(database, key, expireAtMs);
        }
    }

    public void SetPart(int database, ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> part) =>
        Write(database, "SETRANGE"u8, key, Text(stackalloc byte[20], offset), part);

    public void SetExpiry(int database, ReadOnlySpan<byte> key, long expireAtMs)
    {
        if (expireAtMs == 0)
        {
            _ = TryBegin(database, 2, "PERSIST"u8, key);
        }
        else
        {
            Write(database, "PEXPIREAT"u8, key, Text(stackalloc byte[20], expireAtMs));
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

    public void Rename(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> newKey) => Write(database, "RENAME"u8, key, newKey);

    public void Move(int database, ReadOnlySpan<byte> key, int newDatabase)
    {
        // Redis moves no key to where one is, and there may be one that has expired here.
        Remove(newDatabase, key);
        Write(database, "MOVE"u8, key, Text(stackalloc byte[20], newDatabase));
    }

    public void Clear(int database)
    {
        Close();
        if (HasRoom(0))
        {
            Select(database);
            _written.Raw("*1\r\n$7\r\nFLUSHDB\r\n"u8);
        }
    }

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
            _swaps.Push((_written.Length, first, second));
            Swapped?.Invoke(first, second);
            _written.ArrayHeader(3);
            _written.Bulk("SWAPDB"u8);
            _written.Bulk(Text(stackalloc byte[20], first));
            _written.Bulk(Text(stackalloc byte[20], second));
        }
    }

    public void Replace() => Break();

    public void SetWhole(KeyspaceView view, ReadOnlySpan<byte> key) => WholeValue.Tell(this, view, key);

    public void SetItem(int database, ReadOnlySpan<byte> key, ValueKind kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        switch (kind)
        {
            case ValueKind.Hash:
                // HSET takes several fields only since Redis 4.
                Merge(database, "HMSET"u8, key, name, value);
                break;
            case ValueKind.Set:
                Merge(database, "SADD"u8, key, name);
                break;
            default:
                Span<byte> score = stackalloc byte[RespDouble.TextBytesMax];
                Merge(database, "ZADD"u8, key, score[..RespDouble.Format(SortedSetValue.ReadScore(value), score)], name);
                break;
        }
    }

    public void RemoveItem(int database, ReadOnlySpan<byte> key, ValueKind kind, ReadOnlySpan<byte> name) =>
        Merge(database, kind switch { ValueKind.Hash => "HDEL"u8, ValueKind.Set => "SREM"u8, _ => "ZREM"u8 }, key, name);

    public void Push(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> element, bool isFront) =>
        Merge(database, isFront ? "LPUSH"u8 : "RPUSH"u8, key, element);

    public void SetElement(int database, ReadOnlySpan<byte> key, long index, ReadOnlySpan<byte> element) =>
        Write(database, "LSET"u8, key, Text(stackalloc byte[20], index), element);

    public void InsertElement(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> pivot, bool isAfter, ReadOnlySpan<byte> element) =>
        Write(database, "LINSERT"u8, key, isAfter ? "AFTER"u8 : "BEFORE"u8, pivot, element);

    public void RemoveElements(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> element, long most) =>
        Write(database, "LREM"u8, key, Text(stackalloc byte[20], most), element);

    public void Trim(int database, ReadOnlySpan<byte> key, long first, long last) =>
        Write(database, "LTRIM"u8, key, Text(stackalloc byte[20], first), Text(stackalloc byte[20], last));

    private static ReadOnlySpan<byte> Text(Span<byte> target, long number)
    {
        _ = Utf8Formatter.TryFormat(number, target, out var length);
        return target[..length];
    }

    private void Write(int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> word)
    {
        if (TryBegin(database, 3, name, key, word.Length))
        {
            _written.Bulk(word);
        }
    }

    private void Write(int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        if (TryBegin(database, 4, name, key, second.Length))
        {
            _written.Bulk(first);
            _written.Bulk(second);
        }
    }

    private void Write(
        int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second, ReadOnlySpan<byte> third)
    {
        if (TryBegin(database, 5, name, key, (long)second.Length + third.Length))
        {
            _written.Bulk(first);
            _written.Bulk(second);
            _written.Bulk(third);
        }
    }

    /// <returns>False when the further words must not be written.</returns>
    private bool TryBegin(int database, int words, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, long bytes = 0)
    {
        Close();
        if (!HasRoom(bytes))
        {
            return false;
        }

        Select(database);
        _written.ArrayHeader(words);
        _written.Bulk(name);
        _written.Bulk(key);
        return true;
    }

    /// <summary>Adds words to the last command if it does the same to the same key.</summary>
    private void Merge(int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> word)
    {
        if ((IsOpen(database, name) && OpenKey.SequenceEqual(key)) || Open(database, name, key, word.Length))
        {
            Add(word);
        }
    }

    private void Merge(int database, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> first, ReadOnlySpan<byte> second)
    {
        if ((IsOpen(database, name) && OpenKey.SequenceEqual(key)) || Open(database, name, key, (long)first.Length + second.Length))
        {
            Add(first);
            Add(second);
        }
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
        // A copy keeps nothing, and must have everything.
        if (!IsBroken && Sent is null && _written.Length + bytes > Limits.ReplicaEntryBytesMax)
        {
            Break();
        }

        return !IsBroken;
    }

    private void Break()
    {
        Reset();
        IsBroken = true;
    }

    private void Select(int database)
    {
        if (database != _database)
        {
            _written.Select(database);
            _database = database;
        }
    }
}
