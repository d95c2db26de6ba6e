using KvNode.Embedded;
using StackExchange.Redis;
using Xunit;

namespace KvNode.AnySystem.Tests;

/// <summary>Tests as a user writes them, which need nothing of Linux. tests/portable.sh also builds this file against the package, and runs it under Wine.</summary>
public sealed class LibraryTests
{
    private const string Patient = ",allowAdmin=true,connectTimeout=120000,asyncTimeout=120000";

    [Fact]
    public async Task ATestGetsItsOwnRedisAndLeavesNothingBehind()
    {
        string directory;
        await using (var node = await KvNodeServer.StartTemporaryAsync(cancellationToken: TestContext.Current.CancellationToken))
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(node.ConnectionString + Patient);
            var database = redis.GetDatabase();
            Assert.True(await database.StringSetAsync("large", new string('x', 1 << 20)));
            Assert.Equal(3, (int)await database.ScriptEvaluateAsync("return redis.call('INCRBY', KEYS[1], 3)", ["count"]));
            Assert.Equal("OK", (string?)await database.ExecuteAsync("RAFTSHRINKLOG"));
            Assert.Equal("OK", (string?)await database.ExecuteAsync("SAVE"));
            Assert.Equal(1 << 20, ((string?)await database.StringGetAsync("large"))?.Length);
            directory = (await redis.GetServer(node.EndPoint).ConfigGetAsync("dir"))[0].Value;
            Assert.True(Directory.Exists(Path.Combine(directory, "lmdb")));
        }

        Assert.False(Directory.Exists(directory));
    }

    [Fact]
    public async Task AMemberReadsWhatAnotherOneHasAcknowledged()
    {
        await using var first = await StartMemberAsync(join: null);
        await using var writer = await ConnectionMultiplexer.ConnectAsync(first.ConnectionString + Patient);
        Assert.True(await writer.GetDatabase().StringSetAsync("city", "Berlin"));
        await using var second = await StartMemberAsync(join: $"{first.EndPoint}");
        await using var reader = await ConnectionMultiplexer.ConnectAsync(second.ConnectionString + Patient);
        Assert.Equal("Berlin", await reader.GetDatabase().StringGetAsync("city"));
    }

    private static Task<KvNodeServer> StartMemberAsync(string? join) => KvNodeServer.StartTemporaryAsync(
        options =>
        {
            options.Flags["cluster-secret"] = "the secret of this test";
            options.Join = join;
        },
        TestContext.Current.CancellationToken);
}
