using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>Each row says how its command crosses shards at the balancer port.</summary>
public sealed class CrossingTests
{
    [Fact]
    public void EachRowHasARule() =>
        Assert.Empty(CommandTable.Default.All.Where(static row => row.Crossing == Crossing.Unstated).Select(static row => row.Name));

    /// <summary>The client's node answers a row without keys, unless the row says otherwise. That is wrong for a command that reads or changes the state of a shard.</summary>
    [Fact]
    public void EachRowWithoutOneSlotHasBeenLookedAt()
    {
        var recorded = File.ReadAllLines(Path.Combine(Repository.Root, "tests", "KvNode.Server.Tests", "testdata", "crossings.txt"));
        string[] found = [.. CommandTable.Default.All.Where(static row => row.Crossing != Crossing.OneSlot).Select(static row => $"{row.Crossing} {row.Name}").Order(StringComparer.Ordinal)];
        Assert.True(
            found.SequenceEqual(recorded, StringComparer.Ordinal),
            $"Check that these rules hold over shards, and add them to crossings.txt in order:\n{string.Join('\n', found.Except(recorded, StringComparer.Ordinal))}\n"
            + $"Remove these:\n{string.Join('\n', recorded.Except(found, StringComparer.Ordinal))}");
    }
}
