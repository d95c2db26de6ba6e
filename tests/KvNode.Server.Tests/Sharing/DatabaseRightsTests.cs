using KvNode.Commands;
using Xunit;
using static KvNode.Server.Tests.SharedNode;

namespace KvNode.Server.Tests;

/// <summary>The rules <c>db=</c>, <c>alldbs</c> and <c>resetdbs</c>. The conformance suite compares them with Valkey.</summary>
public sealed class DatabaseRightsTests : IDisposable
{
    private const string InScript = "-ERR ACL failure in script: No permissions to access database";

    private readonly SharedNode _node = new();

    public void Dispose() => _node.Dispose();

    /// <summary>Valkey allows most of these.</summary>
    [Theory]
    [InlineData(3, "COPY k c REPLACE DB 0", NoDatabase)]
    [InlineData(3, "COPY k c DB 4 DB 0", NoDatabase)]
    [InlineData(3, "COPY k c db 0 replace", NoDatabase)]
    [InlineData(3, "COPY k c DB 0 DB 4", "1")]
    [InlineData(3, "COPY k DB", "1")]
    [InlineData(0, "COPY k c DB 3", NoDatabase)]
    [InlineData(0, "MOVE k 4", NoDatabase)]
    [InlineData(3, "MOVE k 4", "1")]
    [InlineData(3, "MOVE k 16", "-ERR DB index is out of range")]
    [InlineData(3, "MOVE k 15", NoDatabase)]
    [InlineData(0, "SWAPDB 3 4", "OK")]
    [InlineData(3, "SWAPDB 3 0", NoDatabase)]
    [InlineData(3, "FLUSHALL", NoDatabase)]
    [InlineData(3, "SLOTSRESTORE-ASYNC-SELECT 0", NoDatabase)]
    [InlineData(3, "FT._LIST", NoDatabase)]
    [InlineData(3, "CLUSTER GETKEYSINSLOT 0 9", NoDatabase)]
    [InlineData(3, "CLIENT TRACKING ON BCAST", "OK")]
    [InlineData(3, "CLIENT TRACKING ON", "OK")]
    [InlineData(0, "SPUBLISH c m", "0")]
    public void ACommandNeedsEachDatabaseThatItReaches(int selected, string command, string reply)
    {
        Assert.Equal("OK OK OK", _node.AsAdmin("SET k 0 ; SELECT 3 ; SET k 3"));
        Assert.Equal("OK", _node.AsApp($"SELECT {selected}"));
        _node.LogIn("~* &* db=3,4");
        Assert.Equal(reply, _node.AsApp(command));
        Assert.Equal("OK [k] 0", _node.AsAdmin("SELECT 0 ; KEYS * ; GET k"));
    }

    [Theory]
    [InlineData("PSYNC ? -1")]
    [InlineData("SYNC")]
    [InlineData("RAFTBACKUP")]
    [InlineData("MONITOR")]
    [InlineData("REPLICAOF NO ONE")]
    [InlineData("RAFT MIRROR LIST")]
    [InlineData("FLUSHALL")]
    public void ACommandOnTheWholeStoreNeedsAllDatabases(string command)
    {
        foreach (var (count, reply) in new[] { (15, "User app has no permissions to access all databases"), (16, "OK") })
        {
            _node.LogIn($"+@all ~* db={string.Join(',', Enumerable.Range(0, count))}");
            Assert.Equal(reply, _node.AsAdmin($"ACL DRYRUN app {command}"));
        }
    }

    [Fact]
    public void AScriptStaysInItsDatabases()
    {
        _node.LogIn("~* db=3,4");
        Assert.Equal($"{NoDatabase} OK", _node.AsApp("EVAL `return 1` 0 ; SELECT 3"));
        Assert.Equal($"{InScript} {InScript} OK", _node.AsApp($"EVAL {Call} SELECT 0 ; EVAL_RO {Call} SELECT 0 ; EVAL {Call} SELECT 4"));
        Assert.Equal("nil 1", _node.AsApp("EVAL `return redis.acl_check_cmd('SELECT', '0')` 0 ; EVAL `return redis.acl_check_cmd('SELECT', '4')` 0"));

        // The selector with the key counts only in its own database.
        _node.LogIn("db=3 ~a:* (db=4 ~b:* +@all)");
        Assert.Equal("OK", _node.AsApp("EVAL `redis.call('SELECT', 4) return redis.pcall('SET', 'b:1', 1)` 0"));
        Assert.Contains("ACL failure", _node.AsApp("EVAL `redis.call('SELECT', 4) return redis.pcall('SET', 'a:1', 1)` 0"), StringComparison.Ordinal);
    }

    [Fact]
    public void ATransactionFollowsItsSelect()
    {
        _node.LogIn("db=3 ~a:* (db=4 ~b:* +@all)");
        Assert.Equal("OK QUEUED QUEUED QUEUED QUEUED [OK OK OK OK]", _node.AsApp("MULTI ; SELECT 3 ; SET a:1 1 ; SELECT 4 ; SET b:1 1 ; EXEC"));
        Assert.StartsWith($"OK QUEUED {NoKey} -EXECABORT", _node.AsApp("MULTI ; SELECT 3 ; SET b:1 1 ; EXEC"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("db=4", "SET k 1", NoDatabase)]
    [InlineData("db=3", "SET k 1", "OK")]
    [InlineData("db=4", "EVAL `return 1` 0", NoDatabase)]
    [InlineData("db=3", "MULTI ; SET k 1 ; SELECT 4 ; SET k 1 ; EXEC", "OK QUEUED QUEUED QUEUED -EXECABORT")]
    [InlineData("db=4", "MULTI ; SELECT 4 ; SET k 1 ; EXEC", "OK QUEUED QUEUED [OK OK]")]
    public void AnEntryIsCheckedAgainInItsOwnDatabase(string left, string commands, string replies)
    {
        _node.LogIn("~* db=3,4");
        Assert.Equal("OK", _node.AsApp("SELECT 3"));
        _node.Node.Miss($"ACL SETUSER app {left}");
        Assert.StartsWith(replies, _node.AsApp(commands), StringComparison.Ordinal);
    }

    [Fact]
    public void ADenialNamesItsDatabase()
    {
        _node.LogIn("~* db=3");
        Assert.Equal($"{NoDatabase} {NoDatabase}", _node.AsApp("GET k ; SELECT 5"));
        Assert.Matches("reason database context toplevel object 5 .* reason database context toplevel object get ", _node.AsAdmin("ACL LOG"));
        Assert.Equal("User app has no permissions to access database 0 OK OK", _node.AsAdmin("ACL DRYRUN app GET k ; SELECT 3 ; ACL DRYRUN app GET k"));
        Assert.EndsWith("channels  databases db=3 selectors []]", _node.AsAdmin("ACL GETUSER app"), StringComparison.Ordinal);
    }

    [Fact]
    public void ANewPasswordOfTheDefaultUserKeepsItsRules()
    {
        Assert.Equal("OK OK", _node.AsAdmin("ACL SETUSER default db=0 work-budget=70 maxclients=9 ; CONFIG SET requirepass pw"));
        Assert.EndsWith("&* db=0 +@all work-budget=70 maxclients=9]", _node.AsAdmin("ACL LIST"), StringComparison.Ordinal);
    }

    /// <summary>Release 1.5.0 refuses each of these, even where the result would be a user that it knows.</summary>
    [Theory]
    [InlineData("db=1")]
    [InlineData("resetdbs alldbs")]
    [InlineData("(DB=1 alldbs)")]
    [InlineData("work-budget=5")]
    [InlineData("maxclients=0")]
    public void TheNewRulesNeedLevelSeven(string rules)
    {
        _node.Node.Level = ClusterLevel.Sixth;
        Assert.Matches("^-ERR .* nil$", _node.AsAdmin($"ACL SETUSER u on {rules} ; ACL GETUSER u"));
        _node.Node.Level = ClusterLevel.Seventh;
        Assert.Equal("OK", _node.AsAdmin($"ACL SETUSER u on {rules}"));
    }
}
