using System.Text.RegularExpressions;
using KvNode.Commands;
using KvNode.Commands.Users;
using Xunit;
using static KvNode.Server.Tests.SharedNode;

namespace KvNode.Server.Tests;

/// <summary>Commands on a user's own prefix, and the setting <c>acl-strict-keyspace</c>.</summary>
public sealed class OwnKeysTests : IDisposable
{
    private const string Strict = "CONFIG SET acl-strict-keyspace yes";
    private const string NoKeys = "-NOPERM No permissions to access the keys that ";

    private readonly SharedNode _node = new();

    public OwnKeysTests() => Assert.Equal("OK", _node.AsAdmin("MSET a 0 a:1 1 a:2 2 ab 3 b:1 4 c:1 5"));

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("~a:*", "PDEL a:[12]", "2")]
    [InlineData("~a:*", "PDEL a:*", "2")]
    [InlineData("~a:*", "PDEL a*", NoKey)]
    [InlineData("~a:*", "PDEL a?1", NoKey)]
    [InlineData("~a:*", "PDEL [a]:*", NoKey)]
    [InlineData("~a:?", "PDEL a:1*", NoKey)]
    [InlineData("~a:?", "PDEL a:1", "1")]
    [InlineData("%R~a:*", "PDEL a:*", NoKey)]
    [InlineData("%W~a:*", "PDEL a:*", "2")]
    [InlineData("%R~a:*", "KEYS a:* WITHVALUES", "[a:1 1 a:2 2]")]
    [InlineData("%W~a:*", "KEYS a:* WITHVALUES", NoKey)]
    [InlineData("~a:*", "KEYS * WITHVALUES", NoKey)]
    [InlineData("~a:*", "FEED CREATE a:feed a:x VALUES", "OK")]
    [InlineData("~a:*", "FEED CREATE a:feed a", NoKey)]
    [InlineData("~a:*", "FEED CREATE b:feed a:", NoKey)]
    [InlineData("~a:* %W~b:*", "FEED CREATE a:feed b:", NoKey)]
    public void ACommandNeedsTheBeginningOfItsPattern(string rules, string command, string reply)
    {
        _node.LogIn(rules);
        _node.Node.Level = ClusterLevel.Sixth;
        Assert.StartsWith("-ERR", _node.AsApp($"EVAL {Call} {command}"), StringComparison.Ordinal);
        _node.Node.Level = ClusterLevel.Seventh;
        Assert.Equal(reply, _node.AsApp(command));
    }

    [Fact]
    public void OnlyAReaderOfItsPrefixDropsAFeed()
    {
        Assert.Equal("OK", _node.AsAdmin("FEED CREATE a:audit b:"));
        _node.LogIn("~a:*");
        Assert.Equal("-NOPERM No permissions to access the keys that this feed follows", _node.AsApp("FEED DROP a:audit"));
        Assert.Equal("OK 1 0", _node.AsApp("FEED CREATE a:feed a:x ; FEED DROP a:feed ; FEED DROP a:none"));
        Assert.Equal("1", _node.AsAdmin("FEED DROP a:audit"));
    }

    [Theory]
    [InlineData("~a:* %W~c:*", "KEYS *", "[a:1 a:2 c:1]")]
    [InlineData("~a:* ~c:*", "KEYS * DESC LIMIT 2", "[c:1 a:2]")]
    [InlineData("~a:* ~c:*", "KEYS * PIVOT a:2", "[c:1]")]
    [InlineData("~a:*", "KEYS b:1", "[]")]
    [InlineData("~*:1", "KEYS *", "[a:1 b:1 c:1]")]
    [InlineData("~a:* (~b:* +get) (~c:* +keys)", "KEYS *", "[a:1 a:2 c:1]")]
    [InlineData("~a:* (~* db=1 +keys)", "KEYS *", "[a:1 a:2]")]
    [InlineData("~a:* ~a* ~c:1", "SCAN 0", "[0 [a a:1 a:2 ab c:1]]")]
    [InlineData("~a:*", "SCAN 0 MATCH b*", "[0 []]")]
    [InlineData("~a:*", "TS.QUERYINDEX l=1", "[a:t]")]
    public void AListingHasOnlyTheUsersKeysOnEachPath(string rules, string read, string reply)
    {
        Assert.Equal("OK", _node.AsAdmin(Strict));
        if (read.StartsWith("TS", StringComparison.Ordinal))
        {
            Assert.Equal("OK OK", _node.AsAdmin("TS.CREATE a:t LABELS l 1 ; TS.CREATE b:t LABELS l 1"));
        }

        _node.LogIn(rules);
        Assert.Equal($"{reply} OK {reply}", _node.AsApp($"{read} ; SET a:1 1 ; {read}"));
        Assert.Equal($"OK QUEUED [{reply}]", _node.AsApp($"MULTI ; {read} ; EXEC"));
        Assert.Equal($"OK QUEUED QUEUED [OK {reply}]", _node.AsApp($"MULTI ; SET a:1 1 ; {read} ; EXEC"));
        Assert.Equal($"OK QUEUED QUEUED QUEUED [OK OK {reply}]", _node.AsApp($"MULTI ; CLIENT SETNAME n ; SET a:1 1 ; {read} ; EXEC"));
        Assert.Equal($"{reply} {reply}", _node.AsApp($"EVAL {Call} {read} ; EVAL_RO {Call} {read}"));
    }

    /// <summary>The reply of KEYS is longer than its first pass keeps, so the second pass begins within a range.</summary>
    [Fact]
    public void LongListingsGoOnOverTheUsersRanges()
    {
        string[] keys = [.. from prefix in "pqrstu" from i in Enumerable.Range(1000, 400) select $"{prefix}:{i}{new string('x', 100)}"];
        Assert.Equal("OK OK", _node.AsAdmin($"{Strict} ; MSET {string.Join(" 1 ", keys)} 1"));
        _node.LogIn("~t:* ~p:* ~r:*");
        var own = keys.Where(static key => key[0] is 'p' or 'r' or 't').ToList();
        Assert.Equal($"[{string.Join(' ', own)}]", _node.AsApp("KEYS *"));
        Assert.Equal($"[{string.Join(' ', Enumerable.Reverse(own))}]", _node.AsApp("KEYS * DESC"));

        var (cursor, found, calls) = ("0", new List<string>(), 0);
        do
        {
            var words = _node.AsApp($"SCAN {cursor} COUNT 100").Split(['[', ']', ' '], StringSplitOptions.RemoveEmptyEntries);
            cursor = words[0];
            found.AddRange(words[1..]);
            calls++;
        }
        while (cursor != "0");

        Assert.Equal(own, found);
        Assert.InRange(calls, 1, own.Count / 100);
    }

    [Theory]
    [InlineData("~a:*", "FLUSHDB")]
    [InlineData("~a:*", "FLUSHALL")]
    [InlineData("%R~*", "FLUSHDB")]
    [InlineData("~a:*", "SWAPDB 0 1")]
    [InlineData("~a:*", "RANDOMKEY")]
    [InlineData("~a:*", "CLIENT TRACKING ON BCAST")]
    [InlineData("~a:*", "CLIENT TRACKING ON PREFIX a: PREFIX b: BCAST")]
    [InlineData("~a:*", "PUBSUB CHANNELS")]
    [InlineData("~a:*", "FUNCTION FLUSH")]
    [InlineData("~* db=0", "FUNCTION FLUSH")]
    [InlineData("~a:*", "RAISEREV 1")]
    [InlineData("", "KEYS *")]
    [InlineData("", "SCAN 0")]
    public void OnlyTheStrictRulesRefuse(string rules, string command)
    {
        _node.LogIn(rules);
        Assert.Equal("OK OK", _node.AsAdmin($"ACL DRYRUN app {command} ; {Strict}"));
        Assert.StartsWith(NoKeys, _node.AsApp(command), StringComparison.Ordinal);
        Assert.Contains("reason key ", _node.AsAdmin("ACL LOG"), StringComparison.Ordinal);
        Assert.Equal("6 OK OK", _node.AsAdmin($"DBSIZE ; CONFIG SET acl-strict-keyspace no ; ACL DRYRUN app {command}"));
    }

    [Theory]
    [InlineData("~a:* &+switch-master")]
    [InlineData("~* db=0 &*")]
    public void AnApplicationCannotForgeAFailover(string rules)
    {
        _node.LogIn(rules);
        Assert.Equal("0", _node.AsApp("PUBLISH +switch-master forged"));
        Assert.Equal("OK 0", _node.AsAdmin($"{Strict} ; PUBLISH +switch-master forged"));
        Assert.StartsWith("-NOPERM ", _node.AsApp("PUBLISH +switch-master forged"), StringComparison.Ordinal);
        Assert.Equal("OK", _node.AsAdmin("ACL DRYRUN app SUBSCRIBE +switch-master"));
    }

    [Theory]
    [InlineData("~* db=0", "FLUSHDB", "OK")]
    [InlineData("%R~*", "RANDOMKEY", "")]
    [InlineData("~a:*", "CLIENT TRACKING ON BCAST PREFIX a:1", "OK")]
    [InlineData("~a:*", "PUBSUB CHANNELS a:*", "[]")]
    [InlineData("~a:*", "DBSIZE", "6")]
    public void TheStrictRulesLeaveAUserItsOwn(string rules, string command, string reply)
    {
        Assert.Equal("OK", _node.AsAdmin(Strict));
        _node.LogIn(rules);
        Assert.Matches(reply.Length == 0 ? "^[abc]" : $"^{Regex.Escape(reply)}$", _node.AsApp(command));
    }

    [Theory]
    [InlineData("auto", "[a:1 a:2]")]
    [InlineData("no", "[a a:1 a:2 ab b:1 c:1]")]
    public void ANamespaceMakesTheClusterStrict(string setting, string listed)
    {
        const string All = "[a a:1 a:2 ab b:1 c:1]";
        _node.LogIn("~a:*");
        Assert.Equal("[acl-strict-keyspace auto] OK", _node.AsAdmin($"CONFIG GET acl-strict-keyspace ; CONFIG SET acl-strict-keyspace {setting}"));
        Assert.Equal(All, _node.AsApp("KEYS *"));
        Assert.Equal("OK", _node.AsAdmin("CONFIG SET namespace-b b:*"));
        Assert.Equal(listed, _node.AsApp("KEYS *"));
        Assert.Equal("OK", _node.AsAdmin("CONFIG SET namespace-b ``"));
        Assert.Equal(All, _node.AsApp("KEYS *"));
    }

    [Fact]
    public void TheStrictRulesAlsoCatchWhatWasAdmittedBefore()
    {
        _node.LogIn("~a:*");
        _node.Node.Miss(Strict);
        Assert.StartsWith(NoKeys, _node.AsApp("FLUSHDB"), StringComparison.Ordinal);

        foreach (var (command, reply) in new[] { ("FLUSHDB", "-EXECABORT"), ("CLIENT TRACKING ON BCAST", "-EXECABORT"), ("SET a:1 1", "[OK]") })
        {
            Assert.Equal("OK", _node.AsAdmin("CONFIG SET acl-strict-keyspace no"));
            Assert.Equal("+OK\r\n", _node.App.AskUntil("+QUEUED\r\n", CopyNode.Encode(["MULTI"]), CopyNode.Encode(command.Split(' '))));
            Assert.Equal("OK", _node.AsAdmin(Strict));
            Assert.StartsWith(reply, _node.AsApp("EXEC"), StringComparison.Ordinal);
        }

        Assert.Equal("6", _node.AsAdmin("DBSIZE"));
    }

    [Fact]
    public void AClientThatTracksTheKeysOfOthersEndsWithItsRight()
    {
        _node.LogIn("~a:*");
        Assert.Equal("OK", _node.AsApp("CLIENT TRACKING ON BCAST"));
        var users = _node.Node.Services.Executor.State.Users;
        users.Changed += _node.App.Session.Client.NoteChange;
        Assert.Equal("OK", _node.AsAdmin(Strict));
        Assert.True(_node.App.Session.Connection.IsDismissed);
    }

    [Theory]
    [InlineData("~a:*", "a:0 a:3 a:5")]
    [InlineData("~a:* db=0", "a:0")]
    [InlineData("~a:* db=0,5", "a:0 a:5")]
    [InlineData("~a:* db=0 (~a:* db=3 +get)", "a:0 a:3")]
    [InlineData("~a:* db=0 (~b:* db=3 +get)", "a:0")]
    public void AClientThatTracksAPrefixHearsOnlyOfItsDatabases(string rules, string keys)
    {
        Assert.Equal("OK", _node.AsAdmin(Strict));
        _node.LogIn(rules);
        _ = _node.App.AskUntil("+OK\r\n", CopyNode.Encode(["HELLO", "3"]), CopyNode.Encode(["CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a:"]));
        _ = _node.AsAdmin("MULTI ; SET a:0 1 ; SELECT 3 ; SET a:3 1 ; SELECT 5 ; SET a:5 1 ; SELECT 0 ; EXEC");
        Assert.Equal("OK", _node.AsAdmin("SET a:end 1"));
        Assert.Equal(keys, string.Join(' ', _node.App.AskUntil("a:end\r\n").Split("\r\n").Where(static line => line is ['a', ':', ..])));
    }

    [Theory]
    [InlineData("no", "~a:* &*", "0 b:1, 3 a:1, 0 a:1")]
    [InlineData("no", "~* &* db=0", "0 b:1, 0 a:1")]
    [InlineData("yes", "~a:* &*", "3 a:1, 0 a:1")]
    [InlineData("yes", "~a:* &* db=0 (~* +get)", "0 a:1")]
    public void AKeyspaceEventNeedsItsDatabaseAndItsKey(string strict, string rules, string events)
    {
        Assert.Equal("OK", _node.AsAdmin($"CONFIG SET acl-strict-keyspace {strict} notify-keyspace-events KEA"));
        _node.LogIn(rules);
        _ = _node.App.AskUntil(":1\r\n", CopyNode.Encode(["PSUBSCRIBE", "*"]));
        Assert.Equal("OK OK OK OK OK 1", _node.AsAdmin("SET b:1 1 ; SELECT 3 ; SET a:1 1 ; SELECT 0 ; SET a:1 1 ; PUBLISH last end"));
        var heard = _node.App.AskUntil("$3\r\nend\r\n").Split("\r\n").Where(static line => line is not ("" or "pmessage" or ['*' or '$', ..]));
        var expected = events.Split(", ").Select(static one => $"__keyspace@{one[0]}__:{one[2..]} set __keyevent@{one[0]}__:set {one[2..]}");
        Assert.Equal(string.Join(' ', expected) + " last", string.Join(' ', heard));
    }

    [Fact]
    public void NobodyForgesAnEventOfAnotherOrWaitsInVain()
    {
        const string NoChannel = "-NOPERM No permissions to access a channel";
        Assert.Equal("OK", _node.AsAdmin(Strict));
        _node.LogIn("~a:* &*");
        Assert.Equal($"{NoChannel} {NoChannel} 0", _node.AsApp("PUBLISH __keyevent@0__:expired b:1 ; PUBLISH __keyspace@0__:b:1 del ; PUBLISH __keyevent@0__:expired a:1"));
        _node.LogIn("&*");
        Assert.Equal($"{NoChannel} {NoChannel}", _node.AsApp("SUBSCRIBE __keyevent@0__:expired ; PSUBSCRIBE __key*__:*"));
    }
}
