using KvNode.Commands.Table.Shards;
using KvNode.Server.Execution;
using KvNode.Server.Front;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class ReadProbeTests
{
    /// <param name="removed">The probes that end before the change, in that order.</param>
    [Theory]
    [InlineData("")]
    [InlineData("0")]
    [InlineData("1")]
    [InlineData("2")]
    [InlineData("21")]
    [InlineData("02")]
    [InlineData("120")]
    public void EachOpenProbeOfAKeyHearsOfItsChange(string removed)
    {
        var all = new ReadProbes();
        var hash = KeyProbe.HashOf("k"u8);
        var other = new KeyProbe(table: null, [KeyProbe.HashOf("other"u8)]);
        KeyProbe[] probes = [new(table: null, [hash, hash]), new(table: null, [hash]), new(table: null, [hash, KeyProbe.HashOf("x"u8), hash])];
        Array.ForEach([.. probes, other], all.Add);
        foreach (var digit in removed)
        {
            all.Remove(probes[digit - '0']);
        }

        all.Note(database: 0, "k"u8);
        Assert.Equal("012".Select(digit => !removed.Contains(digit, StringComparison.Ordinal)), probes.Select(static probe => probe.HasAnyChange));
        Assert.False(other.HasAnyChange);
    }

    [Theory]
    [InlineData("0-16384", "0-99|100-16383|16384", true)]
    [InlineData("0-16384", "0-99|100-16383", false)]
    [InlineData("0-16383", "0-99|101-16383", false)]
    [InlineData("0-16383", "0-100|100-16383", false)]
    [InlineData("200", "0-100|100-16383", true)]
    [InlineData("200", "200|200|200", false)]
    public void AListCountsOnlyIfEachNeededSlotWasServedOnce(string needed, string parts, bool counts) =>
        Assert.Equal(counts, SnapshotRules.CoverOnce(SlotSet.Parse(needed), parts.Split('|').Select(SlotSet.Parse)));
}
