using KvNode.Commands.Table.Shards;
using KvNode.Shards.Tool;
using Xunit;

namespace KvNode.Server.Tests.Shards;

/// <summary>A node is written as its host and port, such as <c>a1</c>, and perhaps a zone: <c>a1@x</c>.</summary>
public sealed class ReshardPlanTests
{
    private static readonly ShardsOrder Create = new(ShardsAction.Create, []);
    private static readonly ShardsOrder Other = new(ShardsAction.Add, []);

    [Theory]
    [InlineData("a1 a2 a3 b1 b2 b3 c1 c2 c3", "a1 b1 c1, b2 c2 a2, c3 a3 b3")]
    [InlineData("a1 b1 c1 a2 b2 c2", "a1 b1 c1, b2 c2 a2")]
    [InlineData("a1@x b1@x c1@y d1@y e1@z f1@z", "a1 c1 e1, d1 f1 b1")]
    [InlineData("a1@x c1@y b1@x e1@z f1@z d1@y", "a1 c1 e1, d1 f1 b1")]
    public void MembersAreSpreadOverZonesAndHostsAndSoAreTheFirstLeaders(string nodes, string expected)
    {
        var groups = Placement.Group(Nodes(nodes), [], members: 3);
        Assert.Equal(expected, Text(groups));
        Assert.Empty(groups.SelectMany(static group => Placement.RisksOf(new Shard(group, SlotSet.Empty))));
    }

    [Fact]
    public void NoZoneOrHostHasMoreMembersOfAShardThanItMust()
    {
        var random = new Random(1);
        for (var round = 0; round < 500; round++)
        {
            var (count, members) = (random.Next(1, 6), random.Next(1, 6));
            Member[] nodes = [.. random.GetItems<int>([0, 1, 2, 3, 4, 5], count * members).Select(static (host, port) => new Member($"h{host}:{port}", $"z{host % 3}"))];
            var groups = Placement.Group(nodes, [], members);
            Assert.Equal(nodes.ToHashSet(), [.. groups.SelectMany(static group => group)]);
            foreach (var place in (Func<Member, string>[])[static node => node.Host, static node => node.Zone])
            {
                var crowds = groups.SelectMany(group => group.CountBy(place, StringComparer.Ordinal));
                Assert.All(crowds, crowd => Assert.InRange(crowd.Value, 1, (nodes.Count(node => place(node) == crowd.Key) + count - 1) / count));
            }

            // A second run finds any parts of these groups.
            Member[][] begun = [.. groups.Select(group => group[..random.Next(members + 1)]).Where(static part => part.Length > 0)];
            Assert.Equal(Text(groups), Text(Placement.Group(nodes, begun, members)));
        }
    }

    [Theory]
    [InlineData("a1 a2 b1 b2 c1 c2", "a1 b2", "a1 b2 c1, a2 b1 c2")]
    [InlineData("a1 b1 c1 d1 e1", "a1 b1 c1 d1 e1", "a1 b1 c1 d1 e1")]
    public void NodesThatAreAClusterStayTogether(string nodes, string begun, string expected) =>
        Assert.Equal(expected, Text([.. Placement.Group(Nodes(nodes), [Nodes(begun)], members: 3)]));

    [Theory]
    [InlineData("a1 a2 a3", "shard a:1 has 3 of its 3 members on host a, whose failure stops the shard")]
    [InlineData("a1@x b1@x c1@y", "shard a:1 has 2 of its 3 members in zone x, whose failure stops the shard")]
    [InlineData("a1 a2 b1 c1 d1", "shard a:1 has 2 of its 5 members on host a, whose failure leaves it a quorum")]
    [InlineData("a1 b1", "shard a:1 has two members, so it survives no failure of a node")]
    public void AShardThatCannotBeSpreadGetsAWarning(string nodes, string expected) => Assert.Equal([expected], Placement.RisksOf(ShardOf(nodes, "")));

    [Fact]
    public void CreateFormsTheShardsAndGivesThemWholeRanges()
    {
        var plan = Plan.ToGrow(LayoutOf(ShardOf("a1", "0-16383")), Alone("a1 a2 a3 b1 b2 b3"), members: 2, Create);
        string[] expected =
        [
            "form shard a:1 of a:1, b:1", "form shard a:2 of a:2, b:2", "form shard a:3 of a:3, b:3",
            "move 5461 slots from a:1 to a:2: 5462-10922", "move 5461 slots from a:1 to a:3: 10923-16383",
        ];
        Assert.Equal(expected, plan.Describe());
    }

    [Fact]
    public void ASecondAddHasOnlyTheRest()
    {
        // The node c2 has met the others, and is not a replica yet.
        var layout = LayoutOf(ShardOf("a1 b1 c1", "0-16383"), ShardOf("a2 b2", ""), ShardOf("c2", ""));
        var plan = Plan.ToGrow(layout, [Nodes("a2 b2"), Nodes("b2 a2"), Nodes("c2")], members: 3, Other);
        Assert.Equal(["form shard a:2 of a:2, b:2, c:2", "move 8192 slots from a:1 to a:2: 8192-16383"], plan.Describe());
        Assert.Empty(plan.Warnings);
        Assert.True(Plan.ToGrow(LayoutOf([.. plan.After]), [Nodes("a2 b2 c2"), Nodes("b2 a2 c2"), Nodes("c2 a2 b2")], members: 3, Other).IsEmpty);
        Assert.Equal(2, Plan.ToRebalance(layout, Other).Warnings.Length);
    }

    [Fact]
    public void ARebalanceMovesTheFewestSlotsAlsoIfItIsInterrupted()
    {
        var random = new Random(2);
        for (var round = 0; round < 40; round++)
        {
            var count = random.Next(1, 9);
            int[] owners = [.. Enumerable.Range(0, 16).Select(_ => random.Next(count))];
            Shard[] shards = [.. Enumerable.Range(0, count).Select(at => new Shard(Nodes($"a{at}"), SlotSet.Where(slot => owners[slot / 1024] == at)))];
            var plan = Plan.ToRebalance(LayoutOf(shards), Other);
            Assert.All(plan.After, shard => Assert.InRange(shard.Slots.Count, 16384 / count, (16384 + count - 1) / count));
            Assert.Equal(SlotSet.All, plan.After.Aggregate(SlotSet.Empty, static (all, shard) => all.Union(shard.Slots)));
            Assert.All(plan.Moves, move => Assert.True(move.Slots.IsSubsetOf(plan.Before.Require(move.Source).Slots)));
            Assert.Empty(plan.Moves.Select(static move => move.Source).Intersect(plan.Moves.Select(static move => move.Target), StringComparer.Ordinal));

            var done = Array.FindAll(plan.Moves, _ => random.Next(2) == 0);
            var between = Array.ConvertAll(shards, shard => shard with
            {
                Slots = done.Aggregate(shard.Slots, (slots, move) => move.Target == shard.Name ? slots.Union(move.Slots) : slots.Except(move.Slots)),
            });
            Assert.InRange(Moved(Plan.ToRebalance(LayoutOf(between), Other).Moves), 0, Moved(plan.Moves) - Moved(done));
        }

        static int Moved(Move[] moves) => moves.Sum(static move => move.Slots.Count);
    }

    [Fact]
    public void ADrainFillsTheEmptiestShardsAndMovesNoOtherSlot()
    {
        var layout = LayoutOf(ShardOf("a1", "0-9999"), ShardOf("b1", "10000-10999"), ShardOf("c1 c2", "11000-15383"), ShardOf("d1", "15384-16383"));
        Assert.Equal(
            ["move 2192 slots from c:1 to b:1: 11000-13191", "move 2192 slots from c:1 to d:1: 13192-15383", "remove shard c:1 of c:1, c:2"],
            Plan.ToDrain(layout, ["c:2", "c:1"], Other).Describe());
        Assert.Equal(["move 4384 slots from c:1 to d:1: 11000-15383"], Plan.ToDrain(layout, ["c:1"], Other with { Excepted = ["b:1"], KeepsShards = true }).Describe());
    }

    [Fact]
    public void TheAnchorShardGivesItsSlotsAwayButIsNotRemoved()
    {
        var layout = LayoutOf(ShardOf("a1", "0-99") with { IsAnchor = true }, ShardOf("b1", "100-16383"));
        Refuses("is the anchor shard", () => Plan.ToDrain(layout, ["a:1"], Other));
        Assert.Equal(["move 100 slots from a:1 to b:1: 0-99"], Plan.ToDrain(layout, ["a:1"], Other with { KeepsShards = true }).Describe());
        Assert.True(Plan.ToRebalance(layout, Other with { Excepted = ["a:1"] }).IsEmpty);
    }

    [Fact]
    public void AnImpossiblePlanIsRefusedWithItsReason()
    {
        var (one, two) = (LayoutOf(ShardOf("a1", "0-16383")), LayoutOf(ShardOf("a1", "0-99"), ShardOf("b1", "100-16383")));
        Refuses("shards of 3 members cannot be formed of 4 nodes", () => Plan.ToGrow(one, Alone("b1 b2 b3 b4"), members: 3, Other));
        Refuses("only one shard", () => Plan.ToGrow(one, Alone("a1 b1 c1"), members: 3, Create));
        Refuses("have met shard b:1", () => Plan.ToGrow(two, Alone("a1 c1"), members: 1, Create));
        Refuses("no shard would be left", () => Plan.ToDrain(two, ["a:1", "b:1"], Other));
        Refuses("--except names it", () => Plan.ToDrain(two, ["a:1"], Other with { Excepted = ["a:1"] }));
        Refuses("no shard has the member c:1", () => Plan.ToRebalance(two, Other with { Excepted = ["c:1"] }));
    }

    private static void Refuses(string reason, Func<Plan> plan) => Assert.Contains(reason, Assert.Throws<UnfinishedException>(plan).Message, StringComparison.Ordinal);

    private static Member[] Nodes(string text) =>
        [.. text.Split(' ').Select(static word => word.Split('@')).Select(static parts => new Member(parts[0].Insert(1, ":"), parts.ElementAtOrDefault(1) ?? ""))];

    private static Member[][] Alone(string nodes) => [.. Nodes(nodes).Chunk(1)];

    private static Shard ShardOf(string nodes, string slots) => new(Nodes(nodes), SlotSet.Parse(slots));

    private static Layout LayoutOf(params Shard[] shards) => new(shards, []);

    private static string Text(Member[][] groups) =>
        string.Join(", ", groups.Select(static group => string.Join(' ', group.Select(static node => node.Address.Replace(":", "", StringComparison.Ordinal)))));
}
