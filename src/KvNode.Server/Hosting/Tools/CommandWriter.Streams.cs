using KvNode.Storage;
using KvNode.Storage.Snapshots;

namespace KvNode.Server.Hosting;

// A stream: XADD with the ids that the entries have, XSETID, then each group with its consumers and what is pending for them.
// The items come in that order.
internal sealed partial class CommandWriter
{
    private readonly byte[] _itemValue = new byte[StoreLimits.KeyBytesMax];
    private byte[] _group = [];
    private byte[] _consumer = [];

    private void WriteStream(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        var (lastId, greatestDeletedId, entriesAdded, length) = StreamItem.ReadMetadata(record.Metadata);
        if (length == 0)
        {
            // No command makes an empty stream without a group, so its one entry goes at once.
            Begin("XADD"u8, 6);
            AppendWord(key);
            AppendWord("MAXLEN"u8);
            AppendNumber(0);
            AppendId(lastId == default ? lastId.Next : lastId);
            AppendWord("-"u8);
            AppendWord("-"u8);
        }

        var hasMore = record.MoveNextItem();
        for (; hasMore && StreamItem.Read(record.ItemName, out var id) == StreamItemKind.Entry; hasMore = record.MoveNextItem())
        {
            WriteEntry(key, id, record);
        }

        Begin("XSETID"u8, 6);
        AppendWord(key);
        AppendId(lastId);
        AppendWord("ENTRIESADDED"u8);
        AppendNumber(entriesAdded);
        AppendWord("MAXDELETEDID"u8);
        AppendId(greatestDeletedId);
        for (; hasMore; hasMore = record.MoveNextItem())
        {
            WriteGroupItem(key, record);
        }
    }

    private void WriteEntry(ReadOnlySpan<byte> key, StreamId id, ISnapshotRecords record)
    {
        var words = ReadNumber(record);
        Begin("XADD"u8, 2 + words);
        AppendWord(key);
        AppendId(id);
        for (; words > 0; words--)
        {
            var left = ReadNumber(record);
            AppendLength((byte)'$', left);
            while (left > 0)
            {
                var space = FreeSpace();
                var count = record.ReadValue(space[..Math.Min(left, space.Length)]);
                _length += count;
                left -= count;
            }

            Append("\r\n"u8);
        }
    }

    private void WriteGroupItem(ReadOnlySpan<byte> key, ISnapshotRecords record)
    {
        var kind = StreamItem.Read(record.ItemName, out var id);
        var value = kind == StreamItemKind.Index ? default : ReadSmallValue(record);
        switch (kind)
        {
            case StreamItemKind.Group:
                _group = value.ToArray();
                return;
            case StreamItemKind.GroupState:
                var (lastId, entriesRead) = StreamItem.ReadGroupState(value);
                BeginGroupCommand("CREATE"u8, key, 3);
                AppendId(lastId);
                AppendWord("ENTRIESREAD"u8);
                AppendNumber(entriesRead);
                return;
            case StreamItemKind.Consumer:
                _consumer = value.ToArray();
                BeginGroupCommand("CREATECONSUMER"u8, key, 1);
                AppendWord(_consumer);
                return;
            case StreamItemKind.Pending:
                WritePending(key, id, value);
                return;
            default:
                return;
        }
    }

    private void WritePending(ReadOnlySpan<byte> key, StreamId id, ReadOnlySpan<byte> value)
    {
        var (timeMs, count) = StreamItem.ReadPending(value);
        Begin("XCLAIM"u8, 11);
        AppendWord(key);
        AppendWord(_group);
        AppendWord(_consumer);
        AppendNumber(0);
        AppendId(id);
        AppendWord("TIME"u8);
        AppendNumber(timeMs);
        AppendWord("RETRYCOUNT"u8);
        AppendNumber(count);
        AppendWord("JUSTID"u8);
        AppendWord("FORCE"u8);
    }

    private void BeginGroupCommand(ReadOnlySpan<byte> subcommand, ReadOnlySpan<byte> key, int arguments)
    {
        Begin("XGROUP"u8, 3 + arguments);
        AppendWord(subcommand);
        AppendWord(key);
        AppendWord(_group);
    }

    private void AppendId(StreamId id)
    {
        Span<byte> text = stackalloc byte[StreamIds.TextBytesMax];
        AppendWord(text[..StreamIds.Format(text, id)]);
    }

    /// <summary>Reads all of a value that is no longer than a name.</summary>
    private ReadOnlySpan<byte> ReadSmallValue(ISnapshotRecords record)
    {
        var length = 0;
        while (record.ReadValue(_itemValue.AsSpan(length)) is > 0 and var count)
        {
            length += count;
        }

        return _itemValue.AsSpan(0, length);
    }

    /// <summary>Reads a number as <see cref="StreamFields"/> writes it.</summary>
    private static int ReadNumber(ISnapshotRecords record)
    {
        Span<byte> bytes = stackalloc byte[StreamFields.NumberBytesMax];
        var length = record.ReadValue(bytes[..1]);
        for (var wanted = StreamFields.IsLong(bytes[0]) ? bytes.Length : 1; length < wanted;)
        {
            length += record.ReadValue(bytes[length..wanted]);
        }

        return StreamFields.ReadNumber(bytes);
    }
}
