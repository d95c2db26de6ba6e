using System.Text.Json.Nodes;
using KvNode.Commands;
using KvNode.Commands.PubSub;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Costs;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Values;
using KvNode.Commands.Types.Sets;
using KvNode.Protocol.Resp;
using KvNode.Storage;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>SRANDMEMBER, SPOP, HRANDFIELD and ZRANDMEMBER. All seeds are fixed.</summary>
public sealed class DrawTests : IDisposable
{
    private readonly CommandRunner _runner = new();
    private readonly ClusterState _state = new(CommandTable.Default);
    private ulong _seed;

    public void Dispose() => _runner.Dispose();

    [Theory]
    [InlineData("SRANDMEMBER k", 2000)]
    [InlineData("HRANDFIELD k", 1024)]
    [InlineData("ZRANDMEMBER k", 1025)]
    [InlineData("SRANDMEMBER k 16", 10_240)]
    [InlineData("ZRANDMEMBER k 17", 10_240)]
    [InlineData("HRANDFIELD k 200", 10_240)]
    [InlineData("SRANDMEMBER k -20", 10_240)]
    [InlineData("SRANDMEMBER k -5000", 2000)]
    public void EachMemberHasTheSameChance(string command, int members)
    {
        var names = Fill(_runner, command[0], members);
        var drawn = new List<string>();
        while (drawn.Count < 5 * members)
        {
            var some = Read(command);
            Assert.True(command.Contains('-', StringComparison.Ordinal) || some.Distinct().Count() == some.Length);
            drawn.AddRange(some);
        }

        Chance.ExpectEven(names, drawn);
    }

    [Theory]
    [InlineData("SPOP k")]
    [InlineData("SPOP k 3")]
    [InlineData("SPOP k 100")]
    public void EachMemberIsPoppedWithTheSameChance(string command)
    {
        var names = Fill(_runner, 'S', 2000);
        var drawn = new List<string>();
        while (drawn.Count < 5 * names.Length)
        {
            var some = Names(_runner.Run(command));
            Assert.Equal($":{some.Length}\r\n", _runner.Run($"SADD k {string.Join(' ', some)}"));
            drawn.AddRange(some);
        }

        Chance.ExpectEven(names, drawn);
    }

    /// <summary>The due fields lie together, so a draw that took the next live field would favor one.</summary>
    [Theory]
    [InlineData("HRANDFIELD k", 1500)]
    [InlineData("HRANDFIELD k -3", 1500)]
    [InlineData("HRANDFIELD k 17", 6000)]
    public void DueFieldsAreNotDrawn(string command, int members)
    {
        var names = Fill(_runner, 'H', members).ToLookup(static name => name.StartsWith("user:2", StringComparison.Ordinal));
        Expire([.. names[true]]);
        var drawn = new List<string>();
        while (drawn.Count < 3 * members)
        {
            var some = Read(command);
            Assert.True(command.Contains('-', StringComparison.Ordinal) || some.Distinct().Count() == some.Length);
            drawn.AddRange(some);
        }

        Chance.ExpectEven([.. names[false]], drawn);
    }

    /// <summary>A script of level 2 walks to its rank, because its result and its price depend on that.</summary>
    [Fact]
    public void ADueFieldMakesNoDrawWalkTheHash()
    {
        const int Fields = 30_000;
        Expire(Fill(_runner, 'H', Fields)[..1]);
        _ = Read("HRANDFIELD k -50");
        Assert.InRange(StepsOfDraws(ClusterLevel.Third), 10, 10 * 4 * ItemRanks.StretchItems);
        Assert.InRange(StepsOfDraws(ClusterLevel.Second), Fields, 10 * Fields);

        long StepsOfDraws(int level) => Enumerable.Range(0, 10).Sum(draw =>
        {
            _ = Read("HRANDFIELD k", level, out var steps);
            return steps;
        });
    }

    /// <summary>The first draws count the collection and copy its names. A write then outdates some of the copies.</summary>
    [Theory]
    [InlineData("SRANDMEMBER k 100", "SREM", 10_000)]
    [InlineData("SRANDMEMBER k -100", "SREM", 1000)]
    [InlineData("HRANDFIELD k 100 WITHVALUES", "HDEL", 10_000)]
    [InlineData("ZRANDMEMBER k 100 WITHSCORES", "ZREM", 10_000)]
    public void AReadFindsTheMembersOfAWalkWithoutOne(string command, string remove, int members)
    {
        var names = Fill(_runner, command[0], members);
        for (var round = 0; round < 30; round++)
        {
            _ = _runner.Run($"{remove} k {names[round * 31]}");
            var drawn = Read(command);
            _seed--;
            Assert.Equal(Read(command, ClusterLevel.Sixth, out var walked, hasBudget: true), drawn);
            _seed--;
            _ = Read(command, ClusterLevel.OfThisProgram, out var steps);
            Assert.InRange(steps, 0, round < 29 ? members : walked / 4);
        }
    }

    /// <summary>The first pop counts the set, and has the same price as the second one.</summary>
    [Theory]
    [InlineData(ClusterLevel.Sixth, 9000, 11_000)]
    [InlineData(ClusterLevel.Seventh, 100, 3000)]
    public void FromLevel7OnAPopOfManyPassesOnlySomeMembers(int level, int stepsMin, int stepsMax)
    {
        _ = Fill(_runner, 'S', 10_000);
        _runner.Store.Write(db =>
        {
            var (first, second) = (PopAndUndo(db), PopAndUndo(db));
            Assert.Equal(first.Work, second.Work);
            Assert.InRange(second.Steps, stepsMin, stepsMax);
        });

        (long Work, long Steps) PopAndUndo(WriteView db)
        {
            var (mark, before) = (db.Mark(), db.Layers.Steps);
            db.Meter.Start(int.MaxValue);
            Pop(db, "SPOP k 100", level);
            db.Meter.Stop();
            var cost = (db.Meter.Work, db.Layers.Steps - before);
            db.UndoTo(mark);
            return cost;
        }
    }

    [Theory]
    [InlineData(3)]
    [InlineData(-30)]
    public void TheFirstOfSeveralIsAnyMember(int count)
    {
        var names = Fill(_runner, 'S', 100);
        Chance.ExpectEven(names, [.. Enumerable.Range(0, 1000).Select(_ => Read($"SRANDMEMBER k {count}")[0])]);
    }

    [Theory]
    [InlineData("ZRANDMEMBER k 5 WITHSCORES", "ZSCORE")]
    [InlineData("ZRANDMEMBER k 18 WITHSCORES", "ZSCORE")]
    [InlineData("HRANDFIELD k -5 WITHVALUES", "HGET")]
    [InlineData("HRANDFIELD k 18 WITHVALUES", "HGET")]
    public void AMemberComesWithItsOwnValue(string command, string lookUp)
    {
        _ = Fill(_runner, command[0], 6000);
        Assert.All(Read(command).Chunk(2), pair => Assert.Equal([pair[1]], Names(_runner.Run($"{lookUp} k {pair[0]}"))));
    }

    /// <summary>One node flushes, counts for readers and takes writes back. The other one does none of that.</summary>
    [Theory]
    [InlineData(0, 0, 10_240)]
    [InlineData(0, 2000, 1500)]
    [InlineData(1012, 0, 1500)]
    [InlineData(2000, 0, 1500)]
    public void NodesPopTheSameMembers(int sharedBytes, int tailBytes, int members)
    {
        using var other = new CommandRunner();
        var left = new HashSet<string>(StringComparer.Ordinal);
        for (var (round, next) = (0, 0); round < 60 || left.Count > 0; round++)
        {
            var count = round == 0 ? members : round < 60 ? 20 : 0;
            var added = Enumerable.Range(next, count).Select(i => $"{new string('p', sharedBytes)}{i:d5}{new string('t', tailBytes)}").ToArray();
            next += count;
            left.UnionWith(added);
            _ = Both($"SADD k {string.Join(' ', added)}");
            if (round % 7 == 0)
            {
                _runner.Store.Store.Checkpoint();
            }

            Assert.Contains(Read("SRANDMEMBER k")[0], left);
            _runner.Store.Write(db =>
            {
                var mark = db.Mark();
                Pop(db, "SPOP k 2");
                db.UndoTo(mark);
            });
            other.Store.Write(static _ => { });
            Assert.All(Names(Both($"SPOP k {(round < 60 ? 1 + (round % 4) : 700)}")), name => Assert.True(left.Remove(name)));
        }

        Assert.Equal(":0\r\n", Both("EXISTS k"));

        string Both(string command)
        {
            var reply = _runner.Run(command);
            Assert.Equal(reply, other.Run(command));
            return reply;
        }
    }

    [Theory]
    [InlineData(100_000, 0, 0)]
    [InlineData(10_240, 0, 1100)]
    [InlineData(10_240, 1100, 0)]
    public void AVisitCostsByItsStops(int members, int sharedBytes, int tailBytes)
    {
        const int Stops = 10;
        var (shared, tail) = (new string('s', sharedBytes), new string('t', tailBytes));
        _runner.Store.Write(db =>
        {
            using var set = db.Set("k"u8);
            for (var i = 0; i < members; i++)
            {
                _ = set.Add(Wire.Bytes($"{shared}{i:d6}{tail}"));
            }
        });
        using var view = _runner.Store.Store.OpenView();
        using var items = new Collection(view, "k"u8, SetType.Tag).OrderOf(Collection.Member, members).Visit(Stops);
        for (var rank = (members / Stops) - 1; rank < members; rank += members / Stops)
        {
            items.MoveTo(rank);
            Assert.Equal($"{shared}{rank:d6}{tail}", Wire.Text(items.Name));
        }

        Assert.InRange(items.Steps, Stops, Stops * ItemRanks.StretchItems);
    }

    [Fact]
    public void ATransactionPaysOnceForCounting()
    {
        _ = Fill(_runner, 'S', 20_000);
        using var view = _runner.Store.Store.OpenView();
        var pop = Wire.Encode(Wire.Bytes("SPOP"), Wire.Bytes("k")).Raw;
        var one = TransactionCost.Estimate(CommandTable.Default, pop, view);
        Assert.InRange(TransactionCost.Estimate(CommandTable.Default, [.. Enumerable.Repeat(pop, 50).SelectMany(static raw => raw)], view), one, 2 * one);
    }

    [Fact]
    public void ALargeCollectionStaysCountedAmongManySmallOnes()
    {
        var ranked = new RankedCollections();
        var counter = new ItemCounter(ItemRanks.StretchItems);
        counter.Add("name"u8);
        var large = ranked.Watch(1, Collection.Member, writer: 0);
        large.Take(counter, 0);
        for (var id = 2UL; id < 10 * RankedCollections.RememberedMax; id++)
        {
            _ = ranked.Watch(id, Collection.Member, writer: 0);
        }

        Assert.True(ranked.TryFind(1, out var found) && found == large);
        Assert.False(ranked.TryFind(2, out _));
    }

    [Fact]
    public void AnIdleSmallCollectionGivesUpItsPlace()
    {
        const ulong Busy = 1;
        var ranked = new RankedCollections();
        for (var id = Busy; id <= RankedCollections.SmallMax; id++)
        {
            Assert.True(ranked.TryAdmitSmall());
            _ = ranked.Watch(id, Collection.Member, writer: null);
        }

        // A command of the batch may have paid for any of them.
        ranked.BeginBatch();
        Assert.DoesNotContain(Enumerable.Range(0, 3 * RankedCollections.WalksPerSweep), _ => ranked.TryAdmitSmall());
        ranked.EndBatch(published: 0);

        var busy = ranked.Watch(Busy, Collection.Member, writer: null);
        Assert.Equal(1, Enumerable.Range(0, RankedCollections.WalksPerSweep).Count(_ => ranked.TryAdmitSmall()));
        Assert.True(ranked.TryFind(Busy, out var found) && found == busy);
        Assert.False(ranked.TryFind(Busy + 1, out _));
    }

    private static string[] Names(string reply) =>
        Wire.ToJson(reply) is JsonArray array ? [.. array.Select(static name => name!.ToString())] : [Wire.ToJson(reply).ToString()];

    /// <summary>Half of the members are on disk, and half in the write buffer.</summary>
    private static string[] Fill(CommandRunner runner, char type, int members)
    {
        var names = Enumerable.Range(0, members).Select(static i => $"user:{i}").ToArray();
        for (var half = 0; half < 2; half++)
        {
            runner.Store.Store.Checkpoint();
            var words = names.Select((name, i) => type switch { 'S' => name, 'H' => $"{name} {i}", _ => $"{i % 77} {name}" }).Where((_, i) => i % 2 == half);
            _ = runner.Run($"{type switch { 'S' => "SADD", 'H' => "HSET", _ => "ZADD" }} k {string.Join(' ', words)}");
        }

        return names;
    }

    private void Pop(WriteView db, string line, int level = ClusterLevel.Second)
    {
        using var reply = new RespWriter();
        var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
        var cx = new WriteContext(new CommandArgs(raw, ranges), db, reply) { Channels = new Channels(), State = _state, Level = level };
        _ = CommandTable.Default.TryFindRow(cx.Args, out var command);
        ((WriteCommand)command!).Run(ref cx);
    }

    private void Expire(string[] fields)
    {
        _ = _runner.Run($"HPEXPIRE k 1 FIELDS {fields.Length} {string.Join(' ', fields)}");
        _runner.Store.PassedMs++;
        _runner.Store.Write(static _ => { });
    }

    private string[] Read(string line) => Read(line, ClusterLevel.OfThisProgram, out _);

    private string[] Read(string line, int level, out long steps, bool hasBudget = false)
    {
        using var reply = new RespWriter();
        using var view = _runner.Store.Store.OpenView();
        view.Meter.Start(hasBudget ? int.MaxValue : long.MaxValue);
        var (raw, ranges) = Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]);
        var cx = new ReadContext(new CommandArgs(raw, ranges), view, reply, _runner.Cursors) { State = _state, Seed = ++_seed, Level = level };
        _ = CommandTable.Default.TryFindRow(cx.Args, out var command);
        steps = -view.Layers.Steps;
        ((ReadCommand)command!).Run(ref cx);
        steps += view.Layers.Steps;
        view.Meter.Stop();
        return Names(Wire.Text(reply.Written));
    }
}

internal static class Chance
{
    /// <summary>A chi-square test that allows six standard deviations.</summary>
    public static void ExpectEven(string[] names, List<string> drawn)
    {
        var counts = names.ToDictionary(static name => name, static _ => 0, StringComparer.Ordinal);
        drawn.ForEach(name => counts[name]++);
        var expected = (double)drawn.Count / names.Length;
        var chiSquare = counts.Values.Sum(count => (count - expected) * (count - expected) / expected);
        Assert.InRange(chiSquare, 0, names.Length + (6 * Math.Sqrt(2.0 * names.Length)));
    }
}
