using KvNode.Commands.Scripting;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The replies between shards have the bytes that the last release writes and reads.</summary>
public sealed class ChannelReplyTests
{
    [Fact]
    public void EachReplyKeepsItsBytes()
    {
        var position = ScanPosition.Read(Written(Strings("key", "\0\0\0\0\0\0\0\u0001\0\0\0\0\0\0\0\u0002"), static reply => ScanPosition.Write(reply, new([.. "key"u8], new(1, 2)))))!;
        Assert.Equal(("key", new ScanProgress(Visited: 1, Expected: 2)), (Wire.Text(position.Key), position.Progress));
        Assert.Null(ScanPosition.Read(Written("*-1\r\n", static reply => ScanPosition.Write(reply, position: null))));

        DatabaseCounts[] counts = [new(Database: 3, new KeyspaceCounts(Keys: 4, Expiring: 5, AverageTtlMs: 6, Timed: 7))];
        Assert.Equal(counts, DatabaseCounts.Read(Written(Strings("3", "4", "5", "6", "7"), reply => DatabaseCounts.Write(reply, counts))));
        Assert.Equal("on", StateItem.Read(Written(Strings("ann", "on"), static reply => StateItem.Write(reply, [new("ann", [.. "on"u8])])))["ann"]);

        var outcomes = OutcomesReply.Read(Written(Strings("1", "9", ":1\r\n"), static reply => OutcomesReply.Write(reply, new ChannelOutcomes(new() { [9] = [.. ":1\r\n"u8] }, true))));
        Assert.Equal((true, ":1\r\n"), (outcomes.IsComplete, Wire.Text(outcomes.Replies[9])));

        var missed = MissedList.Read(Written(Strings("8", "7", "push"), static reply => MissedList.Write(reply, new(End: 8, [(7, [.. "push"u8])]))))!;
        Assert.Equal((8UL, 7UL, "push"), (missed.End, missed.Messages[0].Position, Wire.Text(missed.Messages[0].Push)));
        Assert.Equal(5UL, MarkReply.Read(Written(":5\r\n", static reply => MarkReply.Write(reply, 5))));
    }

    [Theory]
    [InlineData("-MOVED 1 a:1", true)]
    [InlineData("-AGAIN", true)]
    [InlineData("-WRONGTYPE Operation", true)]
    [InlineData("-ERR plain", false)]
    [InlineData("+MOVED 1 a:1", false)]
    public void AScriptsErrorIsMarkedAndNeverTakenForARefusal(string line, bool isMarked)
    {
        var sent = ScriptErrorMark.Add(Wire.Bytes($"{line}\r\n"));
        Assert.Equal(isMarked ? $"-FROMSCRIPT {line[1..]}\r\n" : $"{line}\r\n", Wire.Text(sent));
        Assert.False(FrontErrors.IsRefusal(sent));
    }

    private static string Strings(params string[] strings) => Wire.Text(CommandArgs.Encode([.. strings.Select(Wire.Bytes)]));

    private static byte[] Written(string expected, Action<RespWriter> write)
    {
        using var reply = new RespWriter();
        write(reply);
        Assert.Equal(expected, Wire.Text(reply.Written));
        return reply.Written.ToArray();
    }
}
