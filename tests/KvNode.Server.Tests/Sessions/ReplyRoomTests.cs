using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A write that returns a long value runs only when the node has the memory for its reply.</summary>
public sealed class ReplyRoomTests
{
    private const int Bytes = 3 * Limits.ReservedReplyBytesMin;

    [Theory]
    [InlineData("SET k", "GETDEL k")]
    [InlineData("SET k", "GETSET k 1")]
    [InlineData("SET k", "GETEX k PERSIST")]
    [InlineData("SET k", "SET k 1 GET")]
    [InlineData("SET k", "MULTI|GET k|DEL k|EXEC")]
    [InlineData("RPUSH k", "RPOP k")]
    [InlineData("RPUSH k", "LMPOP 1 k LEFT")]
    [InlineData("HSET k f", "HGETDEL k FIELDS 1 f")]
    public async Task WithoutRoomItFailsAndKeepsTheValue(string store, string take)
    {
        using var node = new LoneNode();
        var room = new ReplyRoom(Bytes, TimeSpan.Zero);
        using var client = node.Connect(node.Services with { ReplyRoom = room });
        _ = client.Run($"{store} {new string('v', Bytes)}");
        Assert.True(await room.TryReserveAsync(1, CancellationToken.None));
        Assert.Contains("-TRYAGAIN", client.Run(take), StringComparison.Ordinal);
        room.Release(1);
        Assert.Contains("vvv", client.Run(take), StringComparison.Ordinal);
        Assert.True(await room.TryReserveAsync(Bytes, CancellationToken.None));
    }

    [Theory]
    [InlineData("SET k", "INCR k", "-ERR value is not an integer")]
    [InlineData("SADD k", "SMOVE k other absent", ":0")]
    public async Task AShortReplyNeedsNoRoom(string store, string write, string reply)
    {
        using var node = new LoneNode();
        var room = new ReplyRoom(Bytes, TimeSpan.Zero);
        using var client = node.Connect(node.Services with { ReplyRoom = room });
        _ = client.Run($"{store} {new string('v', Bytes)}");
        Assert.True(await room.TryReserveAsync(Bytes, CancellationToken.None));
        Assert.StartsWith(reply, client.Run(write), StringComparison.Ordinal);
    }

    [Fact]
    public async Task APipelineOfPopsStaysWithinTheOutputBuffer()
    {
        const int Elements = 300;
        using var node = new LoneNode();
        using var client = node.Connect(node.Services.Options with { OutputBufferBytesMax = Limits.OutputBufferBytes.Min });
        _ = client.Run("RPUSH k" + string.Concat(Enumerable.Repeat(" " + new string('v', 20_000), Elements)));
        node.HoldBatches();
        var replies = client.Begin(Shorthand.Pipeline(string.Concat(Enumerable.Repeat("LPOP k|", Elements)) + "LLEN k"));
        node.ReleaseBatches();
        Assert.EndsWith("v\r\n:0\r\n", await replies, StringComparison.Ordinal);
    }

    [Fact]
    public async Task WritesGetRoomInTheirOrder()
    {
        var room = new ReplyRoom(10, Timeout.InfiniteTimeSpan);
        Assert.True(await room.TryReserveAsync(5, CancellationToken.None));
        var large = room.TryReserveAsync(20, CancellationToken.None);
        var small = room.TryReserveAsync(1, CancellationToken.None);
        room.Release(5);
        Assert.True(await large);
        Assert.False(small.IsCompleted);
        room.Release(20);
        Assert.True(await small);
    }
}
