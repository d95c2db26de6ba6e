using System.Collections.Concurrent;
using KvNode.Testing;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class RoleTests : IDisposable
{
    private readonly Nodes _nodes = new();
    private readonly ConcurrentQueue<string> _log = new();

    /// <summary>The runner shows the output of a test that has failed.</summary>
    public void Dispose()
    {
        _nodes.Dispose();
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', _log));
    }

    [Fact]
    public async Task EachChangeIsToldInOrderAlsoAfterAHandlerHasThrown()
    {
        var a = await _nodes.StartAsync("a");
        var b = await _nodes.StartAsync("b", join: $"{a.EndPoint}");
        var told = new ConcurrentQueue<string>();
        b.RoleChanged += static (_, _) => throw new InvalidOperationException("a defect of the application");
        b.RoleChanged += (_, change) => told.Enqueue($"{change.Previous}>{change.Role}");
        Assert.Equal(KvNodeRole.Follower, b.Role);

        Lead(b, other: a);
        Until(() => told.LastOrDefault() == "Follower>Leader", "the event of the new leader");
        Lead(a, other: b);
        Until(() => told.LastOrDefault() == "Leader>Follower", "the event of the old leader");
        await b.DisposeAsync();
        Assert.Equal(KvNodeRole.Stopped, b.Role);
        Until(() => told.Last().EndsWith(">Stopped"), "the event of the stop");

        // A slow machine may have further elections.
        Assert.Matches("^(Follower>Leader Leader>Follower )+(Follower|Follower>Leader Leader)>Stopped$", string.Join(' ', told));
    }

    [Fact]
    public async Task AHandlerMayDisposeItsNode()
    {
        var a = await _nodes.StartAsync("a");
        var b = await _nodes.StartAsync("b", join: $"{a.EndPoint}");
        var disposed = new TaskCompletionSource();
        b.RoleChanged += (sender, _) =>
        {
            ((KvNodeServer)sender!).Dispose();
            disposed.TrySetResult();
        };

        // The node hands the lead back when it stops, so the transfer may fail. Another one would then wait in vain for a quorum.
        Until(() => Ask(a, "RAFT", "TRANSFER", $"{b.EndPoint}") == "OK" || b.Role != KvNodeRole.Follower, "a transfer");
        await disposed.Task.WaitAsync(Patience);
        Assert.True(b.Completion.IsCompletedSuccessfully);
    }

    /// <summary>The other members are processes, so that only the leader's pool is blocked. Without a handover, a write gets <c>-OOM</c> after ten seconds.</summary>
    [Fact]
    public async Task ALeaderWhosePoolIsBlockedHandsOverAndEvictionGoesOn()
    {
        var options = _nodes.Options();
        options.LoggerFactory = new LineLogger(_log.Enqueue);
        options.Flags["maxmemory"] = "2mb";
        options.Flags["maxmemory-policy"] = "allkeys-random";
        var leader = await _nodes.StartAsync(options);
        using var b = NodeProcess.Start(_nodes.Path("b"), "--join", $"{leader.EndPoint}", "--leader-wait", "100000");
        using var c = NodeProcess.Start(_nodes.Path("c"), "--join", $"{leader.EndPoint}", "--leader-wait", "100000");
        _ = (b.LogWith("is a voter"), c.LogWith("is a voter"));
        using var client = b.Connect(Patience);
        var value = Convert.ToHexString(System.Security.Cryptography.RandomNumberGenerator.GetBytes(25_000));
        Until(() => leader.Role == KvNodeRole.Leader || client.Call("RAFT", "TRANSFER", $"{leader.EndPoint}").Text == "OK", "the lead at the library's node");

        using (new BlockedPool())
        {
            for (var key = 0; key < 200; key++)
            {
                Assert.Equal("OK", client.Call("SET", $"key:{key}", value).Text);
            }

            Assert.Equal(KvNodeRole.Follower, leader.Role);
            Assert.InRange(client.Call("DBSIZE").Integer, 1, 199);
        }

        Assert.Equal("OK", Ask(leader, "SET", "after", value));
    }

    private static void Lead(KvNodeServer node, KvNodeServer other) =>
        Until(() => node.Role == KvNodeRole.Leader || (Ask(other, "RAFT", "TRANSFER", $"{node.EndPoint}") == "OK" && node.Role == KvNodeRole.Leader), "a transfer");

    /// <summary>The pool adds about two threads a second, and each of them blocks too.</summary>
    private sealed class BlockedPool : IDisposable
    {
        private readonly ManualResetEventSlim _released = new();

        public BlockedPool()
        {
            for (var i = 0; i < 10_000; i++)
            {
                _ = ThreadPool.UnsafeQueueUserWorkItem(static released => released.Wait(), _released, preferLocal: false);
            }
        }

        public void Dispose() => _released.Set();
    }
}
