using System.Buffers.Binary;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Payloads as the types of value read them.</summary>
public sealed class RdbCodecTests
{
    [Theory]
    [InlineData("HSET k a 1 b 2", "HSET k a 2 b 1")]
    [InlineData("ZADD k 1 a 2 b", "ZADD k 2 a 1 b")]
    [InlineData("RPUSH k a b", "RPUSH k b a")]
    public void ValuesThatDifferOnlyInWhereTheirElementsStandHaveOtherDigests(string one, string other) =>
        Assert.NotEqual(DigestOf(PayloadAfter(one)), DigestOf(PayloadAfter(other)));

    [Fact]
    public void TheDigestDependsNeitherOnTheEncodingNorOnTheOrderOfMembers()
    {
        byte[] binary = [5, 2, 1, (byte)'b', .. BytesOf(2), 1, (byte)'a', .. BytesOf(0.1)];
        Assert.Equal(DigestOf(PayloadAfter("ZADD k 0.1 a 2 b")), DigestOf(binary));
    }

    [Theory]
    [InlineData(0.1)]
    [InlineData(-0.0)]
    [InlineData(1e17)]
    [InlineData(double.Epsilon)]
    [InlineData(double.MinValue)]
    [InlineData(double.NegativeInfinity)]
    [InlineData(double.PositiveInfinity)]
    public void APieceOfCodisReplacesAScoreExactly(double score)
    {
        using var runner = new CommandRunner();
        _ = runner.Run("ZADD k 7 a");
        Assert.EndsWith("$1\r\n0\r\n$1\r\n1\r\n", runner.Run([.. "SLOTSRESTORE-ASYNC zset k 0 1 a".Split(' ').Select(Wire.Bytes), BytesOf(score)]), StringComparison.Ordinal);
        Assert.True(RespDouble.TryParse(Wire.Bytes(runner.Run("ZSCORE k a").Split("\r\n")[1]), out var stored));
        Assert.Equal(score + 0.0, stored);
    }

    [Fact]
    public void ASyncSendsAScoreAsThePayloadSpellsIt()
    {
        const string Head = "*4\r\n$4\r\nZADD\r\n$1\r\nk\r\n";
        Assert.Equal(Head + "$3\r\n0.1\r\n$1\r\na\r\n", CommandsFor([3, 1, 1, (byte)'a', 3, .. "0.1"u8]));
        Assert.Equal(Head + "$3\r\n0.1\r\n$1\r\na\r\n", CommandsFor([17, 15, 15, 0, 0, 0, 2, 0, 0x81, (byte)'a', 2, 0x83, .. "0.1"u8, 4, 0xFF]));
        Assert.Equal(Head + "$19\r\n0.10000000000000001\r\n$1\r\na\r\n", CommandsFor([5, 1, 1, (byte)'a', .. BytesOf(0.1)]));
    }

    [Fact]
    public void APayloadHasNoStringThatTheStoreRefuses() => Assert.Equal(StoreLimits.ValueBytesMax, RdbReader.StringBytesMax);

    private static byte[] BytesOf(double score)
    {
        var bytes = new byte[sizeof(double)];
        BinaryPrimitives.WriteDoubleLittleEndian(bytes, score);
        return bytes;
    }

    private static string CommandsFor(byte[] value)
    {
        using var commands = new ChangeWriter();
        Assert.True(DataType.CodecOf(value)!.TryRewrite("k"u8, value, commands));
        commands.Close();
        return Wire.Text(commands.Written);
    }

    private static UInt128 DigestOf(byte[] value) => Assert.NotNull(DataType.CodecOf(value)!.Digest(value));

    private static byte[] PayloadAfter(string command)
    {
        using var runner = new CommandRunner();
        _ = runner.Run(command);
        Assert.True(RdbPayload.TryOpen(new ReplyReader(Wire.Bytes(runner.Run("DUMP k"))).ReadText(), out var value));
        return value.ToArray();
    }
}
