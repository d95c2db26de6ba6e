using KvNode.Commands;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>A script of cluster level 1 sees Redis 7.0, and a later one the newer replies.</summary>
public sealed class ScriptLevelTests
{
    private static readonly string[] Data =
        ["ZADD z 0.1 a", "GEOADD g 13.361389 38.115556 a", "RPUSH l a", "SADD s a", "HSET h f v", "SET b a", "ACL SETUSER u on nopass ~* +@all -del", "AUTH u x"];

    /// <summary>A script and its results at both levels: a text, or the beginning of an error.</summary>
    private static readonly (string Script, string First, string Second)[] Cases =
    [
        ("return redis.call('ZSCORE', 'z', 'a')", "0.10000000000000001", "0.1"),
        ("return redis.call('ZRANGE', 'z', 0, 0, 'WITHSCORES')[2]", "0.10000000000000001", "0.1"),
        ("return redis.call('ZUNION', 1, 'z', 'WITHSCORES')[2]", "0.10000000000000001", "0.1"),
        ("return redis.call('ZSCAN', 'z', 0)[2][2]", "0.10000000000000001", "0.1"),
        ("return redis.call('GEOPOS', 'g', 'a')[1][2]", "38.11555639549629859", "38.1155563954963"),
        ("redis.call('SET', 'k', 1e17) return redis.call('GET', 'k')", "1e+17", "100000000000000000"),
        ("return {double = 1e-7}", "9.9999999999999995e-08", "1e-7"),
        ("return redis.call('ZRANK', 'z', 'a', 'WITHSCORE')[2]", "ERR Wrong number of args", "0.1"),
        ("return redis.call('BLPOP', 'l', 0)[2]", "ERR This Redis command is not allowed", "a"),
        ("return redis.call('WAIT', 1, 0) .. ''", "ERR This Redis command is not allowed", "0"),
        ("return type(redis.call('XREAD', 'BLOCK', 0, 'STREAMS', 'x', '$'))", "ERR XREAD command is not allowed with BLOCK", "boolean"),
        ("return redis.call('OBJECT', 'ENCODING', 'l')", "quicklist", "listpack"),
        ("return redis.call('OBJECT', 'ENCODING', 's')", "hashtable", "listpack"),
        ("return redis.call('HSCAN', 'h', 0, 'NOVALUES')[2][1]", "ERR syntax error", "f"),
        ("return redis.call('SSCAN', 's', 0, 'NOVALUES')", "ERR syntax error", "ERR NOVALUES option"),
        ("return redis.call('SSCAN', 's', '')[2][1]", "a", "ERR invalid cursor"),
        ("return redis.call('BITCOUNT', 'x', 'a', 'b') .. ''", "0", "ERR value is not an integer"),
        ("return redis.call('BITCOUNT', 'b', 0) .. ''", "ERR syntax error", "3"),
        ("return redis.call('BITCOUNT', 'b', -1, -2, 'FOO') .. ''", "0", "ERR syntax error"),
        ("return redis.call('BITPOS', 'l', 1, 'a')", "WRONGTYPE ", "ERR value is not an integer"),
        ("return type(os.clock())", "ERR user_script:1: Script attempted to access nonexistent global variable 'os'", "number"),
        ("return redis.REDIS_VERSION .. ' ' .. bit.tohex(redis.REDIS_VERSION_NUM)", "7.0.15 0007000f", "7.4.7 00070407"),
        ("return string.match(redis.call('INFO', 'server'), 'redis_version:(%S+)')", "7.0.15", "7.4.7"),
        ("return type(rawget(_G, 'server'))", "nil", "table"),
        ("return redis.pcall('JSON.GET', 'k').err", "ERR Unknown Redis command called from script",
            "ERR Unknown Redis command called from script, KvNode lacks the commands of JSON"),
        ("return redis.call('COMMAND', 'GETKEYS', 'PING')", "ERR Wrong number of args", "ERR This Redis command is not allowed"),
        ("return redis.call('COMMAND', 'GETKEYSANDFLAGS', 'GET', 'k')", "ERR Unknown Redis command", "ERR This Redis command is not allowed"),
        ("return redis.call('RAFTBACKUP')", "ERR Unknown Redis command", "ERR This Redis command is not allowed"),
        ("return redis.pcall('DEL', 'k').err", "ERR The user executing the script can't run this command or subcommand",
            "ERR ACL failure in script: User u has no permissions to run the 'del' command"),
    ];

    [Fact]
    public void OneCompiledScriptFollowsTheLevelOfEachEntry()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.All(Data, command => Assert.NotEqual('-', client.Say(command.Split(' '))[0]));
        foreach (var level in (int[])[ClusterLevel.First, ClusterLevel.Second, ClusterLevel.First])
        {
            node.Level = level;
            Assert.All(Cases, one =>
            {
                _ = client.Say("RPUSH", "l", "a");
                var (reply, expected) = (client.Say("EVAL", one.Script, "0"), level == ClusterLevel.First ? one.First : one.Second);
                Assert.True(reply == Bulk(expected) || reply.StartsWith($"-{expected}", StringComparison.Ordinal), $"level {level}: {reply}");
            });
        }
    }

    /// <summary>The first result is that of release 1.0.0. The user may write keys, and not read them.</summary>
    [Theory]
    [InlineData("SET k v IFDEQ 0123456789abcdef", "true ERR syntax error", "false ERR ACL failure")]
    [InlineData("SET k v IFDNE 0123456789abcdef", "true ERR syntax error", "false ERR ACL failure")]
    [InlineData("DELEX k IFDEQ 0123456789abcdef", "true ERR syntax error", "false ERR ACL failure")]
    [InlineData("DELEX k IFDNE 0123456789abcdef", "true ERR syntax error", "false ERR ACL failure")]
    [InlineData("SET k v IFEQ v", "false ERR The user executing", "false ERR ACL failure")]
    [InlineData("SLOTSMGRT-EXEC-WRAPPER k HTTL k FIELDS 1 f", "true ERR This Redis command", "false ERR This Redis command")]
    [InlineData("SLOTSMGRT-EXEC-WRAPPER k ZRANK k m WITHSCORE", "true ERR This Redis command", "false ERR This Redis command")]
    public void WordsOfALaterLevelAskForNoRight(string command, string first, string second)
    {
        const string Script = "return tostring(redis.acl_check_cmd(unpack(ARGV))) .. ' ' .. redis.pcall(unpack(ARGV)).err";
        using var node = new LoneNode();
        using var client = node.Connect();
        Assert.Equal("+OK\r\n", client.Say("ACL", "SETUSER", "u", "on", "nopass", "%W~*", "+@all", "(~* +slotsmgrt-exec-wrapper)"));
        Assert.Equal("+OK\r\n", client.Say("AUTH", "u", "x"));
        foreach (var (level, expected) in ((int, string)[])[(ClusterLevel.First, first), (ClusterLevel.Second, second)])
        {
            node.Level = level;
            Assert.StartsWith(expected, client.Say(["EVAL", Script, "0", .. command.Split(' ')]).Split("\r\n")[1], StringComparison.Ordinal);
        }
    }

    [Fact]
    public void ALibraryKeepsTheGlobalsOfItsLoad()
    {
        const string Library = "#!lua name=l\nlocal function find() return rawget(_G, 'os') and 'new' .. os.clock() or 'old' end\n"
            + "redis.register_function(find(), function() return redis.call('ECHO', 0.1) end)";
        using var node = new LoneNode { Level = ClusterLevel.First };
        using var client = node.Connect();
        Assert.Equal(Bulk("l"), client.Say("FUNCTION", "LOAD", Library));
        Assert.Equal(Bulk("0.10000000000000001"), client.Say("FCALL", "old", "0"));
        node.Level = ClusterLevel.Second;

        // A load that is refused leaves the same source in the node's cache, with other globals.
        Assert.Equal(Bulk("m"), client.Say("FUNCTION", "LOAD", "#!lua name=m\nserver.register_function('new0', function() end)"));
        Assert.Equal("-ERR Function new0 already exists\r\n", client.Say("FUNCTION", "LOAD", "REPLACE", Library));
        Assert.Equal(Bulk("0.1"), client.Say("FCALL", "old", "0"));

        Assert.Equal("+OK\r\n", client.Say("FUNCTION", "DELETE", "m"));
        Assert.Equal(Bulk("l"), client.Say("FUNCTION", "LOAD", "REPLACE", Library));
        Assert.Equal(Bulk("0.1"), client.Say("FCALL", "new0", "0"));
    }

    [Fact]
    public void TheClockOfAScriptIsTheSameOnAllNodes()
    {
        const string Script = "local t = os.clock() for i = 1, 1000 do redis.call('SET', 'k', i) end assert(os.clock() > t) return tostring(os.clock())";
        using var first = new LoneNode();
        using var second = new LoneNode();
        using var one = first.Connect();
        using var other = second.Connect();
        Assert.StartsWith("$", one.Say("EVAL", Script, "0"), StringComparison.Ordinal);
        Assert.Equal(one.Say("EVAL", Script, "0"), other.Say("EVAL", Script, "0"));
    }

    private static string Bulk(string text) => $"${text.Length}\r\n{text}\r\n";
}
