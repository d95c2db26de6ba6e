using System.Net;
using System.Net.Sockets;
using KvNode.Conformance.Http;
using KvNode.Testing;

namespace KvNode.Conformance;

/// <summary>What differs on other machines: a name whose first address does not answer, and pages that are larger than 4 KiB.</summary>
public sealed class OtherMachinesTests : IDisposable
{
    private const string Name = "two-addresses.test";

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly IPAddress First = IPAddress.Parse("127.0.0.2");

    private readonly TempDirectory _directory = new("machines");
    private readonly List<Socket> _sockets = [];

    private static Dictionary<string, string> Resolver => new(StringComparer.Ordinal)
    {
        ["LD_PRELOAD"] = Shim.Machine,
        ["KVMACHINE_NAME"] = Name,
        ["KVMACHINE_FIRST"] = First.ToString(),
        ["KVMACHINE_SECOND"] = "127.0.0.1",
    };

    public void Dispose()
    {
        _sockets.ForEach(static socket => socket.Dispose());
        _directory.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void APeerIsReachedAtItsSecondAddress(bool doesFirstAccept)
    {
        using var leader = Start("leader");
        using var client = leader.Connect(Patience);
        Listen(leader.Port, doesFirstAccept);
        using var joining = Start("joining", "--join", $"{Name}:{leader.Port}");
        Assert.True(SpinWait.SpinUntil(() => client.Call("INFO", "raft").Text.Contains("raft_members:2", StringComparison.Ordinal), Patience), joining.ErrorText);
    }

    [Fact]
    public void OtherServersAreReachedAtTheirSecondAddress()
    {
        using var other = new HttpNode();
        using var node = Start("node");
        using var there = other.Node.Connect(Patience);
        using var client = node.Connect(Patience);
        var port = other.Node.Port;
        Listen(port, accepts: false);
        Listen(other.Address.Port, accepts: false);

        Assert.Equal("+OK", client.Text("MSET", "moved", "1", "ns:mirrored", "1", "synced", "1"));
        Assert.Equal("+OK", client.Text("MIGRATE", Name, port, "moved", 0, 30_000));
        Until(there, "moved");

        Assert.Equal("+OK", client.Text("RAFT", "MIRROR", "ADD", $"http://default:any@{Name}:{other.Address.Port}", "ns:"));
        Until(there, "ns:mirrored");
        Assert.Equal(":1", client.Text("RAFT", "MIRROR", "REMOVE", "ns:"));

        Assert.Equal("+OK", client.Text("REPLICAOF", Name, port));
        Until(client, "moved");
    }

    [Fact]
    public void SyncReachesBothServersAtTheirSecondAddress()
    {
        _ = Tool.Require("redis-server");
        using var source = RedisProcess.TryStart("--bind", "127.0.0.1")!;
        using var target = RedisProcess.TryStart("--bind", "127.0.0.1")!;
        Listen(source.Port, accepts: false);
        Listen(target.Port, accepts: false);
        using var from = source.Connect(Patience);
        using var to = target.Connect(Patience);
        Assert.Equal("+OK", from.Text("SET", "synced", "1"));
        using var sync = new ChildProcess(new ChildStart
        {
            Program = Repository.NodeBinary,
            Arguments = ["sync", $"{Name}:{source.Port}", $"{Name}:{target.Port}"],
            Environment = Resolver,
        });
        Until(to, "synced");
    }

    /// <summary>LMDB takes the kernel's page size, up to 32 KiB. The files then move to a machine with small pages.</summary>
    [Theory]
    [InlineData(16_384)]
    [InlineData(65_536)]
    public void AStoreWithLargePagesOpensEverywhere(int pageBytes)
    {
        var data = _directory.Sub("data");
        var sizes = (int[])[0, 100, 2_000, 4_096, 8_200, 16_384, 33_000, 70_000];
        var machine = new Dictionary<string, string>(StringComparer.Ordinal) { ["LD_PRELOAD"] = Shim.Machine, ["KVMACHINE_PAGE"] = $"{pageBytes}" };
        using (var node = NodeProcess.Start(new NodeOptions { DataDirectory = data, Environment = machine }))
        {
            using var client = node.Connect(Patience);
            Assert.Equal("+OK", client.Text(["MSET", .. Enumerable.Range(0, 20_000).Select(static i => (RespArgument)$"k{i}")]));
            Assert.All(sizes, size => Assert.Equal("+OK", client.Text("SET", $"size{size}", new string('x', size))));
            Assert.Equal(0, node.Terminate());
        }

        // The first meta page names the size. A program with LMDB inside cannot be told another one.
        var written = BitConverter.ToInt32(File.ReadAllBytes(Path.Combine(data, "lmdb", "data.mdb")), 40);
        Assert.Equal(File.Exists(Repository.NodeBinary + ".dll") ? Math.Min(pageBytes, 32_768) : written, written);
        _ = Tool.RunOk(Repository.NodeBinary, ["check", data]);
        using var again = NodeProcess.Start(data);
        using var reader = again.Connect(Patience);
        Assert.Equal(($":{10_000 + sizes.Length}", "\"k19999\""), (reader.Text("DBSIZE"), reader.Text("GET", "k19998")));
        Assert.All(sizes, size => Assert.Equal($":{size}", reader.Text("STRLEN", $"size{size}")));
    }

    private static void Until(RespClient client, string key) => Assert.True(SpinWait.SpinUntil(() => client.Text("EXISTS", key) == ":1", Patience), key);

    private NodeProcess Start(string name, params string[] arguments) =>
        NodeProcess.Start(new NodeOptions { DataDirectory = _directory.Sub(name), Arguments = arguments, Environment = Resolver });

    /// <summary>Nobody answers at the first address.</summary>
    /// <param name="accepts">False: the listener's queue is full, so the kernel drops each SYN.</param>
    private void Listen(int port, bool accepts)
    {
        Socket[] pair = [new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp), new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)];
        _sockets.AddRange(pair);
        pair[0].Bind(new IPEndPoint(First, port));
        pair[0].Listen(accepts ? 100 : 0);
        pair[1].Connect(First, port);
    }
}
