using System.Collections.Concurrent;
using KvNode.Testing;
using Xunit;
using Xunit.Sdk;
using Xunit.v3;

// Some tests change the culture and the variables of the process.
[assembly: Parallelization(Mode = ParallelMode.None)]

namespace KvNode.Embedded.Tests;

/// <summary>The nodes of one test, and their directories.</summary>
internal sealed class Nodes : IDisposable
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly TempDirectory _directory = new("embedded");
    private readonly ConcurrentBag<KvNodeServer> _started = [];

    public static string Ask(KvNodeServer node, params ReadOnlySpan<RespArgument> command)
    {
        using var client = new RespClient(node.EndPoint, Patience);
        return client.Call(command) is var reply && reply.Items is null ? reply.Text : string.Join(' ', reply.Texts());
    }

    public static void Until(Func<bool> isDone, string expected) => Assert.True(SpinWait.SpinUntil(isDone, Patience), $"in vain: {expected}");

    public string Path(string name) => _directory.Sub(name);

    public KvNodeOptions Options(string name = "a", string? join = null, string address = "127.0.0.1:0") =>
        new() { DataDirectory = Path(name), Address = address, Join = join, Flags = { ["leader-wait"] = "100000" } };

    public async Task<KvNodeServer> StartAsync(KvNodeOptions options, CancellationToken cancellation = default)
    {
        var node = await KvNodeServer.StartAsync(options, cancellation);
        _started.Add(node);
        return node;
    }

    public Task<KvNodeServer> StartAsync(string name = "a", string? join = null, string address = "127.0.0.1:0") => StartAsync(Options(name, join, address));

    public void Dispose()
    {
        foreach (var node in _started)
        {
            node.Dispose();
        }

        _directory.Dispose();
    }
}
