using KvNode.Protocol.Resp;
using KvNode.Raft;
using Xunit;
using static KvNode.Server.Tests.SearchNode;

namespace KvNode.Server.Tests;

/// <summary>DBSIZE and quick scripts that only read stay on their socket loop, and leave it when they are long.</summary>
public sealed class PassTrialTests : IDisposable
{
    private const string Script = "`for i = 1, ARGV[1] do end return redis.call(unpack(ARGV, 2))`";

    private readonly LoneNode _node = new();
    private readonly LoneNode.LoneClient _client;

    public PassTrialTests()
    {
        _client = _node.ConnectOnLoop();
        _ = Ask("MSET k 1 secret 2");
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
    }

    [Theory]
    [InlineData("PING", $"EVAL_RO {Script} 0 1 GET k")]
    [InlineData("EVAL `#!lua flags=no-writes\nreturn redis.call('GET', 'k')` 0", "EVAL `#!lua flags=no-writes\nreturn redis.call('GET', 'k')` 0")]
    [InlineData("FUNCTION LOAD `#!lua name=l\nredis.register_function{function_name='f', callback=function() return '1' end, flags={'no-writes'}}`", "FCALL_RO f 0")]
    public void AQuickScriptStaysOnItsLoop(string setup, string read)
    {
        _ = Ask(setup);
        Assert.Equal("$1\r\n1\r\n", AskOnLoop(read));
    }

    [Fact]
    public void ANodeLearnsWhichScriptsAreQuick() =>
        Assert.True(SpinWait.SpinUntil(() => !AskAndSeeDeferral("EVAL_RO `return 1` 0").IsDeferred, TimeSpan.FromMinutes(1)));

    [Theory]
    [InlineData("1e7 GET k", "$1\r\n1\r\n")]
    [InlineData("1 DBSIZE", ":2\r\n")]
    public void ALongRunLeavesTheLoopAndSoDoesTheNextOne(string arguments, string reply)
    {
        _ = AskOnLoop($"EVAL_RO {Script} 0 1 GET k");
        Assert.Equal((reply, true), AskAndSeeDeferral($"EVAL_RO {Script} 0 {arguments}"));
        Assert.True(AskAndSeeDeferral($"EVAL_RO {Script} 0 1 GET k").IsDeferred);
    }

    [Fact]
    public void AScriptOnTheLoopHasTheRightsOfItsUser()
    {
        _ = Ask("ACL SETUSER ann on >secret ~k +@all");
        Assert.Equal("+OK\r\n", Ask("AUTH ann secret"));
        Assert.StartsWith("-ERR ACL failure", AskOnLoop($"EVAL_RO {Script} 0 1 GET secret"), StringComparison.Ordinal);
    }

    [Fact]
    public void AScriptThatSelectsLeavesTheNextReadItsDatabase()
    {
        var select = $"EVAL_RO {Script} 0 1 SELECT 1";
        _ = AskOnLoop(select);
        Assert.Equal("+OK\r\n$1\r\n1\r\n", _client.Ask(Encode(select), Encode("GET k")));
    }

    [Fact]
    public void InAClusterAQuickScriptStaysOnItsLoopAfterABarrier()
    {
        const string Read = $"EVAL_RO {Script} 0 1 GET k";
        using var node = new LoneNode(readsLocally: false);
        using var client = node.ConnectOnLoop();
        _ = client.Ask(Encode(Read));
        var deferred = client.Session.Deferred;
        node.Miss("SET k new");
        NoteQuickRuns(node, Read);
        Assert.Equal(("$3\r\nnew\r\n", deferred), (client.Ask(Encode(Read)), client.Session.Deferred));

        node.Barrier = ProposalStatus.NoLeader;
        NoteQuickRuns(node, Read);
        Assert.StartsWith("-", client.Ask(Encode(Read)), StringComparison.Ordinal);
    }

    [Fact]
    public void ACountLeavesTheLoopOnlyAfterManyWrites()
    {
        Assert.Equal((":2\r\n", false), AskAndSeeDeferral("DBSIZE"));
        _ = Ask("EVAL `for i = 1, 3000 do redis.call('SET', i, i) end` 0");
        Assert.Equal((":3002\r\n", true), AskAndSeeDeferral("DBSIZE"));
        Assert.Equal((":3002\r\n", false), AskAndSeeDeferral("DBSIZE"));
    }

    private static byte[] Encode(string line) => CopyNode.Encode(Words(line));

    private string Ask(string line) => _client.Ask(Encode(line));

    private (string Reply, bool IsDeferred) AskAndSeeDeferral(string line)
    {
        var before = _client.Session.Deferred;
        return (Ask(line), _client.Session.Deferred > before);
    }

    /// <summary>On a busy machine a run may seem long, so the test makes up the earlier runs. The first real one compiles the script.</summary>
    private string AskOnLoop(string line)
    {
        var usual = Ask(line);
        NoteQuickRuns(_node, line);
        Assert.Equal((usual, false), AskAndSeeDeferral(line));
        NoteQuickRuns(_node, line);
        return usual;
    }

    private static void NoteQuickRuns(LoneNode node, string line)
    {
        var args = CommandReader.Parse(Encode(line));
        while (!node.Services.QuickReaders.AreShort(args))
        {
            node.Services.QuickReaders.Note(args, isLong: false);
        }
    }
}
