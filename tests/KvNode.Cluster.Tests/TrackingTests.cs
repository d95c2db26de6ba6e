using System.Globalization;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Clients that cache what they read hear of every change, through whatever node it is made.</summary>
public sealed class TrackingTests
{
    private const int Keys = 40;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    /// <summary>One lost message would leave an old value in a cache for ever.</summary>
    [Fact]
    public async Task CachesAreRightOnceNobodyWrites()
    {
        using var cluster = Harness.Cluster.Start(2);
        var leader = cluster.WaitForLeader();
        using var stop = new CancellationTokenSource();
        var caches = Enumerable.Range(0, 4).Select(i => new Cache(i % 2 == 0 ? cluster.SomeFollower(leader) : leader, i < 2 ? "" : "BCAST", i)).ToArray();
        var reading = caches.Select(cache => Task.Factory.StartNew(() => cache.ReadUntil(stop.Token), TaskCreationOptions.LongRunning)).ToArray();
        using var writer = Harness.Cluster.Connect(leader);
        _ = writer.Call("HELLO", "3");
        var random = new Random(1);
        for (var i = 0; i < 500; i++)
        {
            // Some writes come alone, so that the last one of many keys has to be heard of.
            writer.Send("SET", $"k{random.Next(Keys)}", $"{i}");
            if (random.Next(4) == 0)
            {
                writer.Send("DEL", $"k{random.Next(Keys)}");
                writer.Flush();
                _ = writer.Read();
                _ = writer.Read();
            }
            else
            {
                writer.Flush();
                _ = writer.Read();
            }
        }

        await stop.CancelAsync();
        await Task.WhenAll(reading).WaitAsync(Patience);
        foreach (var cache in caches)
        {
            cluster.WaitUntil(() => cache.IsRight(writer), $"a cache keeps old values: {cache.Describe(writer)}");
            Assert.True(cache.Messages > 0);
        }

        var milliseconds = 50L;
        do
        {
            // The cache must read the key before it expires.
            Assert.Equal("+OK", writer.Text("SET", "k1", "x", "PX", milliseconds *= 2));
        }
        while (caches[0].Read("k1") == "nil");

        cluster.WaitUntil(() => !caches[0].Holds("k1"), "nobody has told of an expired key");
        _ = caches[0].Read("k2");
        Assert.Equal("+OK", writer.Text("FLUSHALL"));
        cluster.WaitUntil(() => !caches[0].Holds("k2"), "nobody has told of FLUSHALL");
        Array.ForEach(caches, static cache => cache.Dispose());
    }

    private sealed class Cache : IDisposable
    {
        private readonly RespClient _client;
        private readonly Dictionary<string, string> _values = new(StringComparer.Ordinal);
        private readonly Random _random;

        public Cache(ClusterNode node, string mode, int seed)
        {
            _random = new Random(seed);
            _client = Harness.Cluster.Connect(node);
            _ = _client.Call("HELLO", "3");
            Assert.Equal("+OK", mode.Length == 0 ? _client.Text("CLIENT", "TRACKING", "ON") : _client.Text("CLIENT", "TRACKING", "ON", mode));
        }

        public int Messages { get; private set; }

        /// <summary>Reads what it does not hold, as an application does.</summary>
        public void ReadUntil(CancellationToken stop)
        {
            while (!stop.IsCancellationRequested)
            {
                var key = $"k{_random.Next(Keys)}";
                _ = Holds(key) ? "" : Read(key);
            }
        }

        public string Read(string key)
        {
            _client.Send("GET", key);
            _client.Flush();
            return _values[key] = Next();
        }

        /// <summary>Whether it holds the key, after all messages until now.</summary>
        public bool Holds(string key)
        {
            _client.Send("PING");
            _client.Flush();
            _ = Next();
            return _values.ContainsKey(key);
        }

        public bool IsRight(RespClient other)
        {
            _ = Holds("");
            return _values.All(pair => other.Text("GET", pair.Key) == pair.Value);
        }

        public string Describe(RespClient other) =>
            string.Join(", ", _values.Where(pair => other.Text("GET", pair.Key) != pair.Value).Select(static pair => string.Create(CultureInfo.InvariantCulture, $"{pair}")));

        public void Dispose() => _client.Dispose();

        /// <summary>The next reply. Messages before it are heeded.</summary>
        private string Next()
        {
            while (true)
            {
                var next = _client.Read();
                if (next.Type != '>')
                {
                    return next.ToString();
                }

                Messages++;
                if (next[1].Count == 0)
                {
                    _values.Clear();
                }

                for (var i = 0; i < next[1].Count; i++)
                {
                    _ = _values.Remove(next[1][i].Text);
                }
            }
        }
    }
}
