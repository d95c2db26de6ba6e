using System.Globalization;
using KvNode.Testing;

namespace KvNode.Cluster.Tests.Harness;

/// <summary>Does one bad thing after another to a cluster, each healed before the next, and keeps count.</summary>
internal sealed class Nemesis
{
    private readonly Cluster _cluster;
    private readonly Random _random;
    private readonly ClockFaults _clocks;
    private readonly MemberCopies _copies;
    private readonly MemberFaults _members;
    private readonly (string Name, Action<HistoryLoad> Do)[] _deeds;
    private readonly (string Name, Action<HistoryLoad> Do)[] _namedDeeds;
    private readonly SortedDictionary<string, int> _done = new(StringComparer.Ordinal);
    private readonly List<double> _failovers = [];

    /// <param name="cluster">Three or five nodes. Faults of disks and clocks need the fault injector.</param>
    public Nemesis(Cluster cluster, Random random)
    {
        _cluster = cluster;
        _random = random;
        _clocks = new ClockFaults(cluster, random);
        _copies = new MemberCopies(cluster, random);
        _members = new MemberFaults(cluster, _copies);
        _deeds =
        [
            ("kill leader", KillLeader),
            ("kill follower", load => Harm(load, Follower().Kill9)),
            ("kill majority", KillMajority),
            ("kill all", KillAll),
            ("pause leader", load => Depose(load, static leader => leader.Pause())),
            ("pause follower", load => Harm(load, Follower().Pause)),
            ("isolate leader", load => Depose(load, leader => Links.Partition([leader.Index], Others(leader)))),
            ("deafen leader", load => Depose(load, leader => Links.Silence(Others(leader), [leader.Index]))),
            ("mute leader", load => Depose(load, leader => Links.Silence([leader.Index], Others(leader)))),
            ("bridge", Bridge),
            ("unlink follower", load => CutLinkOfLeader(load, (leader, follower) => Links.Partition([leader], [follower]))),
            ("one way to leader", load => CutLinkOfLeader(load, (leader, follower) => Links.Silence([leader], [follower]))),
            ("one way to follower", load => CutLinkOfLeader(load, (leader, follower) => Links.Silence([follower], [leader]))),
            ("deafen follower", load => Harm(load, () => Deafen(Follower()))),
            ("cut some ways", CutSomeWays),
            ("close port", load => Harm(load, () => Any().Proxy.Door.IsCut = true)),
            ("refuse for leader", load => Depose(load, RefuseFor)),
            ("break connections", BreakConnections),
            ("slow links", SlowLinks),
            ("slow sync", load => Depose(load, static leader => leader.Faults.Set("fsync=delay:3000"))),
            ("failed sync", FailSync),
            ("full disk", load => Depose(load, static leader => leader.Faults.Set("write=ENOSPC allocate=ENOSPC"))),
            ("clock jump", load => Harm(load, _clocks.JumpMinority)),
            ("step one clock", load => Harm(load, () => _clocks.StepOne(Any()))),
            ("step all clocks", StepAllClocks),
            ("lose files", LoseFiles),
            ("flip a bit", FlipBit),
            ("copy", StartCopy),
            ("copy for later", _ => _copies.KeepForLater(_copies.TakeOld(Any()))),
            ("copy of silent member", StartCopyOfSilentMember),
            ("upgrade", Upgrade),
            ("snapshot", Snapshot),
            ("terminate", Terminate),
            ("replace", load => Replace(load, Any())),
        ];
        _namedDeeds =
        [
            .. _deeds,
            ("replace oldest", load => Replace(load, _cluster.Nodes[0], Repository.NodeBinary)),
            ("renew certificates", load => Harm(load, () => _cluster.Certificates!.Renew(_cluster))),
            ("transfer", load => Harm(load, () => Order("RAFT", "TRANSFER", Any().Advertised))),
            ("demote and promote", DemoteAndPromote),
            ("snapshot volume", _ => _members.TakeSnapshot(Any())),
            ("restore volume", load => _members.RestoreVolume(Any(), load)),
            ("flip in log", load => _members.FlipInLog(Any(), restarts: false, load)),
            ("flip in log and restart", load => _members.FlipInLog(Any(), restarts: true, load)),
            ("slow names", _ => _members.RestartWithSlowNames(Any())),
            ("disk at reserve", _ => EntriesOnFullDisks.Add(new ReserveFault(cluster, random).Cause())),
        ];
        _clocks.JumpMinority();
    }

    /// <summary>The faults that <c>KVNODE_FAULTS</c> names, with commas between them. Empty: a test draws all its faults.</summary>
    public static string[] OnlyFaults { get; } = Environment.GetEnvironmentVariable("KVNODE_FAULTS")?.Split(',') ?? [];

    /// <inheritdoc cref="ReserveFault.Cause" path="/returns"/>
    public List<EntryRange> EntriesOnFullDisks { get; } = [];

    private LinkRules Links => _cluster.Links;

    /// <inheritdoc cref="ClockFaults.Correct"/>
    public void CorrectClocks() => _clocks.Correct();

    /// <param name="among">Empty: all faults.</param>
    public void DoSomething(HistoryLoad load, string[] among) =>
        Do(among.Length > 0 ? among[_random.Next(among.Length)] : _deeds[_random.Next(_deeds.Length)].Name, load);

    public void Do(string name, HistoryLoad load)
    {
        var deed = _namedDeeds.Single(known => known.Name == name).Do;
        Count(name);
        try
        {
            var copy = _copies.MaybeSpawnOld();
            deed(load);
            Heal();
            if (copy is not null)
            {
                Count("copy during a fault");
                _copies.RequireRefused(copy);
            }

            load.WaitForProgress(100);
        }
        catch (Exception failure)
        {
            throw new ClusterFailureException($"after '{name}' ({Summary()}): {failure.Message}");
        }
    }

    public string Summary()
    {
        var deeds = string.Join(", ", _done.Select(static pair => $"{pair.Key} {pair.Value}"));
        if (_failovers.Count == 0)
        {
            return deeds;
        }

        var sorted = _failovers.Order().ToArray();
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{deeds}; failover by kill -9: {sorted.Length} times, median {sorted[sorted.Length / 2]:f0} ms, worst {sorted[^1]:f0} ms");
    }

    /// <summary>The cluster would start a refused member again, and so hide the refusal.</summary>
    private void Heal()
    {
        foreach (var node in _cluster.Nodes.Where(static node => !node.IsRunning))
        {
            _cluster.Require(node.WaitForExit() != ExitCodes.JoinRefused, $"{node} is an original, and was refused");
        }

        _cluster.Heal();
    }

    private void Count(string name) => _done[name] = _done.GetValueOrDefault(name) + 1;

    private int[] Others(ClusterNode node) => _cluster.Others(node.Index);

    private ClusterNode Any() => _cluster.Nodes[_random.Next(_cluster.Nodes.Count)];

    private ClusterNode Follower() => _cluster.SomeFollower(_cluster.WaitForLeader());

    /// <summary>What a minority suffers must not stop the rest.</summary>
    private void Harm(HistoryLoad load, Action harm)
    {
        harm();
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
        load.WaitForProgress(_random.Next(20, 200));
    }

    /// <summary>Somebody else must lead.</summary>
    private void Depose(HistoryLoad load, Action<ClusterNode> harm)
    {
        var leader = _cluster.WaitForLeader();
        harm(leader);
        _ = _cluster.WaitForLeader(leader);
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
        load.WaitForProgress(_random.Next(20, 200));
    }

    /// <summary>The cluster follows the step either in peace, or during the next faults.</summary>
    private void StepAllClocks(HistoryLoad load)
    {
        Harm(load, _clocks.StepAll);
        if (_random.Next(2) == 0)
        {
            _clocks.WaitUntilFollowed();
        }
    }

    private void StartCopy(HistoryLoad load)
    {
        var copy = _copies.Take(Any());
        copy.Node.Spawn();
        _copies.RequireRefused(copy);
        _cluster.Require(copy.Original.IsRunning, $"{copy.Original} has ended beside its copy");
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }

    /// <summary>The copy waits while its original is dead, frozen or cut off, and ends when that is back.</summary>
    private void StartCopyOfSilentMember(HistoryLoad load)
    {
        var copy = _copies.TakeOld(Any());
        Action[] silences = [copy.Original.Kill9, copy.Original.Pause, CutOff];
        Harm(load, silences[_random.Next(silences.Length)]);
        copy.Node.Spawn();

        // The witnesses may still have heard the original a moment ago.
        _cluster.WaitUntil(() => !copy.Node.IsRunning || copy.Node.Process.ErrorText.Contains("takes no part", StringComparison.Ordinal), "the copy does not wait");
        load.WaitForProgress(_random.Next(20, 200));
        Heal();
        _copies.RequireRefused(copy);

        void CutOff()
        {
            Links.Partition([copy.Original.Index], Others(copy.Original));
            copy.Original.Proxy.Door.IsCut = true;
        }
    }

    private void LoseFiles(HistoryLoad load)
    {
        var (node, kind) = (Any(), FileLoss.Kinds[_random.Next(FileLoss.Kinds.Count)]);
        FileLoss.Cause(kind, node.Process);
        var code = node.WaitForExit();
        _cluster.Require(code == ExitCodes.NoInput, $"{kind}: node {node.Index} ends with {code}");
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
        _cluster.ReplaceInPlace(node);
    }

    /// <summary>The member must find the damage and repair it by itself, unless the bit is in unused space.</summary>
    private void FlipBit(HistoryLoad load)
    {
        var node = Any();
        StoreFaults.WaitForCleanPass(_cluster, node);
        _ = Cluster.Ask(node, "RAFTSHRINKLOG");
        Harm(load, _random.Next(2) == 0 ? node.Kill9 : () => node.Terminate());

        // A flush may have just found an earlier bit. Damage before the clean pass after a repair would end the node.
        var mark = Path.Combine(node.Data, "repair");
        if (!File.Exists(mark) || File.ReadAllText(mark).StartsWith("Verified", StringComparison.Ordinal))
        {
            Console.WriteLine($"{node}: a bit at offset {StoreFaults.FlipAny(node, _random)}");
        }

        var logged = node.AllLog().Length;
        node.Start();
        StoreFaults.WaitForCleanPass(_cluster, node);
        if (node.AllLog()[logged..].Contains("The store is repaired", StringComparison.Ordinal))
        {
            Count("repair");
        }
    }

    /// <summary>Nodes of the program that keeps the cluster's level down: the last one is never upgraded.</summary>
    private ClusterNode[] OldProgram(ClusterNode? except = null) =>
        [.. _cluster.Nodes.Where(node => node != except && node.Program == Repository.NodeBinary)];

    private void Upgrade(HistoryLoad load)
    {
        if (OldProgram() is [var node, _, ..])
        {
            node.Program = Repository.NextNodeBinary;
            node.RestartWith();
        }

        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }

    private void KillLeader(HistoryLoad load)
    {
        var leader = _cluster.WaitForLeader();
        leader.Kill9();
        _failovers.Add(load.WaitForWriteSentAfter(HistoryLoad.Now) / 1000.0);
        load.WaitForProgress(_random.Next(20, 200));
    }

    private void KillMajority(HistoryLoad load)
    {
        var nodes = _cluster.Nodes.ToArray();
        _random.Shuffle(nodes);
        Array.ForEach(nodes[..((nodes.Length / 2) + 1)], static node => node.Kill9());
    }

    private void KillAll(HistoryLoad load)
    {
        foreach (var node in _cluster.Nodes)
        {
            node.Kill9();
        }
    }

    private void Bridge(HistoryLoad load)
    {
        var indices = _cluster.Indices;
        _random.Shuffle(indices);
        var half = indices.Length / 2;
        Links.Partition(indices[..half], indices[(half + 1)..]);
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now + 1_500_000);
    }

    /// <summary>The leader must hand over to a node that reaches all.</summary>
    private void CutLinkOfLeader(HistoryLoad load, Action<int, int> cut)
    {
        var follower = Follower();
        cut(_cluster.WaitForLeader().Index, follower.Index);
        _cluster.WaitUntil(() => !Cluster.Ask(follower, "EXISTS", "no such key").IsError, $"node {follower.Index} serves nothing");
        load.WaitForProgress(_random.Next(20, 200));
    }

    private void Deafen(ClusterNode node) => Links.Silence(Others(node), [node.Index]);

    /// <summary>Any directions of any links, but a majority keeps the links among its nodes.</summary>
    private void CutSomeWays(HistoryLoad load)
    {
        var indices = _cluster.Indices;
        _random.Shuffle(indices);
        var majority = indices[..((indices.Length / 2) + 1)];
        foreach (var from in indices)
        {
            foreach (var to in indices)
            {
                var isKept = majority.Contains(from) && majority.Contains(to);
                Links[from, to].IsCut = !isKept && _random.Next(2) == 0;
            }
        }

        _ = load.WaitForWriteSentAfter(HistoryLoad.Now + 2_500_000);
    }

    /// <summary>To the others it looks as if the leader's process were gone, but it lives and has clients.</summary>
    private void RefuseFor(ClusterNode leader)
    {
        Links.Partition([leader.Index], Others(leader));
        leader.Proxy.Refuse();
        foreach (var node in _cluster.Nodes)
        {
            node.Proxy.Break(leader.Index);
        }
    }

    private void BreakConnections(HistoryLoad load)
    {
        for (var i = 0; i < 10; i++)
        {
            Any().Proxy.Break(Any().Index);
            load.WaitForProgress(10);
        }
    }

    private void SlowLinks(HistoryLoad load)
    {
        foreach (var one in _cluster.Indices)
        {
            foreach (var other in _cluster.Indices)
            {
                Links[one, other].DelayMilliseconds = _random.Next(40);
                Links[one, other].BytesPerSecond = _random.Next(2) == 0 ? 200_000 : 0;
            }
        }

        load.WaitForProgress(200);
    }

    private void FailSync(HistoryLoad load)
    {
        var node = Any();
        node.Faults.Set("fsync=EIO");
        var code = node.Process.WaitForExit();
        _cluster.Require(code == ExitCodes.SyncFailed, $"a failed sync ends the process with {code}");
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }

    private void Snapshot(HistoryLoad load)
    {
        using var client = Cluster.Connect(Any(), TimeSpan.FromSeconds(30));
        client.Send("RAFTSHRINKLOG");
        client.Send("RAFTSNAPSHOT");
        client.Flush();
        load.WaitForProgress(50);
        for (var i = 0; i < 2; i++)
        {
            var reply = client.Read();
            _cluster.Require(!reply.IsError || reply.Text.Contains("shrink", StringComparison.Ordinal), $"{reply}");
        }
    }

    private void Terminate(HistoryLoad load)
    {
        var node = Any();
        _cluster.Require(node.Terminate() == ExitCodes.Success, $"node {node.Index} does not end cleanly");
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }

    private void DemoteAndPromote(HistoryLoad load)
    {
        var node = Any();
        Harm(load, () => Order("RAFT", "SERVER", "DEMOTE", node.Advertised));
        Harm(load, () => Order("RAFT", "SERVER", "PROMOTE", node.Advertised));
        _cluster.WaitForVoters(_cluster.Nodes.Count);
    }

    /// <summary>A leader refuses while a member is still on its way back from the last fault.</summary>
    private void Order(params RespArgument[] words) => _cluster.WaitUntil(
        () => Cluster.Ask(_cluster.WaitForLeader(), words) is var reply && (!reply.IsError || reply.Text.Contains("already", StringComparison.Ordinal)),
        "the leader keeps refusing");

    /// <summary>A new node comes, an old one goes.</summary>
    private void Replace(HistoryLoad load, ClusterNode old, string? program = null)
    {
        _ = _cluster.Join(program ?? (OldProgram(except: old).Length < 2 ? Repository.NodeBinary : Repository.NextNodeBinary));
        _cluster.Remove(old);
        _cluster.WaitForVoters(_cluster.Nodes.Count - 1);
        _cluster.Drop(old);
        _ = load.WaitForWriteSentAfter(HistoryLoad.Now);
    }
}
