using Xunit;
using static KvNode.Server.Tests.SharedNode;

namespace KvNode.Server.Tests;

/// <summary>The rules <c>work-budget=</c> and <c>maxclients=</c>.</summary>
public sealed class UserLimitTests : IDisposable
{
    private const string TooMany = "-ERR max number of clients reached for this user";
    private const string ByRule = "the user's rule work-budget (1) allows";

    private readonly SharedNode _node = new();

    public void Dispose() => _node.Dispose();

    [Theory]
    [InlineData("SORT l ALPHA STORE sorted")]
    [InlineData("MULTI ; SET sorted 1 ; SORT l ALPHA STORE sorted ; EXEC")]
    [InlineData("MULTI ; AUTH default x ; SORT l ALPHA STORE sorted ; EXEC")]
    [InlineData($"EVAL {Call} SORT l ALPHA STORE sorted")]
    [InlineData($"EVAL_RO {Call} SORT_RO l ALPHA")]
    [InlineData("MULTI ; SORT_RO l ALPHA ; EXEC")]
    public void TheBudgetOfAUserEndsOnlyItsOwnWork(string commands)
    {
        Assert.Equal("20000", _node.AsAdmin($"RPUSH l {SearchNode.Many(20_000, static i => $"{i}")}"));
        _node.LogIn("~* work-budget=1");
        Assert.Contains(ByRule, _node.AsApp(commands), StringComparison.Ordinal);
        Assert.Equal("0", _node.AsAdmin("EXISTS sorted"));
        Assert.DoesNotContain("-E", _node.AsAdmin(commands), StringComparison.Ordinal);
        Assert.Equal("OK", _node.AsAdmin("ACL SETUSER app work-budget=0"));
        Assert.DoesNotContain("-E", _node.AsApp(commands), StringComparison.Ordinal);
    }

    [Fact]
    public void ARuleNeverRaisesTheSetting()
    {
        Assert.Equal("20000 OK", _node.AsAdmin($"RPUSH l {SearchNode.Many(20_000, static i => $"{i}")} ; CONFIG SET work-budget 1"));
        _node.LogIn("~* work-budget=5000");
        Assert.Contains("the setting work-budget (1)", _node.AsApp("SORT l ALPHA STORE sorted"), StringComparison.Ordinal);
    }

    /// <summary>A hundredth of the budget leaves a million steps.</summary>
    [Theory]
    [InlineData("EVAL")]
    [InlineData("EVAL_RO")]
    public void TheStepsOfAScriptShrinkWithTheBudget(string verb)
    {
        _node.LogIn("~* work-budget=50");
        Assert.Equal("1", _node.AsApp($"{verb} `for i = 1, 100000 do end return 1` 0"));
        var longer = $"{verb} `for i = 1, 1000001 do end return 1` 0";
        Assert.Contains("budget of steps (the user's rule work-budget=50 lowers script-steps)", _node.AsApp(longer), StringComparison.Ordinal);
        Assert.Equal("1", _node.AsAdmin(longer));
    }

    [Fact]
    public void PatternDeletionLosesItsExemption()
    {
        Assert.Equal("OK", _node.AsAdmin($"MSET {SearchNode.Many(5000, static i => $"a:{i} 1")}"));
        _node.LogIn("~a:* work-budget=1");
        Assert.Contains(ByRule, _node.AsApp("PDEL a:*"), StringComparison.Ordinal);
        Assert.Contains(ByRule, _node.AsApp($"EVAL {Call} PDEL a:*"), StringComparison.Ordinal);
        Assert.Equal("5000 1111", _node.AsApp("DBSIZE ; PDEL a:1*"));
        Assert.Equal("OK 3889", _node.AsAdmin("CONFIG SET work-budget 1 ; PDEL a:*"));
    }

    [Fact]
    public void AUserHasOnlySoManyConnections()
    {
        _node.LogIn("~* maxclients=2");
        var (second, third) = (_node.Connect(), _node.Connect());
        Assert.Equal("OK OK", Ask(second, "AUTH app x ; AUTH app x"));
        Assert.Equal($"{TooMany} {TooMany} default", Ask(third, "AUTH app x ; HELLO 3 AUTH app x ; ACL WHOAMI"));

        Assert.Equal("RESET", Ask(second, "RESET"));
        Assert.Equal("OK", Ask(third, "AUTH app x"));
        Assert.Equal(TooMany, Ask(second, "AUTH app x"));

        // A lower limit closes no connection, and the count outlasts a change of the user.
        Assert.Equal("OK", _node.AsAdmin("ACL SETUSER app maxclients=1"));
        Assert.Equal("app OK", Ask(third, "ACL WHOAMI ; AUTH default x"));
        Assert.Equal(TooMany, Ask(third, "AUTH app x"));
    }

    [Fact]
    public void AConnectionThatEndsMakesRoom()
    {
        Assert.Equal("OK", _node.AsAdmin("ACL SETUSER app on nopass +@all maxclients=1"));
        for (var i = 0; i < 3; i++)
        {
            using var client = _node.Node.Connect();
            Assert.Equal("OK", Ask(client, "AUTH app x"));
        }
    }

    [Fact]
    public void AClientWithoutAPasswordCountsForTheDefaultUser()
    {
        Assert.Equal("OK OK", _node.AsAdmin("ACL SETUSER default maxclients=2 ; ACL SETUSER app on nopass +@all"));
        var third = _node.Connect();
        Assert.Equal($"{TooMany}\r\n", third.Say("PING"));
        Assert.Equal("OK", _node.AsApp("AUTH app x"));
        Assert.Equal("default", Ask(third, "ACL WHOAMI"));
    }

    [Theory]
    [InlineData("work-budget=", "from 1 to 600000")]
    [InlineData("work-budget=600001", "from 1 to 600000")]
    [InlineData("maxclients=-1", "from 1 to 2147483647")]
    [InlineData("maxclients=1k", "from 1 to 2147483647")]
    [InlineData("(+get maxclients=1)", "cannot stand in a selector")]
    public void AWrongLimitChangesNothing(string rule, string problem)
    {
        Assert.Contains(problem, _node.AsAdmin($"ACL SETUSER u on {rule}"), StringComparison.Ordinal);
        Assert.Equal("nil", _node.AsAdmin("ACL GETUSER u"));
    }

    [Fact]
    public void OnlyAUserWithLimitsShowsThem()
    {
        Assert.EndsWith("selectors [] work-budget 600000 maxclients 7]", _node.AsAdmin("ACL SETUSER u work-budget=600000 MAXCLIENTS=7 ; ACL GETUSER u"), StringComparison.Ordinal);
        Assert.EndsWith("channels  selectors []]", _node.AsAdmin("ACL SETUSER u db=1 reset ; ACL GETUSER u"), StringComparison.Ordinal);
    }
}
