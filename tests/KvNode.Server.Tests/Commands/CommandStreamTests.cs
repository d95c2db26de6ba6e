using KvNode.Commands;
using KvNode.Commands.Types.Streams;
using KvNode.Protocol.Resp;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>What a comparison with a redis-server cannot show of streams: ids and times of the log's clock, and limits.</summary>
public sealed class CommandStreamTests
{
    private const long Now = TestKeyspace.NowMs;

    [Fact]
    public void AutomaticIdsComeFromTheLogsTimeAndNeverGoBack()
    {
        using var runner = new CommandRunner();
        Assert.Equal(Bulk($"{Now}-0"), runner.Run("XADD s * a 1"));
        Assert.Equal(Bulk($"{Now}-1"), runner.Run("XADD s * a 1"));
        Assert.Equal(Bulk($"{Now + 5}-7"), runner.Run($"XADD s {Now + 5}-7 a 1"));
        Assert.Equal(Bulk($"{Now + 5}-8"), runner.Run("XADD s * a 1"));
        Assert.Equal(Bulk($"{Now + 9}-18446744073709551615"), runner.Run($"XADD s {Now + 9}-18446744073709551615 a 1"));
        Assert.Equal(Bulk($"{Now + 10}-0"), runner.Run("XADD s * a 1"));
    }

    [Fact]
    public void TimesOfDeliveriesAndConsumersAreThoseOfTheLog()
    {
        using var runner = new CommandRunner();
        _ = runner.Run("XADD s 1-1 a 1");
        _ = runner.Run("XGROUP CREATE s g 0");
        _ = runner.Run("XREADGROUP GROUP g c STREAMS s >");
        Assert.Equal("*1\r\n*4\r\n$3\r\n1-1\r\n$1\r\nc\r\n:0\r\n:1\r\n", runner.Run("XPENDING s g - + 9"));
        _ = runner.Run("XCLAIM s g d 0 1-1 IDLE 7000 JUSTID");
        Assert.Equal("*1\r\n*4\r\n$3\r\n1-1\r\n$1\r\nd\r\n:7000\r\n:1\r\n", runner.Run("XPENDING s g IDLE 7000 - + 9"));
        Assert.Equal("*0\r\n", runner.Run("XPENDING s g IDLE 7001 - + 9"));
        Assert.Equal("*0\r\n", runner.Run("XCLAIM s g c 7001 1-1"));
        Assert.Equal("*1\r\n$3\r\n1-1\r\n", runner.Run("XCLAIM s g c 7000 1-1 JUSTID"));
        Assert.Equal("*2\r\n*8\r\n$4\r\nname\r\n$1\r\nc\r\n$7\r\npending\r\n:1\r\n$4\r\nidle\r\n:0\r\n$8\r\ninactive\r\n:0\r\n"
            + "*8\r\n$4\r\nname\r\n$1\r\nd\r\n$7\r\npending\r\n:0\r\n$4\r\nidle\r\n:0\r\n$8\r\ninactive\r\n:0\r\n",
            runner.Run("XINFO CONSUMERS s g"));
    }

    /// <summary>What one write leaves out, the next one does.</summary>
    [Fact]
    public void AtLevel1OneWriteNeitherDeliversNorTrimsTooMuch()
    {
        using var runner = new CommandRunner { Level = ClusterLevel.First };
        const int Cap = 10_000;
        const int Entries = Cap + 500;
        runner.Store.Write(static db =>
        {
            var stream = db.Stream("s"u8);
            for (var i = 1; i <= Entries; i++)
            {
                stream.Add(new StreamId((ulong)i, 0), [2, 1, (byte)'f', 1, (byte)'v']);
            }

            stream.Dispose();
        });
        _ = runner.Run("XGROUP CREATE s g 0");
        Assert.Equal([Cap, 500], Enumerable.Range(0, 2).Select(_ => Delivered(runner.Run("XREADGROUP GROUP g c COUNT 1000000 STREAMS s >"))));
        Assert.Equal(Cap, Delivered(runner.Run("XREADGROUP GROUP g c STREAMS s 0")));
        _ = runner.Run("XADD s MAXLEN 0 * f v");
        Assert.Equal(":501\r\n", runner.Run("XLEN s"));
        _ = runner.Run("XADD s MAXLEN 0 * f v");
        Assert.Equal(":0\r\n", runner.Run("XLEN s"));

        // Pending entries that were deleted count too, and nobody has to pay for more than one write does.
        Assert.Equal(Cap, Delivered(runner.Run("XREADGROUP GROUP g c STREAMS s 0")));
        _ = runner.Run("XGROUP CREATECONSUMER s g idle");
        Assert.Equal(Cap * StreamCommands.EntryCost, Work("XREADGROUP GROUP g c STREAMS s 0"));
        Assert.Equal(Entries * StreamCommands.EntryCost, Work("XGROUP DELCONSUMER s g c"));
        Assert.Equal(0, Work("XGROUP DELCONSUMER s g idle"));
        Assert.Equal(Entries * StreamCommands.EntryCost, Work("XGROUP DESTROY s g"));

        long Work(string line)
        {
            using var reply = new RespWriter();
            using var view = runner.Store.Store.OpenView();
            var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
            var args = new CommandArgs(raw, ranges);
            var row = runner.Table.Admit(args, reply, int.MaxValue)!;
            return (row.Level1.Work ?? row.Cost.Work)!(args, view);
        }

        static int Delivered(string reply) => Wire.ToJson(reply)[0]![1]!.AsArray().Count;
    }

    private static string Bulk(string text) => $"${text.Length}\r\n{text}\r\n";
}
