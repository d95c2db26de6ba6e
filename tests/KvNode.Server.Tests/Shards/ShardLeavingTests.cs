using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Moves;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Shards;

/// <summary>The log of a shard that learns that the others have forgotten it. Steps of its moves may be on their way to that log.</summary>
public sealed class ShardLeavingTests : IDisposable
{
    private const ulong Own = 5;
    private const ulong Other = 6;

    private readonly TempDirectory _directory = new("leaving");
    private readonly CopyNode _node;

    public ShardLeavingTests()
    {
        _node = new CopyNode(_directory.Sub("node"));
        Admit();
        _ = _node.Run("SET {h} old", $"MOVE.ADD {ShardMember.TextOf(Other, isShard: true)} {SlotNode.Slot}", "MOVE.BEGIN 1 0");
    }

    private long Attempt => _node.Node.State.Moves.State.Jobs[0].Attempt;

    private SlotTable Table => SlotTable.Of(_node.Store)!;

    public void Dispose()
    {
        _node.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("SHARD.LEAVE 5 1")]
    [InlineData("SHARD.LEARN 5")]
    public void ALateEndOfAHandOverServesNoSlot(string leave)
    {
        _ = _node.Run($"MOVE.SEAL 1 {Attempt}", leave, $"MOVE.END 1 {Attempt} {(int)Decision.Dropped} 0 late");
        Assert.StartsWith("-CLUSTERDOWN", _node.Run("SET {h} new"), StringComparison.Ordinal);
        Assert.Equal(JobPhase.Failed, _node.Node.State.Moves.State.Jobs[0].Phase);
    }

    [Theory]
    [InlineData("SHARD.LEAVE 5 1")]
    [InlineData("SHARD.LEARN 5")]
    public void NoLinkSeesTheRecordOfAShardThatHasHalfLeft(string leave)
    {
        var records = _node.Node.State.Records;
        var before = records.Map;
        _ = _node.Run(leave);
        Assert.Null(records.Map.Own);
        Assert.Equal(before.Own!.Encode(), records.LastWithOthers.Own!.Encode());
    }

    [Theory]
    [InlineData("SHARD.LEAVE 5 1")]
    [InlineData("SHARD.LEARN 6")]
    public void AShardIsListedAsLongAsCommandsAreRoutedByATableThatHasIt(string part)
    {
        var (records, before) = (_node.Node.State.Records, Table);
        Assert.Empty(records.OtherShards(table: null));
        _ = _node.Run("SHARD.SILENT 6 1", part);
        Assert.True(Assert.Single(records.OtherShards(before)).IsFailed);
        Assert.Empty(records.OtherShards(SlotTable.Of(_node.Store)));
    }

    [Fact]
    public void ALateTakeServesNoSlot()
    {
        _ = _node.Run($"MOVE.SEAL 1 {Attempt}", $"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 taken", "MOVE.TRIMMED 1", $"MOVE.OPEN {Other} 9 1 {SlotNode.Slot} 0");
        Assert.Equal(SlotState.Imported, Table[SlotNode.Slot]);
        _ = _node.Run("SHARD.LEAVE 5 1", $"MOVE.TAKE {Other} 9 0 1 1 1");
        Assert.True(Table.Served.IsEmpty);
    }

    [Fact]
    public void ALaterImportWaitsUntilTheHiddenKeysAreDeleted()
    {
        _ = _node.Run("MOVE.CANCEL", "SHARD.LEAVE 5 1");
        _node.Restart();
        Admit();
        _ = _node.Run($"MOVE.OPEN {Other} 9 1 {SlotNode.Slot} 0");
        Assert.Equal((SlotState.Foreign, $"{SlotNode.Slot}"), (Table[SlotNode.Slot], $"{_node.Node.State.Moves.State.Leftovers.Slots}"));
    }

    [Fact]
    public void AShardThatComesBackIsSuspendedAndNoLateStepOfItsMoveCounts()
    {
        _node.Level = ClusterLevel.Third;
        _ = _node.Run($"MOVE.SEAL 1 {Attempt}", "SHARD.RETURN 5 7", $"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 late");
        Assert.StartsWith("-ERR", _node.Run("SHARD.RETURN 5 8"), StringComparison.Ordinal);
        _node.Restart();
        var map = _node.Node.State.Shards;
        Assert.Equal((7UL, true, Own, false), (map.Own!.Id, map.IsForgotten(Own), map.Original!.Id, map.Original.Slots.Contains(SlotNode.Slot)));
        Assert.Equal((true, SlotState.Served), (Table.IsSuspended, Table[SlotNode.Slot]));
    }

    [Fact]
    public void AShardOnHoldDoesNotResume()
    {
        _node.Level = ClusterLevel.Third;
        _ = _node.Run("NEWCLUSTER RESTORED 0", "SHARD.HOLD h:5");
        _node.Restart();
        var resume = $"SHARD.RESUME {_node.Node.State.Shards.Digest()} 0-16383  ";
        Assert.StartsWith("-ERR", _node.Run(resume), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n+OK\r\n+OK\r\n", _node.Run("SHARD.HOLD ", resume, "SET {h} new"));
    }

    [Fact]
    public void ADetachedShardServesTheSlotsOfHiddenKeysOnlyWhenTheyAreDeleted()
    {
        _node.Level = ClusterLevel.Third;
        _ = _node.Run($"MOVE.SEAL 1 {Attempt}", $"MOVE.END 1 {Attempt} {(int)Decision.Lost} 0 lost", "NEWCLUSTER RESTORED 0", "SHARD.DETACH");
        _node.Restart();
        Assert.StartsWith("+OK\r\n-CLUSTERDOWN", _node.Run("SET a 1", "SET {h} new"), StringComparison.Ordinal);
        var leftovers = _node.Node.State.Moves.State.Leftovers;
        Assert.Equal((true, $"{SlotNode.Slot}"), (_node.Node.State.Shards.IsDetaching, $"{leftovers.Slots}"));
        _ = _node.Run($"MOVE.TRIMMED {leftovers.Version}", "SHARD.DETACH");
        Assert.Equal((null, null, false), (SlotTable.Of(_node.Store), _node.Node.State.Shards.Own, _node.Node.State.Shards.IsDetaching));
    }

    private static byte[] RecordOf(ulong shard) =>
        new ShardRecord(shard, Cluster: shard) { Leader = shard, Members = [new ShardMember(shard, $"h:{shard}", IsReachable: true)] }.Encode();

    private void Admit() => Assert.Equal("+OK\r\n", _node.Apply(CommandArgs.Encode(Wire.Bytes("SHARD.ADMIT"), RecordOf(Own), RecordOf(Other))));
}
