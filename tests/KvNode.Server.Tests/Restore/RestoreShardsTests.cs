using KvNode.Archive.Format;
using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Server.Backups;
using KvNode.Server.Execution;
using KvNode.Server.Hosting;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Shards.Moves.Core;
using KvNode.Shards.Records;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary><c>--all-shards</c> while a slot moves from shard 5 to shard 6. Each step of the move has its own second, by the clock of its shard.</summary>
public sealed class RestoreShardsTests : LetterArchive
{
    private const ulong Source = 5;
    private const ulong Target = 6;

    // The revision of MOVE.BEGIN.
    private const int Attempt = 5;

    private RestoreOptions AllShards => ToEnd with { IsOfAllShards = true };

    /// <summary>The source seals at second 10, and ends at second 12.</summary>
    [Theory]
    [InlineData(11, 9, Source)]
    [InlineData(11, 10, Source)]
    [InlineData(11, 11, Target)]
    [InlineData(11, 12, Target)]
    [InlineData(9, 9, Target)]
    [InlineData(13, 12, Source)]
    public void EachSlotHasOneOwnerAtEachMomentOfAMove(int takenAt, int moment, ulong owner)
    {
        WriteMove(takenAt);
        var options = AllShards with { ToTimeMs = TimeOf(moment) };
        Run(options);
        Assert.Equal(moment < takenAt && moment >= 12, Said.Contains("were being handed over", StringComparison.Ordinal));
        Assert.Equal([(Source, owner == Source, 16383), (Target, owner == Target, 0)], ((ulong[])[Source, Target]).Select(shard =>
        {
            using var node = Open(options, shard);
            var slots = SlotTable.Of(node.Store)!.SlotsIn(SlotState.Served);
            Assert.True(SlotTable.Of(node.Store)!.IsSuspended);
            return (shard, slots.Contains(SlotNode.Slot), slots.Except(SlotSet.Of(SlotNode.Slot, SlotNode.Slot)).Count);
        }));
    }

    [Fact]
    public void TheMomentIsTheLastOneThatAllShardsHave()
    {
        WriteMove(takenAt: 11, targetUntil: 14);
        var options = AllShards with { Detaches = true };
        Run(options);
        Assert.Contains($"restored 2 shards to {KvNode.Archive.Moment.Text(TimeOf(14))}", Said, StringComparison.Ordinal);
        Assert.Matches($"WARNING: .* of shard {Source:x16} ends 6.0 s later. Entries that are left out: 1, with 1 writes of clients\n.* with --to-end", Said);
        Assert.DoesNotContain($"of shard {Target:x16} ends", Said, StringComparison.Ordinal);
        using var source = Open(options, Source);
        Assert.DoesNotContain("late", source.Text(), StringComparison.Ordinal);
        using var target = Open(options, Target);
        Assert.Equal((null, null), (SlotTable.Of(target.Store), target.State.Shards.Own));
    }

    [Fact]
    public void OnlyTheCopyOfAShardThatStillWritesItsHistoryBeginsOnHold()
    {
        WriteMove(takenAt: 11);
        var options = AllShards;
        using var output = new StringWriter();
        var time = new UploadingClock(() => new LogEnd(new EntryId(1, 8), Digest: 0, TimeOf(40)).Write(Store, new HistoryId(0xA0 + Source, 1)));
        Assert.Equal(ExitCodes.Ok, new RestoreTool(options, output) { Time = time }.Run());
        Assert.Matches($"WARNING: shard {Source:x16} .* begins on hold.*CLUSTER TAKEOVER.*--detach", output.ToString());
        using MachineNode source = Open(options, Source), target = Open(options, Target);
        Assert.Equal(($"h{Source}:0", null), (source.State.Shards.HeldBy, target.State.Shards.HeldBy));
    }

    [Theory]
    [InlineData(true, false, null)]
    [InlineData(true, false, 16)]
    [InlineData(false, true, null)]
    public void AShardThatEndsEarlyHoldsNothingBackAfterACleanStopOrWithToEnd(bool hasStopped, bool isToEnd, int? second)
    {
        WriteMove(takenAt: 11, targetUntil: 14);
        if (hasStopped)
        {
            new StopNote(Node: 1, Applied: 10, Logged: 10, TimeOf(14), [(1, true)]).Write(Store, new HistoryId(0xA0 + Target, 1));
        }

        var options = AllShards with { Detaches = true, IsToEnd = isToEnd, ToTimeMs = second is null ? null : TimeOf(second.Value) };
        Run(options);
        Assert.DoesNotContain("left out", Said, StringComparison.Ordinal);
        using var source = Open(options, Source);
        Assert.Contains("late", source.Text(), StringComparison.Ordinal);
    }

    [Fact]
    public void ToEndKeepsTheKeysOfAHandOverThatTheTargetHasNotArchived()
    {
        WriteMove(takenAt: null, targetUntil: 9);
        var options = AllShards with { Detaches = true, IsToEnd = true };
        Run(options);
        Assert.Contains("left out: 2, with 1 writes of clients", Said, StringComparison.Ordinal);
        using var source = Open(options, Source);
        Assert.Contains("{h}", source.Text(), StringComparison.Ordinal);
    }

    [Fact]
    public void AShardThatIsRestoredAloneNamesItsLaterSlotsAndTheirFormerOwnerHasTheKeys()
    {
        WriteMove(takenAt: 11);
        Run(ToEnd with { History = ShardRecord.NameOf(Target), Detaches = true });
        Assert.DoesNotContain("got the slots", Said, StringComparison.Ordinal);
        Run(ToEnd with { History = ShardRecord.NameOf(Target), ToTimeMs = TimeOf(10), Detaches = true });
        Assert.Contains($"got the slots {SlotNode.Slot} after", Said, StringComparison.Ordinal);

        var options = ToEnd with { History = ShardRecord.NameOf(Source), ToTimeMs = TimeOf(10), Detaches = true };
        Run(options);
        using var former = new MachineNode(options.DataDirectory);
        using MemoryStream backup = new(former.Backup()), commands = new();
        Assert.Equal(ExitCodes.Ok, ParseSnapshot.Run(backup, commands, TextWriter.Null, slots: SlotSet.Of(SlotNode.Slot, SlotNode.Slot)));
        Assert.Equal(Command("SET {h} 1"), ExportedCommands.OfData(commands.ToArray()));
    }

    [Fact]
    public void TheFilesOfABackupAreRestoredOneByOne()
    {
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Store.Location).FullName, $"shard-{Source:x16}.bin"), "");
        Assert.All([AllShards, ToEnd], static options => Refuse(ExitCodes.NoInput, "Restore each by itself", options));
    }

    [Fact]
    public void NoNodeStartsOnARestoreThatLacksAShard()
    {
        WriteMove(takenAt: 11, targetUntil: 14);
        var options = AllShards with { ToTimeMs = TimeOf(16) };
        var failure = Failure.Of(Assert.ThrowsAny<Exception>(() => Run(options)));
        Assert.Equal((ExitCodes.NoInput, true), (failure.ExitCode, failure.Message.Contains($"had the slots {SlotNode.Slot} at", StringComparison.Ordinal)));
        _ = Assert.Throws<InvalidDataException>(() => RestoreTarget.RefuseUnfinished(Assert.Single(Directory.GetDirectories(options.DataDirectory))));
        Run(options with { ToTimeMs = TimeOf(14) });
        _ = Assert.Throws<CannotCreateException>(() => Run(options with { ToTimeMs = TimeOf(14) }));
    }

    [Fact]
    public void AShardThatCameLaterIsLeftOutAndAnotherRedisClusterNeedsAChoice()
    {
        WriteMove(takenAt: 11);
        WriteHistory(4, new ShardNote([4], [Source], ""), until: 20, (18, Admit(4, Source)));
        var options = AllShards with { ToTimeMs = TimeOf(15) };
        Run(options);
        Assert.Equal(2, Directory.GetDirectories(options.DataDirectory).Length);

        WriteHistory(8, new ShardNote([8], [9], "0-16383"), until: 20, (2, Admit(8, 9)));
        Refuse(ExitCodes.Usage, "several Redis Clusters", AllShards);
        Run(AllShards with { History = ShardRecord.NameOf(Target), ToTimeMs = TimeOf(15) });
        Assert.Contains("restored 2 shards", Said, StringComparison.Ordinal);
    }

    /// <summary>Only the notes tell of the later drain. If both are drained, shard 9 has come later and got their slots.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AMomentBeforeADrainHasTheDrainedShards(bool areBothDrained)
    {
        WriteMove(takenAt: 11);
        new ShardNote([Source], [], areBothDrained ? "" : "0-16383").Write(Store, new HistoryId(0xA0 + Source, 1));
        new ShardNote([Target], [], "").Write(Store, new HistoryId(0xA0 + Target, 1));
        if (areBothDrained)
        {
            WriteHistory(9, new ShardNote([9], [], "0-16383"), until: 30, (18, Admit(9, Source)));
        }

        Run(AllShards with { ToTimeMs = TimeOf(15) });
        Assert.Contains("restored 2 shards", Said, StringComparison.Ordinal);
        Refuse(ExitCodes.Usage, "--all-shards", ToEnd with { ToTimeMs = TimeOf(15) });
    }

    private static MachineNode Open(RestoreOptions options, ulong shard) => new(Path.Combine(options.DataDirectory, $"shard-{shard:x16}"));

    private static byte[] Command(string words) => CopyNode.Encode(words.Split(' '));

    private static byte[] RecordOf(ulong shard) =>
        new ShardRecord(shard, Cluster: shard) { Leader = shard, Members = [new ShardMember(shard, $"h{shard}:0", IsReachable: true)] }.Encode();

    private static byte[] Admit(ulong own, ulong other) => CommandArgs.Encode(Wire.Bytes("SHARD.ADMIT"), RecordOf(own), RecordOf(other));

    private static LoggedEntry EntryOf((int Second, byte[] Command) step, int at)
    {
        byte[] write = [.. new byte[EntryHeader.Bytes], .. step.Command];
        new EntryHeader(Count: 1, IsLong: false).Write(write);
        var part = new EntryPart(Origin: 7, Incarnation: 1, (ulong)at + 2, write);
        var payload = new byte[EntryStamp.Bytes + part.EncodedBytes];
        new EntryStamp(ClusterLevel.Third, TimeOf(step.Second)).Encode(payload);
        _ = part.Encode(payload.AsSpan(EntryStamp.Bytes));
        return new LoggedEntry(new EntryId(1, (ulong)at + 2), EntryKind.Normal, payload);
    }

    private void Run(RestoreOptions options)
    {
        using var output = new StringWriter();
        Assert.Equal(ExitCodes.Ok, new RestoreTool(options, output).Run());
        Said = output.ToString();
    }

    /// <summary>The target first gets rid of all slots.</summary>
    private void WriteMove(int? takenAt, int targetUntil = 20)
    {
        WriteHistory(
            Source, new ShardNote([Source], [Target], "the rest"), until: 20,
            (2, Admit(Source, Target)),
            (3, Command("SET {h} 1")),
            (4, Command($"MOVE.ADD {ShardMember.TextOf(Target, isShard: true)} {SlotNode.Slot}")),
            (5, Command("MOVE.BEGIN 1 0")),
            (10, Command($"MOVE.SEAL 1 {Attempt}")),
            (12, Command($"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 taken")),
            (15, Command("SET late 1")));
        WriteHistory(
            Target, new ShardNote([Target], [Source], $"{SlotNode.Slot}"), targetUntil,
            (2, Admit(Target, Source)),
            (2, Command("DEL k")),
            (2, Command($"MOVE.ADD {ShardMember.TextOf(Source, isShard: true)} 0-16383")),
            (2, Command("MOVE.BEGIN 1 0")),
            (2, Command($"MOVE.SEAL 1 {Attempt}")),
            (2, Command($"MOVE.END 1 {Attempt} {(int)Decision.Taken} 0 taken")),
            (2, Command("MOVE.TRIMMED 1")),
            (6, Command($"MOVE.OPEN {Source} {Attempt} 1 {SlotNode.Slot} 0")),
            (takenAt ?? 6, Command(takenAt is null ? $"MOVE.CLOSING {Source} {Attempt}" : $"MOVE.TAKE {Source} {Attempt} 0 6 1 0")));
    }

    /// <summary>The first entry is in the full backup.</summary>
    private void WriteHistory(ulong shard, ShardNote note, int until, params (int Second, byte[] Command)[] steps)
    {
        var history = new HistoryId(0xA0 + shard, 1);
        new HistoryLabel(TimeOf(1) + (long)shard, Parent: 0, $"h:{shard}").Write(Store, history);
        note.Write(Store, history);
        _ = Backup(1, history);
        _ = Segment.Write(Store, history, 1, [.. steps.Select(EntryOf)], TimeOf(until));
    }

    /// <summary>A shard uploads whenever the tool reads the time.</summary>
    private sealed class UploadingClock(Action upload) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow()
        {
            upload();
            return DateTimeOffset.FromUnixTimeMilliseconds(TimeOf(41));
        }
    }
}
