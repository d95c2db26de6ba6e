using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

// Streams, as a Redis writes them into its append-only file. Redis before 5 does not know them, and before 7 some of the options.
internal sealed partial class ChangeWriter
{
    public void AddEntry(int database, ReadOnlySpan<byte> key, StreamId id, ReadOnlySpan<byte> fields)
    {
        var words = new StreamFields(fields);
        if (TryBegin(database, 3 + words.Words, "XADD"u8, key, fields.Length + (16L * words.Words)))
        {
            Id(id);
            for (var i = words.Words; i > 0; i--)
            {
                _written.Bulk(words.Next());
            }
        }
    }

    public void RemoveEntry(int database, ReadOnlySpan<byte> key, StreamId id)
    {
        if (TryBegin(database, 3, "XDEL"u8, key))
        {
            Id(id);
        }
    }

    public void KeepEntries(int database, ReadOnlySpan<byte> key, long count) =>
        Write(database, "XTRIM"u8, key, "MAXLEN"u8, Text(stackalloc byte[20], count));

    public void SetIds(int database, ReadOnlySpan<byte> key, StreamId lastId, long entriesAdded, StreamId greatestDeletedId, bool isNew)
    {
        if (isNew && TryBegin(database, 7, "XADD"u8, key))
        {
            // Nothing else makes a stream without entries and groups.
            _written.Bulk("MAXLEN"u8);
            _written.Bulk("0"u8);
            Id(lastId == default ? lastId.Next : lastId);
            _written.Bulk("x"u8);
            _written.Bulk("y"u8);
        }

        if (TryBegin(database, 7, "XSETID"u8, key))
        {
            Id(lastId);
            _written.Bulk("ENTRIESADDED"u8);
            _written.Bulk(Text(stackalloc byte[20], entriesAdded));
            _written.Bulk("MAXDELETEDID"u8);
            Id(greatestDeletedId);
        }
    }

    public void AddGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group)
    {
        if (TryBeginGroup(database, 6, "CREATE"u8, key, group))
        {
            _written.Bulk("0"u8);
            _written.Bulk("MKSTREAM"u8);
        }
    }

    public void SetGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, StreamId lastId, long entriesRead)
    {
        if (TryBeginGroup(database, 7, "SETID"u8, key, group))
        {
            Id(lastId);
            _written.Bulk("ENTRIESREAD"u8);
            _written.Bulk(Text(stackalloc byte[20], entriesRead));
        }
    }

    public void RemoveGroup(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group) => _ = TryBeginGroup(database, 4, "DESTROY"u8, key, group);

    public void AddConsumer(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer)
    {
        if (TryBeginGroup(database, 5, "CREATECONSUMER"u8, key, group))
        {
            _written.Bulk(consumer);
        }
    }

    public void RemoveConsumer(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer)
    {
        if (TryBeginGroup(database, 5, "DELCONSUMER"u8, key, group))
        {
            _written.Bulk(consumer);
        }
    }

    public void SetPending(
        int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, ReadOnlySpan<byte> consumer, StreamId id, long timeMs, long count)
    {
        if (TryBegin(database, 12, "XCLAIM"u8, key))
        {
            _written.Bulk(group);
            _written.Bulk(consumer);
            _written.Bulk("0"u8);
            Id(id);
            _written.Bulk("TIME"u8);
            _written.Bulk(Text(stackalloc byte[20], timeMs));
            _written.Bulk("RETRYCOUNT"u8);
            _written.Bulk(Text(stackalloc byte[20], count));
            _written.Bulk("JUSTID"u8);
            _written.Bulk("FORCE"u8);
        }
    }

    public void RemovePending(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group, StreamId id)
    {
        if (TryBegin(database, 4, "XACK"u8, key))
        {
            _written.Bulk(group);
            Id(id);
        }
    }

    private bool TryBeginGroup(int database, int words, ReadOnlySpan<byte> name, ReadOnlySpan<byte> key, ReadOnlySpan<byte> group)
    {
        Close();
        if (!HasRoom(0))
        {
            return false;
        }

        Select(database);
        _written.ArrayHeader(words);
        _written.Bulk("XGROUP"u8);
        _written.Bulk(name);
        _written.Bulk(key);
        _written.Bulk(group);
        return true;
    }

    private void Id(StreamId id) => StreamIds.Write(_written, id);
}
