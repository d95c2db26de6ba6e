using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using KvNode.Testing;

namespace KvNode.Conformance.SameAsRedis;

/// <summary>The same commands go to the node and to a live redis-server; the replies must be equal to the byte.</summary>
public sealed partial class SameAsRedisTests(NodeFixture fixture) : IClassFixture<NodeFixture>
{
    // As many commands are sent before their replies are read.
    private const int PipelineMax = 40;
    private const int PipelinesMin = 60;

    // Redis has no order for what these answer.
    private static readonly string[] Unordered = ["KEYS", "HGETALL", "HKEYS", "HVALS", "SMEMBERS", "SINTER", "SUNION", "SDIFF", "SPOP"];

    public static TheoryData<string, int, Oracle> Families { get; } =
        [.. from family in Family.All where IsWanted(family) from oracle in family.Oracles from protocol in (int[])[2, 3] select (family.Name, protocol, oracle)];

    public static TheoryData<string, int, Oracle> FamiliesOfScripts { get; } =
        [.. from family in Family.All where IsWanted(family) from oracle in family.ScriptOracles from protocol in (int[])[2, 3] select (family.Name, protocol, oracle)];

    public static TheoryData<string> Differences { get; } = [.. Difference.All.Select(static difference => difference.Script)];

    [Theory]
    [MemberData(nameof(FamiliesOfScripts))]
    public void ScriptsAnswerAsRedisDoes(string family, int protocol, Oracle oracle)
    {
        Prepare(oracle);
        var report = new StringBuilder();
        foreach (var script in FamilyOf(family).ScriptsBeside(oracle))
        {
            // A script may close the connections of all others.
            using (var node = fixture.Node.Connect())
            using (var redis = fixture.Server(oracle).Connect())
            {
                Empty(node, redis);
            }

            var expected = Comparable(oracle, Script.Run(fixture.Server(oracle).Port, script, protocol));
            var found = Comparable(oracle, Script.Run(fixture.Node.Port, script, protocol));
            _ = IsSame(script, expected, found) ? report : report.Append($"\n{script}\n redis {Print(expected)}\n node  {Print(found)}");
        }

        Assert.True(report.Length == 0, report.ToString());
    }

    [Theory]
    [MemberData(nameof(Families))]
    public void RandomCommandsAnswerAsRedisDoes(string family, int protocol, Oracle oracle) =>
        Seeds.Run($"{nameof(RandomCommandsAnswerAsRedisDoes)}({family}, {protocol})", random =>
        {
            using var node = fixture.Node.Connect();
            using var redis = fixture.Server(oracle).Connect();
            Empty(node, redis);
            Prepare(oracle);
            Assert.Equal(node.Call("HELLO", $"{protocol}").Type, redis.Call("HELLO", $"{protocol}").Type);
            var forms = FamilyOf(family).Random;
            var end = DateTime.UtcNow + (Soak.Time(TimeSpan.Zero) / Families.Count);
            for (var i = 0; i < PipelinesMin || DateTime.UtcNow < end; i++)
            {
                var commands = Enumerable.Range(0, random.Next(1, PipelineMax))
                    .Select(_ => Script.Fill(forms[random.Next(forms.Length)], random)).ToArray();
                Compare(node, redis, commands, oracle);
            }

            CompareState(node, redis, oracle);
        });

    [Theory]
    [MemberData(nameof(Differences))]
    public void WhatDiffersOnPurposeDiffersAsTheTableSays(string script)
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Redis.Connect();
        Empty(node, redis);
        var difference = Difference.All.Single(one => one.Script == script);
        Assert.NotEqual(difference.Redis, difference.KvNode);
        Assert.Equal(difference.Redis, LastReply(redis, script));
        Assert.Equal(difference.KvNode, LastReply(node, script));
    }

    /// <summary>The node may have the users and the form of XINFO of a test beside another oracle.</summary>
    private void Prepare(Oracle oracle)
    {
        using var node = fixture.Node.Connect();
        using var redis = fixture.Server(oracle).Connect();
        Assert.Equal("+OK", node.Text("CONFIG", "SET", "xinfo-fields", oracle == Oracle.Redis8 ? "all" : "used"));
        foreach (var client in (RespClient[])[node, redis])
        {
            Assert.All(client.Call("ACL", "USERS").Texts().Except(["default"]), user => Assert.Equal(":1", client.Text("ACL", "DELUSER", user)));
        }
    }

    /// <summary>Equal to the byte, but for the time that a key has left, or that an entry was idle: one server is asked later than the
    /// other.</summary>
    private static bool IsSame(string script, string expected, string found)
    {
        if (expected == found || !(script.Contains("TTL ", StringComparison.Ordinal) || script.Contains("IDLE ", StringComparison.Ordinal)))
        {
            return expected == found;
        }

        var (a, b) = (expected.Split("\r\n"), found.Split("\r\n"));
        return a.Length == b.Length && a.Zip(b).All(static pair => pair.First == pair.Second
            || (TryReadTime(pair.First, out var first) && TryReadTime(pair.Second, out var second) && Math.Abs(first - second) < first / 3));
    }

    private static bool TryReadTime(string reply, out long time)
    {
        time = 0;
        return reply.StartsWith(':') && long.TryParse(reply.AsSpan(1), NumberStyles.None, CultureInfo.InvariantCulture, out time);
    }

    /// <summary>KVNODE_FAMILY names the only families to run, with commas between them.</summary>
    private static bool IsWanted(Family family) => Environment.GetEnvironmentVariable("KVNODE_FAMILY")?.Split(',').Contains(family.Name) ?? true;

    /// <summary>The node's errors have Redis's texts, so beside Valkey only their first word counts. It estimates how far a stream's group has read
    /// as Redis 8 does.</summary>
    private static string Comparable(Oracle oracle, string replies) =>
        oracle == Oracle.Redis8 ? replies : ReadCount().Replace(oracle == Oracle.Valkey9 ? ErrorText().Replace(replies, "${code}") : replies, "${name}");

    [GeneratedRegex("(?<name>entries-read|lag)(?:\r\n[^\r]+|\"[,:] [^,\\]}]+)")]
    private static partial Regex ReadCount();

    [GeneratedRegex("^(?<code>-[A-Z]+) [^\r]*", RegexOptions.Multiline)]
    private static partial Regex ErrorText();

    private static Family FamilyOf(string name) => Family.All.Single(family => family.Name == name);

    private static void Empty(RespClient node, RespClient redis)
    {
        Assert.Equal("+OK", redis.Text("FLUSHALL"));
        Assert.Equal("+OK", node.Text("FLUSHALL"));
    }

    private static void Compare(RespClient node, RespClient redis, string[] commands, Oracle oracle = Oracle.Redis7)
    {
        foreach (var client in (RespClient[])[node, redis])
        {
            foreach (var command in commands)
            {
                client.Send(Script.Words(command));
            }

            client.Flush();
        }

        foreach (var command in commands)
        {
            var expected = Comparable(oracle, Text(command, redis.Read(), oracle));
            var found = Comparable(oracle, Text(command, node.Read(), oracle));
            Assert.True(expected == found, $"{command}\n redis {expected}\n node  {found}\n after {string.Join("; ", commands)}");
        }
    }

    /// <summary>Both hold the same keys with the same values in the selected database.</summary>
    internal static void CompareState(RespClient node, RespClient redis, Oracle oracle = Oracle.Redis7)
    {
        Compare(node, redis, ["DBSIZE"]);
        CompareKeys(node, redis, "PERSIST", oracle);
    }

    /// <param name="expiry">The command that says whether a key expires.</param>
    internal static void CompareKeys(RespClient node, RespClient redis, string expiry, Oracle oracle = Oracle.Redis7)
    {
        Compare(node, redis, ["KEYS *"]);
        foreach (var key in redis.Call("KEYS", "*").Texts())
        {
            Compare(node, redis,
            [
                $"TYPE {key}", $"GET {key}", $"HGETALL {key}", $"SMEMBERS {key}", $"LRANGE {key} 0 -1", $"ZRANGE {key} 0 -1 WITHSCORES",
                $"XRANGE {key} - +", $"XINFO GROUPS {key}", $"{expiry} {key}",
            ], oracle);
        }
    }

    private static string LastReply(RespClient client, string script)
    {
        var reply = "";
        foreach (var command in script.Split(';', StringSplitOptions.TrimEntries))
        {
            reply = client.Text(Script.Words(command));
        }

        return reply;
    }

    // Redis's tree may have a node whose entries are all deleted.
    [GeneratedRegex("\"radix-tree-(?:keys|nodes)\"[,:] :[0-9]+, ")]
    private static partial Regex RadixTree();

    [GeneratedRegex("^\"User [^ ]+ has no")]
    private static partial Regex NamedUser();

    /// <summary>Redis 7.0 has 17 digits for a score, and names no user. So beside it scores are compared as doubles, to the bit.</summary>
    private static string Text(string command, RespValue reply, Oracle oracle) =>

        // A string is embstr up to 44 bytes, as in Redis 7. Redis 8 and Valkey count its key too, each up to another length.
        oracle != Oracle.Redis7 && command.StartsWith("OBJECT ENCODING", StringComparison.Ordinal) ? reply.ToString().Replace("raw", "embstr", StringComparison.Ordinal)
        : oracle != Oracle.Redis7 ? Text(command, reply)
        : command.EndsWith("0 -1 WITHSCORES", StringComparison.Ordinal) && !reply.IsError ? string.Join(' ', reply.ScoredTexts())
        : NamedUser().Replace(Text(command, reply), "\"This user has no");

    private static string Text(string command, RespValue reply) =>
        command.StartsWith("XINFO STREAM", StringComparison.Ordinal) ? RadixTree().Replace(reply.ToString(), "")
        : reply.IsError || !Unordered.Contains(command.Split(' ')[0]) ? reply.ToString()
        : string.Join(
            ' ', reply.Texts().Chunk(command.StartsWith("HGETALL", StringComparison.Ordinal) ? 2 : 1).Select(static item => string.Join('=', item)).Order(StringComparer.Ordinal));

    private static string Print(string replies) =>
        string.Concat(replies.Replace("\r\n", " ", StringComparison.Ordinal).Select(static c => c is >= ' ' and <= '~' ? $"{c}" : $"\\x{(int)c:x2}"));
}
