using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Writes whose work depends on stored data share an entry only while it stays short and small.</summary>
public sealed class PacingTests
{
    private const int ValueBytes = 12 << 20;
    private const int Copies = 16;

    // Five copies fit among the writes in flight, beside the commands that make their source.
    private const int WritesMax = 9;

    /// <summary>The key <c>big</c> is stored before, so only the first command of the pipeline finds something.</summary>
    [Theory]
    [InlineData("COPY big k", "COPY k c REPLACE")]
    [InlineData("BITOP OR k big", "BITOP NOT c k")]
    [InlineData("SETRANGE k 12582912 x", "BITOP NOT c k")]
    [InlineData("RENAME big k", "COPY k c REPLACE")]
    [InlineData("COPY big k", "MULTI;COPY k c REPLACE;EXEC")]
    [InlineData("MULTI;COPY big k;EXEC", "COPY k c REPLACE")]
    [InlineData("COPY big a;COPY a b;RENAME b k", "COPY k c REPLACE")]
    [InlineData("SWAPDB 0 1;SELECT 1", "COPY big c REPLACE")]
    public void CopiesPayForWhatTheirPipelineIsAboutToMake(string make, string copy)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        _ = client.Ask(Wire.Encode("SET"u8.ToArray(), "big"u8.ToArray(), Enumerable.Repeat((byte)'x', ValueBytes).ToArray()).Raw);
        Assert.DoesNotContain("-", client.Ask([.. Encode(make), .. Repeat(copy, Copies)]), StringComparison.Ordinal);
        Assert.InRange(node.MostWrites, 1, WritesMax);
    }

    [Fact]
    public void AScriptThatWasShortIsTriedOnALargeKey()
    {
        const string Script = "EVAL redis.call('COPY',KEYS[1],'paced','REPLACE') 1";
        using var node = new LoneNode();
        using var client = node.Connect();
        _ = client.Ask(Wire.Encode("SET"u8.ToArray(), "big"u8.ToArray(), Enumerable.Repeat((byte)'x', ValueBytes / 4).ToArray()).Raw);
        for (var i = 0; i < 100; i++)
        {
            _ = client.Ask(Encode($"{Script} none"));
        }

        _ = client.Ask(Repeat($"{Script} big", 60));
        Assert.InRange(node.MostWrites, 1, 30);
    }

    [Fact]
    public async Task CopiesPayForManySmallWritesBeforeThem()
    {
        const int Members = 3000;
        using var node = new LoneNode();
        using var client = node.Connect();
        node.HoldBatches();
        var asked = client.Begin([.. Enumerable.Range(0, Members).SelectMany(static i => Encode($"SADD s {i}")), .. Repeat("SUNIONSTORE c s", 120)]);
        WaitFor(() => node.Services.Stats.CommandsProcessed.Value > Members);
        node.ReleaseBatches();
        _ = await asked;
        Assert.InRange(node.MostWrites, 1, Members + 100);
    }

    [Theory]
    [InlineData("SADD s m;SUNIONSTORE c s c;SET k v;COPY k l REPLACE;RENAME l m")]
    [InlineData("SETBIT b 99000000 1;SETBIT b 5 1;EXPIRE b 100;APPEND b x;SET k v")]
    public async Task CheapWritesDoNotWaitForEachOther(string five)
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        node.HoldBatches();
        var asked = client.Begin(Repeat(five, 100));
        WaitFor(() => node.Services.Stats.CommandsProcessed.Value >= 500);
        node.ReleaseBatches();
        _ = await asked;
    }

    [Fact]
    public void TheApplyThreadRunsEvenASmallCopy()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        _ = client.Ask(Encode("SUNIONSTORE c s"));
        Assert.True(node.IsLastEntryLong);
    }

    [Fact]
    public void AnotherNodesLargeWriteCountsForItsKeysUntilItIsApplied()
    {
        const long Size = 8 << 20;
        var pending = new PendingValues(CommandTable.Default);
        var header = new byte[EntryHeader.Bytes];
        new EntryHeader(1, IsLong: true) { Size = Size }.Write(header);
        var before = pending.Version;
        pending.Expect(index: 7, [.. header, .. Encode("SUNIONSTORE k big")[0]]);
        pending.NoteApplied(6);
        Assert.Equal(Size, SizeFor("COPY k c", pending.Version));

        // Keys share slots, so a few others may pay too.
        Assert.InRange(Enumerable.Range(0, 100).Count(i => SizeFor($"COPY a{i} b{i}", before) > 0), 0, 20);
        pending.NoteApplied(7);
        Assert.Equal(0, SizeFor("COPY k c", pending.Version));
        Assert.Equal(Size, SizeFor("COPY k c", before));

        long SizeFor(string command, long version)
        {
            var args = CommandReader.Parse(Encode(command)[0]);
            Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
            return pending.SizeFor(spec, args, version);
        }
    }

    [Fact]
    public void AWriteOfAnyCostGetsItsTurnBeforeLaterOnes()
    {
        var inFlight = new CostInFlight();
        inFlight.Add(CommandLimits.CostInFlightMax / 2);
        Assert.True(inFlight.WaitForTurnAsync().IsCompleted);
        Assert.False(inFlight.TryFindRoom(long.MaxValue, out var room));
        Assert.False(inFlight.HasRoomFor(1));
        var later = inFlight.WaitForTurnAsync();
        inFlight.Remove(CommandLimits.CostInFlightMax / 2);
        Assert.True(room.IsCompleted);
        Assert.True(inFlight.TryFindRoom(long.MaxValue, out _));
        Assert.False(later.IsCompleted);
        inFlight.EndTurn();
        Assert.True(later.IsCompleted);
        inFlight.EndTurn();
        Assert.True(inFlight.HasRoomFor(1));
    }

    private static void WaitFor(Func<bool> condition) => Assert.True(SpinWait.SpinUntil(condition, TimeSpan.FromMinutes(1)));

    private static byte[][] Repeat(string commands, int times) => [.. Enumerable.Repeat(Encode(commands), times).SelectMany(static raw => raw)];

    private static byte[][] Encode(string commands) =>
        [.. commands.Split(';').Select(static command => CommandArgs.Encode([.. command.Split(' ').Select(Wire.Bytes)]))];
}
