using System.Net.Security;
using System.Security.Authentication;
using KvNode.Testing;
using static KvNode.Testing.IssuedCertificate;

namespace KvNode.Cluster.Tests;

/// <summary>Who is a node and who a client, where one authority signs for both and the cluster has no secret.</summary>
public sealed class CertificateAccessTests : IDisposable
{
    private const string NoMember = "a certificate alone admits no node";
    private const string WrongName = "does not name the host of its --advertise";

    private static readonly string[] FirstPassword = ["--requirepass", "first"];

    private readonly TempDirectory _folder = new("access");
    private readonly List<NodeProcess> _nodes = [];
    private readonly IssuedCertificate _root = Authority("root");
    private readonly IssuedCertificate _member;

    // As cert-manager makes it: without extended key usages.
    private readonly IssuedCertificate _application;
    private string? _password = "first";

    public CertificateAccessTests()
    {
        _member = Leaf(_root, names: "IP:127.0.0.1,DNS:nodes.example");
        _application = Leaf(_root, usages: "", names: "DNS:localhost", subject: "/CN=ada");
    }

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _folder.Dispose();
    }

    [Fact]
    public void ANewNodeNeedsThePasswordOfAnAdministratorOrAnInvitation()
    {
        var first = Start(_member, FirstPassword);
        Expect(first, "+OK", "SET", "a", "data");
        Expect(first, "+OK", "ACL", "SETUSER", "app", "on", ">of-app", "~*", "+@all", "-@admin");
        string[] join = ["--join", AddressOf(first)];

        var port = Ports.Free();
        NodeProcess[] refused = [Start(_application, ["--advertise", $"localhost:{port}", .. join], port), Start(_member, [.. join, "--requirepass", "of-app"])];
        Array.ForEach(refused, static node => node.LogWith(NoMember));
        _ = first.LogWith(NoMember);
        Expect(first, "raft_members:1", "INFO", "raft");

        Expect(Start(_member, [.. join, .. FirstPassword]), "data", "GET", "a");
        Assert.DoesNotContain("ERR", Ask(first, shown: null, "RAFT", "SERVER", "ADD", AddressOf(refused[1])), StringComparison.Ordinal);
        Expect(refused[1], "data", "GET", "a");
        Expect(first, "raft_members:3", "INFO", "raft");
    }

    [Fact]
    public void AfterARotationALostDiskComesBackAndAMemberMovesButNobodyTakesAMembersName()
    {
        var (nodes, flags) = StartThree();
        Expect(nodes[0], "+OK", "CONFIG", "SET", "requirepass", "second");
        _password = "second";
        Expect(nodes[2], "data", "GET", "a");
        nodes[2].Kill9();
        Directory.Delete(nodes[2].Options.DataDirectory, recursive: true);

        var other = Start(_application, ["--advertise", AddressOf(nodes[2]), "--join", AddressOf(nodes[0])], nodes[2].Port);
        _ = other.LogWith(WrongName);
        other.Kill9();
        Directory.Delete(other.Options.DataDirectory, recursive: true);

        var back = Start(_member, flags, nodes[2].Port);
        _ = back.LogWith("is a voter");
        Expect(back, "data", "GET", "a");

        Assert.Equal(0, nodes[1].Terminate());
        var port = Ports.Free();
        Directory.Move(nodes[1].Options.DataDirectory, _folder.Sub($"{port}"));
        Expect(Start(_member, FirstPassword, port), "+OK", "SET", "b", "moved");
        _ = Start(_member, ["--join", AddressOf(nodes[0]), .. FirstPassword]).LogWith(NoMember);
    }

    [Fact]
    public void AMemberThatHasMissedARotationAndANewLeaderCatchesUp()
    {
        var (nodes, flags) = StartThree();
        Assert.Equal(0, nodes[2].Terminate());
        Expect(nodes[0], "+OK", "CONFIG", "SET", "requirepass", "second");
        _password = "second";
        var leader = Start(_member, ["--join", AddressOf(nodes[0]), "--requirepass", "second"]);
        _ = leader.LogWith("is a voter");
        Expect(leader, "+OK", "RAFT", "TRANSFER", AddressOf(leader));
        Expect(leader, "+OK", "SET", "a", "later");
        Expect(Start(_member, flags, nodes[2].Port), "later", "GET", "a");
    }

    /// <summary>The last release keeps such a cluster at level 6. Two upgraded members would raise the level, and shut the third one out.</summary>
    [Fact(Explicit = true)]
    public void AnUpgradeWaitsForAMemberWhoseCertificateLacksItsHost()
    {
        var earlier = Tool.OfVariable("KVNODE_RELEASE_1_6_0", "release 1.6.0");
        var (nodes, flags) = StartThree(earlier, "--hold-cluster-level", "6");
        Restart(2, _application, earlier);
        Restart(1, _member, earlier);
        Restart(0, _member, earlier);
        Expect(nodes[0], "cluster_level:6", "INFO", "raft");

        // The operator goes on to a second member, against the advice.
        Assert.Contains("still runs an earlier one", Refusal(0, _member), StringComparison.Ordinal);
        Expect(nodes[1], "+OK", "SET", "b", "two are left");
        Assert.Contains(AddressOf(nodes[2]), Refusal(1, _member).Split("held back by")[1].Split("This release")[0], StringComparison.Ordinal);
        Assert.Contains("its certificate does not name the host", Refusal(2, _application), StringComparison.Ordinal);

        // The way back, and then the steps of the message.
        for (var at = 0; at < nodes.Length; at++)
        {
            nodes[at] = Start(at == 2 ? _application : _member, flags, nodes[at].Port, earlier);
        }

        Expect(nodes[2], "two are left", "GET", "b");
        Expect(nodes[0], "cluster_level:6", "INFO", "raft");
        _ = nodes[2].LogWith("its certificate does not name the host");
        Restart(2, _member, earlier);
        Expect(nodes[0], "cluster_level:7", "INFO", "raft");
        for (var at = 0; at < nodes.Length; at++)
        {
            Restart(at, _member, program: null);
        }

        Expect(nodes[0], "cluster_level:8", "INFO", "raft");
        Expect(nodes[2], "data", "GET", "a");

        void Restart(int at, IssuedCertificate shown, string? program)
        {
            Assert.Equal(0, nodes[at].Terminate());
            nodes[at] = Start(shown, flags, nodes[at].Port, program);
            Expect(nodes[at], "+OK", "SET", "c", $"{at}");
        }

        string Refusal(int at, IssuedCertificate shown)
        {
            Assert.Equal(0, nodes[at].Terminate());
            var refused = Start(shown, flags, nodes[at].Port);
            Assert.Equal(ExitCodes.JoinRefused, refused.WaitForExit());
            return refused.LogWith("cannot be upgraded yet");
        }
    }

    [Fact]
    public void AMemberOfAnotherShardNeedsOnlyItsAddress()
    {
        var balancer = Ports.Free();
        string[] flags = ["--cluster-mode", .. FirstPassword, "--balancer-addr", $"127.0.0.1:{balancer}"];
        var (first, second) = (Start(_member, ["--cluster-mode", .. FirstPassword]), Start(_member, flags));
        Expect(first, "+OK", "SET", "a", "data");
        Expect(second, "+OK", "CLUSTER", "MEET", "127.0.0.1", $"{first.Port}");
        Expect(second, "cluster_state:ok", "CLUSTER", "INFO");

        // A data port changes only its own shard, so the second one knows no administrator's password of the first any more.
        Assert.Equal(0, second.Terminate());
        Expect(first, "+OK", "ACL", "SETUSER", "default", "resetpass", ">second");
        second = Start(_member, flags, second.Port);
        Expect(second, "cluster_state:ok", "CLUSTER", "INFO");
        _password = "second";
        Expect(first, "+OK", "ACL", "SETUSER", "app", "on", ">of-app", "~*", "+get");
        _password = "first";
        Expect(second, "+OK", "ACL", "SETUSER", "app", "on", ">of-app", "~*", "+get");
        Assert.True(SpinWait.SpinUntil(() => Talk(balancer, shown: null, [["AUTH", "app", "of-app"], ["GET", "a"]]).Contains("data", StringComparison.Ordinal), TimeSpan.FromMinutes(1)));
        Assert.DoesNotContain(NoMember, first.ErrorText, StringComparison.Ordinal);
    }

    [Fact]
    public void ANewShardNeedsThePasswordOrAnAdministratorsMeet()
    {
        var first = Start(_member, ["--cluster-mode", .. FirstPassword]);
        Expect(first, "+OK", "SET", "a", "data");
        var second = Start(_member, ["--cluster-mode"]);
        _password = null;
        Expect(second, NoMember, "CLUSTER", "MEET", "127.0.0.1", $"{first.Port}");
        _password = "first";
        Expect(first, "+OK", "CLUSTER", "MEET", "127.0.0.1", $"{second.Port}");

        var third = Start(_member, ["--cluster-mode", .. FirstPassword]);
        Expect(third, "+OK", "CLUSTER", "MEET", "127.0.0.1", $"{second.Port}");
        Array.ForEach([first, second, third], node => Expect(node, "cluster_known_nodes:3", "CLUSTER", "INFO"));
    }

    [Fact]
    public void NoBackupOfARunningNodeHasMasterauth()
    {
        using var node = NodeProcess.Start(_folder.Sub("plain"));
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "masterauth", "of-the-old-redis", "masteruser", "migration"));
        _ = Tool.RunOk(Repository.NodeBinary, ["backup", AddressOf(node), _folder.Sub("state.bin")]);
        Assert.Equal("+OK", client.Text("SAVE"));
        var files = Directory.GetFiles(_folder.Path, "state.bin", SearchOption.AllDirectories);
        Assert.Equal(2, files.Length);
        foreach (var content in files.Select(static file => Tool.RunOk(Tool.Require("lz4"), ["-dc", file]).Text))
        {
            Assert.Contains("masteruser migration", content, StringComparison.Ordinal);
            Assert.DoesNotContain("of-the-old-redis", content, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void AnExpectedNameMakesACertificateANodes()
    {
        string[] names = ["--tls-expected-peer-name", "other.example nodes.example"];
        var first = Start(_member, [.. names, .. FirstPassword]);
        Expect(first, "+OK", "SET", "a", "data");
        string[] join = ["--join", AddressOf(first)];
        Expect(Start(Leaf(_root, names: "DNS:*.nodes.example,DNS:nodes.example"), [.. names, .. join]), "data", "GET", "a");
        _ = Start(Leaf(_root), [.. join, .. FirstPassword]).LogWith("no proof of belonging");
        Assert.Contains("data", Ask(first, _application, "GET", "a"), StringComparison.Ordinal);

        var replica = Start(_member, [.. FirstPassword, "--tls-expected-peer-name", "wrong.example"]);
        Expect(replica, "+OK", "CONFIG", "SET", "tls-replication", "yes", "masterauth", "first");
        Expect(replica, "+OK", "REPLICAOF", "localhost", $"{first.Port}");
        Expect(replica, "no name of tls-expected-peer-name", "INFO", "replication");
        Expect(replica, "at least one name", "CONFIG", "SET", "tls-expected-peer-name", " ");
        Expect(replica, "+OK", "CONFIG", "SET", "tls-expected-peer-name", "NODES.example");
        Expect(replica, "data", "GET", "a");
    }

    [Fact]
    public void ACertificateLogsAClientInAsItsUserAlsoAtOtherShards()
    {
        var balancer = Ports.Free();
        var first = Start(_member, ["--cluster-mode", .. FirstPassword]);
        Expect(first, "+OK", "SET", "a", "data");
        var second = Start(_member, ["--cluster-mode", .. FirstPassword, "--tls-auth-clients-user", "CN", "--balancer-addr", $"127.0.0.1:{balancer}"]);
        Expect(second, "+OK", "CLUSTER", "MEET", "127.0.0.1", $"{first.Port}");
        Assert.StartsWith("-NOAUTH", AsApplication(second.Port, "ACL WHOAMI"), StringComparison.Ordinal);
        Expect(second, "tls-cert", "ACL", "LOG");
        Expect(second, "acl_access_denied_tls_cert:1", "INFO", "stats");

        Array.ForEach([first, second], node => Expect(node, "+OK", "ACL", "SETUSER", "ada", "on", "~*", "+get", "+acl|whoami"));
        Assert.Contains("ada", AsApplication(second.Port, "ACL WHOAMI"), StringComparison.Ordinal);
        Assert.StartsWith("-NOAUTH", AsApplication(second.Port, "RESET", "ACL WHOAMI"), StringComparison.Ordinal);
        Assert.Contains("data", AsApplication(balancer, "GET a"), StringComparison.Ordinal);
        Assert.StartsWith("-NOPERM", AsApplication(balancer, "SET a b"), StringComparison.Ordinal);

        Assert.StartsWith("-NOAUTH", AsApplication(first.Port, "GET a"), StringComparison.Ordinal);
        Expect(first, "+OK", "CONFIG", "SET", "tls-auth-clients-user", "cn");
        Assert.Contains("data", AsApplication(first.Port, "GET a"), StringComparison.Ordinal);
        Expect(first, "+OK", "ACL", "SETUSER", "ada", "off");
        Assert.StartsWith("-NOAUTH", AsApplication(first.Port, "GET a"), StringComparison.Ordinal);
    }

    private static string AddressOf(NodeProcess node) => $"127.0.0.1:{node.Port}";

    /// <returns>The last reply; empty if the node hangs up.</returns>
    private static string Talk(int port, IssuedCertificate? shown, IEnumerable<string[]> commands)
    {
        using var client = new RespClient(port);
        try
        {
            client.UseTls(new SslClientAuthenticationOptions
            {
                TargetHost = "node",
                AllowTlsResume = false,
                ClientCertificateContext = shown?.Context(),
                RemoteCertificateValidationCallback = static (_, certificate, _, _) => certificate is not null,
            });
            return commands.Select(command => client.Text([.. command.Select(static word => (RespArgument)word)])).ToList()[^1];
        }
        catch (Exception e) when (e is IOException or AuthenticationException)
        {
            return "";
        }
    }

    private string AsApplication(int port, params string[] commands) => Talk(port, _application, commands.Select(static command => command.Split(' ')));

    private string Ask(NodeProcess node, IssuedCertificate? shown, params string[] command) =>
        Talk(node.Port, shown, _password is null ? [command] : [["AUTH", _password], command]);

    private void Expect(NodeProcess node, string part, params string[] command)
    {
        _ = node.LogWith("Listening on");
        var deadline = DateTime.UtcNow.AddMinutes(2);
        while (Ask(node, shown: null, command) is var reply && !reply.Contains(part, StringComparison.Ordinal))
        {
            Assert.True(DateTime.UtcNow < deadline, $"{string.Join(' ', command)}: {reply}\n{node.ErrorText}");
            Thread.Sleep(200);
        }
    }

    /// <returns>Three voters with the key <c>a</c>, and their flags without the further ones.</returns>
    private (NodeProcess[] Nodes, string[] Flags) StartThree(string? program = null, params string[] further)
    {
        int[] ports = [Ports.Free(), Ports.Free(), Ports.Free()];
        string[] flags = [.. FirstPassword, "--join", string.Join(',', ports.Select(static port => $"127.0.0.1:{port}"))];
        var nodes = Array.ConvertAll(ports, port => Start(_member, [.. flags, .. further], port, program));
        Array.ForEach(nodes, node => Expect(node, "+OK", "SET", "a", "data"));
        return (nodes, flags);
    }

    private NodeProcess Start(IssuedCertificate shown, string[] flags, int port = 0, string? program = null)
    {
        port = port > 0 ? port : Ports.Free();
        var file = _folder.Sub($"{port}.pem");
        File.WriteAllText(file, shown.Pem + shown.Key);
        File.WriteAllText(_folder.Sub($"{port}.ca"), _root.Pem);
        var options = new NodeOptions
        {
            DataDirectory = _folder.Sub($"{port}"),
            Program = program ?? Repository.NodeBinary,
            Arguments = ["--tls-cert", file, "--tls-key", file, "--tls-ca", _folder.Sub($"{port}.ca"), .. flags],
        };
        var node = NodeProcess.Spawn(options, port);
        _nodes.Add(node);
        return node;
    }
}
