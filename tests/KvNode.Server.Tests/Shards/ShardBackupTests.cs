using KvNode.Commands.Clients;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Raft.Snapshots;
using KvNode.Server.Options;
using KvNode.Server.Tools;
using KvNode.Testing;
using KvNode.Transfer.Replicas;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ShardBackupTests : IDisposable
{
    private readonly TempDirectory _directory = new("shard-backup");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void MetaJsonNamesSlotsAndEpoch()
    {
        var backup = Save(SlotTable.AllServed.With(SlotSet.Of(10, 99), SlotState.Sealed).WithEpoch(4));
        Assert.Contains("\"Slots\":\"0-9 100-16383\",\"Epoch\":4,", File.ReadAllText(Path.Combine(backup, "meta.json")), StringComparison.Ordinal);
        Assert.Equal([new SnapshotLabel("Slots", "0-9 100-16383"), new SnapshotLabel("Epoch", Text: null, 4)], Assert.Single(new SnapshotDirectory(_directory.Sub("backups"), 1).List()).Labels);
    }

    /// <summary>The slot of a is 15495, and that of b 3300.</summary>
    [Theory]
    [InlineData(null, null, "a b {h}")]
    [InlineData(null, "0-4000", "b")]
    [InlineData((int)SlotState.Foreign, null, "a b")]
    [InlineData((int)SlotState.Sealed, "4000-16383", "a", 66)]
    [InlineData((int)SlotState.Sealed, null, "a b", 66)]
    [InlineData((int)SlotState.Sealed, "15495", "a")]
    [InlineData((int)SlotState.Imported, "0-16383", "a b")]
    public void TheCommandsHaveTheWantedKeysThatWereServed(int? state, string? slots, string keys, int exitCode = 0)
    {
        var backup = Save(state is null ? null : SlotNode.TableWith((SlotState)state));
        using var output = new MemoryStream();
        using var error = new StringWriter();
        Assert.Equal(exitCode, ParseSnapshot.RunFile(backup, Stream.Null, output, error, slots: slots is null ? null : SlotSet.Parse(slots)));
        Assert.Equal(SlotNode.Lines([.. keys.Split(' ').Select(static key => $"SET {key} 1")]).SelectMany(static bytes => bytes), ExportedCommands.OfData(output.ToArray()));
        Assert.Equal(state is not null, error.ToString().Contains("is of a shard", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("--parse-snapshot f --slots 0-9,20", true)]
    [InlineData("--parse-snapshot f --slots 9-0", false)]
    [InlineData("--parse-snapshot f --slots 16385", false)]
    [InlineData("--slots 0-9", false)]
    public void TheFlagTakesRanges(string line, bool isRight)
    {
        var invocation = new CommandLine(static _ => null).Parse(line.Split(' '));
        Assert.True(isRight ? invocation is Invocation.ParseSnapshot { Slots.Count: 11 } : invocation is Invocation.Refuse);
    }

    [Fact]
    public void AnRdbFileLeavesOutOtherSlots()
    {
        using var keys = new TestKeyspace();
        keys.PutMany([("{h}hidden", "1"), ("served", "1")]);
        using var view = keys.Store.OpenView();
        var file = "";
        using var writer = new FullSyncWriter(view, bytes => file += Wire.Text(bytes), isReal: true) { Slots = SlotNode.TableWith(SlotState.Foreign).Served };
        _ = writer.WriteFile(CopyParts.Keys);
        Assert.Equal((true, false), (file.Contains("served", StringComparison.Ordinal), file.Contains("hidden", StringComparison.Ordinal)));
    }

    private string Save(SlotTable? table)
    {
        using var node = new MachineNode(_directory.Sub("data"));
        var view = node.Store.BeginBatch();
        view.BeginCommand();
        Array.ForEach(SlotNode.Words("a b {h}"), key => view.SetString(key, "1"u8));
        table?.Save(view);
        node.Store.Publish(1, 1, 0, "e"u8);
        using var snapshot = node.Machine.OpenSnapshot();
        return Path.Combine(_directory.Sub("backups"), new SnapshotDirectory(_directory.Sub("backups"), 1).Save(snapshot, CancellationToken.None).Id);
    }
}
