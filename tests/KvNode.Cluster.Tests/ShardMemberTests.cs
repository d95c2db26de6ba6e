using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Nodes without <c>--join</c>, which Redis's tools make into shards. The keys <c>bar</c> and <c>foo</c> have the slots 5061 and 12182.</summary>
public sealed partial class ShardMemberTests : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(3);

    private readonly TempDirectory _directory = new("shard-members");
    private readonly List<NodeProcess> _nodes = [];
    private string[] _flags = [];
    private int _started;

    private static string ValkeyCli => Path.Combine(Path.GetDirectoryName(RedisProcess.ProgramOf(Oracle.Valkey9))!, "valkey-cli");

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Dispose());
        _directory.Dispose();
    }

    /// <summary>The hosts are in an order in which the tool's masters are not its first arguments.</summary>
    [Fact]
    public void ThePlanOfCreateComesTrueAndToolsAddAndRemoveReplicas()
    {
        // An election would change the master, and with it what the commands mean.
        _flags = [ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.LongElectionMs}"];
        var nodes = Start(1, 1, 1, 1, 2, 2, 3);
        var printed = Run("redis-cli", ["create", .. nodes[..6].Select(AddressOf), "--cluster-replicas", "1", "--cluster-yes"]);
        var plan = Replica().Matches(printed[..printed.IndexOf("Nodes configuration updated", StringComparison.Ordinal)]);
        Assert.Equal(3, plan.Count);
        foreach (var (master, slots) in ((NodeProcess, string)[])[(nodes[0], "0-5460"), (nodes[4], "5461-10922"), (nodes[1], "10923-16383")])
        {
            var replica = plan.Single(match => match.Groups["master"].Value == IdOf(master)[..16]).Groups["address"].Value;
            Until(() => ShardWith(nodes[0], slots).SetEquals([AddressOf(master), replica]), $"the shard of {slots} is not as planned");
        }

        Assert.Equal("OK\n", Tool.RunOk("redis-cli", ["-c", "-p", $"{nodes[0].Port}", "SET", "bar", "kept"]).Text);
        Assert.Contains("must be empty", Ask(nodes[0], "CLUSTER", "REPLICATE", IdOf(nodes[1])).Text, StringComparison.Ordinal);

        var (added, id) = (nodes[6], IdOf(nodes[6]));
        Until(() => Try(ValkeyCli, "add-node", AddressOf(added), AddressOf(nodes[1]), "--cluster-replica", "--cluster-primary-id", MasterOf(nodes[0])), "add-node fails");
        Until(() => ShardWith(nodes[1], "0-5460").Count == 3, "the shard has no third member");
        Until(() => !Ask(added, "CLUSTER", "MYID").IsError, "the new member does not catch up");
        Assert.Equal(id[^16..], IdOf(added)[..16]);
        Until(() => !Ask(added, "CLUSTER", "FAILOVER").IsError, "the new member does not become the master");

        Assert.Equal("kept", Ask(added, "GET", "bar").Text);
        Assert.Contains("is the master", Ask(nodes[0], "CLUSTER", "FORGET", IdOf(added)).Text, StringComparison.Ordinal);
        Until(() => ShardWith(nodes[1], "0-5460").Count == 3 && MasterOf(nodes[0]) == MasterOf(added), "the shards do not know the new master");
        Assert.Equal(IdOf(added), MasterOf(nodes[0]));
        _ = Run(ValkeyCli, "del-node", AddressOf(nodes[1]), IdOf(nodes[0]));
        Until(() => ShardWith(nodes[1], "0-5460") is { Count: 2 } left && !left.Contains(AddressOf(nodes[0])), "the replica is still a member");
        Until(() => Tool.Run(Repository.NodeBinary, ["shards", AddressOf(nodes[1])]).Text.Contains("so it can lose no member", StringComparison.Ordinal), "the view does not warn");
        _ = nodes[1].LogWith("This shard has two voters, so it can lose no member");
    }

    /// <summary>A tool such as <c>del-node</c> trusts the first node that it asks, and may run right after the reply.</summary>
    [Fact]
    public void EachNodeShowsTheNewMasterWhenFailoverReplies()
    {
        _flags = [ClusterOptions.ElectionTimeoutFlag, $"{ClusterOptions.LongElectionMs}"];
        var nodes = Start(1, 1, 1, 1);
        Assert.Equal("+OK", Meet(nodes[1], nodes[0]));
        foreach (var (replica, master) in ((NodeProcess, NodeProcess)[])[(nodes[2], nodes[0]), (nodes[3], nodes[1])])
        {
            _ = Run(ValkeyCli, "add-node", AddressOf(replica), AddressOf(nodes[0]), "--cluster-replica", "--cluster-primary-id", IdOf(master));
            Until(() => Voters(master) == 2, "the shard has no replica");
        }

        Until(() => nodes.All(static node => Layout(node) is { Length: 4 } lines && lines.All(static words => words[7] == "connected")), "a node lacks another one");
        var rounds = 0;
        Until(() => TryFailOver() && ++rounds == 4, "CLUSTER FAILOVER fails or is slow");

        bool TryFailOver()
        {
            var next = MasterOf(nodes[0]) == IdOf(nodes[0]) ? nodes[2] : nodes[0];
            var (id, clock) = (IdOf(next), Stopwatch.StartNew());

            // After five seconds the command replies without a stalled node.
            if (Ask(next, "CLUSTER", "FAILOVER").IsError || clock.Elapsed >= TimeSpan.FromSeconds(5))
            {
                return false;
            }

            Assert.All(Enumerable.Reverse(nodes), node => Assert.EndsWith("master", Layout(node).Single(words => words[0] == id)[2], StringComparison.Ordinal));
            return true;
        }
    }

    /// <summary>The first node is the one that is met. The second one only has a part in the plan.</summary>
    [Theory]
    [InlineData(0, 3)]
    [InlineData(1, 5)]
    public void AStalledNodeDoesNotFailTheLastMeet(int stalled, int seconds)
    {
        var nodes = Start(1, 1, 1);
        Assert.Equal("+OK", Ask(nodes[0], "CLUSTER", "ADDSLOTSRANGE", "0", "99").ToString());
        Assert.Equal("+OK", Ask(nodes[1], "CLUSTER", "ADDSLOTSRANGE", "100", "199").ToString());
        Assert.Equal("+OK", Ask(nodes[2], "CLUSTER", "ADDSLOTSRANGE", "200", "16383").ToString());
        Assert.Equal("+OK", Meet(nodes[1], nodes[0]));
        using var client = nodes[2].Connect(Patience);
        nodes[stalled].Freeze();
        client.Send("CLUSTER", "MEET", "127.0.0.1", $"{nodes[0].Port}");
        client.Flush();
        Thread.Sleep(TimeSpan.FromSeconds(seconds));
        nodes[stalled].Process.Signal(Posix.SignalContinue);
        var reply = client.Read();
        Assert.False(reply.IsError, $"MEET replies {reply}");
        Assert.Equal("+OK", reply.ToString());
        Assert.Equal([AddressOf(nodes[1])], ShardWith(nodes[2], "100-199"));
    }

    [Fact]
    public void SlotsThatAreNamedByHandArriveAndTheClusterWithKeysMayMeet()
    {
        var nodes = Start(1, 1, 1);
        Assert.Equal("+OK", Ask(nodes[0], "CLUSTER", "ADDSLOTSRANGE", "10000", "16383").ToString());
        Assert.Equal("+OK", Ask(nodes[1], "CLUSTER", "ADDSLOTSRANGE", "1", "9999").ToString());
        Assert.Equal("+OK", Ask(nodes[1], "CLUSTER", "ADDSLOTS", "0").ToString());
        Assert.Equal("+OK", Meet(nodes[0], nodes[1]));
        Assert.Equal(("+OK", "+OK"), (Ask(nodes[0], "SET", "foo", "1").ToString(), Ask(nodes[1], "SET", "bar", "1").ToString()));

        // A wish for all slots takes no keys.
        Assert.Equal("+OK", Ask(nodes[2], "CLUSTER", "ADDSLOTSRANGE", "0", "16383").ToString());
        Assert.Equal("+OK", Meet(nodes[0], nodes[2]));
        Assert.StartsWith("-MOVED", Ask(nodes[2], "GET", "foo").ToString(), StringComparison.Ordinal);

        // The command after REPLICATE comes in the same packet, and the same user has it answered by the member.
        Assert.Equal("+OK", Ask(nodes[0], "ACL", "SETUSER", "admin", "on", ">word", "~*", "+@all").ToString());
        using var client = nodes[2].Connect(Patience);
        Assert.Equal(("+OK", "+OK"), (client.Text("ACL", "SETUSER", "admin", "on", ">word", "~*", "+@all"), client.Text("AUTH", "admin", "word")));
        client.SendRaw(System.Text.Encoding.ASCII.GetBytes($"CLUSTER REPLICATE {IdOf(nodes[0])}\r\nACL WHOAMI\r\n"));
        client.Flush();
        Assert.Equal("+OK", client.Read().ToString());
        Assert.Equal("admin", client.Read().Text);
        Until(() => Ask(nodes[2], "DBSIZE").ToString() == ":1" && !File.Exists(Path.Combine(nodes[2].Options.DataDirectory, "rejoin")), "the node has not joined");
    }

    [Fact]
    public void AMeetingFailsIfItsWishesOverlap()
    {
        var nodes = Start(1, 1);
        Assert.Equal(("+OK", "+OK"), (Ask(nodes[0], "CLUSTER", "ADDSLOTSRANGE", "0", "9999").ToString(), Ask(nodes[1], "CLUSTER", "ADDSLOTSRANGE", "9999", "16383").ToString()));
        Assert.Contains("has named some slots at several shards", Meet(nodes[1], nodes[0]), StringComparison.Ordinal);
    }

    [Fact]
    public void ANodeThatHasLostItsDiskAcknowledgesNothingAndRejoins()
    {
        var nodes = Start(1, 1, 1, 1);
        var (first, lone) = (nodes[0], nodes[3]);
        Assert.All(nodes[1..], node => Assert.Equal("+OK", Meet(node, first)));
        Assert.All(nodes[1..3], node => Assert.Equal("+OK", Ask(node, "CLUSTER", "REPLICATE", IdOf(first)).ToString()));
        Until(() => Voters(first) == 3 && ShardWith(lone, "0-16383").Count == 3, "the shard has no three voters");
        Assert.Equal("+OK", Ask(first, "SET", "foo", "kept").ToString());

        // Nobody calls the empty node, so only its flag tells it that it is no standalone cluster.
        var id = IdOf(first);
        _flags = ["--meet", "wait"];
        Array.ForEach(nodes[1..], static node => node.Freeze());
        first = LoseDisk(first);
        Assert.StartsWith("CLUSTERDOWN", Ask(first, "EXISTS", "foo").Text, StringComparison.Ordinal);
        Assert.StartsWith("CLUSTERDOWN", Ask(first, "SET", "foo", "lost").Text, StringComparison.Ordinal);
        Array.ForEach(nodes[1..], static node => node.Process.Signal(Posix.SignalContinue));
        Until(() => HasReplaced(first, id), "the first node has not come back");

        _flags = [];
        id = IdOf(first);
        first = LoseDisk(first);
        Until(() => HasReplaced(first, id), "the first node has not come back without the flag");
        Until(() => Tool.RunOk("redis-cli", ["-c", "-p", $"{first.Port}", "GET", "foo"]).Text == "kept\n", "the key is lost");

        // A shard of one has no member to join. It stays without slots until its operator speaks.
        lone = LoseDisk(lone);
        _ = lone.LogWith("so a disk is lost");
        Assert.StartsWith("CLUSTERDOWN", Ask(lone, "SET", "bar", "lost").Text, StringComparison.Ordinal);
        Assert.Equal(("+OK", "+OK"), (Ask(lone, "CLUSTER", "ADDSLOTSRANGE", "0", "16383").ToString(), Ask(lone, "SET", "bar", "own").ToString()));

        bool HasReplaced(NodeProcess node, string former) => IdOf(node) != former && Voters(node) == 3 && ShardWith(lone, "0-16383").Count == 3;
    }

    [Fact]
    public void EmptyNodesWaitBesideTheArchiveOfShardsAndWhereAShardIsMissed()
    {
        var archive = Directory.CreateDirectory(_directory.Sub("archive")).FullName;
        _flags = ["--backup-to", archive];
        var nodes = Start(1, 1);
        Assert.Equal("+OK", Meet(nodes[1], nodes[0]));
        Until(() => Directory.GetFiles(archive, "shard", SearchOption.AllDirectories).Length > 0, "the archive names no shard");
        var (empty, lost) = (Start(1)[0], IdOf(nodes[0]));
        Until(() => Ask(empty, "GET", "foo").ToString().Contains("has a shard's history", StringComparison.Ordinal), "the empty node serves");
        Assert.Equal(("+OK", "+OK"), (Ask(empty, "CLUSTER", "ADDSLOTSRANGE", "0", "16383").ToString(), Ask(empty, "SET", "foo", "own").ToString()));

        // The list is complete only when the shard that has called is frozen.
        _flags = ["--join", $"{AddressOf(nodes[0])},{AddressOf(empty)}"];
        empty.Kill9();
        var listed = LoseDisk(nodes[0]);
        _ = listed.LogWith("misses a member of shard");
        nodes[1].Freeze();
        _ = StartEmptyAt(empty);
        _ = listed.LogWith("Restore that shard");
        Assert.Equal(0, Voters(listed));
        nodes[1].Process.Signal(Posix.SignalContinue);
        Until(() => !Ask(nodes[1], "CLUSTER", "FORGET", lost).IsError, "the lost shard is not forgotten");
        Until(() => Voters(listed) == 2, "the list does not bootstrap");
    }

    [Fact]
    public void NodesThatBecomeReplicasLeaveNoHistoryInTheArchive()
    {
        var archive = Directory.CreateDirectory(_directory.Sub("archive")).FullName;
        _flags = ["--backup-to", archive, "--meet", "wait"];
        var nodes = Start(1, 1, 1, 1);
        var (first, replica, second, spare) = (nodes[0], nodes[1], nodes[2], nodes[3]);
        Assert.All([replica, second], node => Assert.Equal("+OK", Meet(node, first)));
        Until(() => Directory.GetFiles(archive, "*.bin", SearchOption.AllDirectories).Length > 0, "the first shard has no full backup");
        Assert.Equal("+OK", Ask(replica, "CLUSTER", "REPLICATE", IdOf(first)).ToString());
        Until(() => Voters(first) == 2, "the replica has not joined");
        Assert.Equal(0, spare.Terminate());
        Assert.DoesNotMatch(" (warning|error) [0-9]+ .*archive", spare.LogWith("Stopped"));
        _ = Assert.Single(Directory.GetDirectories(archive));

        // A shard of one member begins its history when it gets slots.
        Assert.Equal("+OK", Ask(first, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "0", "9", "NODE", IdOf(second)).ToString());
        Until(() => Directory.GetDirectories(archive).Count(static history => File.Exists(Path.Combine(history, "shard"))) == 2, "the second shard has no history");
        Assert.Equal(2, Directory.GetDirectories(archive).Length);
    }

    [Fact]
    public void AnEmptyNodeWaitsWhileItCannotReadItsArchive()
    {
        // A link to itself cannot be read.
        var archive = Directory.CreateDirectory(_directory.Sub("archive")).FullName;
        var note = Path.Combine(Directory.CreateDirectory(Path.Combine(archive, "00000000000000aa-1")).FullName, "shard");
        _ = File.CreateSymbolicLink(note, note);
        _flags = ["--backup-to", archive];
        var empty = Start(1)[0];
        Assert.StartsWith("CLUSTERDOWN", Ask(empty, "SET", "foo", "early").Text, StringComparison.Ordinal);
        File.Delete(note);
        Until(() => !Ask(empty, "SET", "foo", "own").IsError, "the node does not look again");
    }

    [Fact]
    public void ANodeThatIsKilledWhileItDeletesItsStateJoinsAtItsNextStart()
    {
        var nodes = Start(1, 1);
        var (data, cluster) = (nodes[1].Options.DataDirectory, Ask(nodes[1], "CLUSTER", "MYSHARDID").Text[..16]);
        nodes[1].Kill9();
        Directory.Delete(Path.Combine(data, "lmdb"), recursive: true);
        File.WriteAllText(Path.Combine(data, "rejoin"), $"{cluster} 0 {AddressOf(nodes[0])}\n");
        _ = Add(nodes[1].Restart());
        Until(() => Voters(nodes[0]) == 2, "the node has not joined");
    }

    [Fact]
    public void TheOtherSubcommandsOfTheToolsWorkOrChangeNothing()
    {
        _flags = ["--meet", "wait"];
        var nodes = Start(1, 1, 1, 1);
        var (a, b, lost) = (nodes[0], nodes[1], nodes[2]);
        Assert.StartsWith("CLUSTERDOWN this cluster serves no keys until CLUSTER MEET", Ask(a, "SET", "foo", "early").Text, StringComparison.Ordinal);
        Assert.Contains("serves no keys", Tool.Run(Repository.NodeBinary, ["shards", AddressOf(a)]).Text, StringComparison.Ordinal);
        Assert.All(nodes[1..3], node => Run("redis-cli", "add-node", AddressOf(node), AddressOf(a)));
        using var source = RedisProcess.Start(Oracle.Valkey9);
        Assert.Equal("OK\n", Tool.RunOk("redis-cli", ["-p", $"{source.Port}", "MSET", "foo", "1", "bar", "2"]).Text);
        _ = Run(ValkeyCli, "import", AddressOf(a), "--cluster-from", $"127.0.0.1:{source.Port}");

        string[] reshard = ["reshard", AddressOf(a), "--cluster-from", IdOf(a), "--cluster-to", IdOf(lost), "--cluster-slots", "3", "--cluster-yes"];
        Assert.False(Try("redis-cli", reshard));
        Assert.Contains("0 OK, 3 ERR", Run("redis-cli", "set-timeout", AddressOf(a), "5000"), StringComparison.Ordinal);
        Assert.Equal([AddressOf(a)], ShardWith(b, "0-16383"));
        _ = Run(ValkeyCli, [.. reshard, "--cluster-use-atomic-slot-migration"]);
        Until(() => ShardWith(b, "0-2").Count == 1 && Try(ValkeyCli, "check", AddressOf(b)), "the slots have not moved");

        // The replica of an empty shard goes to the master that the tool names.
        _ = Run(ValkeyCli, "add-node", AddressOf(nodes[3]), AddressOf(a), "--cluster-replica", "--cluster-primary-id", IdOf(b));
        Until(() => Voters(b) == 2 && Layout(a).Count(static words => words[2] == "slave") == 1, "the shard has no replica");
        var stays = MasterOf(b) == IdOf(b) ? nodes[3] : b;
        _ = Run(ValkeyCli, "del-node", AddressOf(a), MasterOf(b));
        Until(() => ShardWith(a, "3-16383").SetEquals([AddressOf(a), AddressOf(stays)]) && Layout(a).Length == 3, "the shard is not removed");

        var id = IdOf(lost);
        lost.Kill9();
        Until(() => !Ask(a, "CLUSTER", "FORGET", id).IsError && Layout(stays).Length == 2, "the lost shard is not forgotten");
        Until(() => Tool.Run(ValkeyCli, ["--cluster", "fix", AddressOf(a)], "yes\n"u8.ToArray(), Patience).ExitCode == 0 && Try("redis-cli", "check", AddressOf(a)), "fix fails");
        Assert.Equal("1", Ask(a, "GET", "foo").Text);
    }

    [GeneratedRegex(@"S: \w+ (?<address>\S+)\s+replicates 0{24}(?<master>\w+)", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 60_000)]
    private static partial Regex Replica();

    private static string AddressOf(NodeProcess node) => $"{node.Options.Address}:{node.Port}";

    private static string IdOf(NodeProcess node) => Ask(node, "CLUSTER", "MYID").Text;

    private static int Voters(NodeProcess node) => Ask(node, "RAFT", "SERVER", "LIST").ToString().Split("voter").Length - 1;

    private static string Meet(NodeProcess node, NodeProcess other) => Ask(node, "CLUSTER", "MEET", $"{other.Options.Address}", $"{other.Port}").ToString();

    private static RespValue Ask(NodeProcess node, params ReadOnlySpan<RespArgument> words)
    {
        using var client = node.Connect(Patience);
        return client.Call(words);
    }

    private static string[][] Layout(NodeProcess node) => [.. Ask(node, "CLUSTER", "NODES").Text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => line.Split(' '))];

    private static string MasterOf(NodeProcess node) =>
        Layout(node).Single(static words => words[2].Contains("myself", StringComparison.Ordinal)) is var own && own[3] == "-" ? own[0] : own[3];

    /// <summary>The addresses of the members that a node shows for these slots. Any of them may lead.</summary>
    private static HashSet<string> ShardWith(NodeProcess node, string slots)
    {
        var layout = Layout(node);
        var master = Array.Find(layout, words => words[^1] == slots)?[0];
        return new(layout.Where(words => words[0] == master || words[3] == master).Select(static words => words[1][..^"@0".Length]), StringComparer.Ordinal);
    }

    private static string Run(string tool, params string[] words) => Tool.RunOk(tool, ["--cluster", .. words], timeout: Patience).Text;

    private static bool Try(string tool, params string[] words) => Tool.Run(tool, ["--cluster", .. words], timeout: Patience).ExitCode == 0;

    private void Until(Func<bool> isSo, string otherwise)
    {
        if (!SpinWait.SpinUntil(IsSo, Patience))
        {
            Assert.Fail(string.Join('\n', _nodes.Select(static node => node.ErrorText).Prepend(otherwise)));
        }

        // A node that starts again takes no connections for a moment.
        bool IsSo()
        {
            Thread.Sleep(50);
            try
            {
                return isSo();
            }
            catch (Exception e) when (e is IOException or System.Net.Sockets.SocketException)
            {
                return false;
            }
        }
    }

    /// <param name="hosts">The last byte of each node's address.</param>
    private NodeProcess[] Start(params int[] hosts)
    {
        var starts = Array.ConvertAll(hosts, host => Task.Factory.StartNew(
            () => Add(NodeProcess.Start(NewOptions(IPAddress.Parse($"127.0.0.{host}")))), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        return Task.WhenAll(starts).GetAwaiter().GetResult();
    }

    private NodeProcess LoseDisk(NodeProcess node)
    {
        node.Kill9();
        return StartEmptyAt(node);
    }

    private NodeProcess StartEmptyAt(NodeProcess node)
    {
        var empty = Add(NodeProcess.Spawn(NewOptions(node.Options.Address), node.Port));
        Until(() => !Ask(empty, "PING").IsError, "the empty node does not answer");
        return empty;
    }

    private NodeOptions NewOptions(IPAddress host) =>
        new() { DataDirectory = _directory.Sub($"{Interlocked.Increment(ref _started)}"), Address = host, Arguments = [.. ShardedCluster.Options.Arguments, .. _flags] };

    private NodeProcess Add(NodeProcess node)
    {
        lock (_nodes)
        {
            _nodes.Add(node);
        }

        return node;
    }
}
