using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;

namespace KvNode.Cluster.Tests;

/// <summary>Processes on copies of the members' directories, beside production and in its place.</summary>
public sealed class CopiedMemberTests : IDisposable
{
    private const string IsCopy = "this directory is a copy";

    private readonly List<Harness.Cluster> _clusters = [];

    public void Dispose() => _clusters.ForEach(static cluster => cluster.Dispose());

    [Theory]
    [InlineData(true, "high")]
    [InlineData(false, "medium")]
    public void ACopyOfALivingMemberEndsAndCanBecomeAClusterOfItsOwn(bool isOfLeader, string durability)
    {
        var (production, staging) = Start("--durability", durability);
        var leader = production.WaitForLeader();
        var original = isOfLeader ? leader : production.SomeFollower(leader);
        Write(production, "before");
        var copy = Copy(original, staging.Nodes[0]);
        Write(production, "after");

        RequireRefused(copy);
        foreach (var node in production.Nodes)
        {
            _ = node.Process.LogWith($"has started at {copy.Advertised}");
            Assert.Equal("1", node.TryInfo()!.Fields["raft_copies_seen"]);
        }

        Assert.DoesNotContain("moves from", string.Concat(production.Nodes.Select(static node => node.AllLog())), StringComparison.Ordinal);
        Write(production, "later");

        // The refusal lasts when nobody is there to repeat it.
        Assert.All(production.Nodes, static node => node.Kill9());
        RequireRefused(copy);
        production.Heal();

        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", copy.Data, ClusterOptions.AdvertiseFlag, copy.Advertised]);
        copy.Start();
        RequireKeys(staging, copy, "before");
        Assert.Equal("+OK", Harness.Cluster.Ask(copy, "FLUSHALL").ToString());
        RequireKeys(production, original, "before", "after", "later");
    }

    [Fact]
    public void AnOldCopyWaitsWhileItsOriginalIsDownAndEndsWhenThatIsBack()
    {
        var (production, staging) = Start();
        var original = production.WaitForLeader();
        var copy = Copy(original, staging.Nodes[0]);
        Write(production, "first");
        Write(production, "second");

        // The witnesses must know it from their files.
        Assert.All(production.Nodes, static node => Assert.Equal(ExitCodes.Success, node.Terminate()));
        Assert.All(production.Nodes.Where(node => node != original), static node => node.Start());
        copy.Start();
        _ = copy.Process.LogWith("so this directory is an old copy");
        Assert.Equal("", copy.TryInfo()!.Leader);

        original.Start();
        Assert.Equal(ExitCodes.JoinRefused, copy.WaitForExit());
        RequireKeys(production, original, "first", "second");

        // The operator undoes the refusal. That counts for nothing beside a living original.
        Claim(copy);
        RequireRefused(copy);
        original.Kill9();
        Claim(copy);
        copy.Start();
        RequireKeys(staging, copy, "first", "second");
        RequireRefused(original);
    }

    [Fact]
    public void ACopyWithTheOriginalsAddressGetsNoSeatEvenIfThatIsDown()
    {
        var (production, staging) = Start();
        var original = production.WaitForLeader();
        Assert.Equal(ExitCodes.Success, original.Terminate());
        using var clone = NodeProcess.Start(Copy(original, staging.Nodes[0]).Data, ClusterOptions.AdvertiseFlag, original.Advertised);
        _ = clone.LogWith($"the other members do not reach this process at {original.Advertised}");
        original.Start();
        Assert.Equal(ExitCodes.JoinRefused, clone.WaitForExit());
        Write(production, "key");
        RequireKeys(production, original, "key");
    }

    [Fact]
    public void CopiesOfAllMembersDoNotRefuseAnOriginalThatWasDown()
    {
        var (production, staging) = Start();
        var late = production.SomeFollower(production.WaitForLeader());
        var copies = production.Nodes.Select(node => Copy(node, staging.Nodes[node.Index])).ToArray();
        Write(production, "key");
        late.Kill9();
        Array.ForEach(copies, copy => copy.Spawn(staging.List));
        Assert.All(copies.Where(copy => copy.Index != late.Index), static copy => Assert.Equal(ExitCodes.JoinRefused, copy.WaitForExit()));
        _ = copies[late.Index].Process.LogWith("so this directory is an old copy");

        Relocate(late);
        late.Start();
        Assert.Equal(ExitCodes.JoinRefused, copies[late.Index].WaitForExit());
        RequireKeys(production, late, "key");
    }

    [Fact]
    public void ACopyIsNotAdmittedOnTheWordOfOneLaggingMember()
    {
        var (production, staging) = Start();
        var leader = production.WaitForLeader();
        var lagging = production.SomeFollower(leader);
        lagging.Kill9();
        var copy = Copy(leader, staging.Nodes[0]);
        Write(production, "key");
        Assert.All(production.Nodes.Where(node => node != lagging), static node => node.Kill9());
        lagging.Start();
        copy.Start();
        _ = copy.Process.LogWith("it needs the word of more members");
        production.Heal();
        RequireKeys(production, lagging, "key");
        Assert.Equal(ExitCodes.JoinRefused, copy.WaitForExit());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void MembersWhoseFilesHaveMovedServeAtTheirNewAddresses(int moving)
    {
        var (production, elsewhere) = Start();
        Write(production, "before");
        var originals = production.Nodes.Take(moving).ToList();
        originals.ForEach(static node => node.Kill9());
        var moved = originals.ConvertAll(node => Copy(node, elsewhere.Nodes[node.Index]));
        moved.ForEach(node => node.Start(node.Index == 0 ? null : moved[0].Advertised));
        foreach (var node in moved)
        {
            RequireKeys(elsewhere, node, "before");
            elsewhere.WaitUntil(() => Ask(node, "SET", "after", "1") == "+OK", $"{node} takes no write");
            elsewhere.WaitUntil(() => Ask(moved[0], "RAFT", "SERVER", "LIST").Contains(node.Advertised, StringComparison.Ordinal), "an address is missing");
        }
    }

    /// <summary>A cluster of copies has its originals' addresses in its configuration, until it has elected a leader and committed its own.</summary>
    [Fact]
    public void CopiesOfAllMembersNeverNameAnOriginalAsTheirLeader()
    {
        var (production, staging) = Start();
        Assert.All(production.Nodes, static node => Assert.Equal(ExitCodes.Success, node.Terminate()));
        var copies = production.Nodes.Select(node => Copy(node, staging.Nodes[node.Index])).ToArray();
        Array.ForEach(copies, copy => copy.Start(staging.List));
        foreach (var copy in copies)
        {
            RequireKeys(staging, copy, "start");
            _ = copy.Process.LogWith("Leader of term");
            Assert.All(production.Nodes, original => Assert.DoesNotMatch($@"Leader of term \d+: {original.Advertised}", copy.AllLog()));
        }
    }

    /// <summary>A restored volume, or a machine after its reboot, is not the directory that the node has noted.</summary>
    [Fact]
    public void AMemberAtItsOwnAddressNeedsOneWitness()
    {
        var (production, _) = Start();
        Write(production, "key");
        Assert.All(production.Nodes, static node => node.Kill9());
        foreach (var node in production.Nodes.Take(2))
        {
            Relocate(node);
            node.Start();
        }

        RequireKeys(production, production.Nodes[0], "key");
    }

    /// <summary>A witness's call takes several round trips. A busy machine with TLS delays it as a distance does.</summary>
    [Fact]
    public void AMemberKeepsItsSeatThoughACallToItTakesSeconds()
    {
        var (production, _) = Start();
        var far = production.SomeFollower(production.WaitForLeader());
        far.Kill9();
        Write(production, "key");
        foreach (var other in production.Nodes.Where(node => node != far))
        {
            production.Links[other.Index, far.Index].DelayMilliseconds = 550;
            production.Links[far.Index, other.Index].DelayMilliseconds = 550;
        }

        Relocate(far);
        far.Start();
        production.WaitUntil(() => far.TryInfo() is { Leader.Length: > 0 }, "the member gets no seat");
    }

    private static void Write(Harness.Cluster cluster, string key)
    {
        cluster.WaitUntil(() => Ask(cluster.WaitForLeader(), "SET", key, "1") == "+OK", $"{key} is not written");
        foreach (var node in cluster.Nodes.Where(static node => node.IsServing))
        {
            RequireKeys(cluster, node, key);
        }

        // The members tell each other with their next messages that they have it.
        cluster.WaitUntil(() => Ask(cluster.WaitForLeader(), "SET", "padding", "1") == "+OK", "the padding is not written");
    }

    private static void RequireKeys(Harness.Cluster cluster, ClusterNode node, params string[] keys) =>
        cluster.WaitUntil(() => Ask(node, ["EXISTS", .. keys.Select(static key => (RespArgument)key)]) == $":{keys.Length}", $"{node} lacks keys");

    /// <summary>A node without a leader may close the connection.</summary>
    private static string Ask(ClusterNode node, params ReadOnlySpan<RespArgument> words)
    {
        try
        {
            return Harness.Cluster.Ask(node, words).ToString();
        }
        catch (IOException e) when (node.IsRunning)
        {
            return e.Message;
        }
    }

    private static void RequireRefused(ClusterNode copy)
    {
        copy.Spawn();
        Assert.Equal(ExitCodes.JoinRefused, copy.WaitForExit());
        Assert.Contains("kvnode recover --force-new-cluster", copy.Process.LogWith(IsCopy), StringComparison.Ordinal);
    }

    private static void Claim(ClusterNode node) =>
        Assert.Contains("no longer refused", Tool.RunOk(Repository.NodeBinary, ["claim", "--data", node.Data]).Text, StringComparison.Ordinal);

    /// <summary>Freezes a running source meanwhile, as the snapshot of a volume does.</summary>
    private static ClusterNode Copy(ClusterNode source, ClusterNode target)
    {
        var isRunning = source.IsRunning;
        if (isRunning)
        {
            source.Pause();
        }

        _ = Tool.RunOk("cp", ["-a", $"{source.Data}/.", target.Data]);
        if (isRunning)
        {
            source.Resume();
        }

        return target;
    }

    /// <summary>Puts a stopped node's files into a new directory of the same name.</summary>
    private static void Relocate(ClusterNode node)
    {
        Directory.Move(node.Data, node.Data + ".old");
        _ = Tool.RunOk("cp", ["-a", node.Data + ".old", node.Data]);
    }

    private (Harness.Cluster Production, Harness.Cluster Beside) Start(params string[] flags)
    {
        var options = new ClusterOptions { Arguments = [.. ClusterOptions.Small, .. flags] };
        _clusters.Add(Harness.Cluster.Start(3, options));
        _clusters.Add(Harness.Cluster.Plan(3, options));

        // Each member must have learned of all others, and have stored its seat.
        Write(_clusters[0], "start");
        _clusters[0].WaitUntil(() => _clusters[0].Nodes.All(static node => File.Exists(Path.Combine(node.Data, "seats"))), "a member stores no seat");
        return (_clusters[0], _clusters[1]);
    }
}
