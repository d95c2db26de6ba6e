using KvNode.Conformance.Codis;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>A stored value can be far longer than the node's memory, and the commands that move keys send it as one argument.</summary>
public sealed class HugeValueMoveTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private readonly TempDirectory _directory = new("huge");
    private readonly NodeProcess _node;
    private readonly RespClient _client;

    public HugeValueMoveTests()
    {
        _node = NodeProcess.Start(_directory.Sub("data"), "--memory", "256mb");
        _client = _node.Connect(Patience);
    }

    public void Dispose()
    {
        _client.Dispose();
        _node.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData("BF.RESERVE huge 0.01 1000000000", 1)]
    [InlineData("SETRANGE huge 500000000 x", 1)]
    [InlineData("EVAL return(redis.call('XADD','huge','*','f',string.rep('v',1000000))) 0", 80)]
    public void AValueBeyondTheMemoryIsRefusedAndStays(string write, int times)
    {
        using var target = new FakeTarget(FakeTarget.TakeAll).Start();
        var to = $"127.0.0.1 {target.Port}";
        for (var i = 0; i < times; i++)
        {
            Assert.DoesNotMatch("^-", Run(write));
        }

        Assert.Equal("+OK", Run("SET small 1"));
        string[] moves =
        [
            $"MIGRATE {to} huge 0 60000", $"MIGRATE {to} huge 0 60000 COPY", $"MIGRATE {to}  0 60000 KEYS huge small", $"SLOTSMGRTONE {to} 60000 huge",
            $"SLOTSMGRTONE-ASYNC {to} 60000 0 0 huge", "SLOTSMGRTONE-ASYNC-DUMP 60000 0 huge",
        ];
        foreach (var move in moves)
        {
            Assert.Matches("^-ERR .*the value of 'huge' is too long to move", Run(move));
        }

        Assert.Contains("the value is too long", Run("RAFT DUMP huge"), StringComparison.Ordinal);
        Assert.Equal((":1", ":0"), (Run("EXISTS huge"), Run("EXISTS small")));
    }

    [Fact]
    public void AValueOfNearlyAQuarterOfTheMemoryMoves()
    {
        _ = Tool.Require("redis-server");
        using var target = RedisProcess.TryStart()!;
        using var there = target.Connect(Patience);
        Assert.Equal(":60000001", Run("SETRANGE long 60000000 x"));
        Assert.Equal("+OK", Run($"MIGRATE 127.0.0.1 {target.Port} long 0 120000 REPLACE"));
        Assert.Equal("x", there.Call("GETRANGE", "long", 60_000_000, -1).Text);
    }

    private string Run(string command) => _client.Text([.. command.Split(' ')]);
}
