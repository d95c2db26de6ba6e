using System.Net.Sockets;
using KvNode.Testing;

namespace KvNode.Crash.Tests;

/// <summary>Sets one new key after the other. It tries each at all nodes until one acknowledges it, so it works for shards too.</summary>
internal sealed class NumberedLoad : IDisposable
{
    private readonly Thread _thread;
    private volatile int _acknowledged;
    private volatile bool _isStopped;

    public NumberedLoad(params NodeSlot[] nodes)
    {
        _thread = new Thread(() =>
        {
            for (var tries = 0; !_isStopped; tries++)
            {
                WriteSome(nodes[tries % nodes.Length].Current);
                Thread.Sleep(5);
            }
        });
        _thread.Start();
    }

    public void Dispose()
    {
        _isStopped = true;
        _thread.Join();
    }

    public void WaitForMore()
    {
        var wanted = _acknowledged + 200;
        Waiting.Until(() => _acknowledged >= wanted, "the nodes take no writes");
    }

    /// <summary>Stops the load. A client that follows redirections from this node finds each acknowledged key.</summary>
    public void AssertAllAt(NodeProcess node)
    {
        Dispose();
        var numbers = Enumerable.Range(0, _acknowledged).ToArray();
        var reads = System.Text.Encoding.ASCII.GetBytes(string.Concat(numbers.Select(static number => $"GET numbered:{number}\n")));
        Assert.Equal(numbers.Select(static number => $"\"{number}\""), RecordedRelease.AskAllShards(node, reads), StringComparer.Ordinal);
    }

    private void WriteSome(NodeProcess node)
    {
        try
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            for (var i = 0; i < 20 && client.Text("SET", $"numbered:{_acknowledged}", _acknowledged) == "+OK"; i++)
            {
                _acknowledged++;
            }
        }
        catch (Exception e) when (e is IOException or SocketException or TimeoutException)
        {
            // The node is being replaced.
        }
    }
}
