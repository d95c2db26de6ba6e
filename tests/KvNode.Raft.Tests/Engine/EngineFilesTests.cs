using KvNode.Raft.Engine;
using KvNode.Raft.Identity;
using KvNode.Raft.Wal;
using Xunit;

namespace KvNode.Raft.Tests;

/// <summary>A node's identity and its log belong together: one without the other does not start.</summary>
public sealed class EngineFilesTests
{
    private static readonly WalOptions Wal = new() { SegmentBytes = 32 * 512, Background = false };

    [Fact]
    public async Task ANodeWhoseLogIsMissingDoesNotStartAndMakesNoNewOne()
    {
        var (_, data) = await RunAsync();
        var empty = new SimDisk();
        for (var i = 0; i < 2; i++)
        {
            var refusal = await Assert.ThrowsAsync<LogMissingException>(() => StartAsync(empty, data));
            Assert.Contains("there is no log in 'sim'. Mount the disk", refusal.Message, StringComparison.Ordinal);
            Assert.Contains("joins it again after kvnode set-aside", refusal.Message, StringComparison.Ordinal);
            Assert.Empty(empty.Names());
        }
    }

    [Fact]
    public async Task ANodeDoesNotStartOnTheLogOfAnotherOneAndLeavesItAsItIs()
    {
        var (_, data) = await RunAsync();
        var (other, _) = await RunAsync(node: 2);
        var before = other.Raw(WalFormat.SegmentName(1)).ToArray();
        var refusal = await Assert.ThrowsAsync<LogCorruptException>(() => StartAsync(other, data));
        Assert.Contains("is that of node 0000000000000002, but this is node 0000000000000001", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, other.Raw(WalFormat.SegmentName(1)));
    }

    [Fact]
    public async Task ANodeWhoseIdentityIsMissingDoesNotStartAndGetsNoNewOne()
    {
        var (log, _) = await RunAsync();
        var empty = new SimDisk();
        for (var i = 0; i < 2; i++)
        {
            var refusal = await Assert.ThrowsAsync<LogCorruptException>(() => StartAsync(log, empty));
            Assert.Contains("the file 'identity' that says which one is missing", refusal.Message, StringComparison.Ordinal);
            Assert.Empty(empty.Names());
        }
    }

    /// <summary>The state knows the number of the next start already, with more proposals than this start has made.</summary>
    [Fact]
    public async Task WritesAreAnsweredAfterAnOlderCopyOfTheIdentityWasPutBack()
    {
        var (log, data) = await RunAsync();
        var copy = data.Raw(NodeIdentity.FileName).ToArray();
        for (var life = 0; life < 2; life++)
        {
            await using (var node = await StartAsync(log, data))
            {
                for (var value = 0UL; value < 3; value++)
                {
                    await node.CommitAsync(value);
                }
            }

            data.SetRaw(NodeIdentity.FileName, copy);
        }
    }

    /// <summary>Power is lost, or the process killed, at each operation of a first start in turn. The next start succeeds, and
    /// the one after it is the same node.</summary>
    [Theory]
    [InlineData(null, true)]
    [InlineData(null, false)]
    [InlineData("n:2", true)]
    [InlineData("n:2", false)]
    [InlineData(RaftOptions.WaitToBeAdded, true)]
    public async Task AFirstStartMayEndAnywhere(string? join, bool powerLoss)
    {
        var crashes = 0;
        for (var isCutOff = true; isCutOff; crashes += isCutOff ? 1 : 0)
        {
            for (var seed = 0; seed < 4; seed++)
            {
                var (log, data) = (new SimDisk(), new SimDisk());
                isCutOff = await CrashAsync(log, data, join, at: crashes + 1);
                var random = new Random(seed);
                (log, data) = powerLoss
                    ? (log.AfterPowerLoss(random), data.AfterPowerLoss(random))
                    : (log.AfterKill(), data.AfterKill());
                await using (var node = await StartAsync(log, data, join, newNode: 8))
                {
                    Assert.Equal(join is null ? RaftRole.Leader : RaftRole.Follower, node.Engine.Status.Role);
                }

                var identity = NodeIdentity.TryRead(data)!;
                Assert.Equal(join is null, identity.ClusterId != 0);
                Assert.Equal(join == "n:2", identity.IsJoining);
                Assert.Equal(identity.NodeId, WalRecovery.Inspect(log).LogId);
                await using var again = await StartAsync(log, data, join, newNode: 9);
                Assert.Equal(identity.NodeId, NodeIdentity.TryRead(data)!.NodeId);
            }
        }

        Assert.True(crashes > 20, $"a first start has only {crashes} operations");
    }

    /// <returns>Whether the start did not get to its end.</returns>
    private static async Task<bool> CrashAsync(SimDisk log, SimDisk data, string? join, int at)
    {
        var operations = 0;
        log.Fault = data.Fault = (_, _) =>
        {
            if (Interlocked.Increment(ref operations) >= at)
            {
                log.Kill();
                data.Kill();
                throw new PowerLossException();
            }
        };
        var node = Harness(log, data, join, newNode: 7);
        // The end may come to the caller or, when the node runs already, to its owner.
        var start = node.StartAsync();
        var first = await Task.WhenAny(start, node.Fatal);
        log.Kill();
        data.Kill();
        await node.DisposeAsync();
        return first != start || start.IsFaulted;
    }

    /// <summary>The disks of a node that has written something and was stopped.</summary>
    private static async Task<(SimDisk Log, SimDisk Data)> RunAsync(ulong node = 1)
    {
        var (log, data) = (new SimDisk(), new SimDisk());
        await using var first = await StartAsync(log, data, newNode: node);
        await first.CommitAsync(1);
        return (log, data);
    }

    private static Task<EngineHarness> StartAsync(SimDisk log, SimDisk data, string? join = null, ulong newNode = 1) =>
        Harness(log, data, join, newNode).StartAsync();

    private static EngineHarness Harness(SimDisk log, SimDisk data, string? join, ulong newNode) =>
        new(log, configure: options => options with { Join = join }, wal: Wal, data: data, newNode: newNode);
}
