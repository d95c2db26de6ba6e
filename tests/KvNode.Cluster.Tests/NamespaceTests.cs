using System.Net;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Nodes in network namespaces, where packets are really lost.</summary>
public sealed class NamespaceTests
{
    [Fact]
    public void ClusterSurvivesPulledCablesAndOneWayLoss()
    {
        Seeds.Run(nameof(ClusterSurvivesPulledCablesAndOneWayLoss), random =>
        {
            using var network = NetworkNamespaces.Require(3);
            using var cluster = Harness.Cluster.Start(3, new ClusterOptions
            {
                Network = network,
                Environment = new Dictionary<string, string>(StringComparer.Ordinal) { [ClusterOptions.SecretVariable] = "known to these three nodes only" },
            });
            var load = new HistoryLoad(cluster, random, new LoadOptions { Timeout = TimeSpan.FromSeconds(3) }).Start();
            load.WaitForProgress();

            var leader = cluster.WaitForLeader();
            network.Cut(leader.Index);
            _ = cluster.WaitForLeader(leader);
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
            network.Heal();
            load.WaitForProgress();

            // The leader is heard by nobody but its clients.
            leader = cluster.WaitForLeader();
            foreach (var other in cluster.Others(leader.Index))
            {
                network.Silence(leader.Index, other);
            }

            _ = cluster.WaitForLeader(leader);
            _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
            network.Heal();
            load.WaitForProgress();
            load.StopAndCheck();
            cluster.RequireEqualStates();
        });
    }

    [Fact]
    public void WithoutAPasswordOtherMachinesAreRefusedInWordsThatHelp()
    {
        using var network = NetworkNamespaces.Require(1);
        using var directory = new TempDirectory("protected");
        var named = $"{network.AddressOf(0)}:{NetworkNamespaces.Port + 2}";
        var endPoint = new IPEndPoint(network.AddressOf(0), NetworkNamespaces.Port);
        var http = $"{network.AddressOf(0)}:{NetworkNamespaces.Port + 1}";
        using var node = NodeProcess.Spawn(
            new NodeOptions
            {
                DataDirectory = directory.Sub("data"),
                Address = IPAddress.Any,
                Launcher = network.LauncherOf(0),
                Arguments = ["--protected-mode", "true", "--http", $":{NetworkNamespaces.Port + 1}", "--sync-http", named, "--balancer-addr", $":{NetworkNamespaces.Port + 3}"],
            },
            NetworkNamespaces.Port);
        _ = node.LogWith("Listening on");
        using var client = new RespClient(endPoint);
        var reply = client.Text("GET", "k");
        Assert.StartsWith("-DENIED KvNode is in protected mode", reply, StringComparison.Ordinal);
        Assert.Contains("CONFIG SET requirepass", reply, StringComparison.Ordinal);

        _ = node.LogWith("balancer's clients");
        using var balanced = new RespClient(new IPEndPoint(endPoint.Address, NetworkNamespaces.Port + 3));
        Assert.Equal(reply, balanced.Text("GET", "k"));

        // A proxy on the node's machine calls from the node's own address. The node's tools still get in, and so do callers of a port without loopback.
        var (program, arguments) = (network.LauncherOf(0)[0], network.LauncherOf(0)[1..]);
        var address = $"{network.AddressOf(0)}:{NetworkNamespaces.Port}";
        Assert.StartsWith("DENIED", Tool.Run(program, [.. arguments, "redis-cli", "-u", $"redis://{address}", "PING"]).Text, StringComparison.Ordinal);
        _ = node.LogWith($":{NetworkNamespaces.Port + 1}");
        _ = node.LogWith(named);
        _ = Tool.RunOk(program, [.. arguments, "curl", "-sf", "--noproxy", "*", $"http://{named}/syncer/status"]);
        Assert.Contains("a login is needed", Tool.RunOk(program, [.. arguments, "curl", "-s", "--noproxy", "*", $"http://{http}/PING"]).Text, StringComparison.Ordinal);
        Assert.StartsWith("DENIED", Tool.Run(Repository.NodeBinary, ["cli", address, "PING"]).Errors, StringComparison.Ordinal);
        _ = Tool.RunOk(program, [.. arguments, Repository.NodeBinary, "backup", address, directory.Sub("backup.bin")]);
        Assert.Equal("OK", Tool.RunOk(program, [.. arguments, Repository.NodeBinary, "cli", address, "CONFIG", "SET", "requirepass", "pw"]).Text.Trim());
        using var welcome = new RespClient(endPoint);
        Assert.Equal("+OK", welcome.Text("AUTH", "pw"));
    }

    [Fact]
    public void NetworkOfTheTestsOwnLosesWhatItIsToldTo()
    {
        using var network = NetworkNamespaces.Require(1);
        using var directory = new TempDirectory("namespace");
        using var node = NodeProcess.Spawn(
            new NodeOptions { DataDirectory = directory.Path, Address = network.AddressOf(0), Launcher = network.LauncherOf(0) },
            NetworkNamespaces.Port);
        node.WaitUntilReady(TimeSpan.FromSeconds(60));
        using var client = node.Connect();
        Assert.Equal("+OK", client.Text("SET", "k", "v"));
        network.Cut(0);
        client.Timeout = TimeSpan.FromMilliseconds(300);
        _ = Assert.Throws<TimeoutException>(() => client.Text("GET", "k"));
        network.Heal();
        client.Timeout = TimeSpan.FromSeconds(60);
        Assert.Equal("\"v\"", client.Read().ToString());
    }
}
