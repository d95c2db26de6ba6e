using KvNode.Commands;
using KvNode.Commands.Scripting;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Types.SortedSets;
using KvNode.Commands.Users;
using KvNode.Protocol.Resp;
using KvNode.Scripts;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The estimate decides which thread runs a command, and whether it may enter the log: it must know of long walks and long names.</summary>
public sealed class SortedSetCostTests : IDisposable
{
    private const int Members = 20_000;
    private const int LongNames = 200;
    private const int NameBytes = 5_000;

    private readonly TestKeyspace _store = new();

    public SortedSetCostTests() => _store.Write(static db =>
    {
        using var many = db.SortedSet("many"u8);
        for (var i = 0; i < Members; i++)
        {
            many.Add(Wire.Bytes($"{i:d6}"), i);
        }

        using var same = db.SortedSet("same"u8);
        for (var i = 0; i < Members; i++)
        {
            same.Add(Wire.Bytes($"{i:d6}"), 0);
        }

        using var long1 = db.SortedSet("long"u8);
        for (var i = 0; i < LongNames; i++)
        {
            long1.Add(Wire.Bytes($"{i:d6}".PadRight(NameBytes)), i);
        }
    });

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("ZRANGESTORE target long 0 -1")]
    [InlineData("ZRANGESTORE target long -inf +inf BYSCORE")]
    [InlineData("ZREMRANGEBYRANK long 0 -1")]
    [InlineData("ZREMRANGEBYSCORE long 0 1000")]
    [InlineData("ZREMRANGEBYLEX long - +")]
    [InlineData("ZUNIONSTORE target 1 long")]
    public void AWriteCostsTheNamesThatItStoresOrRemoves(string command) =>
        Assert.InRange(Estimate(command), 2 * LongNames * NameBytes, 3 * LongNames * NameBytes);

    /// <summary>It must not be refused because of one long name, or admitted because of a short one.</summary>
    [Theory]
    [InlineData("many", NameBytes, Members * 256, Members * 512)]
    [InlineData("long", 1, LongNames * NameBytes, 3 * LongNames * NameBytes)]
    public void TheFirstNameDoesNotStandForAll(string key, int firstBytes, int least, int most)
    {
        _store.Write(db =>
        {
            using var set = db.SortedSet(Wire.Bytes(key));
            set.Add(Wire.Bytes(new string('!', firstBytes)), 0);
        });
        Assert.InRange(Estimate($"ZUNIONSTORE target 1 {key}"), least, most);
    }

    /// <summary>It must not be refused because the set is large.</summary>
    [Theory]
    [InlineData("ZREMRANGEBYSCORE many 0 4999")]
    [InlineData("ZREMRANGEBYLEX same - (005000")]
    [InlineData("ZRANGESTORE target many 0 4999")]
    public void AWriteCostsNoMembersOutsideItsRange(string command) => Assert.Equal(5_000 * (256 + (2 * 6)), Estimate(command));

    /// <summary>A transaction is refused by its cost. It pays once for the way to its members, and for no others.</summary>
    [Theory]
    [InlineData("ZRANGEBYSCORE many 0 4999", 5_000, 0)]
    [InlineData("ZRANGEBYLEX same - (005000", 5_000, 0)]
    [InlineData("ZRANGE many 9000 9009", 10, Members)]
    [InlineData("ZRANGEBYSCORE many -inf +inf LIMIT 9000 10", 10, 9_000)]
    public void AReadWithinATransactionCostsItsOwnMembers(string command, int members, int passed)
    {
        var (raw, ranges) = Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        using var view = _store.Store.OpenView();
        var cost = TransactionCost.Estimate(CommandTable.Default, raw, view);
        Assert.Equal(CommandCost.OfArguments(ranges.Length) + (members * 256) + (passed * CommandCost.StepCost), cost);
    }

    /// <summary>A thread that others wait for takes a long range for the whole set, and a transaction of them for too costly.</summary>
    [Fact]
    public void TheEstimateIsShortWhereOthersWait()
    {
        var (raw, ranges) = Wire.Encode([.. "ZREMRANGEBYSCORE many 0 4999".Split(' ').Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
        using var view = _store.Store.OpenView();
        view.DeletedItemsMax = 100;
        var cost = CommandCost.EstimateAtOnce(spec, args, view);
        Assert.InRange(cost, Members * 256, Members * 512);
        byte[] many = [.. Enumerable.Repeat(raw, 100).SelectMany(static command => command)];
        Assert.InRange(TransactionCost.Estimate(CommandTable.Default, many, view, most: cost), cost + 1, 4 * cost);
    }

    /// <summary>A script beyond its limit would else have the estimate walk for each command that is refused.</summary>
    [Fact]
    public void ARefusedCommandOfAScriptIsNotEstimated()
    {
        const long Walked = CommandLimits.WriteCostMax + 1;
        var state = new ClusterState(CommandTable.Default);
        using var host = new ScriptHost(CommandTable.Default, state);
        using var view = _store.Store.OpenView();
        host.Begin(view, writes: null, level: 1, channels: null, cursors: null, state.Users.Default, Walked, seed: 1);
        Assert.True(Script.TryCompile("return redis.call('ZRANK', 'many', '000003')"u8, out var script, out _));
        var outcome = script.Run(host, [], [], new ScriptSettings { StepsMax = 1_000_000, BytesMax = 1_000_000 });
        Assert.StartsWith("-ERR the commands of a script may go through", Wire.Text(outcome.Reply), StringComparison.Ordinal);
        Assert.Equal(Walked, host.Walked);
    }

    [Theory]
    [InlineData("ZRANGE many 300 310", Members)]
    [InlineData("ZRANGE many 3 10", 0)]
    [InlineData("ZRANK many 000003", Members)]
    [InlineData("ZRANGEBYLEX many [x [y", Members)]
    [InlineData("ZREVRANGEBYLEX many [y [x", Members)]
    [InlineData("ZRANGEBYLEX many - +", 0)]
    [InlineData("ZRANGEBYLEX same [x [y", 0)]
    [InlineData("ZREMRANGEBYLEX same [x [y", 0)]
    [InlineData("ZRANGEBYSCORE many -inf +inf LIMIT 9000 1", 9000)]
    public void ACommandCostsTheMembersThatItPasses(string command, int passed) =>
        Assert.InRange(Estimate(command), passed * CommandCost.StepCost, (passed * CommandCost.StepCost) + 10_000);

    /// <summary>Each would walk over all members to find none.</summary>
    [Theory]
    [InlineData("ZRANGE k + - BYLEX")]
    [InlineData("ZRANGE k [a - BYLEX")]
    [InlineData("ZRANGE k + [a BYLEX")]
    [InlineData("ZRANGE k - + BYLEX REV")]
    [InlineData("ZRANGE k - + BYLEX LIMIT -1 1")]
    [InlineData("ZRANGE k -inf +inf BYSCORE LIMIT -1 1")]
    [InlineData("ZRANGE k 2 1 BYSCORE")]
    public void ARangeWithoutMembersIsKnownAtOnce(string command)
    {
        var (raw, ranges) = Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        Assert.True(MemberRange.Read(new CommandArgs(raw, ranges), new RangeForm(RangeKind.Open, IsReverse: null), out var range).IsEmpty);
        Assert.True(range.IsEmpty);
    }

    private long Estimate(string command)
    {
        var (raw, ranges) = Wire.Encode([.. command.Split(' ').Select(Wire.Bytes)]);
        var args = new CommandArgs(raw, ranges);
        Assert.True(CommandTable.Default.TryFindRow(args, out var spec));
        using var view = _store.Store.OpenView();
        return CommandCost.Estimate(spec, args, view) - CommandCost.OfArguments(args);
    }
}
