using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>Writes small collections and growing strings that expire, at any node that is up. It looks at no reply.</summary>
internal sealed class CacheLoad : IDisposable
{
    private const int Database = 10;

    private const string Entry =
        "redis.call('HSET', KEYS[1], 'hits', 1) redis.call('EXPIRE', KEYS[1], 9999) redis.call('APPEND', KEYS[2], ARGV[1]) redis.call('EXPIRE', KEYS[2], 9999)";

    private readonly Thread _thread;
    private volatile bool _isStopped;

    public CacheLoad(NodeSlot[] nodes, Random random)
    {
        _thread = new Thread(() =>
        {
            while (!_isStopped)
            {
                TryWrite(nodes[random.Next(nodes.Length)].Current, random);
            }
        });
        _thread.Start();
    }

    public void Dispose()
    {
        _isStopped = true;
        _thread.Join();
    }

    private static void TryWrite(NodeProcess node, Random random)
    {
        try
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            _ = client.Call("SELECT", Database);
            for (var i = 0; i < 50; i++)
            {
                var number = random.Next(10_000);
                _ = client.Call("EVAL", Entry, 2, $"hash:{number}", $"log:{number}", new string('c', random.Next(100_000)));
            }

            _ = client.Call("PDEL", $"hash:{random.Next(100)}*");
        }
        catch (Exception e) when (e is IOException or SocketException or TimeoutException)
        {
            // The node is being replaced.
        }
    }
}
