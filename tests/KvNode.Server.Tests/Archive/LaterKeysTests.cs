using System.Text;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Tools;
using Xunit;

namespace KvNode.Server.Tests.Archive;

public sealed class LaterKeysTests
{
    private static readonly ReturnMark Mark = new("a time");
    private static readonly string Return = $"0 payload ABSTTL IDLETIME {Encoding.ASCII.GetString(Mark.Digits)}";

    private readonly LaterKeys _keys = new(Mark, bytesMax: 10_000);

    [Fact]
    public void TheToolsOwnWritesLeaveRoomForThoseOfClients()
    {
        for (var key = 0; key < 1000; key++)
        {
            Add(100, $"RESTORE {key} {Return}");
        }

        for (var read = 0; read < 1000; read++)
        {
            Add(150, "GET 998");
        }

        Add(200, "DEL k");
        Add(300, $"RESTORE k {Return}");
        Add(400, "HSET 999 field new");
        Assert.False(_keys.HasOverflowed);
        Assert.True(_keys.All[(0, "999")] is { IsUsedAgain: true, IsBegunAgain: false });
        Assert.Equal(300, _keys.All[(0, "k")].OwnRevision);
    }

    [Fact]
    public void AFullTableSaysSoAndStillFollowsItsKeys()
    {
        Add(100, $"RESTORE k {Return}");
        for (var key = 0; key < 1000; key++)
        {
            Add(200, $"DEL {key}");
        }

        Add(300, "SET k new");
        Assert.True(_keys.HasOverflowed);
        Assert.Equal(0, _keys.All[(0, "k")].OwnRevision);
    }

    /// <summary>The key's slot has moved, and the log of its new shard is read first.</summary>
    [Theory]
    [InlineData("SET k new")]
    [InlineData("HSET k field new")]
    public void AValueThatAClientHasWrittenAtAnotherShardIsNotTheTools(string write)
    {
        Add(300, write);
        Add(100, "DEL k");
        Add(200, $"RESTORE k {Return}");
        Add(400, "EXPIRE k 100");
        Assert.Equal(0, _keys.All[(0, "k")].OwnRevision);
    }

    private void Add(long wallMs, string write)
    {
        var args = CommandReader.Parse(CommandArgs.Encode([.. write.Split(' ').Select(Encoding.ASCII.GetBytes)]));
        Assert.True(CommandTable.Default.TryFindRow(args, out var row));
        _keys.Add(database: 0, row, args, keyAt: 1, wallMs, revision: wallMs, WipePhase.Wiped);
    }
}
