using KvNode.Commands;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Types;
using KvNode.Commands.Types.Hashes;
using KvNode.Shards.Copy;
using KvNode.Storage;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary><c>collection-order</c> from inside. The conformance suite compares the order with Redis's.</summary>
public sealed class MemberOrderTests : IDisposable
{
    private const string On = "CONFIG SET collection-order redis";

    private readonly TempDirectory _directory = new("order");

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void ASwitchKeepsTheStoredOrders()
    {
        using var node = Open("node");
        _ = node.Run("HSET old c 1 b 1", "ZADD z 1 a 2 b", On, "HSET new c 1 b 1", "HSET old a 1");
        Assert.Equal(("a b c", "c b", "b a"), (Read(node, "HKEYS old"), Read(node, "HKEYS new"), Read(node, "ZRANDMEMBER z 2")));
        _ = node.Run("CONFIG SET collection-order bytes", "HSET new a 1", "HSET later c 1 b 1");
        Assert.Equal("a b c", Read(node, "HKEYS new"));
        _ = node.Run(On);
        Assert.Equal(("c b a", "b c"), (Read(node, "HKEYS new"), Read(node, "HKEYS later")));
    }

    [Fact]
    public void AValueThatOutgrowsRedissLimitsHasByteOrder()
    {
        using var node = Open("node");
        var text = new string('x', 65);
        _ = node.Run(On, $"HSET h c 1 b {text}", "HSET h b 1", $"SADD s c b {text}", $"SREM s {text}");
        Assert.Equal(("b c", "b c"), (Read(node, "HKEYS h"), Read(node, "SMEMBERS s")));

        // The store fills this result before any walk can find its members.
        _ = node.Run("SADD s 10 9", "SUNIONSTORE u s");
        Assert.Equal("9 10 b c", Read(node, "SMEMBERS u"));
    }

    [Fact]
    public void ADueFieldHasNoPlace()
    {
        using var node = Open("node");
        _ = node.Run(On, "HSET h d 1 a 1 c 1 b 1", "HPEXPIRE h 5 FIELDS 1 a", "HPEXPIRE h 500 FIELDS 1 b");
        Assert.Equal("a b d c", Read(node, "HKEYS h"));
        node.ClockMs += 10;
        Assert.Equal("b d c", Read(node, "HKEYS h"));
        _ = node.Run("HSET h a 2");
        Assert.Equal("b d c a", Read(node, "HKEYS h"));
    }

    [Fact]
    public void AChangeOfAMemberWalksNoHashThatWasChangedLately()
    {
        using var node = Open("node");
        var names = Enumerable.Range(0, 400).Select(static i => $"field:{i * 7919 % 1000}").ToList();
        _ = node.Run(On, $"HSET h {string.Join(" 1 ", names)} 1");
        var view = node.Store.BeginBatch();
        var steps = view.Layers.Steps;
        for (var i = 0; i < names.Count; i++)
        {
            view.BeginCommand();
            using var hash = view.Hash("h"u8);
            Assert.True(hash.Remove(Wire.Bytes(names[i / 2])));
            Assert.True(hash.Set(Wire.Bytes($"field:{i}x"), "1"u8));
            names.RemoveAt(i / 2);
            names.Add($"field:{i}x");
        }

        Assert.Equal(steps, view.Layers.Steps);
        node.Store.Publish(node.Store.AppliedIndex + 1, term: 1, node.ClockMs);
        Assert.Equal(string.Join(' ', names), Read(node, "HKEYS h"));
    }

    [Fact]
    public void AHeadGrowsInItsPlaceAndAnUndoShortensItAgain()
    {
        using var node = Open("node");
        var names = Enumerable.Range(0, 300).Select(static i => $"m{999 - i}").ToList();
        _ = node.Run(On, $"HSET h {string.Join(" 1 ", names)} 1");
        var view = node.Store.BeginBatch();
        Add("kept"u8);
        var versions = view.Sequence;
        view.BeginStep();
        Add("undone"u8);
        Assert.Equal(versions + 1, view.Sequence);
        view.UndoStep();
        view.EndStep();
        Add("last"u8);
        node.Store.Publish(node.Store.AppliedIndex + 1, term: 1, node.ClockMs);
        Assert.Equal(string.Join(' ', names) + " kept last", Read(node, "HKEYS h"));

        void Add(ReadOnlySpan<byte> field)
        {
            view.BeginCommand();
            using var hash = view.Hash("h"u8);
            Assert.True(hash.Set(field, "1"u8));
        }
    }

    /// <summary>The undone script leaves the same ranks as before, with another name.</summary>
    [Fact]
    public void AnUndoneChangeLeavesNoNameBehind()
    {
        using var node = Open("node");
        var value = new string('v', 60);
        var names = Enumerable.Range(10, 20).Select(static i => $"m{i}").ToList();
        _ = node.Run(On, "CONFIG SET script-steps 1000000", $"HSET h {string.Join($" {value} ", names)} {value}");
        Assert.Contains("steps", node.Run("EVAL redis.call('HDEL','h','m29');redis.call('HSET','h','z','1');while(1)do\tend 0"), StringComparison.Ordinal);
        _ = node.Run("HSET h x 1", "HSET h a 1");
        Assert.Equal(string.Join(' ', names) + " x a", Read(node, "HKEYS h"));
    }

    [Fact]
    public void AMoveOfSlotsKeepsTheOrder() => Seeds.Run(nameof(AMoveOfSlotsKeepsTheOrder), random =>
    {
        using (var source = Open("source"))
        using (var target = Open("target"))
        {
            var writes = new OrderWrites(random);
            _ = target.Run(On);
            _ = source.Run([On, .. Enumerable.Range(0, 200).Select(_ => writes.Next())]);
            using var queue = source.Follow(SlotSet.All);
            using var walk = new CopyWalk(queue, piece => target.Import(piece, SlotSet.All));
            for (var round = 0; round < 50; round++)
            {
                do
                {
                    source.Step(walk);
                }
                while (!walk.IsDone);
                Assert.Equal(Describe(source), Describe(target));
                _ = source.Run([.. Enumerable.Range(0, 20).Select(_ => writes.Next())]);
            }

            target.Restart();
        }

        Assert.Empty(Store.Verify(_directory.Sub("target"), DataTypes.Layouts).Findings);

        static string Describe(CopyNode node) => string.Join('\n', OrderWrites.Keys.Select(key => Read(node, OrderWrites.ReadOf(key))));
    });

    private static string Read(CopyNode node, string line) =>
        string.Join(' ', Wire.ToJson(node.Run($"EVAL return(redis.call(unpack(ARGV))) 0 {line}")).AsArray());

    private CopyNode Open(string name) => new(_directory.Sub(name)) { Level = ClusterLevel.OfThisProgram };
}
