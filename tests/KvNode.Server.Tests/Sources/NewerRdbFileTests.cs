using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Streams as Redis 8.8 wrote them: the entry 1-1, which is pending in the group g.</summary>
public sealed class NewerRdbFileTests
{
    private const string Entries = "0110000000000000000100000000000000011d1d0000000a0001010001010181660200010201000100018176020401ff0101010101000001";
    private const string Id = "00000000000000010000000000000001";
    private const string Time = "9cf0edafa2010000";
    private const string Group = $"01016701010101{Id}{Time}01010163{Time}{Time}";

    [Theory]
    [InlineData("REDIS0014", 27, $"01{Id}0040644064000000")]
    [InlineData("REDIS0013", 26, $"01{Id}40644064000000")]
    [InlineData("VALKEY080", 21, $"01{Id}")]
    public void AStreamIsRead(string head, byte type, string rest)
    {
        using var file = Open(head, type, rest);
        using var runner = new CommandRunner();
        using var payload = new RespWriter();
        Assert.True(file.MoveNext());
        payload.Raw(file.Value);
        RdbPayload.Close(payload);
        Assert.Equal("+OK\r\n", runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload.Written.ToArray()));
        Assert.Equal("""[1,"1-1","1-1",[["c","1"]]]""", Wire.ToJson(runner.Run("XPENDING k g")).ToJsonString());
        Assert.False(file.MoveNext());
    }

    [Theory]
    [InlineData($"0001{Id}40644064000000")]
    [InlineData($"01{Id}004064406401017001016d01010100")]
    public void ReleasedEntriesAndMessagesOfProducersAreRead(string rest)
    {
        using var file = Open("REDIS0014", 27, rest);
        Assert.True(file.MoveNext());
        Assert.Equal(Convert.FromHexString("1b" + Entries + Group + rest), file.Value.ToArray());
        Assert.Equal(RdbTypes.Stream, RdbStreamDowngrade.Of(file.Value, out var isLossy)[0]);
        Assert.True(isLossy);
        Assert.False(file.MoveNext());
    }

    private static RdbFile Open(string head, byte type, string rest)
    {
        var stream = new MemoryStream([.. Wire.Bytes(head), type, 1, (byte)'k', .. Convert.FromHexString(Entries + Group + rest), 0xFF, .. new byte[8]]);
        var file = new RdbFile(new RdbInput(stream.Read), pieceBytes: 100, DataType.EncodingOf);
        file.Open();
        return file;
    }
}
