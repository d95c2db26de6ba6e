using System.Text.RegularExpressions;
using KvNode.Commands.Table;
using KvNode.Testing;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>
/// Two nodes hold the same keys with different secrets in some of them. A user who may not read these gets the same replies from both,
/// whatever it sends. A user who may not write them changes nothing.
/// </summary>
public sealed partial class SecrecyTests
{
    private static readonly int CommandsOfRow = Soak.IsOn ? 300 : 8;

    // They end the session, change its user or its database, or hold back replies until the transaction ends.
    private static readonly string[] LeftOut = ["RESET", "AUTH", "HELLO", "SELECT", "MULTI", "EXEC", "DISCARD"];

    // Redis lets a user that may only write the key see what it claims.
    private static readonly string[] TellingWrites = ["XCLAIM"];

    private static readonly string[] Types = ["string", "hash", "list", "set", "zset", "stream", "geo"];

    /// <summary>It tries each row of the table, with options, directly and by all detours.</summary>
    [Theory]
    [InlineData("", false, false)]
    [InlineData("%W~secret:*", false, true)]
    [InlineData("%R~secret:*", true, false)]
    public void NoCommandGoesBeyondTheRightsToKeys(string rights, bool mayRead, bool mayWrite) => Seeds.Run(nameof(NoCommandGoesBeyondTheRightsToKeys), random =>
    {
        using var first = new Twin("treasure-1", rights);
        using var second = new Twin("treasure-2", rights);
        var fuzz = new CommandFuzz(random, static row => !LeftOut.Contains(row.Name))
        {
            IsSmall = true,
            Keys = [.. Types.SelectMany(static type => (string[])[$"own:{type}", $"secret:{type}"])],
        };
        foreach (var row in fuzz.Rows)
        {
            first.Fill();
            second.Fill();

            // Redis and Valkey let a user that may only read a stream consume it in a group.
            var withGroups = !mayRead || row.Name != "XREADGROUP";
            var before = (first.Secrets(withGroups), second.Secrets(withGroups));
            for (var i = 0; i < CommandsOfRow; i++)
            {
                var words = fuzz.Next(row);
                var sent = Detour(random, row, words);
                var replies = (first.Ask(sent), second.Ask(sent));
                Assert.True(
                    mayRead || !IsComparable(row) || replies.Item1 == replies.Item2,
                    $"{CommandFuzz.Describe(words)} tells secrets: {replies.Item1} or {replies.Item2}");
                Assert.True(mayRead || !replies.Item1.Contains("treasure", StringComparison.Ordinal), $"{CommandFuzz.Describe(words)} tells {replies.Item1}");
            }

            Assert.True(mayWrite || before == (first.Secrets(withGroups), second.Secrets(withGroups)), $"{row.Name} has changed a secret");
        }
    });

    /// <summary>Random choices differ, and so do figures about the node.</summary>
    private static bool IsComparable(CommandSpec row) =>
        !CommandRunner.IsRandom(row) && row.Group.Name is not ("server" or "connection" or "raft") && !TellingWrites.Contains(row.Name);

    /// <summary>The command itself, or one that runs it. Nothing waits for keys within these.</summary>
    private static byte[][] Detour(Random random, CommandSpec row, byte[][] words)
    {
        byte[][] begin = random.Next(row.Wait is null ? 0 : 1, 5) switch
        {
            0 => [],
            1 => [.. new[] { "EVAL", "return redis.call(unpack(ARGV))", "0" }.Select(Wire.Bytes)],
            2 => [.. new[] { "EVAL_RO", "return redis.call(unpack(ARGV))", "0" }.Select(Wire.Bytes)],
            3 => [.. new[] { "FCALL", "run", "0" }.Select(Wire.Bytes)],
            _ => [Wire.Bytes("MULTI")],
        };
        return begin.Length == 1
            ? [Wire.Encode(begin).Raw, Wire.Encode(words).Raw, Wire.Encode(Wire.Bytes("EXEC")).Raw]
            : [Wire.Encode([.. begin, .. words]).Raw];
    }

    /// <summary>A node with a secret, an administrator and a guest.</summary>
    private sealed partial class Twin : IDisposable
    {
        private readonly LoneNode _node = new();
        private readonly LoneNode.LoneClient _admin;
        private readonly LoneNode.LoneClient _guest;
        private readonly string _secret;

        public Twin(string secret, string rights)
        {
            _secret = secret;
            _admin = _node.Connect();
            _guest = _node.Connect();
            string[] rules = ["on", "nopass", "~own:*", "&own:*", "+@all", "-@admin", "-flushall", "-flushdb", "-swapdb"];
            Assert.Equal("+OK\r\n", _admin.Ask(["ACL", "SETUSER", "guest", .. rules, .. rights.Length > 0 ? (string[])[rights] : []]));
            Assert.Equal("+OK\r\n", _guest.Ask("AUTH", "guest", "x"));
        }

        /// <summary>Values and times to live.</summary>
        public string Secrets(bool withGroups) => _admin.Ask(
        [
            .. Types.Where(type => withGroups || type != "stream").SelectMany(static type => (byte[][])[Line($"DUMP secret:{type}"), Line($"GETREV secret:{type}")]),
            .. Types.Select(static type => Line($"PEXPIRETIME secret:{type}")),
            Line("XRANGE secret:stream - +"),
        ]);

        public string Ask(byte[][] commands) => CursorPattern().Replace(_guest.Ask(commands), "cursor");

        /// <summary>The guest's own keys name the others, as SORT can look up what elements name.</summary>
        public void Fill()
        {
            var replies = _admin.Ask(
            [
                Line("FLUSHALL"), Line("FUNCTION FLUSH"),
                Wire.Encode([.. new[] { "FUNCTION", "LOAD", "#!lua name=any\nredis.register_function('run', function(k, a) return redis.call(unpack(a)) end)" }.Select(Wire.Bytes)]).Raw,
                .. Values("secret", _secret), .. Values("own", "secret:string"),
            ]);
            Assert.DoesNotContain("-ERR", replies, StringComparison.Ordinal);
        }

        public void Dispose()
        {
            _guest.Dispose();
            _admin.Dispose();
            _node.Dispose();
        }

        private static byte[][] Values(string owner, string value) =>
        [
            Line($"SET {owner}:string {value}"), Line($"HSET {owner}:hash {value} {value} a {value}"), Line($"RPUSH {owner}:list {value} a {value}"),
            Line($"SADD {owner}:set {value} b"), Line($"ZADD {owner}:zset 1 {value} 2 c"), Line($"XADD {owner}:stream 1-1 {value} {value}"),
            Line($"XGROUP CREATE {owner}:stream a 0"), Line($"GEOADD {owner}:geo 1 1 {value} 2 2 a"),
        ];

        private static byte[] Line(string line) => Wire.Encode([.. line.Split(' ').Select(Wire.Bytes)]).Raw;

        // Cursors are numbers that each node draws.
        [GeneratedRegex(@"\$\d+\r\n\d{10,}")]
        private static partial Regex CursorPattern();
    }
}
