using KvNode.Testing;
using Xunit;
using static KvNode.Embedded.Tests.Nodes;

namespace KvNode.Embedded.Tests;

public sealed class ClusterTests : IDisposable
{
    private readonly Nodes _nodes = new();

    public void Dispose() => _nodes.Dispose();

    [Fact]
    public async Task MembersOnPortZeroOutliveTheirLeaderAndARestartOfAll()
    {
        var a = await _nodes.StartAsync("a");
        var b = await _nodes.StartAsync("b", join: $"{a.EndPoint}");
        var c = await _nodes.StartAsync("c", join: $"{a.EndPoint}");
        await a.DisposeAsync();
        Assert.Equal("1", Ask(c, "INCR", "n"));
        await b.DisposeAsync();
        await c.DisposeAsync();

        KvNodeServer[] again = [await _nodes.StartAsync("a"), await _nodes.StartAsync("b"), await _nodes.StartAsync("c")];
        Assert.Equal(["2", "3", "4"], again.Select(static node => Ask(node, "INCR", "n")).ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task MembersOfAListStartInTurnOrTogetherAndAllAppearAsMasters(bool isTogether)
    {
        string[] addresses = [.. Enumerable.Range(0, 3).Select(static _ => $"127.0.0.1:{Ports.Free()}")];
        var starts = new List<Task<KvNodeServer>>();
        foreach (var address in addresses)
        {
            starts.Add(_nodes.StartAsync($"{starts.Count}", string.Join(',', addresses), address));
            await (isTogether ? Task.CompletedTask : starts[^1]);
        }

        var nodes = await Task.WhenAll(starts);
        Assert.Equal(["1", "2", "3"], nodes.Select(static node => Ask(node, "INCR", "n")).ToArray());
        Assert.All(nodes, static node => Assert.Contains("role:master", Ask(node, "INFO", "replication")));
    }

    [Theory]
    [InlineData("balancer-addr", "127.0.0.1:0")]
    [InlineData("follower", "try")]
    public async Task AFollowerShowsItsRoleIfAFlagNeedsThat(string flag, string value)
    {
        var leader = await _nodes.StartAsync();
        var options = _nodes.Options("b", join: $"{leader.EndPoint}");
        options.Flags[flag] = value;
        options.Flags["replica-priority"] = "0";
        Assert.Contains("role:slave", Ask(await _nodes.StartAsync(options), "INFO", "replication"));
    }

    [Fact]
    public async Task ARefusedJoinFailsTheStart()
    {
        var first = _nodes.Options();
        first.Flags["cluster-secret"] = new string('a', 32);
        var second = _nodes.Options("b", join: $"{(await _nodes.StartAsync(first)).EndPoint}");
        second.Flags["cluster-secret"] = new string('b', 32);
        Assert.Contains("cannot join", (await Assert.ThrowsAnyAsync<IOException>(() => _nodes.StartAsync(second))).Message);
    }
}
