using KvNode.Cluster.Tests.Harness;

namespace KvNode.Cluster.Tests;

/// <summary>A write that an entry has postponed runs once and in its order, also under the next leader.</summary>
public sealed class PostponedWriteTests
{
    private const int PipelinedWrites = 80;

    // It appends its number to a list. Each eighth call has the load of a whole batch, and the cheap ones between keep the batches large.
    private const string Script = "if ARGV[1] % 8 == 0 then redis.call('BITCOUNT', 'zeros') end return redis.call('RPUSH', KEYS[1], ARGV[1])";

    [Fact]
    public async Task ClientsOfFollowersLoseAndRepeatNoWriteWhenTheLeaderIsKilled()
    {
        using var cluster = Harness.Cluster.Start(3, new ClusterOptions { Arguments = [ClusterOptions.LeaderWaitFlag, "60000"] });
        var leader = cluster.WaitForLeader();
        Assert.False(Harness.Cluster.Ask(leader, "SETRANGE", "zeros", "44000000", "x").IsError);
        var followers = cluster.Nodes.Where(node => node != leader).ToList();
        var killed = new TaskCompletionSource();
        var writers = followers.ConvertAll(node => Task.Factory.StartNew(
            () => WriteUntil(killed.Task, node), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        cluster.WaitUntil(() => !Harness.Cluster.Ask(followers[0], "INFO", "stats").ToString().Contains("postponed_writes:0", StringComparison.Ordinal), "no write is postponed");
        leader.Kill9();
        killed.SetResult();
        await Task.WhenAll(writers);

        Assert.Equal(":1", Harness.Cluster.Ask(followers[0], "DEL", "zeros").ToString());
        cluster.Heal();
        cluster.RequireEqualStates();
    }

    /// <summary>Each reply is the list's length, so it shows a lost, repeated or overtaken write.</summary>
    private static void WriteUntil(Task killed, ClusterNode node)
    {
        using var client = Harness.Cluster.Connect(node);
        client.Timeout = TimeSpan.FromMinutes(2);
        var key = $"list{node.Index}";
        var written = 0;
        for (var isLast = false; !isLast; written += PipelinedWrites)
        {
            isLast = killed.IsCompleted;
            var numbers = Enumerable.Range(written + 1, PipelinedWrites).ToList();
            numbers.ForEach(number => client.Send("EVAL", Script, "1", key, $"{number}"));
            client.Flush();
            numbers.ForEach(number => Assert.Equal($":{number}", client.Read().ToString()));
        }

        var list = client.Text("EVAL", "return redis.status_reply(table.concat(redis.call('LRANGE', KEYS[1], 0, -1), ' '))", "1", key);
        Assert.Equal($"+{string.Join(' ', Enumerable.Range(1, written))}", list);
    }
}
