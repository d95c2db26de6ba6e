using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Shards.Records;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests.Shards;

public sealed class ShardRecordTests
{
    private static readonly ShardMap First = new() { Own = Record(9, "") };

    [Fact]
    public void TheBytesOfARecordStay()
    {
        var record = Record(2, "0-5 9") with { Life = 3, Version = 4, Epoch = 5, Pending = SlotSet.Parse("7"), IsSuspended = true, Digest = "d" };
        Assert.Equal(
            "0200000000000000" + "1400000000000000" + "0300000000000000" + "0400000000000000" + "0500000000000000" + "c800000000000000"
            + "01" + "05302d352039" + "0137" + "0164" + "01000000" + "c800000000000000" + "03683a32" + "01",
            Convert.ToHexStringLower(record.Encode()));
        Assert.Equal(record.Encode(), ShardRecord.Parse(record.Encode()).Encode());
        Assert.All(Enumerable.Range(0, record.Encode().Length), length => Assert.ThrowsAny<IOException>(() => ShardRecord.Parse(record.Encode().AsSpan(0, length))));
    }

    [Fact]
    public void AnAnnouncedAddressIsStoredFromLevel3OnAndThenAlsoWithTheSameVersion()
    {
        var plain = Record(2, "0-16383");
        var announced = (plain with { Members = [plain.Members[0] with { Announced = "p:7" }] }).Encode();
        Assert.Equal([.. plain.Encode(), 3, .. "p:7"u8], announced);

        using var directory = new TempDirectory("announced");
        using var node = new CopyNode(directory.Sub("node"));
        Assert.Equal("+OK\r\n", node.Apply(CommandArgs.Encode(Wire.Bytes("SHARD.ADMIT"), Record(9, "").Encode(), announced)));
        Assert.Equal(("h:2", Convert.ToHexString(plain.Encode())), Learn(announced));
        node.Level = ClusterLevel.Third;
        Assert.Equal(("p:7", Convert.ToHexString(announced)), Learn(announced));
        Assert.Equal(("p:7", Convert.ToHexString(announced)), Learn(plain.Encode()));

        (string? Moved, string Stored) Learn(byte[] record)
        {
            Assert.Equal("+OK\r\n", node.Apply(CommandArgs.Encode(Wire.Bytes("SHARD.LEARN"), [], record)));
            return (SlotTable.Of(node.Store)!.AddressOf(2), Convert.ToHexString(node.Node.State.Shards.Find(2)!.Encode()));
        }
    }

    [Fact]
    public void ANewLifeReplacesARecordWhoseVersionWasGreater()
    {
        var map = First.With(Record(1, "") with { Version = 50 });
        Assert.False(map.IsNews(Record(1, "") with { Version = 49 }));
        Assert.False(map.IsNews(Record(1, "") with { Version = 51, Cluster = 77 }));
        Assert.True(map.IsNews(Record(1, "") with { Version = 1, Cluster = 77, Life = 1 }));
        Assert.False(map.Without(1).IsNews(Record(1, "") with { Life = 5 }));
        Assert.False(map.IsNews(Record(9, "") with { Life = 5 }));
    }

    [Fact]
    public void TheGreaterEpochWinsAndTheLastOwnerStaysWhileNobodyClaimsASlot()
    {
        var both = First.With(Record(1, "0-9") with { Epoch = 2 }).With(Record(2, "5-19") with { Epoch = 1 });
        var table = SlotOwners.Update(SlotTable.NoneServed.With(SlotSet.Parse("0"), SlotState.Served), First, both);
        Assert.Equal(("0", "1-9", "10-19", "h:1"), ($"{table.Served}", $"{table.SlotsOf(1)}", $"{table.SlotsOf(2)}", table.AddressOf(1)));
        Assert.Same(table, SlotOwners.Update(table, both, both));

        var handingOver = both.With(Record(2, "") with { Version = 1 });
        Assert.Equal("10-19", $"{SlotOwners.Update(table, both, handingOver).SlotsOf(2)}");
        var restored = both.With(Record(2, "10") with { Life = 1 });
        Assert.Equal("10", $"{SlotOwners.Update(table, both, restored).SlotsOf(2)}");
        var forgotten = SlotOwners.Update(table, both, both.Without(1));
        Assert.Equal(("5-19", 0UL, null), ($"{forgotten.SlotsOf(2)}", forgotten.OwnerOf(1), forgotten.AddressOf(1)));
    }

    [Theory]
    [InlineData(false, 1, "0-4")]
    [InlineData(true, 1, "0-9")]
    [InlineData(true, 6, "0-4")]
    public void ARestoredShardKeepsASlotOnlyAgainstAnEarlierRestoredHolder(bool isOtherRestored, ulong otherEpoch, string kept) => Assert.Equal(
        kept, $"{Resumption.Kept(Record(1, "0-9") with { Epoch = 5, IsSuspended = true }, [Record(2, "5-19") with { Epoch = otherEpoch, IsSuspended = isOtherRestored }])}");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void BothFormsOfANodesIdAreRead(bool isShard) => Assert.Equal(0xab00UL, ShardMember.IdOf(ShardMember.TextOf(0xab00, isShard)));

    private static ShardRecord Record(ulong id, string slots) =>
        new(id, Cluster: 10 * id) { Leader = 100 * id, Members = [new ShardMember(100 * id, $"h:{id}", IsReachable: true)], Slots = SlotSet.Parse(slots) };
}
