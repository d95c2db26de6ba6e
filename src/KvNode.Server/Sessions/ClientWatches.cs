using KvNode.Commands.Clients;
using KvNode.Commands.Table.Entries;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>The keys that one client watches. A WATCH adds its keys as pending, and then confirms them with their versions in a later view.</summary>
/// <remarks>The session's.</remarks>
internal sealed class ClientWatches(WatchedKeys ofNode, ClientInfo client)
{
    // Counted against the limit for each key, beside its own bytes.
    private const int KeyBytes = 64;

    // The memory of a key beyond that.
    private const int SharedKeyBytes = 96;

    // The pending ones are the last.
    private readonly List<KeyWatch> _watches = [];
    private HashSet<byte[]>? _names;
    private long _bytes;
    private bool _hasAbsentKey;

    /// <summary>Without the pending ones.</summary>
    public int Count { get; private set; }

    public long HeldBytes => _bytes + ((long)Count * SharedKeyBytes);

    /// <summary>A write with these watches would be aborted for a lack of <see cref="WriteHistory"/>.</summary>
    public bool LacksHistory => _hasAbsentKey && !ofNode.IsHistoryReady;

    /// <summary>Pair with <see cref="DropPending"/>.</summary>
    /// <returns>False after the reply says that the client watches too much.</returns>
    public bool TryAddPending(int database, CommandArgs args, RespWriter reply)
    {
        _names ??= new HashSet<byte[]>(KeyComparer.Instance);
        for (var i = 1; i < args.Count; i++)
        {
            // The key's state when it was watched first counts.
            var name = DatabaseCode.Of(database, args[i]);
            if (_names.Add(name))
            {
                _watches.Add(new KeyWatch(name, ofNode.Add(name)));
                _bytes += BytesOf(name);
            }

            if (_bytes > Limits.WatchedBytesMax)
            {
                return reply.Refuse("ERR the watched keys are longer together than the allowed maximum"u8);
            }
        }

        return true;
    }

    /// <summary>Completes when a new view may <see cref="Confirm"/> the pending keys.</summary>
    public Task WhenTrackedAsync() => ofNode.WhenPublishedAsync();

    public void Confirm(StoreReadView view)
    {
        for (; Count < _watches.Count; Count++)
        {
            var version = view.VersionOf(DatabaseCode.Skip(_watches[Count].Name));
            _watches[Count] = _watches[Count] with { Version = version, Index = view.Index };
            _hasAbsentKey |= version == 0;
        }

        client.WatchedKeys = Count;
    }

    public void DropPending()
    {
        for (var i = Count; i < _watches.Count; i++)
        {
            ofNode.Remove(_watches[i].Shared);
            _ = _names?.Remove(_watches[i].Name);
            _bytes -= BytesOf(_watches[i].Name);
        }

        _watches.RemoveRange(Count, _watches.Count - Count);
        if (Count == 0)
        {
            _names = null;
            _watches.Capacity = 0;
        }
    }

    public void Clear()
    {
        Count = 0;
        client.WatchedKeys = 0;
        _hasAbsentKey = false;
        DropPending();
    }

    /// <summary>Writes the <see cref="TransactionHeader"/> with all that this node knows now. Its length stays the same while the keys do.</summary>
    /// <returns>The position of the count.</returns>
    public int WriteHeader(RespWriter writer)
    {
        var offset = 0L;
        var hasChanged = Count > 0 && ofNode.MayHaveChanged(_watches, out offset);
        var countAt = TransactionHeader.Write(writer, Count, watches: default, Count > 0 ? offset : null);
        foreach (var watch in _watches)
        {
            TransactionHeader.WriteWatch(writer, DatabaseCode.Read(watch.Name), DatabaseCode.Skip(watch.Name), hasChanged ? TransactionHeader.ChangedVersion : watch.Version);
        }

        return countAt;
    }

    private static int BytesOf(byte[] name) => name.Length - 1 + KeyBytes;
}
