using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Copy;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A feed in a shard whose slots move.</summary>
public sealed class FeedShardTests : IDisposable
{
    private readonly FeedNode _node = new();

    public FeedShardTests() => _ = _node.Log.Apply(CommandArgs.Encode(Wire.Bytes("SHARD.ADMIT"), RecordOf(5), RecordOf(6)));

    private long Attempt => _node.Log.Node.State.Moves.State.Jobs[0].Attempt;

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData((int)Decision.Taken, "reset", "")]
    [InlineData((int)Decision.Dropped, "expired p:{h}due", "p:{h}kept")]
    public void ASealedSlotWaitsForTheDecision(int decision, string news, string keys)
    {
        _ = _node.Run("SET p:{h}due 1 PX 10", "SET p:{h}kept 1", "SET p:other 1 PX 10");
        _node.Create();
        Seal("h");
        Assert.Equal((1, "expired p:other", "p:{h}kept"), (_node.Settle(10), _node.News(), _node.Keys()));
        End((Decision)decision);
        Assert.Equal((1, news, keys), (_node.Settle(1000), _node.News(), _node.Keys()));
    }

    [Theory]
    [InlineData("p:", "reset, reset, expired p:{h}new")]
    [InlineData("p:{h}", "reset, reset, expired p:{h}new")]
    [InlineData("p:{other}", "")]
    public void SlotsThatLeaveOrArriveGiveAReset(string prefix, string news)
    {
        _node.Create(prefix);
        Seal("h");
        End(Decision.Taken);
        _node.Log.Restart();
        _ = _node.Run("MOVE.TRIMMED 1", $"MOVE.OPEN 6 9 1 {SlotNode.Slot} 0");
        byte[] piece = [];
        using var pieces = new PieceWriter(written => piece = written);
        pieces.Put("p:{h}new"u8, "1"u8, revision: 1, _node.Log.ClockMs + 10);
        pieces.Flush();
        _ = _node.Log.Apply(MoveWords.Encode(new TargetStep.Piece(6, 9, 0, piece)));
        Assert.Equal("", _node.Keys());
        _ = _node.Run("MOVE.CLOSING 6 9", $"MOVE.TAKE 6 9 {piece.Length} 1 1 1") + _node.Settle(10);
        Assert.Equal(news, _node.News());
    }

    [Fact]
    public void AFeedEndsWhenItsOwnSlotIsSealed()
    {
        _node.Create();
        Seal("f");
        End(Decision.Dropped);
        _ = _node.Run("SET p:a 1", "FEED CREATE f p:", "SET p:b 1");
        Assert.Equal("end, reset, put p:b", _node.News());
    }

    [Fact]
    public void CountsAndDrawsSkipTheHiddenKeysOfAMove()
    {
        _node.Repeat(5000, "'SET', '{h}' .. i, 1");
        _ = _node.Run("SET {h~} 1");
        Seal("h");
        Assert.Equal(":1\r\n", _node.Read("DBSIZE"));
        End(Decision.Taken);
        Assert.Equal((":1\r\n", "$4\r\n{h~}\r\n"), (_node.Read("DBSIZE"), _node.Read("RANDOMKEY")));
        Assert.Equal(":5001\r\n", _node.Eval("return redis.call('DBSIZE')"));
        _node.Log.Level = ClusterLevel.Fourth;
        Assert.Equal(":1\r\n", _node.Eval("return redis.call('DBSIZE')"));
    }

    private static byte[] RecordOf(ulong shard) =>
        new ShardRecord(shard, Cluster: shard) { Leader = shard, Members = [new ShardMember(shard, $"h:{shard}", IsReachable: true)] }.Encode();

    private void Seal(string tag)
    {
        _ = _node.Run($"MOVE.ADD {ShardMember.TextOf(6, isShard: true)} {ClusterSlots.Of(Wire.Bytes(tag))}", "MOVE.BEGIN 1 0");
        _ = _node.Run($"MOVE.SEAL 1 {Attempt}");
    }

    private void End(Decision decision) => _node.Run($"MOVE.END 1 {Attempt} {(int)decision} 0 ended");
}
