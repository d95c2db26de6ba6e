using KvNode.Raft;
using KvNode.Storage.Snapshots;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Only the client's node has the connection. Every other member must find the same user, rights and budget in the log.</summary>
public sealed class EqualRightsTests : IDisposable
{
    private static readonly string[] Steps =
    [
        "EVAL `return redis.call('SET', 'a:names', table.concat(redis.call('KEYS', '*', 'LIMIT', 50, 'DESC')))` 0",
        "EVAL `return redis.call('SET', 'a:page', table.concat(redis.call('SCAN', 0, 'COUNT', 70)[2]))` 0",
        "EVAL `redis.call('INCR', 'a:n') for i = 1, 50000 do end` 0",
        "EVAL `redis.call('INCR', 'a:n') redis.pcall('SELECT', 1) redis.call('INCR', 'a:n') redis.pcall('FLUSHDB')` 0",
        "SORT a:list ALPHA STORE a:sorted", "MULTI ; INCR a:n ; KEYS * LIMIT 1 ; SORT a:list ALPHA STORE a:sorted ; EXEC", "PDEL a:k*", "PDEL a:k1*",
    ];

    private readonly TempDirectory _directory = new("equal-rights");
    private readonly SharedNode _node = new();
    private readonly List<CommittedEntry> _entries = [];

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AFollowerJudgesAndMetersAsTheClientsNode()
    {
        _node.Node.AfterEntry = entry => _entries.Add(entry with { Payload = entry.Payload.ToArray(), Proposal = null });
        var keys = SearchNode.Many(5000, static i => $"a:k{i} 1 b:k{i} 1");
        Assert.Equal("OK 20000 OK", _node.AsAdmin($"MSET {keys} ; RPUSH a:list {SearchNode.Many(20_000, static i => $"{i}")} ; CONFIG SET namespace-b b:*"));
        _node.LogIn("~a:* db=0 work-budget=1");

        // Each step meets a follower that has just loaded the users and the setting from its store.
        var refusals = 0;
        foreach (var step in Steps)
        {
            _ = Follow();
            var loadBefore = _node.Node.Services.Executor.Load;
            refusals += _node.AsApp(step).Contains("the user's rule", StringComparison.Ordinal) ? 1 : 0;
            var digest = _node.Node.Store.ComputeDigest(TestContext.Current.CancellationToken);
            Assert.Equal((digest, _node.Node.Services.Executor.Load - loadBefore), Follow());
        }

        Assert.Equal(4, refusals);
    }

    private (StoreDigest Digest, long Load) Follow()
    {
        using var follower = new MachineNode(_directory.Path);
        foreach (var entry in _entries)
        {
            follower.Machine.Apply([entry], []);
        }

        _entries.Clear();
        follower.Machine.Checkpoint();
        return (follower.Store.ComputeDigest(TestContext.Current.CancellationToken), follower.Executor.Load);
    }
}
