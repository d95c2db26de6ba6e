using KvNode.Commands.Table.Shards;
using KvNode.Shards.Members;
using Xunit;

namespace KvNode.Server.Tests.Shards;

public sealed class SlotWishTests
{
    /// <param name="wishes">Host, rank and slots of each.</param>
    [Theory]
    [InlineData("a 0 100-16383, a 1 0-99", "100-16383, 0-99")]
    [InlineData("a 2 0-5460, a 0 0-5460, a 1 0-5461", "10923-16383, 0-5460, 5461-10922")]
    [InlineData("a 0 0-5460, a 1 0-5460, b 4 0-5461", "0-5460, 10923-16383, 5461-10922")]
    [InlineData("a 0 0-5460, a 1 0-5461", null)]
    [InlineData("a 0 0-16383, a 1 0-16383", null)]
    [InlineData("a 0 0-8191, a 1 1-8192", null)]
    public void OnlyWishesForAllSlotsAreAPlan(string wishes, string? expected)
    {
        var plan = SlotWish.Settle(
            [.. wishes.Split(", ").Select(static wish => wish.Split(' ')).Select(static words => new SlotWish(SlotSet.Parse(words[2]), words[1][0] - '0', words[0]))]);
        Assert.Equal(expected, plan is null ? null : string.Join<SlotSet>(", ", plan));
    }
}
