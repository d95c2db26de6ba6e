using KvNode.Server.Admin;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A node that has just started takes no write until it knows whether its cluster is paused.</summary>
public sealed class UnknownPauseTests
{
    [Fact]
    public async Task ALeaderThatRepairsItsStoreDoesNotKeepWritesWaiting()
    {
        using var node = new LoneNode();
        var pause = new ClusterPause(node.Services.Engine, new ClientPause(), static () => static () => true, leaderWait: TimeSpan.FromSeconds(5));
        byte[]? answer = null;
        node.Follow(leader: 77, () => answer);
        var status = node.Services.Engine.Status;
        node.Status = status with { Members = [.. status.Members, status.Members[0] with { Id = 77 }] };
        Assert.False(pause.Learn());

        answer = [];
        await pause.WhenKnownAsync(TestContext.Current.CancellationToken);
        Assert.True(pause.IsKnown);
    }
}
