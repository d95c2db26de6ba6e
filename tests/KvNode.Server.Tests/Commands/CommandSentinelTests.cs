using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Options;
using Xunit;

namespace KvNode.Server.Tests;

public sealed class CommandSentinelTests : IDisposable
{
    private const string NoSuchMaster = "-ERR No such master with that name\r\n";

    private static readonly RaftMember[] Members =
    [
        new(1, "a:1", true, RaftRole.Leader, 9), new(2, "b:2", true, RaftRole.Follower, 8), new(3, "c:3", true, Role: null, 7),
    ];

    private readonly CommandRunner _runner = new();

    public CommandSentinelTests() => _runner.Node.Status = _runner.Node.Status with { Members = Members, LeaderAddress = "a:1" };

    public void Dispose() => _runner.Dispose();

    [Fact]
    public void ANodeThatHasKnownNoLeaderKnowsNoMaster()
    {
        Assert.Equal("*-1\r\n", _runner.Run("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"));
        Assert.Equal("*0\r\n", _runner.Run("SENTINEL MASTERS"));
        Assert.Equal(NoSuchMaster, _runner.Run("SENTINEL REPLICAS mymaster"));
    }

    [Fact]
    public void RedisInsightMeetsAPlainRedis()
    {
        _runner.Node.Sentinel.OnLeader(1, "a:1");
        Assert.StartsWith("*1\r\n", _runner.Run("SENTINEL MASTERS"), StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", _runner.Run("CLIENT SETNAME redisinsight-common-658a47c1-0"));
        Assert.StartsWith("-ERR unknown command 'SENTINEL'", _runner.Run("SENTINEL MASTERS"), StringComparison.Ordinal);
    }

    [Fact]
    public void AnyNameFindsTheLeader()
    {
        _runner.Node.Sentinel.OnLeader(1, "a:1");
        Assert.Equal("*2\r\n$1\r\na\r\n$1\r\n1\r\n", _runner.Run("SENTINEL get-master-addr-by-name mymaster"));
        Assert.Equal("*2\r\n$1\r\na\r\n$1\r\n1\r\n", _runner.Run("SENTINEL get-master-addr-by-name orders"));
        Assert.StartsWith("*40\r\n$4\r\nname\r\n$6\r\norders\r\n$2\r\nip\r\n$1\r\na\r\n", _runner.Run("SENTINEL MASTER orders"), StringComparison.Ordinal);
        Assert.StartsWith("*1\r\n*40\r\n$4\r\nname\r\n$8\r\nmymaster\r\n", _runner.Run("SENTINEL MASTERS"), StringComparison.Ordinal);
        Assert.Equal("*-1\r\n", _runner.Run([.. "SENTINEL get-master-addr-by-name".Split(' ').Select(Wire.Bytes), Wire.Bytes("two words")]));
    }

    [Fact]
    public void OnlyTheLastLeaderIsDownWhileNobodyLeads()
    {
        _runner.Node.Sentinel.OnLeader(1, "a:1");
        Assert.StartsWith("*3\r\n:0\r\n", _runner.Run("SENTINEL IS-MASTER-DOWN-BY-ADDR a 1 0 *"), StringComparison.Ordinal);
        _runner.Node.Status = _runner.Node.Status with { LeaderAddress = null };
        Assert.StartsWith("*3\r\n:1\r\n", _runner.Run("SENTINEL IS-PRIMARY-DOWN-BY-ADDR a 1 0 *"), StringComparison.Ordinal);
        Assert.StartsWith("*3\r\n:0\r\n", _runner.Run("SENTINEL IS-MASTER-DOWN-BY-ADDR b 2 0 *"), StringComparison.Ordinal);
    }

    /// <summary>A new row there is open to everybody who reaches the port.</summary>
    [Fact]
    public void TheSentinelPortHasOnlyTheseCommands() => Assert.Equal(
        "AUTH CLIENT CLIENT|CAPA CLIENT|GETNAME CLIENT|ID CLIENT|INFO CLIENT|SETINFO CLIENT|SETNAME HELLO INFO PING PSUBSCRIBE PUNSUBSCRIBE QUIT ROLE SENTINEL "
        + "SUBSCRIBE UNSUBSCRIBE",
        string.Join(' ', SentinelPort.Table.All.Select(static row => row.Name).Where(static name => !name.StartsWith("SENTINEL|", StringComparison.Ordinal)).Order(StringComparer.Ordinal)));

    [Theory]
    [InlineData("10.0.0.1:4920", "", "db1:4920", "db1:26379")]
    [InlineData(":4920", "", "[::1]:4920", "[::1]:26379")]
    [InlineData("10.0.0.2:4920", "", "db1:4920", "10.0.0.2:26379")]
    [InlineData(":4920", "outside:1", "db1:4920", "outside:1")]
    public void OtherNodesLearnWhereClientsReachTheSentinelPort(string listen, string given, string advertise, string told)
    {
        _ = ListenAddress.TryParse(listen, out var address);
        var node = Assert.IsType<Invocation.RunNode>(new CommandLine(static _ => null).Parse(["--addr", "10.0.0.1:4920", "--advertise", advertise])).Options;
        Assert.Equal(told, new SentinelOptions { Listen = address, Advertise = given }.AddressFor(node, 26379));
    }

    [Theory]
    [InlineData("--sentinel-name", "two words", "no blank")]
    [InlineData("--sentinel-addr", "26379", "has no host")]
    [InlineData("--sentinel-advertise", "a:1", "needs --sentinel-addr")]
    public void AWrongFlagIsRefused(string flag, string value, string reason) =>
        Assert.Contains(reason, Assert.IsType<Invocation.Refuse>(new CommandLine(static _ => null).Parse([flag, value])).Reason, StringComparison.Ordinal);

    [Fact]
    public void TheOthersAreReplicasAndSentinelsAndSomeAreDown()
    {
        _runner.Node.Sentinel.OnLeader(1, "a:1");
        var replicas = Wire.ToJson(_runner.Run("SENTINEL REPLICAS mymaster"));
        Assert.Equal(("b:2", "slave"), (replicas[0]![1]!.ToString(), replicas[0]![9]!.ToString()));
        Assert.Equal(("c:3", "s_down,slave,disconnected"), (replicas[1]![1]!.ToString(), replicas[1]![9]!.ToString()));
        Assert.Equal(2, Wire.ToJson(_runner.Run("SENTINEL SENTINELS mymaster")).AsArray().Count);
        Assert.StartsWith("+OK 2 usable", _runner.Run("SENTINEL CKQUORUM mymaster"), StringComparison.Ordinal);
        _runner.Node.Status = _runner.Node.Status with { Members = [Members[0], Members[2], Members[2]] };
        Assert.StartsWith("-NOQUORUM 1 usable", _runner.Run("SENTINEL CKQUORUM mymaster"), StringComparison.Ordinal);
    }

    [Fact]
    public void TheLastLeaderIsTheMasterUntilAnotherOneLeads()
    {
        _runner.Node.Sentinel.OnLeader(1, "a:1");
        _runner.Node.Sentinel.OnLeader(2, address: null);
        _runner.Node.Status = _runner.Node.Status with { LeaderAddress = null, LeaderId = 0 };
        Assert.Equal("*2\r\n$1\r\na\r\n$1\r\n1\r\n", _runner.Run("SENTINEL get-master-addr-by-name mymaster"));
        Assert.Contains("s_down,o_down,master,disconnected", _runner.Run("SENTINEL MASTERS"), StringComparison.Ordinal);

        // Others may have a leader, and only they know it.
        for (var second = 0; second < 5; second++)
        {
            _runner.Node.Sentinel.Poll(_runner.Node.Status);
        }

        Assert.Equal("*-1\r\n", _runner.Run("SENTINEL get-master-addr-by-name mymaster"));
        _runner.Node.Sentinel.OnLeader(3, "b:2");
        Assert.Equal("*2\r\n$1\r\nb\r\n$1\r\n2\r\n", _runner.Run("SENTINEL get-master-addr-by-name mymaster"));
    }

    [Fact]
    public void SubscribersHearOfTheLeaderAndTheOthers()
    {
        var heard = new List<string>();
        var news = new SentinelNews((channel, message) => heard.AddRange(channel[0] == '_' ? [] : [$"{channel} {message}"]));
        var status = _runner.Node.Status;
        news.OnLeader(1, "a:1");
        news.Poll(status with { Term = 1 });
        news.OnLeader(2, address: null);
        news.OnLeader(1, "a:1");
        news.OnLeader(2, "b:2");
        RaftMember[] members = [Members[0] with { Role = null }, Members[1], Members[2] with { Role = RaftRole.Follower }];
        news.Poll(status with { Term = 2, LeaderAddress = "b:2", NodeId = 2, Members = members });
        Assert.Equal(
            [
                "+sdown master mymaster a 1",
                "+switch-master mymaster a 1 b 2",
                "+sdown slave a:1 a 1 @ mymaster b 2",
                "-sdown slave c:3 c 3 @ mymaster b 2",
            ],
            heard);
    }

    /// <summary>It may be looking already when the first message comes, and then ignores that one.</summary>
    [Fact]
    public void StackExchangeRedisHearsOfTheLeaderSeveralTimes()
    {
        var heard = new List<string>();
        var news = new SentinelNews((channel, message) => heard.AddRange(channel == "__Booksleeve_MasterChanged" ? [message] : []));
        var status = _runner.Node.Status;
        foreach (var leader in new[] { "a:1", "b:2" })
        {
            heard.Clear();
            news.OnLeader(2, address: null);
            news.OnLeader(2, leader);
            Assert.Equal([leader], heard);
            for (var second = 0; second < 60; second++)
            {
                news.Poll(status with { Term = 2, LeaderAddress = leader });
            }

            Assert.Equal([leader, leader, leader, leader], heard);
        }
    }

    [Fact]
    public void MessagesNameTheClusterAsClientsCallIt()
    {
        var heard = new List<string>();
        var news = new SentinelNews((channel, message) => heard.AddRange(channel[0] == '_' ? [] : [message.Split(' ')[0]]));
        news.Listed.OfFlags = ["orders"];
        for (var i = 0; i < 100; i++)
        {
            Assert.True(news.TryAddName(Wire.Bytes($"name{i}")));
        }

        Assert.False(news.TryAddName(new byte[Limits.MasterNameBytesMax + 1]));
        news.OnLeader(1, "a:1");
        news.OnLeader(2, "b:2");
        Assert.Equal(Limits.MasterNamesMax + 2, heard.Count);
        Assert.Equal("name99", heard[0]);
        Assert.Equal([SentinelNames.Default, "orders"], heard[^2..]);
    }
}
