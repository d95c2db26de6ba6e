using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.Types.Common;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class BloomTests : IDisposable
{
    private readonly CommandRunner _runner = new() { ValueBytesMax = 4 << 20 };

    public void Dispose() => _runner.Dispose();

    /// <summary>The bytes are those of the example for BF.SCANDUMP in Redis's manual.</summary>
    [Fact]
    public void AFilterHasTheSizesAndTheBitsThatRedisGivesIt()
    {
        Assert.Equal("+OK\r\n:1\r\n", _runner.Run("BF.RESERVE bf 0.1 10") + _runner.Run("BF.ADD bf item1"));
        Assert.Equal(
            "0100000000000000010000000500000002000000" + "0800000000000000400000000000000001000000000000009A9999999999A93F4AF7D49EDEF01840050000000A0000000000000000",
            Convert.ToHexString(Wire.Bytes((string)Ask("BF.SCANDUMP bf 0")[1]!)));
        Assert.Equal("*2\r\n:9\r\n$8\r\n\u0001\b\0\u0080\0\u0004 \0\r\n", _runner.Run("BF.SCANDUMP bf 1"));
        Assert.Equal("*2\r\n:0\r\n$0\r\n\r\n", _runner.Run("BF.SCANDUMP bf 9"));
    }

    [Theory]
    [InlineData(2, ":1\r\n*2\r\n:1\r\n:0\r\n*1\r\n:240\r\n")]
    [InlineData(3, "#t\r\n*2\r\n#t\r\n#f\r\n%1\r\n+Size\r\n:240\r\n")]
    public void RepliesHaveTheTypesOfTheProtocol(int protocol, string replies)
    {
        using var runner = new CommandRunner(protocol);
        Assert.Equal(replies, runner.Run("BF.ADD f a") + runner.Run("BF.MEXISTS f a b") + runner.Run("BF.INFO f size"));
    }

    [Theory]
    [InlineData("BF.RESERVE n 1 9", "ERR error rate must be in the range")]
    [InlineData("BF.RESERVE n 0.1 1073741825", "ERR capacity must be in the range")]
    [InlineData("BF.RESERVE n 1e-300 1073741824", "ERR could not create filter")]
    [InlineData("BF.RESERVE n 0.1 9 EXPANSION 32769", "ERR expansion must be in the range")]
    [InlineData("BF.RESERVE n 0.1 9 NONSCALING EXPANSION 2", "Nonscaling filters cannot expand")]
    [InlineData("BF.RESERVE f 0.1 9", "ERR item exists")]
    [InlineData("BF.INSERT n NOCREATE ITEMS a", "ERR not found")]
    [InlineData("BF.INSERT n CAPACITY 0 ITEMS a", "Bad capacity")]
    [InlineData("BF.LOADCHUNK n 1 abc", "ERR received bad data")]
    [InlineData("BF.LOADCHUNK f 146 ab", "ERR invalid chunk")]
    [InlineData("BF.LOADCHUNK f 146 a", "ERR invalid offset")]
    public void BadInputChangesNothing(string command, string error)
    {
        var before = _runner.Run("BF.ADD f a") + _runner.Run("DUMP f");
        Assert.StartsWith($"-{error}", _runner.Run(command), StringComparison.Ordinal);
        Assert.Equal(before, _runner.Run("DBSIZE") + _runner.Run("DUMP f"));
    }

    [Fact]
    public void AFullFilterEndsTheReply() =>
        Assert.Equal("""[1,1,0,"-ERR non scaling filter is full"]""", Ask("BF.INSERT f CAPACITY 2 NONSCALING ITEMS a b a c d").ToJsonString());

    [Theory]
    [InlineData(20_000)]
    [InlineData(300)]
    public void NoItemIsForgottenAndFalsePositivesStayNearTheRateInEachCopy(int capacity)
    {
        var (known, others) = (string.Join(' ', Enumerable.Range(0, 20_000)), string.Join(' ', Enumerable.Range(20_000, 20_000)));
        _ = _runner.Run($"BF.INSERT f CAPACITY {capacity} ERROR 0.02 ITEMS {known}");
        Assert.DoesNotContain(":0", _runner.Run($"BF.MEXISTS f {known}"), StringComparison.Ordinal);
        var answers = _runner.Run($"BF.MEXISTS f {others}");
        Assert.InRange(answers.Split(":1").Length - 1, 100, capacity == 300 ? 460 : 400);
        for (var chunk = Ask("BF.SCANDUMP f 0"); (long)chunk[0]! != 0; chunk = Ask($"BF.SCANDUMP f {chunk[0]}"))
        {
            Assert.Equal("+OK\r\n", Run("BF.LOADCHUNK", "chunks", $"{chunk[0]}", (string)chunk[1]!));
        }

        Assert.Equal("+OK\r\n", Run("RESTORE", "restored", "0", (string)Ask("DUMP f")!));
        Assert.Equal(answers, _runner.Run($"BF.MEXISTS chunks {others}"));
        Assert.Equal(_runner.Run("DUMP chunks"), _runner.Run("DUMP restored"));
    }

    [Fact]
    public void TheLargestFilterStoresOnlyTheBlocksOfItsItems()
    {
        Assert.Equal("+OK\r\n:1\r\n:1\r\n", _runner.Run("BF.RESERVE f 0.01 1073741824 EXPANSION 32768") + _runner.Run("BF.ADD f a") + _runner.Run("BF.EXISTS f a"));
        using var view = _runner.Store.Store.OpenView();
        Assert.Equal(8, view.CountItems("f"u8));
    }

    /// <summary>Redis compresses the bits in its files. These are a 1, and then repeats of it, through several pieces.</summary>
    [Theory]
    [InlineData(5, 0, ClusterLevel.Fifth, "+OK")]
    [InlineData(5, 8, ClusterLevel.Fifth, "-ERR Bad data format\r")]
    [InlineData(1, 0, ClusterLevel.Fifth, "-ERR Bad data format: it has the 32-bit hash")]
    [InlineData(5, 0, ClusterLevel.Fourth, "-ERR Bad data format: KvNode has no value of the module type MBbloom--")]
    public void ACompressedPayloadIsUnpackedAndChecked(int options, int missingBytes, int level, string reply)
    {
        byte[] packed = [7, .. Enumerable.Repeat((byte)1, 8), .. Enumerable.Repeat<byte[]>([0xE0, 255, 0], 500).SelectMany(static run => run)];
        var length = 8 + (500 * 264) + missingBytes;
        using var payload = new RespWriter();
        payload.Raw(Convert.FromHexString($"0781{ModuleParts.IdOf("MBbloom--", 4):X16}0200020102{options:X2}02020209"));
        ModuleParts.WriteReal(payload, 0.05);
        ModuleParts.WriteNumber(payload, 5);
        ModuleParts.WriteReal(payload, 6.2);
        ModuleParts.WriteNumber(payload, 8L * length);
        payload.Raw([2, 0, 5, 0xC3]);
        RdbWriter.WriteLength(payload, packed.Length);
        RdbWriter.WriteLength(payload, length);
        payload.Raw([.. packed, 2, 0, 0]);
        RdbPayload.Close(payload);
        _runner.Level = level;
        Assert.StartsWith(reply, Run("RESTORE", "f", "0", Wire.Text(payload.Written)), StringComparison.Ordinal);
        Assert.Equal(reply == "+OK" ? $"*2\r\n:{length + 1}\r\n${length}\r\n{new string('\u0001', length)}\r\n" : "-ERR not found\r\n", _runner.Run("BF.SCANDUMP f 1"));
    }

    private JsonNode Ask(string command) => Wire.ToJson(_runner.Run(command));

    private string Run(params string[] words) => _runner.Run([.. words.Select(Wire.Bytes)]);
}
