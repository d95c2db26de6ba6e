using KvNode.Storage;

namespace KvNode.Commands.PubSub.Tracking;

/// <summary>The keys that clients have cached, and which clients. It is bounded: the oldest key goes first.</summary>
/// <remarks>As in Redis, a key has the same name in all databases.</remarks>
/// <param name="bytesMax">So much memory at most.</param>
internal sealed class TrackedKeys(long bytesMax)
{
    private readonly Dictionary<byte[], LinkedListNode<TrackedKey>> _byName = new(KeyComparer.Instance);
    private readonly LinkedList<TrackedKey> _byAge = new();
    private long _bytes;

    public long KeysMax { get; set; }

    public int Count => _byName.Count;

    /// <summary>The clients of all keys together.</summary>
    public long Clients { get; private set; }

    /// <summary>A client has cached the key.</summary>
    public void Add(byte[] key, TrackingClient client)
    {
        if (!_byName.TryGetValue(key, out var node))
        {
            node = _byAge.AddLast(new TrackedKey(key, []));
            _byName.Add(key, node);
            _bytes += key.Length + CommandLimits.TrackedKeyBytes;
        }

        if (node.Value.Clients.Add(client))
        {
            Clients++;
            _bytes += CommandLimits.TrackedClientBytes;
        }
    }

    /// <summary>Forgets a key that has changed, and returns its clients.</summary>
    public HashSet<TrackingClient>? Take(ReadOnlySpan<byte> key) =>
        _byName.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(key, out var node) ? Take(node) : null;

    /// <summary>Takes the oldest key out if there are too many.</summary>
    public bool TryTakeExcess(out TrackedKey excess)
    {
        excess = default;
        if (_byAge.First is not { } oldest || (Count <= KeysMax && _bytes <= bytesMax))
        {
            return false;
        }

        excess = oldest.Value;
        _ = Take(oldest);
        return true;
    }

    /// <summary>The client's copy of the key is out of date.</summary>
    /// <returns>False when the node has told the client already.</returns>
    public bool Remove(byte[] key, TrackingClient client)
    {
        if (!_byName.TryGetValue(key, out var node) || !node.Value.Clients.Remove(client))
        {
            return false;
        }

        Clients--;
        _bytes -= CommandLimits.TrackedClientBytes;
        if (node.Value.Clients.Count == 0)
        {
            _ = Take(node);
        }

        return true;
    }

    public void Clear()
    {
        _byName.Clear();
        _byAge.Clear();
        Clients = 0;
        _bytes = 0;
    }

    private HashSet<TrackingClient> Take(LinkedListNode<TrackedKey> node)
    {
        var (key, clients) = node.Value;
        _ = _byName.Remove(key);
        _byAge.Remove(node);
        Clients -= clients.Count;
        _bytes -= key.Length + CommandLimits.TrackedKeyBytes + ((long)clients.Count * CommandLimits.TrackedClientBytes);
        return clients;
    }
}

/// <summary>A key, and the clients that have cached it.</summary>
internal readonly record struct TrackedKey(byte[] Key, HashSet<TrackingClient> Clients);
