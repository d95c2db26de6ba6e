using System.Text;
using KvNode.Commands;
using KvNode.Commands.Feeds;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Tools;

/// <summary>Writes a snapshot's keys as the commands that make them, values in pieces. One thread at a time.</summary>
/// <remarks>SET for a string; for a collection a command for each 100 items, such as HSET; then PEXPIREAT if the key expires.
/// SELECT stands before the first key of another database. It is both ends of a rewrite, so that a long value passes in constant memory.</remarks>
internal sealed class CommandWriter(ISnapshotRecords record, ClockOffset offset, Stream output) : ICommandSink, IItemSource, IDisposable
{
    private const int ItemsMax = 100;
    private const int PieceBytes = 64 * 1024;

    private readonly RespWriter _written = new();
    private readonly PendingLinks _links = new();
    private byte[] _piece = new byte[PieceBytes];
    private int _database;
    private bool _inCommand;

    // Of the key in hand: its layout's kinds of items, and whether its string is still to come.
    private string _kinds = "";
    private bool _hasString;

    // The items that are still to come: of the key, and of the last command.
    private long _keyItemsLeft;
    private int _commandItemsLeft;

    CommandDialect ICommandSink.Dialect => CommandDialect.Current;

    ClockOffset ICommandSink.ClockOffset => offset;

    PendingLinks ICommandSink.Links => _links;

    long IItemSource.Count => record.ItemCount;

    ReadOnlySpan<byte> IItemSource.Metadata => record.Metadata;

    byte IItemSource.Kind => _kinds.Length == 1 ? (byte)_kinds[0] : record.ItemName[0];

    ReadOnlySpan<byte> IItemSource.Name => record.ItemName[(_kinds.Length > 1 ? 1 : 0)..];

    public int ValueLength => (int)record.ValueLength;

    public void Dispose() => _written.Dispose();

    /// <summary>Writes the commands for the record in hand.</summary>
    public void Write(ReadOnlySpan<byte> key, IRewritePlan? plan = null)
    {
        if (record.Database == KeyspaceView.SystemDatabase)
        {
            WriteSystem(key);
        }
        else if (record.Database < StoreLimits.DatabasesMax)
        {
            // The other databases are aside: a copy of another server that was not complete. No client has seen them.
            WriteKey(key, plan);
        }

        _inCommand = false;
    }

    /// <summary>Frees the key of a feed. A live one would refuse the snapshot's entries, and it outlives FLUSHALL.</summary>
    public void RemoveFeed(int database, byte[] key)
    {
        Select(database);
        _written.Command("FEED"u8.ToArray(), "DROP"u8.ToArray(), key);
        _written.Command("DEL"u8, key);
    }

    /// <summary>Ends the output so that a server sees an unfinished command, not a complete sequence.</summary>
    public void CutInsideCommand()
    {
        if (!_inCommand)
        {
            _ = Begin("SET"u8, 2);
        }

        Flush();
    }

    /// <summary>Follows the last record.</summary>
    public void End()
    {
        _links.Write(this);
        Flush();
    }

    public RespWriter Begin(ReadOnlySpan<byte> name, int arguments, long bytes = 0)
    {
        WriteOutIfLong();
        _inCommand = true;
        _written.ArrayHeader(1 + arguments);
        _written.Bulk(name);
        return _written;
    }

    RespWriter ICommandSink.BeginItem(ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, int words, long bytes, long count)
    {
        WriteOutIfLong();
        if (_commandItemsLeft == 0)
        {
            _keyItemsLeft = _keyItemsLeft == 0 ? Math.Max(count, 1) : _keyItemsLeft;
            _commandItemsLeft = (int)Math.Min(_keyItemsLeft, ItemsMax);
            Begin(name, 1 + (_commandItemsLeft * words)).Bulk(key);
        }

        _keyItemsLeft--;
        _commandItemsLeft--;
        return _written;
    }

    bool IItemSource.MoveNext()
    {
        _inCommand = _commandItemsLeft > 0;
        var hasMore = _hasString || record.MoveNextItem();
        _hasString = false;
        return hasMore;
    }

    public ReadOnlySpan<byte> Read(int length)
    {
        _piece = _piece.Length < length ? new byte[length] : _piece;
        var piece = _piece.AsSpan(0, length);
        for (var rest = piece; !rest.IsEmpty;)
        {
            rest = record.ReadValue(rest) is > 0 and var count ? rest[count..] : throw new SnapshotFormatException("corrupt: a value is too short for its type");
        }

        return piece;
    }

    public void CopyTo(RespWriter command, int length)
    {
        command.BulkHeader(length);
        for (; length > 0; length -= PieceBytes)
        {
            command.Raw(Read(Math.Min(length, PieceBytes)));
            WriteOutIfLong();
        }

        command.Raw("\r\n"u8);
    }

    private void Select(int database)
    {
        if (database != _database)
        {
            _links.Write(this);
            _database = database;
            _written.Select(database);
        }
    }

    private void WriteKey(ReadOnlySpan<byte> key, IRewritePlan? plan)
    {
        Select(record.Database);
        var (type, items) = (DataType.Of(record.Info.Kind), this);
        (_kinds, _hasString) = (type.Layout.ItemKinds, record.Info.Kind == ValueKind.String);
        if (!record.Order.IsEmpty)
        {
            using var members = MemberOrder.List(record, items);
            type.RewriteInOrder(key, members, this);
        }
        else if (plan is null)
        {
            type.Rewrite(key, ref items, this);
        }
        else
        {
            plan.Rewrite(key, items, this);
        }

        if (_keyItemsLeft != 0)
        {
            throw new SnapshotFormatException("corrupt: a collection has other items than its type");
        }

        if (record.Info.ExpireAtMs != 0)
        {
            this.Write("PEXPIREAT"u8, key, offset.ToWall(record.Info.ExpireAtMs));
        }
    }

    /// <summary>Scripts come back as SCRIPT LOAD brings them, and libraries as FUNCTION LOAD does. The order in which EVAL brought
    /// scripts is of no use elsewhere.</summary>
    private void WriteSystem(ReadOnlySpan<byte> key)
    {
        if (UserDirectory.IsUser(key))
        {
            WriteUser(key[1..]);
        }
        else if (FeedKeys.IsRecord(key))
        {
            // The system database comes last, so the feed's stream is there, and the keys give no entries.
            Select(FeedKeys.DatabaseOf(key));
            FeedRecord.Rewrite(FeedKeys.KeyOf(key), Read(ValueLength), _written);
        }
        else if (ScriptStore.IsScript(key))
        {
            Begin("SCRIPT"u8, 2).Bulk("LOAD"u8);
            var kindBytes = Read(1).Length;
            CopyTo(_written, ValueLength - kindBytes);
        }
        else if (FunctionStore.IsLibrary(key))
        {
            Begin("FUNCTION"u8, 3).Pair("LOAD"u8, "REPLACE"u8);
            CopyTo(_written, ValueLength);
        }
    }

    private void WriteUser(ReadOnlySpan<byte> name)
    {
        var text = new StringBuilder();
        while (text.Length < ValueLength)
        {
            _ = text.Append(Encoding.Latin1.GetString(Read(ValueLength - text.Length)));
        }

        var rules = text.ToString().Split('\n');
        Begin("ACL"u8, 3 + rules.Length).Pair("SETUSER"u8, name);
        _written.Bulk("reset"u8);
        foreach (var rule in rules)
        {
            _written.Bulk(Encoding.Latin1.GetBytes(rule));
        }
    }

    private void Flush()
    {
        WriteOut();
        output.Flush();
    }

    private void WriteOutIfLong()
    {
        if (_written.Length >= CommandLimits.ReplyChunkBytes)
        {
            WriteOut();
        }
    }

    private void WriteOut()
    {
        output.Write(_written.Written);
        _written.Truncate(0);
    }
}
