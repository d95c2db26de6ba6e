using System.Net;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>The machines of the long trial: nodes at three sites with host names, TLS, ACL files, disks of their own and one archive, behind one TCP balancer.</summary>
internal sealed class Deployment : IDisposable
{
    private const int Sites = 3;
    private const int FarSite = 1;
    private const string BalancerFlag = "--balancer-addr";
    private const string HttpFlag = "--http";

    private readonly TempDirectory _directory = new("trial");
    private readonly ClusterCertificates _certificates = new();
    private readonly Names _names;
    private readonly Balancer _balancer;
    private volatile Harness.Cluster[] _balanced = [];
    private volatile HealthChecks? _checks;
    private string[] _modeOfFirst = [];

    public Deployment()
    {
        _names = new Names(_directory.Sub("names"));
        _balancer = new Balancer(BalancedPorts);
        Users = new AclFiles(_directory.Sub("users"));
    }

    public AclFiles Users { get; }

    public ShardedCluster Sharded { get; } = new();

    /// <summary>The cluster with which the trial begins and ends. In between it is the anchor shard.</summary>
    public Harness.Cluster First => Sharded[0];

    public string Archive => _directory.Sub("archive");

    public static int HttpPortOf(ClusterNode node) => PortOf(node, HttpFlag);

    public string NewPath(string name) => _directory.Sub(name);

    /// <summary>A plain client at the one address.</summary>
    public RespClient Connect(TimeSpan timeout) => RespClient.Open(new IPEndPoint(IPAddress.Loopback, _balancer.Port), timeout, _certificates.ForClient());

    /// <summary>The same, logged in. A node that does not serve yet counts as a broken connection.</summary>
    public RespClient ConnectAs(string user, TimeSpan timeout)
    {
        var connection = Connect(timeout);
        try
        {
            var reply = AclFiles.LogIn(connection, user);
            if (reply.IsError && Replies.FateOf(reply) == Fate.NotExecuted)
            {
                throw new IOException(reply.Text);
            }

            Assert.False(reply.IsError, $"the login of {user} answers {reply}");
            return connection;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    public void StartFirst(string program)
    {
        var node = Sharded.Plan(1, OptionsWith(() => _modeOfFirst)).Nodes[0];
        node.Program = program;
        node.Start();
        _ = First.Join(program);
        _ = First.Join(program);
        Balance(First);
    }

    /// <summary>The members that join later get the flag too.</summary>
    public void RestartInClusterMode(ClusterNode node)
    {
        _modeOfFirst = ["--cluster-mode"];
        node.RestartWith(_modeOfFirst);
    }

    /// <summary>Starts an empty node at each site.</summary>
    public Harness.Cluster StartNodesOfShard()
    {
        var shard = Sharded.Plan(Sites, OptionsWith(static () => ["--meet", "wait"]));
        shard.Heal();
        return shard;
    }

    /// <summary>New connections go to all nodes of these shards, so clients also meet the faulty ones.</summary>
    public void Balance(params Harness.Cluster[] shards)
    {
        _balanced = shards;
        _checks = null;
    }

    /// <summary>Until the next <see cref="Balance"/>, new connections go only to the nodes that pass these checks.</summary>
    public void Obey(HealthChecks checks) => _checks = checks;

    /// <summary>Starts <c>kvnode shards</c>.</summary>
    public ChildProcess StartTool(string[] words)
    {
        var environment = _names.Variables;
        foreach (var flag in _certificates.Flags.Chunk(2))
        {
            environment["KVNODE_" + flag[0][2..].Replace('-', '_').ToUpperInvariant()] = flag[1];
        }

        return new ChildProcess(new ChildStart { Program = Repository.NodeBinary, Arguments = ["shards", .. words], Environment = environment });
    }

    public void Dispose()
    {
        _balancer.Dispose();
        Sharded.Dispose();
        _certificates.Dispose();
        _directory.Dispose();
    }

    /// <summary>A node that replaces the oldest one gets its site.</summary>
    private static bool IsFar(int index) => index % Sites == FarSite;

    private static int PortOf(ClusterNode node, string flag) => int.Parse(node.Arguments.SkipWhile(word => word != flag).ElementAt(1).Split(':')[1]);

    /// <summary>If no node is ready, the balancer tries them all.</summary>
    private int[] BalancedPorts()
    {
        var checks = _checks;
        ClusterNode[] nodes = [.. _balanced.SelectMany(static shard => shard.Nodes)];
        var ready = Array.FindAll(nodes, node => checks?.IsReady(node) != false);
        return Array.ConvertAll(ready.Length > 0 ? ready : nodes, static node => PortOf(node, BalancerFlag));
    }

    private ClusterOptions OptionsWith(Func<string[]> mode) => new()
    {
        WithFaults = true,
        Certificates = _certificates,
        Names = _names,

        // A tmpfs takes memory only for its files. With less than 4 GiB free, a node with --cluster-mode would keep a file as its reserve.
        DiskSize = "5g",
        Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "known to these three sites only" },
        Arguments = [.. ClusterOptions.Small, "--backup-to", Archive, "--backup-every", "120", "--scrub-interval", "30"],
        ArgumentsOf = index =>
        [
            "--availability-zone", $"site-{index % Sites}", "--acl-file", Users.Create(index),
            BalancerFlag, $"127.0.0.1:{Ports.Free()}", HttpFlag, $"127.0.0.1:{Ports.Free()}", .. mode(),
        ],
        Route = static (from, to) => new Route(IsFar(from) == IsFar(to) ? 1 : 25, LossShare: 0.01),
    };
}
