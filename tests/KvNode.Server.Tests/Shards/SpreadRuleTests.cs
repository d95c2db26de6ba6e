using System.Text;
using KvNode.Commands.Settings;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Sessions;
using KvNode.Shards.Records;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class SpreadRuleTests
{
    private static readonly SpreadRule Rule = SpreadRule.Parse("session:* cache:* session:eu:*")!;

    [Fact]
    public void EqualRulesHaveEqualTexts()
    {
        Assert.Equal("cache:* session:*", Rule.Text);
        Assert.Equal(SpreadRule.Everything, SpreadRule.Parse("a* *"));
        Assert.Equal("cache:* s*", Rule.Union(SpreadRule.Parse("s*")!).Text);
        Assert.True(SpreadRule.Parse("")!.HasAnchor);
    }

    [Theory]
    [InlineData(0, "queue", "16384")]
    [InlineData(0, "session", "0-16383 16384")]
    [InlineData(0, "", "0-16383 16384")]
    [InlineData(0, "session:", "0-16383")]
    [InlineData(0, "session:{a}", "15495")]
    [InlineData(0, "job:{a}", "16384")]
    [InlineData(1, "session:", "16384")]
    public void APrefixHasTheSlotsOfItsKeys(int database, string prefix, string slots) =>
        Assert.Equal(slots, Rule.SlotsOfPrefix(database, Encoding.ASCII.GetBytes(prefix)).ToString());

    [Theory]
    [InlineData("s", "session:*", true)]
    [InlineData("", "session:*", false)]
    [InlineData("", "c* s*", true)]
    [InlineData("session:", "session:eu:*", false)]
    [InlineData("session:eu:1", "session:eu:*", true)]
    public void ADeletionNeedsOnlyItsSpreadKeysLoose(string prefix, string loose, bool areLoose) =>
        Assert.Equal(areLoose, Rule.AreAllIn(PrefixList.Parse(loose)!, Encoding.ASCII.GetBytes(prefix)));

    /// <summary>A front that lacks the prefix asks only the anchor shard for its keys.</summary>
    [Fact]
    public void TheSlotsOfAShardWithAnotherRuleCoverNothing()
    {
        var table = SlotTable.NoneServed.WithRule(Rule).With(SlotSet.Anchor, SlotState.Served);
        Assert.Equal(SlotSet.Anchor, SlotTexts.Parse(SlotTexts.TextOf(table), Rule));
        Assert.True(SlotTexts.Parse(SlotTexts.TextOf(table), SpreadRule.Parse("cache:*")!).IsEmpty);
    }

    [Fact]
    public void OnlyARecordWithAnAnchorDiffersFromThatOfEarlierReleases()
    {
        var record = new ShardRecord(Id: 5, Cluster: 6) { Members = [new ShardMember(7, "a:1", IsReachable: true)] };
        var withRule = ShardRecord.Parse((record with { Rule = Rule, Slots = SlotSet.AllWithAnchor }).Encode());
        Assert.Equal((Rule, SlotSet.AllWithAnchor), (withRule.Rule, withRule.Slots));
        Assert.Equal([.. "a:1"u8, 1], record.Encode()[^4..]);
    }
}
