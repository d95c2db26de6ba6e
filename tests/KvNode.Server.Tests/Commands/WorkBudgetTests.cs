using System.Text;
using KvNode.Storage.Snapshots;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>From cluster level 2 on, work is refused by what it counts and not by an estimate.</summary>
public sealed class WorkBudgetTests : IDisposable
{
    private const string Advice = "split the work into smaller steps, or raise the setting with CONFIG SET\r\n";
    private const string Aborted = "-EXECABORT Transaction discarded because of: ";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public WorkBudgetTests() => _client = _node.Connect();

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Fact]
    public void AScriptScansAndDeletesManyKeys()
    {
        const string Source = """
            local cursor, count = '0', 0
            repeat
              local page = redis.call('SCAN', cursor, 'MATCH', 'site:*')
              cursor = page[1]
              for _, key in ipairs(page[2]) do count = count + redis.call('DEL', key) end
            until cursor == '0'
            return count
            """;
        _ = _client.Ask(["MSET", .. Numbers(100_000).SelectMany(static number => (string[])["site:" + number, "v"])]);
        Assert.Equal(":100000\r\n", _client.Ask("EVAL", Source, "0"));
    }

    [Fact]
    public void SmallChangesOfLongStringsRunTogether()
    {
        _ = Ask("SETRANGE long 12000000 x", "SETRANGE short 1200000 x");
        Assert.Equal(":1\r\n", _client.Ask("EVAL", "for i = 1, 14 do redis.call('SETBIT', 'long', i, 1) end return redis.call('GETBIT', 'long', 14)", "0"));
        Assert.EndsWith(":0\r\n:104\r\n", Ask(["MULTI", .. Numbers(100).Select(static bit => $"SETBIT short {bit} 1"), "EXEC", "BITCOUNT short"]), StringComparison.Ordinal);
    }

    [Fact]
    public void ATransactionWalksTheKeysTwice() =>
        Assert.EndsWith("*3\r\n*0\r\n*0\r\n+OK\r\n", Ask("MULTI", "KEYS a*", "KEYS b*", "SET a 1", "EXEC"), StringComparison.Ordinal);

    [Fact]
    public void CommandLogHasLargeRequestsAndReplies()
    {
        _ = _client.Ask("SET", "small", new string('a', 1_000_000));
        _ = _client.Ask("SET", "large", new string('a', 3_000_000));
        _ = Ask("GET small", "GET large", "GETDEL large");
        Assert.Matches(@"^\*1\r\n\*6\r\n:0\r\n:\d+\r\n:3000036\r\n\*3\r\n\$3\r\nSET\r\n\$5\r\nlarge\r\n", Ask("COMMANDLOG GET -1 large-request"));
        Assert.Matches(@"(?s)^\*2\r\n.*:3000012\r\n.*GETDEL.*:3000012\r\n.*GET\r", Ask("COMMANDLOG GET -1 large-reply"));
    }

    [Fact]
    public void WritesAndTransactionsTakeManyArguments()
    {
        string[] delete = ["DEL", .. Numbers(300_000)];
        byte[][] transaction = [Lines("MULTI"), .. Enumerable.Repeat(Raw(delete[..250_000]), 5), Lines("EXEC")];
        _ = Ask("SET 299999 v");
        Assert.Equal(":1\r\n", _client.Ask(delete));
        Assert.EndsWith("*5\r\n:0\r\n:0\r\n:0\r\n:0\r\n:0\r\n", _client.Ask(transaction), StringComparison.Ordinal);
    }

    [Fact]
    public void ACommandBeyondTheBudgetChangesNothing()
    {
        FillAndLimit();
        Assert.Equal(
            $"+OK\r\n-ERR 'sunionstore' needs more work than the setting work-budget (1) allows, so nothing was changed; {Advice}$1\r\nv\r\n",
            Ask("SET target v", "SUNIONSTORE target set", "GET target"));
        Assert.Equal("+OK\r\n:30000\r\n", Ask("CONFIG SET work-budget 100", "SUNIONSTORE target set"));
    }

    [Theory]
    [InlineData("HGETEX h EX 100")]
    [InlineData("HEXPIRE h 100")]
    public void ALongFieldThatIsNamedManyTimesCountsEachTime(string command)
    {
        _ = _client.Ask("HSET", "h", "f", new string('v', 100_000)) + Ask("CONFIG SET work-budget 1");
        Assert.StartsWith("-ERR", _client.Ask([.. command.Split(' '), "FIELDS", "100", .. Enumerable.Repeat("f", 100)]), StringComparison.Ordinal);
        Assert.Equal("*1\r\n:-1\r\n", Ask("HTTL h FIELDS 1 f"));
    }

    [Theory]
    [InlineData("redis.pcall('SMEMBERS', 'set')")]
    [InlineData("pcall(redis.call, 'SMEMBERS', 'set')")]
    [InlineData("coroutine.resume(coroutine.create(function() pcall(redis.call, 'SMEMBERS', 'set') end))")]
    [InlineData("for i = 1, 100 do redis.call('PDEL', '*x') end")]
    public void AScriptCannotCatchTheEndOfTheBudget(string call)
    {
        FillAndLimit();
        Assert.Equal(
            $"-ERR 'eval' needs more work than the setting work-budget (1) allows, so nothing was changed; {Advice}",
            _client.Ask("EVAL", $"redis.call('SET', 'k', 'v') {call} return 1", "0"));
        Assert.Equal(":0\r\n", Ask("EXISTS k"));
        Assert.StartsWith("-ERR value is not", _client.Ask("EVAL", "redis.call('SET', 'k', 'v') redis.call('INCR', 'k')", "0"), StringComparison.Ordinal);
        Assert.Equal(":1\r\n", Ask("EXISTS k"));
    }

    [Fact]
    public void ATransactionBeyondTheBudgetLeavesNoTrace()
    {
        FillAndLimit();
        using var guest = _node.Connect();
        using var listener = _node.Connect();
        _ = Ask("ACL SETUSER guest on nopass ~* +@all", "SET k old");
        Assert.Equal("+OK\r\n", guest.Ask("AUTH", "guest", "x"));
        _ = listener.Ask(Lines("HELLO 3", "PSUBSCRIBE *"));
        var before = Digest();
        var answer = _client.Ask(
            Lines("MULTI", "CONFIG SET notify-keyspace-events KEA work-budget 1000", "ACL DELUSER guest", "ACL SETUSER other on", "SET k new", "PUBLISH c undone"),
            Raw("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)"),
            Lines("SCRIPT LOAD return", "SWAPDB 1 2", "SUNIONSTORE target set", "SELECT 1", "SET later v", "EXEC"));
        Assert.Contains($"+QUEUED\r\n{Aborted}'sunionstore' needs more", answer, StringComparison.Ordinal);
        Assert.Equal(before, Digest());
        Assert.Equal("*2\r\n$7\r\ndefault\r\n$5\r\nguest\r\n", Ask("ACL USERS"));
        Assert.Equal("+OK\r\n", guest.Ask("SET", "k", "guest"));
        Assert.StartsWith("-ERR 'sunionstore'", Ask("SUNIONSTORE target set", "PUBLISH c last"), StringComparison.Ordinal);
        Assert.Equal(">4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$1\r\nc\r\n", listener.AskUntil("$4\r\nlast\r\n"));
    }

    [Fact]
    public void ATransactionSeesItsOwnUsers()
    {
        Assert.EndsWith("*2\r\n$1\r\na\r\n$7\r\ndefault\r\n", Ask("MULTI", "ACL SETUSER a on", "ACL SETUSER b", "ACL DELUSER b", "ACL USERS", "EXEC"), StringComparison.Ordinal);
        Assert.Equal("*2\r\n$1\r\na\r\n$7\r\ndefault\r\n", Ask("ACL USERS"));
    }

    /// <summary>Long replies are put aside before the transaction has ended.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(5)]
    public async Task TheRepliesOfARefusedTransactionAreDropped(int reads)
    {
        _ = Ask("SETRANGE long 600000 x");
        FillAndLimit();
        _node.HoldBatches();
        var answer = _client.Begin(Lines(["INCR n", "MULTI", "INCR n", .. Enumerable.Repeat("GET long", reads), "SUNIONSTORE target set", "EXEC", "INCR n"]));
        _node.ReleaseBatches();
        Assert.Matches($@"^:1\r\n\+OK\r\n(\+QUEUED\r\n)+{Aborted}[^\r]*\r\n:2\r\n$", await answer);
    }

    [Fact]
    public void ReadsHaveABudgetOfTheirOwn()
    {
        const string Refused = $"needs more work than the setting work-budget (1) allows; {Advice}";
        FillAndLimit();
        Assert.Equal($"-ERR 'eval_ro' {Refused}", _client.Ask("EVAL_RO", "while true do redis.pcall('SINTERCARD', 1, 'set', 'LIMIT', 9) redis.pcall('SMEMBERS', 'set') end", "0"));
        Assert.EndsWith($"*2\r\n:30000\r\n-ERR 'smembers' {Refused}", Ask("MULTI", "SCARD set", "SMEMBERS set", "EXEC"), StringComparison.Ordinal);
        Assert.EndsWith($"*2\r\n-ERR 'smembers' {Refused}:1\r\n", Ask("MULTI", "SMEMBERS set", "INCR n", "EXEC"), StringComparison.Ordinal);
        Assert.DoesNotContain("-ERR", Ask("SMEMBERS set"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("PDEL *", 1)]
    [InlineData("FLUSHDB", 1)]
    [InlineData("FLUSHALL", 1)]
    [InlineData("DEL set", 30_001)]
    public void DataCanAlwaysBeDeleted(string command, int keysLeft)
    {
        FillAndLimit();
        Assert.EndsWith($"+OK\r\n:{keysLeft}\r\n", Ask("MULTI", command, "SET k v", "EXEC", "DBSIZE"), StringComparison.Ordinal);
    }

    /// <summary>Each of these has a short text, and would fill the memory of every node.</summary>
    [Theory]
    [InlineData("ZUNIONSTORE z# 1 z", 40)]
    [InlineData("COPY s s#", 40)]
    [InlineData("SORT l BY nosort GET * STORE d", 1)]
    public void TheBudgetBoundsMemory(string command, int count)
    {
        var value = new string('v', 1 << 20);
        _ = _client.Ask(Raw("ZADD", "z", "1", value), Raw("SET", "s", value), Raw(["RPUSH", "l", .. Enumerable.Repeat("s", 40)]), Lines("CONFIG SET work-budget 50"));
        var commands = Numbers(count).Select(number => command.Replace("#", number, StringComparison.Ordinal));
        Assert.Contains("needs more than the 11468800 bytes of memory that the setting work-budget (50) allows", Ask(["MULTI", .. commands, "EXEC"]), StringComparison.Ordinal);
        Assert.InRange(_node.LargestBuffer, 0, 24 << 20);
    }

    /// <summary>The first change of a whole string copies it into chunks. A node that has chunks already must refuse the same.</summary>
    [Theory]
    [InlineData("EXPIRE # 1000")]
    [InlineData("RENAME # x#")]
    [InlineData("SETBIT # 7 1")]
    [InlineData("APPEND # x")]
    public void TheBudgetBoundsTheCopiesOfWholeStrings(string command)
    {
        var value = new string('v', 500_000);
        _ = _client.Ask([.. Numbers(40).Select(key => Raw("SET", key, value)), Lines("CONFIG SET work-budget 50")]);
        string[] commands = [.. Numbers(40).Select(key => command.Replace("#", key, StringComparison.Ordinal))];
        Assert.Contains("bytes of memory that the setting work-budget", Ask(["MULTI", .. commands, "EXEC"]), StringComparison.Ordinal);
        _ = Ask(Numbers(40).Select(static key => $"SETBIT {key} 0 0"));
        Assert.Contains("bytes of memory that the setting work-budget", Ask(["MULTI", .. commands, "EXEC"]), StringComparison.Ordinal);
        Assert.DoesNotContain("work-budget", Ask(["MULTI", .. Enumerable.Repeat(commands[0], 40), "EXEC"]), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("KEYS #")]
    [InlineData("SCAN 0 MATCH #")]
    [InlineData("PDEL #")]
    public void ALongPatternCostsMoreThanAShortOne(string command)
    {
        const string Loop = "for i = 1, 10 do redis.call(unpack(ARGV)) end return 1";
        _ = _client.Ask(Raw("SET", new string('a', 60_000), "v"), Lines("CONFIG SET work-budget 3"));
        Assert.Equal(":1\r\n", Run("*b"));
        Assert.StartsWith("-ERR 'eval' needs more work", Run(string.Concat(Enumerable.Repeat("*a", 500)) + "b"), StringComparison.Ordinal);

        string Run(string pattern) => _client.Ask(["EVAL", Loop, "0", .. command.Replace("#", pattern, StringComparison.Ordinal).Split(' ')]);
    }

    /// <summary>No count of a stretch helps to find one of them.</summary>
    [Fact]
    public void MembersWithALongCommonBeginningArePaidOneByOne()
    {
        const string Draws = "for i = 1, 20 do redis.call('ZRANK', 'z', ARGV[1]) end return 1";
        var members = Numbers(100).Select(static number => new string('z', 70_000) + number).ToArray();
        _ = _client.Ask(["ZADD", "z", .. Numbers(5000).Concat(members).SelectMany(static member => (string[])["0", member])]);
        _ = Ask("CONFIG SET work-budget 20");
        Assert.Equal(":1\r\n", _client.Ask("EVAL", Draws, "0", members[0]));
        Assert.StartsWith("-ERR 'eval' needs more work", _client.Ask("EVAL", Draws, "0", members[99]), StringComparison.Ordinal);
    }

    private static IEnumerable<string> Numbers(int count) => Enumerable.Range(0, count).Select(static number => $"{number}");

    private static byte[] Raw(params string[] words) => Wire.Encode([.. words.Select(Wire.Bytes)]).Raw;

    private static byte[] Lines(params IEnumerable<string> commands) => Encoding.ASCII.GetBytes(string.Concat(commands.Select(static command => command + "\r\n")));

    // Without the index and the revision, which move on.
    private string Digest() => _node.Store.ComputeDigest(TestContext.Current.CancellationToken).ToString().Split(' ')[^1];

    private string Ask(params IEnumerable<string> commands) => _client.Ask(Lines(commands));

    /// <summary>Writes that their arguments bound need no budget.</summary>
    private void FillAndLimit() => Assert.Equal(
        "+OK\r\n:30000\r\n+OK\r\n",
        _client.Ask(Lines("CONFIG SET work-budget 1"), Raw(["SADD", "set", .. Numbers(30_000)]), Raw(["MSET", .. Numbers(60_000)])));
}
