using System.Buffers.Text;
using System.Text;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Hosting;

/// <summary>
/// Writes a snapshot's keys as the commands that make them, through one buffer of 256 KiB, values in pieces. One thread at
/// a time.
/// </summary>
/// <remarks>SET for a string; for a collection a command for each 100 items, such as HSET; then PEXPIREAT if the key expires.
/// SELECT stands before the first key of another database.</remarks>
internal sealed partial class CommandWriter(Stream output)
{
    private const int ItemsMax = 100;

    /// <summary>Kind, digits of a length and the line end.</summary>
    private const int LengthBytesMax = 24;

    private readonly byte[] _buffer = new byte[256 * 1024];
    private int _length;
    private int _database;
    private bool _inCommand;

    /// <summary>Writes the commands for one key; its value is taken from the record in hand.</summary>
    public void Write(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        if (record.Database == KeyspaceView.SystemDatabase)
        {
            WriteSystem(key, record);
            return;
        }

        if (record.Database >= StoreLimits.Databases)
        {
            // It is aside: a copy of another server that was not complete. No client has seen it.
            return;
        }

        if (record.Database != _database)
        {
            _database = record.Database;
            Begin("SELECT"u8, 1);
            AppendNumber(_database);
        }

        WriteValue(key, record);
        if (record.Info.ExpireAtMs != 0)
        {
            Begin("PEXPIREAT"u8, 2);
            AppendWord(key);
            AppendNumber(record.Info.ExpireAtMs);
        }

        _inCommand = false;
    }

    /// <summary>Ends the output so that a server sees an unfinished command, not a complete sequence.</summary>
    public void CutInsideCommand()
    {
        if (!_inCommand)
        {
            Begin("SET"u8, 2);
        }

        Flush();
    }

    public void Flush()
    {
        WriteOut();
        output.Flush();
    }

    /// <summary>Scripts come back as SCRIPT LOAD brings them, and libraries as FUNCTION LOAD does. The order in which EVAL brought
    /// scripts is of no use elsewhere.</summary>
    private void WriteSystem(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        if (UserDirectory.IsUser(key))
        {
            WriteUser(key[1..], record);
            return;
        }

        if (ScriptStore.IsScript(key))
        {
            Begin("SCRIPT"u8, 2);
            AppendWord("LOAD"u8);
            var kind = new byte[1];
            _ = record.ReadValue(kind);
            AppendValue(record, record.ValueLength - kind.Length);
        }
        else if (FunctionStore.IsLibrary(key))
        {
            Begin("FUNCTION"u8, 3);
            AppendWord("LOAD"u8);
            AppendWord("REPLACE"u8);
            AppendValue(record);
        }

        _inCommand = false;
    }

    private void WriteValue(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        switch (record.Info.Kind)
        {
            case ValueKind.Hash:
                WriteItems("HSET"u8, key, record, hasNames: true, hasValues: true);
                return;
            case ValueKind.List:
                WriteItems("RPUSH"u8, key, record, hasNames: false, hasValues: true);
                return;
            case ValueKind.Set:
                WriteItems("SADD"u8, key, record, hasNames: true, hasValues: false);
                return;
            case ValueKind.SortedSet:
                WriteSortedSet(key, record);
                return;
            case ValueKind.Stream:
                WriteStream(key, record);
                return;
            default:
                Begin("SET"u8, 2);
                AppendWord(key);
                AppendValue(record);
                return;
        }
    }

    private void WriteUser(ReadOnlySpan<byte> name, ISnapshotRecords record)
    {
        var text = new byte[record.ValueLength];
        var length = 0;
        while (length < text.Length)
        {
            length += record.ReadValue(text.AsSpan(length));
        }

        var rules = Encoding.Latin1.GetString(text).Split('\n');
        Begin("ACL"u8, 3 + rules.Length);
        AppendWord("SETUSER"u8);
        AppendWord(name);
        AppendWord("reset"u8);
        foreach (var rule in rules)
        {
            AppendWord(Encoding.Latin1.GetBytes(rule));
        }

        _inCommand = false;
    }

    private void WriteItems(ReadOnlySpan<byte> command, ReadOnlySpan<byte> key, ISnapshotRecords record, bool hasNames, bool hasValues)
    {
        for (var left = record.ItemCount; left > 0; left -= ItemsMax)
        {
            var items = (int)Math.Min(left, ItemsMax);
            Begin(command, 1 + (items * (hasNames && hasValues ? 2 : 1)));
            AppendWord(key);
            for (; items > 0 && record.MoveNextItem(); items--)
            {
                if (hasNames)
                {
                    AppendWord(record.ItemName);
                }

                if (hasValues)
                {
                    AppendValue(record);
                }
            }
        }
    }

    /// <summary>Its first half leads from the members to their scores. The second half says the same.</summary>
    private void WriteSortedSet(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        Span<byte> text = stackalloc byte[RespDouble.TextBytesMax];
        for (var left = record.ItemCount / 2; left > 0; left -= ItemsMax)
        {
            var members = (int)Math.Min(left, ItemsMax);
            Begin("ZADD"u8, 1 + (2 * members));
            AppendWord(key);
            for (; members > 0 && record.MoveNextItem(); members--)
            {
                var score = SortedSetValue.ReadScore(ReadSmallValue(record));
                AppendWord(text[..RespDouble.Format(score, text)]);
                AppendWord(record.ItemName[1..]);
            }
        }
    }

    private void Begin(ReadOnlySpan<byte> command, int arguments)
    {
        _inCommand = true;
        AppendLength((byte)'*', arguments + 1);
        AppendWord(command);
    }

    private void AppendWord(ReadOnlySpan<byte> word)
    {
        AppendLength((byte)'$', word.Length);
        Append(word);
        Append("\r\n"u8);
    }

    private void AppendNumber(long value)
    {
        Span<byte> digits = stackalloc byte[LengthBytesMax];
        _ = Utf8Formatter.TryFormat(value, digits, out var length);
        AppendWord(digits[..length]);
    }

    private void AppendValue(ISnapshotRecords record) => AppendValue(record, record.ValueLength);

    /// <param name="length">So many bytes of the value are left.</param>
    private void AppendValue(ISnapshotRecords record, long length)
    {
        AppendLength((byte)'$', length);
        int count;
        while ((count = record.ReadValue(FreeSpace())) > 0)
        {
            _length += count;
        }

        Append("\r\n"u8);
    }

    private void AppendLength(byte kind, long value)
    {
        if (_buffer.Length - _length < LengthBytesMax)
        {
            WriteOut();
        }

        _buffer[_length++] = kind;
        _ = Utf8Formatter.TryFormat(value, _buffer.AsSpan(_length), out var digits);
        _length += digits;
        Append("\r\n"u8);
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            var count = Math.Min(bytes.Length, FreeSpace().Length);
            bytes[..count].CopyTo(_buffer.AsSpan(_length));
            _length += count;
            bytes = bytes[count..];
        }
    }

    private Span<byte> FreeSpace()
    {
        if (_length == _buffer.Length)
        {
            WriteOut();
        }

        return _buffer.AsSpan(_length);
    }

    private void WriteOut()
    {
        output.Write(_buffer, 0, _length);
        _length = 0;
    }
}
