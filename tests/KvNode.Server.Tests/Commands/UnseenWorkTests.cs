using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A script that repeats one command ends within a small multiple of its budgets, whatever the store holds.</summary>
public sealed class UnseenWorkTests : IDisposable
{
    private const string Names = "local c, long = redis.call, ('a'):rep(1100) ";

    // Each name is a key, and an element of each type.
    private const string Add = "c('SET', n, 1) c('HSET', 'h', n, 1) c('SADD', 's', n) c('ZADD', 'z', 0, n) ";
    private const string Remove = "c('DEL', n) c('HDEL', 'h', n) c('SREM', 's', n) c('ZREM', 'z', n) ";

    // The budgets stand for 6 ms together. The rest is room for a slow machine.
    private static readonly TimeSpan TimeMax = TimeSpan.FromMilliseconds(20 * 6);

    private static readonly string[] Walks =
    [
        "'KEYS', '*'", "'SCAN', 0", "'PDEL', '*x'", "'HGETALL', 'h'", "'HSCAN', 'h', 0", "'HRANDFIELD', 'h'", "'SMEMBERS', 's'", "'SRANDMEMBER', 's'",
        "'SINTERCARD', 2, 's', 's'", "'SORT', 's', 'ALPHA'", "'ZRANGE', 'z', 0, -1", "'ZREVRANGE', 'z', 0, -1", "'ZRANK', 'z', '~'", "'ZCOUNT', 'z', 0, 1",
        "'ZLEXCOUNT', 'z', '[a', '[b'", "'DUMP', 'h'", "'MEMORY', 'USAGE', 's'", "'OBJECT', 'ENCODING', 'z'",
    ];

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public UnseenWorkTests() => _client = _node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    /// <summary>Nodes forget dead records at different times, so no walk can be charged for them.</summary>
    /// <param name="isUndone">The budget takes the records back. Otherwise they are deleted.</param>
    [Theory]
    [InlineData("'m' .. i", false)]
    [InlineData("'m' .. i", true)]
    [InlineData("long .. i", false)]
    [InlineData("long .. i", true)]
    public void WalksOverDeadRecordsAreCheap(string name, bool isUndone) => BusyMachine.RequireInTime(() =>
    {
        // The long name keeps the collections out of their heads.
        SetBudgets(milliseconds: 5000);
        Assert.Equal("$-1\r\n", Eval($"for _, n in ipairs({{'!', '~', '~' .. long}}) do {Add} end"));
        var each = $"for i = 1, 5000 do local n = {name} ";
        var end = Eval($"{each}{Add} end " + (isUndone ? "local s = ('x'):rep(1e9)" : $"{each}{Remove} end"));
        Assert.Equal(isUndone, end.Contains("script-memory", StringComparison.Ordinal));
        SetBudgets(milliseconds: 5);
        return Array.ConvertAll(Walks, walk =>
        {
            _ = Eval($"c({walk})");
            _node.Forget();
            Assert.Matches("script-steps|work-budget", Eval($"while true do c({walk}) end"));
            return new MeasuredTime(walk, _node.LongestApply, TimeMax);
        });
    });

    /// <summary>The disk has such a member as a chain of 2,000 links. The members <c>first</c> and <c>last</c> are in the write buffer.</summary>
    [Theory]
    [InlineData("ZRANGEBYSCORE z 2 2", "*1 $1 m")]
    [InlineData("ZREVRANGEBYSCORE z 2 2", "*1 $1 m")]
    [InlineData("ZRANGEBYSCORE z (2 (3", "*0")]
    [InlineData("ZCOUNT z 2 2", ":1")]
    [InlineData("ZRANGE z 0 0", "*1 $5 first")]
    [InlineData("ZREVRANGE z 0 0", "*1 $4 last")]
    [InlineData("ZRANK z first", ":0")]
    [InlineData("HKEYS neighbor", "*1 $1 f")]
    [InlineData("ZRANK many 20", ":20")]
    [InlineData("ZRANK many 1001", ":1002")]
    public void AWalkDoesNotReadALongMemberBesideIt(string read, string expected)
    {
        _ = Eval("local a, z = ('a'):rep(1e6), ('z'):rep(1e6) c('HSET', 'neighbor', 'f', long) "
            + "c('ZADD', 'z', 1, a, 2, 'm', 3, z) "
            + "c('ZADD', 'many', 10.5, a) for i = 1, 4200 do c('ZADD', 'many', i, i) end c('ZRANK', 'many', 4000) c('ZADD', 'many', 1000.5, z)");
        _node.Store.Checkpoint();
        _ = Eval("c('ZADD', 'z', 0, 'first', 4, 'last') c('ZRANK', 'many', 4000)");
        Assert.InRange(LinksOf(read, expected), 0, 8);
    }

    [Theory]
    [InlineData("ZRANGEBYSCORE z 0 9", "*1 $1 m")]
    [InlineData("ZREVRANGEBYSCORE z 9 0", "*1 $1 m")]
    [InlineData("HKEYS h", "*1 $1 m")]
    [InlineData("SMEMBERS s", "*1 $1 m")]
    public void OnlyOneWalkReadsADeletedLongMember(string read, string expected)
    {
        const string Members = "c('ZADD', 'z', 0, n) c('HSET', 'h', n, long) c('SADD', 's', n) ";
        const string EachLong = "for _, n in ipairs({('a'):rep(1e6), ('z'):rep(1e6)}) do ";
        _ = Eval($"local n = 'm' {Members} {EachLong} {Members} end");
        _node.Store.Checkpoint();
        _ = Eval($"{EachLong} c('ZREM', 'z', n) c('HDEL', 'h', n) c('SREM', 's', n) end");
        _ = LinksOf(read, expected);
        Assert.InRange(LinksOf(read, expected), 0, 40);

        _ = Eval($"{EachLong} {Members} end");
        Assert.Equal(":3\r\n", _client.Ask(["EVAL", "return #redis.call(unpack(ARGV))", "0", .. read.Split(' ')]));
    }

    [Fact]
    public void AWalkFindsTheLiveNamesThatBeginLikeADeletedOne()
    {
        const string Lengths = "local all = {} for _, n in ipairs(c('SMEMBERS', 's')) do all[#all + 1] = #n end return table.concat(all, ' ') .. ' ' .. #c('KEYS', 'a*')";
        _ = Eval($"for i = 2, 6 do local n = long:rep(i) {Add} end");
        _node.Store.Checkpoint();
        _ = Eval($"for i = 2, 6, 2 do local n = long:rep(i) {Remove} end");
        Assert.All([Eval(Lengths), Eval(Lengths)], static reply => Assert.Equal("$11\r\n3300 5500 2\r\n", reply));

        // The undo brings back what the walks have seen deleted.
        Assert.Contains("script-memory", Eval($"c('SADD', 's', 'm') for i = 3, 5, 2 do local n = long:rep(i) {Remove} end "
            + "c('SMEMBERS', 's') c('KEYS', 'a*') return ('x'):rep(1e9)"), StringComparison.Ordinal);
        Assert.Equal("$11\r\n3300 5500 2\r\n", Eval(Lengths));
    }

    /// <summary>Each of them does work that only level 3 charges in full.</summary>
    [Theory]
    [InlineData("c('GEOSEARCH', 'g', 'FROMLONLAT', 10, 50, 'BYRADIUS', 1, 'km') return 1", "work-budget")]
    [InlineData("return select(2, ('a'):rep(99):gsub('', ('%0'):rep(2000))) / 100", "script-steps")]
    public void Level2KeepsItsPrices(string source, string budget)
    {
        _ = Eval("for i = 1, 6000 do c('GEOADD', 'g', 10, 50, i) end");
        SetBudgets(milliseconds: 5);
        _node.Level = ClusterLevel.Second;
        Assert.Equal(":1\r\n", Eval(source));
        _node.Level = ClusterLevel.Third;
        Assert.Contains(budget, Eval(source), StringComparison.Ordinal);
    }

    private long LinksOf(string read, string expected)
    {
        using var view = _node.Store.OpenView();
        using var reply = new RespWriter();
        var args = CommandReader.Parse(CommandArgs.Encode([.. read.Split(' ').Select(Wire.Bytes)]));
        Assert.True(CommandTable.Default.TryFindRow(args, out var row));
        var links = view.Layers.Disk.LinksPassed;
        _node.Services.Executor.Read((ReadCommand)row, args, view, reply);
        Assert.Equal(expected, Wire.Text(reply.Written).ReplaceLineEndings(" ").Trim());
        return view.Layers.Disk.LinksPassed - links;
    }

    /// <summary>In the proportion of the defaults.</summary>
    private void SetBudgets(int milliseconds) =>
        Assert.Equal("+OK\r\n", _client.Ask("CONFIG", "SET", "work-budget", $"{milliseconds}", "script-steps", $"{milliseconds * 20_000}"));

    private string Eval(string source) => _client.Ask("EVAL", Names + source, "0");
}
