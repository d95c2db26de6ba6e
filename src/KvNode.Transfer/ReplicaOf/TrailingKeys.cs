using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Finds the keys that a KvNode source sends after the file of a full sync, so that the progress can count them.</summary>
/// <remarks>The file must be readable by any Redis. So streams, JSON, time series and filters follow it as commands, see
/// <see cref="Replicas.FullSyncWriter.WriteCommands"/>. Each such key begins with a DEL and a write of the same name.
/// The replication id has the offset at which these commands end and the source's stream begins.</remarks>
/// <param name="end">That offset.</param>
/// <param name="found">Hears the name of each key.</param>
/// <param name="ended">Called once, after the last command.</param>
internal sealed class TrailingKeys(long end, Action<ReadOnlySpan<byte>> found, Action? ended = null)
{
    // The id of a Redis is random. Once in 16 million ids its end is an offset within this distance, and then only the counters are wrong.
    private const long BytesMax = 1L << 40;

    private byte[]? _deleted;
    private bool _hasEnded;

    /// <param name="id">The replication id of a full sync.</param>
    /// <param name="offset">The offset after its file.</param>
    /// <returns>The offset after the commands that belong to the full sync; null: there are none.</returns>
    public static long? EndOf(string id, long offset) => ReplicaList.OffsetIn(id) is { } end && end > offset && end - offset < BytesMax ? end : null;

    /// <summary>Looks at the next command.</summary>
    public void Add(CommandSpec? spec, CommandArgs args)
    {
        if (_hasEnded)
        {
            return;
        }

        var deleted = _deleted;
        _deleted = spec?.Name == "DEL" ? args[args.Count - 1].ToArray() : null;

        // The file has each set. One that comes again only gets its order back.
        if (deleted is null || spec is null or { Name: "DEL" or "SADD" })
        {
            return;
        }

        foreach (var at in new KeyPositions(spec, args))
        {
            if (args[at].SequenceEqual(deleted))
            {
                found(deleted);
                return;
            }
        }
    }

    /// <summary>The stream has been read up to this offset.</summary>
    public void Reach(long offset)
    {
        if (!_hasEnded && offset >= end)
        {
            _hasEnded = true;
            ended?.Invoke();
        }
    }
}
