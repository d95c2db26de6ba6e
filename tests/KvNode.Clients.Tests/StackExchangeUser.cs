using System.Collections.Concurrent;
using StackExchange.Redis;

namespace KvNode.Clients.Tests;

/// <summary>Uses StackExchange.Redis as an application does.</summary>
internal static class StackExchangeUser
{
    /// <param name="ready">Set when it uses the cluster.</param>
    public static async Task RunAsync(int node, int[] cluster, TaskCompletionSource ready)
    {
        await UseAsync(node, "resp2");
        await UseAsync(node, "resp3");
        await SurviveAsync(cluster, ready);
    }

    /// <summary>With <c>serviceName</c> it asks Sentinels for the master, and follows their messages.</summary>
    /// <inheritdoc cref="RunAsync"/>
    public static async Task FollowSentinelsAsync(int[] ports, TaskCompletionSource ready, CancellationToken end)
    {
        await using var connection = await ConnectBySentinelsAsync(ports, end);
        var database = connection.GetDatabase();
        var (acknowledged, unknown, count) = (0, 0, 0L);
        for (var hasFailedOver = false; !hasFailedOver; await Task.Delay(20, end))
        {
            try
            {
                var isLast = await database.KeyExistsAsync("new leader");
                count = await database.StringIncrementAsync("count:se");
                (acknowledged, hasFailedOver) = (acknowledged + 1, isLast);
                _ = ready.TrySetResult();
            }
            catch (Exception e) when (e is RedisException or RedisTimeoutException or RedisCommandException)
            {
                unknown++;
            }
        }

        Assert.InRange(count, acknowledged, acknowledged + unknown);
    }

    /// <summary>Finds the leader among these nodes.</summary>
    public static string Configuration(int[] ports, string protocol) =>
        $"{string.Join(',', ports.Select(static port => $"127.0.0.1:{port}"))},protocol={protocol},connectTimeout=60000,syncTimeout=60000,asyncTimeout=60000";

    private static async Task<ConnectionMultiplexer> ConnectAsync(int[] ports, string protocol) =>
        await ConnectionMultiplexer.ConnectAsync(Configuration(ports, protocol));

    /// <summary>After a failover the library waits for the dead node as long as for any connection. So this one has the default timeouts, and tries again.</summary>
    private static async Task<ConnectionMultiplexer> ConnectBySentinelsAsync(int[] ports, CancellationToken end)
    {
        var sentinels = string.Join(',', ports.Select(static port => $"127.0.0.1:{port}"));
        while (true)
        {
            try
            {
                return await ConnectionMultiplexer.ConnectAsync($"{sentinels},serviceName={ClusterOfThree.MonitoredName},password={ClusterOfThree.Password}");
            }
            catch (Exception e) when (e is RedisConnectionException or RedisTimeoutException)
            {
                await Task.Delay(100, end);
            }
        }
    }

    private static async Task UseAsync(int port, string protocol)
    {
        await using var connection = await ConnectAsync([port], protocol);
        var database = connection.GetDatabase();
        var key = $"se:{protocol}";
        Assert.True(await database.StringSetAsync(key, "value", TimeSpan.FromSeconds(100)));
        Assert.Equal("value", await database.StringGetAsync(key));
        Assert.Equal(["value", RedisValue.Null], await database.StringGetAsync([key, "nothing"]));
        Assert.Equal(5, await database.StringIncrementAsync(key + ":n", 5));
        _ = await database.HashSetAsync(key + ":h", "name", "ada");
        Assert.Equal("ada", await database.HashGetAsync(key + ":h", "name"));

        var heard = new BlockingCollection<string>();
        var subscriber = connection.GetSubscriber();
        await subscriber.SubscribeAsync(RedisChannel.Literal(key), (channel, message) => heard.Add($"{channel} {message}"));
        await subscriber.SubscribeAsync(RedisChannel.Pattern(key + "*"), (channel, message) => heard.Add($"{channel} {message}"));
        Assert.Equal(2, await subscriber.PublishAsync(RedisChannel.Literal(key), "hello"));
        Assert.True(heard.TryTake(out var first, Nodes.Patience));
        Assert.True(heard.TryTake(out var second, Nodes.Patience));
        Assert.Equal(($"{key} hello", $"{key} hello"), (first, second));
        await subscriber.UnsubscribeAllAsync();
    }

    /// <summary>As <c>scripts/survive.js</c>, and the connection finds the new leader by itself.</summary>
    private static async Task SurviveAsync(int[] ports, TaskCompletionSource ready)
    {
        await using var connection = await ConnectAsync(ports, "resp3");
        var database = connection.GetDatabase();
        var channel = RedisChannel.Literal("news:se");
        var heard = new ConcurrentQueue<int>();

        // The library keeps the order of messages only in a queue. It calls a plain handler from several threads.
        var queue = await connection.GetSubscriber().SubscribeAsync(channel);
        queue.OnMessage(message => heard.Enqueue((int)message.Message));
        var (acknowledged, unknown, left, last) = (0, 0, 20, 0);
        for (var i = 1; left > 0; i++)
        {
            try
            {
                _ = await database.StringIncrementAsync("count:se");
                acknowledged++;

                // Nobody gets a message while there is no leader.
                last = await database.PublishAsync(channel, i) > 0 ? i : last;
                left -= await database.KeyExistsAsync("new leader") ? 1 : 0;
            }
            catch (RedisException)
            {
                unknown++;
                await Task.Delay(10);
            }

            if (i == 5)
            {
                ready.SetResult();
            }
        }

        Assert.True(SpinWait.SpinUntil(() => heard.LastOrDefault() >= last, Nodes.Patience));
        Assert.Equal(heard.Distinct().Order(), heard);
        Assert.InRange((int)await database.StringGetAsync("count:se"), acknowledged, acknowledged + unknown);
    }
}
