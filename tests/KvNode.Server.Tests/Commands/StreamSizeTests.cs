using KvNode.Commands;
using KvNode.Commands.Types.Streams;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>From cluster level 2 on, a write trims, delivers and claims all that it is asked for.</summary>
public sealed class StreamSizeTests
{
    [Theory]
    [InlineData("XTRIM s MINID 120001", 130_000, 30_000, 10_000)]
    [InlineData("XADD s MAXLEN 15000 * f v", 30_000, 20_001, 15_000)]
    [InlineData("XADD s MINID 20001 * f v", 30_000, 20_001, 10_001)]
    [InlineData("XADD s MAXLEN ~ 0 LIMIT 0 * f v", 30_000, 20_001, 0)]
    [InlineData("XADD s MAXLEN ~ 0 LIMIT 12000 * f v", 30_000, 20_001, 18_001)]
    [InlineData("XADD s MAXLEN ~ 0 * f v", 30_000, 20_001, 20_001)]
    [InlineData("XTRIM s MAXLEN ~ 0", 30_000, 20_000, 20_000)]
    public void OnlyLevel1TrimsLessThanRedis(string command, int entries, int leftAtLevel1, int left)
    {
        foreach (var (level, expected) in ((int, int)[])[(ClusterLevel.First, leftAtLevel1), (ClusterLevel.Second, left)])
        {
            using var runner = Filled(entries, level);
            _ = runner.Run(command);
            Assert.Equal($":{expected}\r\n", runner.Run("XLEN s"));
        }
    }

    /// <summary>A long trim copies what stays. Short ones delete entry by entry.</summary>
    [Theory]
    [InlineData(1024, 3)]
    [InlineData(1025, 3)]
    [InlineData(5000, 0)]
    [InlineData(5000, 100)]
    [InlineData(5000, 6000)]
    public void ALongTrimLeavesWhatShortOnesLeave(int removed, int kept)
    {
        using var once = Filled(removed + kept);
        using var often = Filled(removed + kept);
        foreach (var line in (string[])["XREADGROUP GROUP g c COUNT 7 STREAMS s >", "XGROUP CREATE s h $", $"XCLAIM s h d 0 {removed + kept} FORCE", "PEXPIRE s 9000"])
        {
            Assert.Equal(once.Run(line), often.Run(line));
        }

        Assert.Equal($":{removed}\r\n", once.Run($"XTRIM s MINID {removed + 1}"));
        while (often.Run($"XTRIM s MINID ~ {removed + 1} LIMIT 1000") != ":0\r\n")
        {
            often.Store.Store.Checkpoint();
        }

        for (var round = 0; round < 2; round++)
        {
            foreach (var line in (string[])["XINFO STREAM s FULL COUNT 0", "PTTL s", "DUMP s", "XADD s * f v", "XACK s g 1", "XREADGROUP GROUP g c COUNT 2 STREAMS s >"])
            {
                Assert.Equal(often.Run(line), once.Run(line));
            }

            once.Store.Store.Checkpoint();
        }
    }

    [Fact]
    public void OneWriteDeliversAndClaimsAnyNumberOfEntries()
    {
        const int Entries = 12_000;
        using var runner = Filled(Entries);
        Assert.Equal(Entries, Wire.ToJson(runner.Run("XREADGROUP GROUP g c STREAMS s >"))[0]![1]!.AsArray().Count);
        Assert.Equal(Entries, Wire.ToJson(runner.Run("XREADGROUP GROUP g c STREAMS s 0"))[0]![1]!.AsArray().Count);
        Assert.StartsWith($"*{Entries}\r\n", runner.Run($"XCLAIM s g d 0 {string.Join(' ', Enumerable.Range(1, Entries))} JUSTID"), StringComparison.Ordinal);
        Assert.StartsWith($"*3\r\n$3\r\n0-0\r\n*{Entries}\r\n", runner.Run($"XAUTOCLAIM s g e 0 0 COUNT {Entries}"), StringComparison.Ordinal);
    }

    /// <summary>A longer reply would be lost with its connection, and its entries would count as delivered.</summary>
    [Theory]
    [InlineData(ClusterLevel.First, 16)]
    [InlineData(ClusterLevel.Second, 192)]
    public void AReplyEndsBeforeItFillsTheOutputBuffer(int level, int mebibytes)
    {
        var entry = new byte[1 << 20];
        entry[0] = 2;
        var (room, taken) = (new DeliveryRoom(level), 0);
        for (; !room.IsFull; taken++)
        {
            room.Take(entry);
        }

        Assert.Equal(mebibytes, taken);
        Assert.True(CommandLimits.DeliveredBytesMax + CommandLimits.ValueBytes.Default <= Limits.OutputBufferBytes.Default);
    }

    private static CommandRunner Filled(int entries, int level = ClusterLevel.Second)
    {
        var runner = new CommandRunner { Level = level };
        runner.Store.Write(db =>
        {
            using var stream = db.Stream("s"u8);
            for (var i = 1; i <= entries; i++)
            {
                stream.Add(new StreamId((ulong)i, 0), [2, 1, (byte)'f', 1, (byte)'v']);
            }
        });
        _ = runner.Run("XGROUP CREATE s g 0");
        return runner;
    }
}
