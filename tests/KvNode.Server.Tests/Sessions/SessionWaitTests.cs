using System.Buffers;
using System.Reflection;
using KvNode.Protocol.Resp;
using KvNode.Server.Sessions;
using Xunit;

namespace KvNode.Server.Tests;

/// <summary>The properties of all waits of a session. A new wait adds its line, and its author so decides about both.</summary>
public sealed class SessionWaitTests
{
    private static readonly (string Name, bool FollowsReplies, bool EndsBarrier)[] Table =
    [
        ("BackPressure", true, false),
        ("CatchUpWait", true, true),
        ("ColdCheck", false, false),
        ("DeferredWait", true, false),
        ("FetchWait", false, false),
        ("MovesCheck", true, false),
        ("NamespaceCheck", true, true),
        ("NodeStateCheck", true, true),
        ("OutcomeWait", false, false),
        ("PauseCheck", true, true),
        ("ReplicationCheck", true, false),
        ("RoundWait", false, false),
        ("SlotWait", true, true),
        ("StartupCheck", true, false),
        ("UnknownPauseCheck", true, false),
    ];

    private static IEnumerable<Type> Types => typeof(IWait).Assembly.GetTypes().Where(static type => !type.IsAbstract);

    [Fact]
    public void EachWaitHasThePropertiesOfItsLine()
    {
        var waits = Types.Where(static type => type.IsAssignableTo(typeof(IWait))).OrderBy(static type => type.Name, StringComparer.Ordinal)
            .Select(static type => (IWait)Activator.CreateInstance(type, nonPublic: true)!);
        Assert.Equal(Table.OrderBy(static line => line.Name, StringComparer.Ordinal), waits.Select(static wait => (wait.GetType().Name, wait.FollowsReplies, wait.EndsBarrier)));
    }

    /// <summary>All sessions of all nodes in a process share one instance.</summary>
    [Fact]
    public void NoWaitOrCheckHasAField() => Assert.Empty(
        from type in Types
        where type.IsAssignableTo(typeof(IWait)) || type.IsAssignableTo(typeof(RareCheck))
        from member in type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
        select $"{type.Name}.{member.Name}");

    [Fact]
    public void EachCheckIsInTheList()
    {
        var checks = Types.Where(static type => type.IsAssignableTo(typeof(RareCheck))).ToHashSet();
        Type[] listed = [.. Enumerable.Range(0, checks.Count).Select(static position => RareChecks.At(position).GetType())];
        Assert.Equal(checks, [.. listed]);
        Assert.Equal([typeof(StartupCheck), typeof(RenameCheck)], listed[..2]);
        Assert.Equal([typeof(ReplyModeCheck), typeof(MonitorCheck)], listed[^2..]);
    }

    [Fact]
    public void ACommandKnowsAllItsWaitsUntilItHasRun()
    {
        using var node = new LoneNode();
        using var client = node.Connect();
        var session = client.Session;
        var moves = Enumerable.Range(0, int.MaxValue).Select(RareChecks.At).OfType<MovesCheck>().First();
        var nothing = ReadOnlySequence<byte>.Empty;
        session.Held.Hold(CommandReader.Parse(CommandArgs.Encode(Wire.Bytes("GET"), Wire.Bytes("k"))), moves);

        node.Services.Node.Pause.Begin(milliseconds: 3_600_000, holdsAll: true);
        Assert.Equal((Turn.Wait, true), RunPass());
        Assert.Equal((Turn.Wait, true), RunPass());
        node.Services.Node.Pause.End();
        Assert.Equal((Turn.NeedMore, false), RunPass());

        (Turn, bool HasWaitedForMoves) RunPass()
        {
            var pass = new Pass(session, ref nothing);
            var turn = Dispatcher.Run(ref pass);
            pass.End();
            return (turn, pass.HasWaitedFor(moves));
        }
    }
}
