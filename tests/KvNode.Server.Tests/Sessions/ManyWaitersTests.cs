using KvNode.Commands.Table;
using KvNode.Server.Sessions;
using KvNode.Sockets;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The work for blocked clients is linear in their number.</summary>
public sealed class ManyWaitersTests : IDisposable
{
    private const int Clients = 2000;

    private readonly LoneNode _node = new();
    private int _looks;
    private int _proposed;
    private volatile bool _hasProposedOnLoop;

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("XREAD BLOCK 0 STREAMS s 1-1", 4, "XADD s * f v", Clients)]
    [InlineData("XREAD BLOCK 0 STREAMS s 1-#", 4, "XADD s 2-1 f v", Clients)]
    [InlineData("XREADGROUP GROUP g c# BLOCK 0 STREAMS s >", 7, "XADD s * f v", 1)]
    [InlineData("BLPOP list 0", 1, "RPUSH list a b c", 3)]
    public async Task EachClientCostsAFewLooks(string command, int keyAt, string write, int served)
    {
        using var client = _node.Connect();
        Assert.Equal("1-1 +OK", client.Run("XADD s 1-1 f v|XGROUP CREATE s g $"));
        var waiters = new List<Waiter>();
        for (var i = 1; i <= Clients; i++)
        {
            waiters.Add(Block(command.Replace("#", $"{i}", StringComparison.Ordinal), keyAt));
            if (i % 20 == 0)
            {
                Assert.Equal("+OK", client.Run("SET other 1"));
            }
        }

        Assert.True(SpinWait.SpinUntil(() => waiters.TrueForAll(static waiter => waiter.IsBlocked), TimeSpan.FromMinutes(1)));
        _ = client.Run(write);
        _ = await Task.WhenAll(waiters.Take(served).Select(static waiter => waiter.Reply)).WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.Equal(served, waiters.Count(static waiter => waiter.IsOver));
        Assert.InRange(_looks, 1, 10 * Clients);
    }

    [Theory]
    [InlineData("XREAD BLOCK 0 STREAMS s 0", 4)]
    [InlineData("XREADGROUP GROUP g# c BLOCK 0 STREAMS s >", 7)]
    public async Task TheCommandsThatOneEntryWakesRunInWaves(string command, int keyAt)
    {
        const int EntryBytes = 20_000;
        using var client = _node.Connect();
        var numbers = Enumerable.Range(0, 500).ToList();
        _ = client.Run(string.Join('|', numbers.Select(static i => $"XGROUP CREATE s g{i} $ MKSTREAM")));
        var waiters = numbers.ConvertAll(i => Block(command.Replace("#", $"{i}", StringComparison.Ordinal), keyAt));
        Assert.True(SpinWait.SpinUntil(() => waiters.TrueForAll(static waiter => waiter.IsBlocked), TimeSpan.FromMinutes(1)));
        _proposed = 0;
        _node.AfterNextSeal = _node.HoldBatches;
        _ = client.Run($"XADD s * f {new string('v', EntryBytes)}");
        Assert.True(SpinWait.SpinUntil(() => Volatile.Read(ref _proposed) > 0, TimeSpan.FromMinutes(1)));
        var areAllInFlight = SpinWait.SpinUntil(() => Volatile.Read(ref _proposed) > (Limits.WaveBytesMax / EntryBytes) + 1, TimeSpan.FromMilliseconds(200));
        _node.ReleaseBatches();
        var replies = await Task.WhenAll(waiters.Select(static waiter => waiter.Reply)).WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        Assert.False(areAllInFlight);
        Assert.All(replies, static reply => Assert.True(reply.Length > EntryBytes));
    }

    /// <summary>A hop to the pool costs a job more than its commands. But a loop serves other clients too, so it takes only short work.</summary>
    [Theory]
    [InlineData(3, 100, true, true)]
    [InlineData(3, Limits.LoopReplyBytesMax, true, false)]
    [InlineData(Limits.LoopLookItemsMax, 100, false, true)]
    public async Task OnlyAShortLookAndAShortReplyRunOnTheLoop(int clients, int jobBytes, bool looksOnLoop, bool repliesOnLoop)
    {
        using var client = _node.Connect();
        var waiters = Enumerable.Range(0, clients).Select(_ => Block("BLPOP list 0", keyAt: 1, SocketLoop.At(0))).ToList();
        Assert.True(SpinWait.SpinUntil(() => waiters.TrueForAll(static waiter => waiter.IsBlocked) && !_node.Services.Waiting.IsLooking, TimeSpan.FromMinutes(1)));
        var isReplyOnLoop = waiters[0].Reply.Observe(static () => SocketLoop.CurrentIndex == 0);
        Assert.Equal(":1", client.Run($"RPUSH list {new string('v', jobBytes)}"));
        Assert.Equal(repliesOnLoop, await isReplyOnLoop.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken));
        Assert.Equal(looksOnLoop, _hasProposedOnLoop);
    }

    private Waiter Block(string command, int keyAt, SocketLoop? loop = null)
    {
        byte[][] args = [.. command.Split(' ').Select(Wire.Bytes)];
        Assert.True(CommandTable.Default.TryFind(args[0], out var spec));
        var waiter = new Waiter(spec, Counting(spec.Wait!), args, keyAt, keys: 1) { IsFresh = true, Loop = loop };
        waiter.Sink = new WaiterReplies(_node.Services.Waiting, waiter);
        waiter.Refusal = () =>
        {
            _hasProposedOnLoop = SocketLoop.CurrentIndex >= 0;
            _ = Interlocked.Increment(ref _proposed);
            return null;
        };
        _node.Services.Waiting.Add(waiter, database: 0);
        return waiter;
    }

    private WaitRule Counting(WaitRule rule) => new(rule.Kind, rule.TryReadTime, (view, key, args) => Look(rule.Count(view, key, args)))
    {
        TriesFirst = rule.TriesFirst,
        EndsWithKey = rule.EndsWithKey,
        ReadOfKey = rule.ReadOfKey,
        Queue = rule.Queue is null ? null : args => Look(rule.Queue(args)),
    };

    private T Look<T>(T result)
    {
        _ = Interlocked.Increment(ref _looks);
        return result;
    }
}
