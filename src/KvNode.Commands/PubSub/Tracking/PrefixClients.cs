using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.PubSub.Tracking;

/// <summary>The clients that hear of all keys with some prefix. They get one message for all that was applied together.</summary>
internal sealed class PrefixClients
{
    private readonly Dictionary<byte[], Prefix> _prefixes = new(KeyComparer.Instance);

    public int Count => _prefixes.Count;

    public static bool Covers(TrackingOptions options, ReadOnlySpan<byte> key)
    {
        foreach (var prefix in options.Prefixes)
        {
            if (key.StartsWith(prefix))
            {
                return true;
            }
        }

        return false;
    }

    public void Add(TrackingClient client, byte[][] names)
    {
        foreach (var name in names)
        {
            if (!_prefixes.TryGetValue(name, out var prefix))
            {
                _prefixes.Add(name, prefix = new Prefix());
            }

            _ = prefix.Clients.Add(client);
        }
    }

    public void Remove(TrackingClient client, byte[][] names)
    {
        foreach (var name in names)
        {
            if (_prefixes.TryGetValue(name, out var prefix) && prefix.Clients.Remove(client) && prefix.Clients.Count == 0)
            {
                _ = _prefixes.Remove(name);
            }
        }
    }

    /// <summary>Notes a key that has changed.</summary>
    public void Change(ReadOnlySpan<byte> key, TrackingClient? writer)
    {
        byte[]? copy = null;
        foreach (var (name, prefix) in _prefixes)
        {
            if (key.StartsWith(name))
            {
                _ = prefix.Changed.TryAdd(copy ??= key.ToArray(), writer);
            }
        }
    }

    /// <summary>Tells the clients what has been noted.</summary>
    /// <param name="tell">Takes a client, the keys, and whether the client itself has written some of them.</param>
    public void Release(Action<TrackingClient, byte[], bool> tell)
    {
        foreach (var (_, prefix) in _prefixes)
        {
            if (prefix.Changed.Count > 0)
            {
                prefix.Release(tell);
            }
        }
    }

    private sealed class Prefix
    {
        public HashSet<TrackingClient> Clients { get; } = [];

        /// <summary>The changed keys, and the client that was the first to write each.</summary>
        public SortedDictionary<byte[], TrackingClient?> Changed { get; } = new(KeyComparer.Instance);

        public void Release(Action<TrackingClient, byte[], bool> tell)
        {
            var writers = Changed.Values.ToHashSet();
            var all = CommandArgs.Encode([.. Changed.Keys]);
            foreach (var client in Clients)
            {
                if (!writers.Contains(client))
                {
                    tell(client, all, false);
                }
                else if (client.Options is { } options && options.Has(TrackingModes.NoLoop))
                {
                    TellOthers(client, tell);
                }
                else
                {
                    tell(client, all, true);
                }
            }

            Changed.Clear();
        }

        /// <summary>The client does not want to hear of its own writes.</summary>
        private void TellOthers(TrackingClient client, Action<TrackingClient, byte[], bool> tell)
        {
            var others = Changed.Where(pair => pair.Value != client).Select(static pair => pair.Key).ToArray();
            if (others.Length > 0)
            {
                tell(client, CommandArgs.Encode(others), false);
            }
        }
    }
}
