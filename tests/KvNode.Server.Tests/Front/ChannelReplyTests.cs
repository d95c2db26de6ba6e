using KvNode.Commands.Clients;
using KvNode.Commands.Scripting;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The replies between shards have the bytes that release 1.5.0 writes and reads.</summary>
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

    /// <summary>Release 1.5.0 does not remove the mark, so its front gets it only in place of a repeat.</summary>
    [Theory]
    [InlineData("-MOVED 1 a:1", true, true)]
    [InlineData("-AGAIN", true, true)]
    [InlineData("-TRYAGAIN tomorrow", true, false)]
    [InlineData("-WRONGTYPE Operation", true, false)]
    [InlineData("-ERR plain", false, false)]
    [InlineData("+MOVED 1 a:1", false, false)]
    public void AnEarlierFrontGetsTheMarkOfAScriptsErrorOnlyIfItWouldRunTheScriptAgain(string line, bool isMarked, bool isMarkedForEarlier)
    {
        var earlier = new ClientInfo { Id = 1, RemoteAddress = "", LocalAddress = "", FileDescriptor = -1, ConnectedAtMs = 0, HasEarlierFront = true };
        var (plain, marked) = ($"{line}\r\n", $"-FROMSCRIPT {line[1..]}\r\n");
        var kept = ScriptErrorMark.Add(Wire.Bytes(plain), client: null);
        Assert.Equal(isMarked ? marked : plain, Wire.Text(kept));
        Assert.Equal(isMarkedForEarlier ? marked : plain, Wire.Text(ScriptErrorMark.Add(Wire.Bytes(plain), earlier)));
        Assert.Equal(isMarkedForEarlier ? marked : plain, Wire.Text(ScriptErrorMark.Renew(kept, earlier)));
    }

    /// <summary>A shard of release 1.5.0 marks nothing.</summary>
    [Theory]
    [InlineData("MOVED 16383 ::1:4920", true)]
    [InlineData("MOVED to the archive", false)]
    [InlineData("MOVED 99999 x:1", false)]
    [InlineData("MOVED -1 x:1", false)]
    [InlineData("MOVED 1 x", false)]
    [InlineData("ANCHORED in port", false)]
    [InlineData("AGAIN later", false)]
    public void OnlyTheWholeFormIsARefusal(string error, bool isRefusal) => Assert.Equal(isRefusal, FrontErrors.IsRefusal(Wire.Bytes($"-{error}\r\n")));

    private static string Strings(params string[] strings) => Wire.Text(CommandArgs.Encode([.. strings.Select(Wire.Bytes)]));

    private static byte[] Written(string expected, Action<RespWriter> write)
    {
        using var reply = new RespWriter();
        write(reply);
        Assert.Equal(expected, Wire.Text(reply.Written));
        return reply.Written.ToArray();
    }
}
