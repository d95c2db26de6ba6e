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
    public void Change(int database, ReadOnlySpan<byte> key, TrackingClient? writer)
    {
        byte[]? copy = null;
        foreach (var (name, prefix) in _prefixes)
        {
            if (key.StartsWith(name))
            {
                prefix.Changed.Add(new ChangedKey(database, copy ??= key.ToArray(), writer));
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

    private readonly record struct ChangedKey(int Database, byte[] Key, TrackingClient? Writer);

    private sealed class Prefix
    {
        public HashSet<TrackingClient> Clients { get; } = [];

        /// <summary>The writes since the last release. A key stands here once for each of its writes.</summary>
        public List<ChangedKey> Changed { get; private set; } = [];

        public void Release(Action<TrackingClient, byte[], bool> tell)
        {
            var writers = Changed.Select(static change => change.Writer).ToHashSet();
            byte[]? all = null;
            foreach (var client in Clients)
            {
                var hasWritten = writers.Contains(client);
                var skipsOwn = hasWritten && client.Options is { } options && options.Has(TrackingModes.NoLoop);
                var heard = skipsOwn || !client.HearsAllDatabases ? FindHeard(client, skipsOwn) : Changed;
                if (heard.Count > 0)
                {
                    var message = heard.Count < Changed.Count ? MessageOf(heard) : all ??= MessageOf(Changed);
                    tell(client, message, hasWritten && !skipsOwn);
                }
            }

            // A cleared list would keep the memory of its largest batch, for each prefix.
            Changed = [];
        }

        private List<ChangedKey> FindHeard(TrackingClient client, bool skipsOwn) =>
            Changed.FindAll(change => !(skipsOwn && change.Writer == client) && client.MayHear(change.Database, change.Key));

        private static byte[] MessageOf(List<ChangedKey> changes) =>
            CommandArgs.Encode([.. new SortedSet<byte[]>(changes.Select(static change => change.Key), KeyComparer.Instance)]);
    }
}
