using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>No limit of size keeps half a script. Random scripts and functions run at a node and at Redis 8.8, alone and in transactions.</summary>
public sealed class WholeScriptTests : IDisposable
{
    private const int Stories = 300;

    private const string Fill = """
        redis.call('del', unpack(KEYS))
        redis.call('rpush', 'j:wait', 'a', 'b', 'c') redis.call('zadd', 'j:delayed', 1, 'd', 2, 'e') redis.call('set', 'j:text', 't') redis.call('set', 'free', 1)
        """;

    private const string Show = """
        return {redis.call('lrange', 'j:wait', 0, -1), redis.call('lrange', 'j:active', 0, -1), redis.call('zrange', 'j:delayed', 0, -1, 'withscores'),
            redis.call('mget', 'j:text', 'j:copy', 'free'), redis.call('hget', 'j:job', 'state'), redis.call('pttl', 'j:text') > 0}
        """;

    private static readonly RespArgument[] Keys = [7, "j:wait", "j:active", "j:delayed", "j:text", "j:copy", "j:job", "free"];

    // Writes that need no space, of which some find nothing or fail; writes that need space; and commands that are no writes.
    private static readonly string[] Calls =
    [
        "'lpop', 'j:wait'", "'zrem', 'j:delayed', 'd'", "'zremrangebyrank', 'j:delayed', 0, 0", "'del', 'j:none'", "'hdel', 'j:text', 'x'", "'lpop', 'j:wait', 'x'",
        "'expire', 'j:text', 100000", "'rename', 'free', 'j:copy'",
        "'rpush', 'j:active', 'x'", "'zadd', 'j:delayed', 3, 'f'", "'hset', 'j:job', 'state', string.rep('x', 40000)", "'incr', 'free'", "'rpoplpush', 'j:wait', 'j:active'",
        "'copy', 'j:text', 'j:copy'", "'mset', 'free', 5, 'j:text', 'u'", "'sort', 'j:wait', 'alpha'",
        "'llen', 'j:wait'", "'publish', 'events', 'x'", "'lpop'",
    ];

    private static readonly string[] Flags = ["", "allow-oom", "no-writes"];

    private readonly TempDirectory _directory = new("whole-scripts");
    private readonly RedisServers _servers = new();

    public void Dispose()
    {
        _servers.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public void AtMaxmemoryAScriptEndsAsInRedis() => Seeds.Run(nameof(AtMaxmemoryAScriptEndsAsInRedis), random =>
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using RespClient ours = node.Connect(), theirs = ConnectToRedis();
        for (var i = 0; i < Stories; i++)
        {
            var story = Story.Draw(random);
            var isInTransaction = random.Next(3) == 0;
            Assert.Equal((story, RunAtLimit(theirs), StateOf(theirs)), (story, RunAtLimit(ours), StateOf(ours)));

            string RunAtLimit(RespClient client)
            {
                Prepare(client, story);
                Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", 1));
                var reply = isInTransaction ? RunAfterPop(client, story) : client.Text(story.Command);
                Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", 0));
                return reply;
            }
        }
    });

    /// <summary>Redis has no limit here, so it shows what the whole script does.</summary>
    [Theory]
    [InlineData("namespace-jobs", "j:* maxmemory=1")]
    [InlineData("namespace-unused", "unused:* maxmemory=1", "maxmemory", "2")]
    public void InAFullNamespaceAScriptIsWholeOrUndone(params string[] limits) => Seeds.Run(nameof(InAFullNamespaceAScriptIsWholeOrUndone), random =>
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using RespClient ours = node.Connect(), theirs = ConnectToRedis();
        var undone = 0;
        for (var i = 0; i < Stories / 3; i++)
        {
            var story = Story.Draw(random);
            Prepare(ours, story);
            Prepare(theirs, story);
            var before = StateOf(ours);
            Assert.Equal("+OK", ours.Text(["CONFIG", "SET", .. limits.Select(static word => (RespArgument)word)]));
            RedisServers.Until(() => !ours.Call("INFO", "namespaces").Text.Contains("counting=1", StringComparison.Ordinal));

            // A new connection has no credit from the jobs that earlier scripts have taken.
            using var worker = node.Connect();
            var reply = worker.Text(story.Command);
            Assert.Equal("+OK", ours.Text("CONFIG", "SET", limits[0], limits[1].Split(' ')[0], "maxmemory", 0));
            var isUndone = reply.StartsWith("-OOM", StringComparison.Ordinal);
            undone += isUndone ? 1 : 0;
            Assert.Equal(isUndone ? (story, reply, before) : (story, theirs.Text(story.Command), StateOf(theirs)), (story, reply, StateOf(ours)));
        }

        Assert.InRange(undone, 1, (Stories / 3) - 1);
    });

    /// <summary>Redis lacks these limits, so no script that was written for it expects their errors.</summary>
    [Theory]
    [InlineData("'set', string.rep('k', N), 1", 65_536, "key is longer")]
    [InlineData("'get', string.rep('k', N)", 65_536, "key is longer")]
    [InlineData("'publish', string.rep('c', N), 1", 1024, "channel is longer")]
    [InlineData("'keys', string.rep('p', N)", 1024, "pattern is longer")]
    [InlineData("'scan', 0, 'match', string.rep('p', N)", 1024, "pattern is longer")]
    [InlineData("'set', 'large', string.rep('v', N)", 64 << 20, "value is longer")]
    [InlineData("'json.set', 'large', '$', '[\"\"]') redis.CALL('json.strappend', 'large', '$[0]', '\"' .. string.rep('v', N) .. '\"'", (64 << 20) - 4, "document would be longer")]
    public void ALimitThatRedisLacksUndoesTheScript(string call, int lengthMax, string cause)
    {
        using var node = NodeProcess.Start(_directory.Sub("data"), "--memory", "4gb", "--script-memory", "512mb");
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("RPUSH", "wait", "job"));
        foreach (var way in (string[])["call", "pcall"])
        {
            Assert.Matches($"^-ERR .*{cause}", Run(way, lengthMax + 1));
            Assert.Equal((":1", ":1"), (client.Text("LLEN", "wait"), client.Text("DBSIZE")));
        }

        Assert.Equal((":1", ":0"), (Run("call", lengthMax), client.Text("LLEN", "wait")));

        string Run(string way, int length) =>
            client.Text("EVAL", $"local N = {length} redis.call('lpop', 'wait') redis.CALL({call}) return 1".Replace("CALL", way, StringComparison.Ordinal), 0);
    }

    [Fact]
    public void AScriptThatWritesNothingMayCatchTheErrorOfALimit()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"));
        using var client = node.Connect();
        Assert.Equal(":1", client.Text("EVAL", "redis.pcall('get', string.rep('k', 65537)) return 1", 0));
        Assert.Equal(":1", client.Text("EVAL", "return redis.call('incr', 'next')", 0));
    }

    /// <summary>Members of release 1.6.0 apply the same entries, so all must keep the same half.</summary>
    [Fact]
    public void AtLevelSevenAScriptEndsAsBefore()
    {
        using var node = NodeProcess.Start(_directory.Sub("data"), "--hold-cluster-level", "7");
        using var client = node.Connect();
        Assert.Equal((":4", "+OK"), (client.Text("RPUSH", "wait", 1, 2, 3, 4), client.Text("CONFIG", "SET", "maxmemory", 1)));
        Assert.StartsWith("-OOM", client.Text("EVAL", "redis.call('rpush', 'active', redis.call('lpop', 'wait'))", 0), StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("EVAL", "redis.call('lpop', 'wait') redis.pcall('get', string.rep('k', 65537)) return 1", 0));
        Assert.Equal(("+OK", "+QUEUED", "+QUEUED"), (client.Text("MULTI"), client.Text("LPOP", "wait"), client.Text("EVAL", "#!lua\nreturn 1", 0)));
        Assert.StartsWith("OOM allow-oom flag is not set", client.Call("EXEC")[1].Text, StringComparison.Ordinal);
        Assert.Equal(":1", client.Text("LLEN", "wait"));
    }

    private static void Prepare(RespClient client, Story story)
    {
        Assert.False(client.Call(["EVAL", Fill, .. Keys]).IsError);
        Assert.False(story.IsFunction && client.Call("FUNCTION", "LOAD", "REPLACE", story.Source).IsError);
    }

    private static string StateOf(RespClient client) => client.Text(["EVAL", Show, .. Keys]);

    /// <summary>Redis refuses a script with flags while it is queued, and a node at EXEC. So only the code of EXEC's error counts.</summary>
    private static string RunAfterPop(RespClient client, Story story)
    {
        Assert.Equal(("+OK", "+QUEUED"), (client.Text("MULTI"), client.Text("LPOP", "j:wait")));
        _ = client.Call(story.Command);
        var reply = client.Call("EXEC");
        return reply.IsError ? reply.Text.Split(' ')[0] : reply.ToString();
    }

    private RespClient ConnectToRedis() => new(_servers.Start(Oracle.Redis8).Port, RedisServers.Patience);

    private sealed record Story(string Source, bool IsFunction)
    {
        public RespArgument[] Command => IsFunction ? ["FCALL", "story", 0] : ["EVAL", Source, 0];

        public static Story Draw(Random random)
        {
            var steps = random.GetItems(Calls, random.Next(1, 5)).Select(call => $"redis.{(random.Next(2) == 0 ? "call" : "pcall")}({call})");
            var body = $"{string.Join(' ', steps)} return 1";
            var flag = Flags[random.Next(Flags.Length)];
            var listed = flag == "" ? "" : $"'{flag}'";
            return random.Next(5) switch
            {
                0 => new($"#!lua name=stories\nredis.register_function{{function_name='story', flags={{{listed}}}, callback=function() {body} end}}", IsFunction: true),
                1 => new($"#!lua flags={flag}\n{body}", IsFunction: false),
                _ => new(body, IsFunction: false),
            };
        }
    }
}
