using KvNode.Commands;
using KvNode.Commands.Table;
using KvNode.Protocol.Resp;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The way that a command takes through a session.</summary>
public sealed class RouterTests
{
    [Theory]
    [InlineData("GET k", "", nameof(Route.Read))]
    [InlineData("GET k", "outstanding", nameof(Route.Read))]
    [InlineData("GET k", "multi", nameof(Route.Queue))]
    [InlineData("SET k v", "", nameof(Route.Write))]
    [InlineData("SET k v", "long", nameof(Route.Write))]
    [InlineData("SET k v", "behind", nameof(Route.Write))]
    [InlineData("SET k v GET", "long", nameof(Route.EstimatedWrite))]
    [InlineData("INCR k", "long", nameof(Route.Write))]
    [InlineData("HSET k f v", "long", nameof(Route.Write))]
    [InlineData("RPUSH k e", "long", nameof(Route.Write))]
    [InlineData("RPOP k", "long", nameof(Route.EstimatedWrite))]
    [InlineData("HGETDEL k FIELDS 1 f", "long", nameof(Route.EstimatedWrite))]
    [InlineData("RPOPLPUSH a b", "", nameof(Route.Write))]
    [InlineData("RPOPLPUSH a b", "long", nameof(Route.EstimatedWrite))]
    [InlineData("RENAME a b", "", nameof(Route.EstimatedWrite))]
    [InlineData("EVAL return 0", "", nameof(Route.Script))]
    [InlineData("EVAL_RO return 0", "", nameof(Route.Read))]
    [InlineData("SORT k", "", nameof(Route.ReadForm))]
    [InlineData("SORT k STORE t", "", nameof(Route.EstimatedWrite))]
    [InlineData("SORT k", "multi", nameof(Route.Queue))]
    [InlineData("BLPOP k 0", "", nameof(Route.Alone))]
    [InlineData("BLPOP k 0", "multi", nameof(Route.Queue))]
    [InlineData("XREAD STREAMS k 0", "", nameof(Route.Read))]
    [InlineData("XREAD BLOCK 0 STREAMS k 0", "", nameof(Route.Alone))]
    [InlineData("XREADGROUP GROUP g c STREAMS k >", "", nameof(Route.EstimatedWrite))]
    [InlineData("XREADGROUP GROUP g c BLOCK 0 STREAMS k >", "", nameof(Route.Alone))]
    [InlineData("PUBLISH c m", "", nameof(Route.Write))]
    [InlineData("PUBLISH c m", "behind", nameof(Route.Alone))]
    [InlineData("SUBSCRIBE c", "", nameof(Route.Alone))]
    [InlineData("SUBSCRIBE c", "subscriptions", nameof(Route.Alone))]
    [InlineData("UNSUBSCRIBE c", "subscriptions", nameof(Route.Local))]
    [InlineData("UNSUBSCRIBE", "subscriptions", nameof(Route.Slow))]
    [InlineData("PING", "subscriptions outstanding", nameof(Route.Local))]
    [InlineData("CLIENT GETNAME", "", nameof(Route.Local))]
    [InlineData("CLIENT GETNAME", "outstanding", nameof(Route.Alone))]
    [InlineData("CLIENT GETNAME", "multi", nameof(Route.Queue))]
    [InlineData("QUIT", "multi", nameof(Route.Local))]
    [InlineData("CONFIG GET x", "", nameof(Route.Alone))]
    [InlineData("CONFIG SET maxmemory 1", "", nameof(Route.Alone))]
    [InlineData("KEYS *", "", nameof(Route.Alone))]
    [InlineData("WAIT 1 0", "", nameof(Route.Alone))]
    [InlineData("MULTI", "", nameof(Route.TransactionStep))]
    [InlineData("EXEC", "multi", nameof(Route.TransactionStep))]
    public void ACommandTakesItsRoute(string command, string facts, string route) => Assert.Equal(route, RouteOf(command, facts).ToString());

    [Fact]
    public void AReadWithVeryManyKeysIsSlow() =>
        Assert.Equal(Route.Slow, RouteOf("MGET" + string.Concat(Enumerable.Repeat(" k", CommandLimits.PromptArgumentsMax)), facts: ""));

    [Fact]
    public void TheShortCutLeadsWhereTheRouteDoes()
    {
        foreach (var spec in CommandTable.Default.All.Where(static spec => spec.HasShortCut))
        {
            var args = Parse(spec.Name + string.Concat(Enumerable.Repeat(" 1", Math.Abs(spec.Arity) - 1)));
            Assert.True(Router.TakesShortCut(spec, args));
            Assert.Equal((spec.Name, spec is ReadCommand ? Route.Read : Route.Write), (spec.Name, Router.Of(spec, args, CallSize.Of(spec, args, holdsLongValues: false), default)));
        }
    }

    private static Route RouteOf(string command, string facts)
    {
        var args = Parse(command);
        Assert.True(CommandTable.Default.TryFindForClients(args, out var spec));
        return Router.Of(spec, args, CallSize.Of(spec, args, Has("long")), new RouteFacts(Has("multi"), Has("outstanding"), Has("subscriptions"), Has("behind")));

        bool Has(string fact) => facts.Contains(fact, StringComparison.Ordinal);
    }

    private static CommandArgs Parse(string command) => CommandReader.Parse(CommandArgs.Encode([.. command.Split(' ').Select(Wire.Bytes)]));
}
