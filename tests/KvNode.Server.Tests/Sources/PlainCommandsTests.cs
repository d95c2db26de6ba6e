using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Sync;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The forms in which Redis 8.8 and Valkey 9.1 pass on writes.</summary>
public sealed class PlainCommandsTests
{
    [Theory]
    [InlineData("SET a 2 IFEQ 1", "SET a 2")]
    [InlineData("set a IFEQ ifdne 0000000000000000 KEEPTTL", "set a IFEQ KEEPTTL")]
    [InlineData("SET a 2 PXAT 5", null)]
    [InlineData("DELEX a", "DEL a")]
    [InlineData("MSETEX 2 a NX b 2 NX PXAT 5", "SET a NX PXAT 5; SET b 2 PXAT 5")]
    [InlineData("MSETEX 2 a 1", null)]
    [InlineData("HGETDEL h FIELDS 2 a b", "HDEL h a b")]
    [InlineData("HSETEX h FXX KEEPTTL FIELDS 2 a 1 b 2", "HSET h a 1 b 2")]
    [InlineData("HSETEX h FNX PXAT 5 FIELDS 1 a 1", "HSETEX h PXAT 5 FIELDS 1 a 1")]
    [InlineData("HSETEX h PXAT", null)]
    [InlineData("xtrim s maxlen = 200 limit 100", "xtrim s maxlen = 200")]
    [InlineData("XADD s LIMIT 0 NOMKSTREAM MINID = 5-3 9-0 limit 1", "XADD s MINID = 5-3 9-0 limit 1")]
    [InlineData("XADD s MAXLEN = 5 9-0 limit 1", null)]
    [InlineData("XADD s 9-0 f = limit 1", null)]
    [InlineData("XTRIM s MAXLEN ~ 5 LIMIT 1", null)]
    [InlineData("XADD x NOMKSTREAM KEEPREF MAXLEN = 3 LIMIT 5 1-1 a 1", "XADD x MAXLEN = 3 1-1 a 1")]
    [InlineData("XTRIM x LIMIT 5 MINID = 3-0 ACKED", "XTRIM x MINID = 3-0 ACKED")]
    [InlineData("XTRIM x MAXLEN ~ 3 LIMIT 5 KEEPREF", "XTRIM x MAXLEN ~ 3 LIMIT 5")]
    [InlineData("XTRIM x KEEPREF MAXLEN", null)]
    [InlineData("XADD x IDMP p 1 * a 1", "")]
    [InlineData("XADD x IDMP p 1 MAXLEN = 0 LIMIT 5 1-1 a 1", "XADD x 1-1 a 1; XIDMPRECORD x p 1 1-1; XTRIM x MAXLEN = 0")]
    public void ACommandGetsTheFormThatATargetKnows(string command, string? plain) => Assert.Equal(plain, Plain(command, hasFieldTimes: false));

    [Fact]
    public void ATargetWithTimesOfFieldsKeepsThem() =>
        Assert.Equal("HSETEX h KEEPTTL FIELDS 1 a 1", Plain("HSETEX h FXX KEEPTTL FIELDS 1 a 1", hasFieldTimes: true));

    [Fact]
    public void AnImportOutlivesTheProcess()
    {
        var (name, slots) = SlotMigration.ImportOf(Parse("CLUSTER SYNCSLOTS ESTABLISH SOURCE 1 NAME n SLOTSRANGE 3300 3300 10 20"))!.Value;
        var checkpoint = new SyncCheckpoint("0-a", "id", 5, 0) { HoldsTimes = true, Step = 2, Imports = SlotImports.Parse("").With(name, slots).ToString() };
        Assert.Equal(checkpoint, SyncCheckpoint.Parse(checkpoint.ToString()));
        var imports = SlotImports.Parse(checkpoint.Imports);
        Assert.Equal([false, true, true, false, true], Array.ConvertAll([9, 10, 20, 21, 3300], imports.Contains));
        Assert.True(imports.With(name, SlotMigration.ImportOf(Parse("CLUSTER SYNCSLOTS FINISH STATE FAILED NAME n"))!.Value.Slots).IsEmpty);
    }

    private static CommandArgs Parse(string command) => CommandReader.Parse(CommandArgs.Encode(Array.ConvertAll(command.Split(' '), Wire.Bytes)));

    private static string? Plain(string command, bool hasFieldTimes) => PlainCommands.Of(Parse(command), hasFieldTimes) is { } commands
        ? string.Join("; ", commands.Select(static raw => string.Join(' ', CommandReader.Parse(raw).CopyFrom(0).Select(static word => Wire.Text(word)))))
        : null;
}
