using KvNode.Embedded;
using StackExchange.Redis;
using Xunit;

namespace Application.Tests;

/// <summary>A user's test. tests/portable.sh builds it outside the checkout, against the package, and runs it under Wine.</summary>
public sealed class LibraryTests
{
    [Fact]
    public async Task ATestGetsItsOwnRedisAndLeavesNothingBehind()
    {
        Assert.True(OperatingSystem.IsWindows());
        var before = Directory.GetDirectories(Path.GetTempPath());
        await using (var node = await KvNodeServer.StartTemporaryAsync(cancellationToken: TestContext.Current.CancellationToken))
        {
            await using var redis = await ConnectionMultiplexer.ConnectAsync(node.ConnectionString + ",connectTimeout=60000,asyncTimeout=60000");
            var database = redis.GetDatabase();
            Assert.True(await database.StringSetAsync("large", new string('x', 1 << 20)));
            Assert.Equal(1 << 20, ((string?)await database.StringGetAsync("large"))?.Length);
            Assert.Equal(3, (int)await database.ScriptEvaluateAsync("return redis.call('INCRBY', KEYS[1], 3)", ["count"]));
            Assert.Equal("OK", (string?)await database.ExecuteAsync("RAFTSHRINKLOG"));
            Assert.Equal(3, (int)await database.StringGetAsync("count"));
            Assert.NotEqual(before, Directory.GetDirectories(Path.GetTempPath()));
        }

        Assert.Equal(before, Directory.GetDirectories(Path.GetTempPath()));
    }
}
