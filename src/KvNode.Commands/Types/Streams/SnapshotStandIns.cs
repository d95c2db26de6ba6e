using KvNode.Commands.Table.Values;
using KvNode.Storage.Snapshots;

namespace KvNode.Commands.Types.Streams;

/// <summary>The <see cref="StandIns"/> of a stream in a snapshot. The file has the entries before the groups, so an earlier pass finds the ids.</summary>
internal sealed class SnapshotStandIns : IRewritePlan
{
    // Pending ids whose entries may be deleted.
    private readonly PriorityQueue<StreamId, StreamId> _pending = new();
    private readonly List<StreamId> _amongEntries = [];
    private readonly List<(byte[] Name, StreamId LastId, long EntriesRead)> _groups = [];
    private StreamId? _firstEntry;
    private StreamId _written;

    /// <summary>Reads the items of the present record, which is a stream.</summary>
    /// <returns>Null: it needs none.</returns>
    public static SnapshotStandIns? Survey(ISnapshotRecords record)
    {
        var (lastId, greatestDeletedId, _, _) = StreamRewrite.ReadMetadata(record.Metadata);
        var found = new SnapshotStandIns();
        while (record.MoveNextItem())
        {
            var name = record.ItemName;
            if (name is [StreamValue.EntryKind, ..] && name.Length == 1 + StreamId.Bytes)
            {
                found._firstEntry ??= StreamId.Read(name[1..]);
            }
            else if (name is [StreamValue.GroupKind, ..] && name.Length == 1 + (2 * StreamValue.NumberBytes) + StreamId.Bytes)
            {
                var id = StreamId.Read(name[^StreamId.Bytes..]);
                if (id > default(StreamId) && (found._firstEntry is not { } first || id < first || (id <= greatestDeletedId && id <= lastId)))
                {
                    found._pending.Enqueue(id, id);
                }
            }
        }

        return found._pending.Count > 0 ? found : null;
    }

    public void Rewrite(ReadOnlySpan<byte> key, IItemSource items, ICommandSink sink) => StreamRewrite.FromItems(key, ref items, sink, this);

    /// <param name="entry">The next entry of the stream; null: there is no more.</param>
    public void WriteBefore(StreamId? entry, ReadOnlySpan<byte> key, ICommandSink sink)
    {
        while (_pending.TryPeek(out var id, out _) && (entry is null || id < entry))
        {
            if (_pending.Dequeue() > _written)
            {
                StandIns.Write(key, id, sink);
                _written = id;
                if (id > _firstEntry)
                {
                    _amongEntries.Add(id);
                }
            }
        }

        _written = entry ?? _written;
    }

    public void NoteGroup(byte[] name, StreamId lastId, long entriesRead) => _groups.Add((name, lastId, entriesRead));

    /// <inheritdoc cref="StandIns.Remove"/>
    public void Remove(ReadOnlySpan<byte> key, (StreamId LastId, StreamId GreatestDeletedId, long EntriesAdded, long Length) stream, ICommandSink sink)
    {
        foreach (var id in _amongEntries)
        {
            sink.RemoveEntry(key, id);
        }

        sink.KeepEntries(key, stream.Length);
        sink.SetIds(key, stream.LastId, stream.EntriesAdded, stream.GreatestDeletedId);
        foreach (var (name, lastId, entriesRead) in _groups)
        {
            sink.SetGroup(key, name, lastId, entriesRead);
        }
    }
}
