using System.Buffers.Binary;
using KvNode.Commands;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Payloads on which versions of Redis disagree. The lengths behind the entries are those that Redis 7.0.15, Redis 8.8 and Valkey 9.1 wrote.</summary>
public sealed class PayloadFormTests
{
    private const string Ok = "+OK\r\n";
    private const string Wrong = "-ERR Bad data format\r\n";

    [Theory]
    [InlineData(16_377, "7ffe", true, true)]
    [InlineData(16_378, "00ffff", true, true)]
    [InlineData(16_378, "7fff", false, true)]
    [InlineData(16_378, "7ffe", false, false)]
    [InlineData(16_379, "018080", true, true)]
    [InlineData(16_379, "0080", false, false)]
    [InlineData(2_097_146, "00ffffff", true, true)]
    [InlineData(2_097_146, "7fffff", false, true)]
    public void BothLengthsBehindAnEntryAreReadFromTheSecondLevelOn(int textBytes, string back, bool isTakenAtFirst, bool isTakenAtSecond)
    {
        var text = new string('x', textBytes);
        var entry = Entry(textBytes, back);
        (byte[] Value, string Read)[] values =
        [
            ([18, 1, 2, .. Pack(2, [.. entry, 7, 1])], "LRANGE k 0 -1"),
            ([16, .. Pack(2, [7, 1, .. entry])], "HGETALL k"),
            (Stream([.. entry], length: 1), "XRANGE k - +"),
        ];
        foreach (var (level, isTaken) in ((int, bool)[])[(ClusterLevel.First, isTakenAtFirst), (ClusterLevel.Second, isTakenAtSecond)])
        {
            using var runner = new CommandRunner { Level = level, ValueBytesMax = 4 << 20 };
            foreach (var (value, read) in values)
            {
                Assert.Equal(isTaken ? Ok : Wrong, Restore(runner, value));
                Assert.True(!isTaken || runner.Run(read).Contains($"${textBytes}\r\n{text}\r\n", StringComparison.Ordinal));
            }
        }
    }

    [Theory]
    [InlineData("00ffffffff")]
    [InlineData("7fffffff")]
    public void BothLengthsAreReadAtTheLastThreshold(string back)
    {
        // The memory of its pages is never touched.
        const int TextBytes = 268_435_450;
        var bytes = GC.AllocateUninitializedArray<byte>(5 + TextBytes + (back.Length / 2) + 1);
        bytes[0] = 0xF0;
        BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(1), TextBytes);
        Convert.FromHexString(back + "ff").CopyTo(bytes, 5 + TextBytes);
        using var scratch = new RdbScratch();
        ReadOnlySpan<byte> entries = bytes;
        Assert.True(ListPack.TryRead(ref entries, scratch, takesShortLengths: true, out var text));
        Assert.Equal((TextBytes, 1), (text.Length, entries.Length));
    }

    [Theory]
    [InlineData(16_377, ClusterLevel.Second, false)]
    [InlineData(16_378, ClusterLevel.First, false)]
    [InlineData(16_378, ClusterLevel.Second, true)]
    [InlineData(16_379, ClusterLevel.Second, false)]
    [InlineData(2_097_146, ClusterLevel.Second, true)]
    public void DumpNamesAnEntryThatWouldCrashSomeRedis(int textBytes, int level, bool isRefused)
    {
        using var runner = new CommandRunner { Level = level, ValueBytesMax = 4 << 20 };
        Assert.Equal(Ok, Restore(runner, Stream(Entry(textBytes, back: null), length: 1)));
        var reply = runner.Run("DUMP k");
        if (isRefused)
        {
            Assert.StartsWith($"-ERR Redis's format cannot hold this stream safely: entry 0-1 has a field or value of {textBytes} bytes", reply, StringComparison.Ordinal);
        }
        else
        {
            Assert.Contains(Wire.Text(Entry(textBytes, back: null)), reply, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData(ClusterLevel.First, 5, Wrong, ":0\r\n")]
    [InlineData(ClusterLevel.Second, 5, Ok, ":1\r\n")]
    [InlineData(ClusterLevel.Second, 0, Ok, ":1\r\n")]
    public void AStreamWithAWrongLengthLoadsFromTheSecondLevelOn(int level, byte length, string reply, string count)
    {
        using var runner = new CommandRunner { Level = level, ValueBytesMax = 4 << 20 };
        Assert.Equal(reply, Restore(runner, Stream([7, 1], length)));
        Assert.Equal(count, runner.Run("XLEN k"));

        // Redis refuses this one too: it has no nodes.
        Assert.Equal(Wrong, Restore(runner, [15, 0, 5, 0, 1, 0]));
    }

    [Theory]
    [InlineData(ClusterLevel.First, 14, false)]
    [InlineData(ClusterLevel.First, 80, false)]
    [InlineData(ClusterLevel.Second, 14, true)]
    [InlineData(ClusterLevel.Second, 80, true)]
    [InlineData(ClusterLevel.Second, 15, false)]
    public void PayloadsOfNewerServersAreReadFromTheSecondLevelOn(int level, byte version, bool isTaken)
    {
        using var runner = new CommandRunner { Level = level, ValueBytesMax = 4 << 20 };
        Assert.Equal(isTaken ? Ok : "-ERR DUMP payload version or checksum are wrong\r\n", Restore(runner, [0, 1, (byte)'v'], version));
    }

    /// <param name="back">Null: as Redis 7.0 writes it.</param>
    private static byte[] Entry(int textBytes, string? back)
    {
        using var entry = new RespWriter();
        ListPackWriter.Write(entry, Wire.Bytes(new string('x', textBytes)));
        return back is null ? entry.Written.ToArray() : [.. entry.Written[..(5 + textBytes)], .. Convert.FromHexString(back)];
    }

    private static byte[] Pack(int count, byte[] entries)
    {
        using var pack = new RespWriter();
        ListPackWriter.Close(pack, default, entries, count);
        return pack.Written.ToArray();
    }

    /// <summary>A stream with the entry 0-1, whose field 7 has the value.</summary>
    private static byte[] Stream(byte[] value, byte length) =>
        [15, 1, 16, .. new byte[16], .. Pack(11, [1, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 1, 1, 1, 1, 7, 1, .. value, 6, 1]), length, 0, 1, 0];

    private static string Restore(CommandRunner runner, byte[] value, byte version = 10)
    {
        byte[] payload = [.. value, version, 0, .. new byte[sizeof(ulong)]];
        BinaryPrimitives.WriteUInt64LittleEndian(payload.AsSpan(^sizeof(ulong)), RdbPayload.Checksum(payload.AsSpan(..^sizeof(ulong))));
        return runner.Run(Wire.Bytes("RESTORE"), Wire.Bytes("k"), Wire.Bytes("0"), payload, Wire.Bytes("REPLACE"));
    }
}
