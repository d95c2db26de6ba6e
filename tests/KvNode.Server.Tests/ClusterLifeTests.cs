using KvNode.Commands.Settings;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Replies;
using KvNode.Protocol.Resp;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Execution;
using KvNode.Server.Tools;
using KvNode.Testing;
using Xunit;
using ExitCodes = KvNode.Commands.ExitCodes;

namespace KvNode.Server.Tests;

/// <summary>Nodes come, change their place and go: engines, stores and sockets as in a server, without clients.</summary>
public sealed class ClusterLifeTests : IAsyncDisposable
{
    /// <summary>Load does not silence a node for so long.</summary>
    private const int LongElectionMs = 10_000;

    private readonly ClusterRig _rig = new();

    public ValueTask DisposeAsync() => _rig.DisposeAsync();

    [Fact]
    public async Task ANodeJoinsLearnsVotesAndMayBeRestartedWithAndWithoutJoin()
    {
        var a = await _rig.StartAsync("a");
        Assert.Equal("+OK\r\n", await a.SetAsync("one"));
        var b = await _rig.StartAsync("b", join: a.Address);
        await b.SeesAsync(voters: 2);
        await b.UntilAsync(() => b.Has("one"), () => "the key does not arrive");
        Assert.Equal("+OK\r\n", await b.SetAsync("two"));
        foreach (var join in (string?[])[null, a.Address])
        {
            await b.DisposeAsync();
            b = await _rig.StartAsync("b", join, b.Port);
            await b.UntilAsync(() => b.Status.LeaderId != 0, () => "no leader");
            Assert.Equal("+OK\r\n", await b.SetAsync($"again {join}"));
            Assert.Equal(2, b.Status.Members.Count);
        }
    }

    /// <summary>So that a walk of SCAN can go on at any node.</summary>
    [Fact]
    public async Task ANodeTellsAnotherWhereAWalkStands()
    {
        var a = await _rig.StartAsync("a");
        var b = await _rig.StartAsync("b", join: a.Address);
        await b.SeesAsync(voters: 2);
        a.Cursors.Node = a.Status.NodeId;
        var cursor = a.Cursors.Remember(0, [1, 2, 3]);
        Assert.True(ScanCursors.IsOf(cursor, a.Status.NodeId));
        Assert.False(b.Cursors.TryFind(cursor, out _));
        Assert.Empty((await b.Engine.AskHostAsync(a.Status.NodeId, ScanCursors.Ask(cursor + 1)))!);
        Assert.True(b.Cursors.TryAdopt(cursor, await b.Engine.AskHostAsync(a.Status.NodeId, ScanCursors.Ask(cursor))));
        Assert.True(b.Cursors.TryFind(cursor, out var next));
        Assert.Equal([1, 2, 3], next);
        Assert.Null(await b.Engine.AskHostAsync(a.Status.NodeId + 1, ScanCursors.Ask(cursor)));
    }

    /// <summary>The keys fill more than one report.</summary>
    [Theory]
    [InlineData("allkeys-lru", 1)]
    [InlineData("allkeys-lfu", 2)]
    public async Task TheLeaderHearsOfReadsAtAFollower(string policy, int worthMin)
    {
        var a = await _rig.StartAsync("a");
        var b = await _rig.StartAsync("b", join: a.Address);
        await b.SeesAsync(voters: 2);
        Assert.Equal("+OK\r\n", await b.SetAsync("hot"));
        using var runner = new CommandRunner();
        _ = runner.Run($"CONFIG SET maxmemory-policy {policy}");
        Array.ForEach([a, b], node => node.Stats.Apply(ClusterSettings.Of(runner.Store.Store)));
        var executor = new Executor(CommandTable.Default, b.Stats);
        using (var view = b.Store.OpenView())
        using (var reply = new RespWriter())
        {
            foreach (var key in Enumerable.Range(0, 20_000).Select(static i => $"cold{i}").Concat(Enumerable.Repeat("hot", 200)))
            {
                var args = CommandReader.Parse(Wire.Encode(Wire.Bytes("MGET"), Wire.Bytes(key), Wire.Bytes("hot")).Raw);
                Assert.True(CommandTable.Default.TryFindForClients(args, out var get));
                executor.Read((ReadCommand)get, args, view, reply);
            }
        }

        ReadReports.Send(b.Engine, b.Stats.KeyUses);
        await a.UntilAsync(
            () =>
            {
                using var view = a.Store.OpenView();
                return a.Stats.KeyUses!.WorthOf(view, 0, "hot"u8).Major >= worthMin
                    && Enumerable.Range(0, 20_000).Count(i => a.Stats.KeyUses.WorthOf(view, 0, Wire.Bytes($"cold{i}")).Major > 0) > 19_900;
            },
            () => "the reads do not arrive");
    }

    [Fact]
    public async Task AWaitingNodeIsAddedAndAnAddressWithoutOneCostsNothing()
    {
        var a = await _rig.StartAsync("a");
        var nobody = $"127.0.0.1:{Ports.Free()}";
        var refused = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddVoter, 0, nobody));
        Assert.False(refused.Ok);
        Assert.Contains(nobody, refused.Detail, StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", await a.SetAsync("still here"));

        var b = await _rig.StartAsync("b", join: "wait");
        var added = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddVoter, 0, b.Address));
        Assert.Equal(new AdminOutcome(true, $"{b.Status.NodeId:x16}"), added);
        await b.SeesAsync(voters: 2);
        var again = await b.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddVoter, 0, b.Address));
        Assert.Equal(new AdminOutcome(false, "peer already known"), again);
    }

    [Fact]
    public async Task ANodeThatCannotJoinYetSaysOnceWhomItAsksAndWhy()
    {
        var nobody = $"127.0.0.1:{Ports.Free()}";
        var lost = await _rig.StartAsync("lost", join: nobody);
        await lost.UntilAsync(() => Said(lost, nobody, "refused") == 1, () => "nothing is said of an address without a node");

        var waits = await _rig.StartAsync("waits", join: "wait");
        var early = await _rig.StartAsync("early", join: waits.Address);
        await early.UntilAsync(() => Said(early, waits.Address, "in no cluster itself") == 1, () => "nothing is said of a node without a cluster");

        // It goes on asking without a word, and gets in when there is a cluster.
        var a = await _rig.StartAsync("a");
        var added = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddVoter, 0, waits.Address));
        Assert.True(added.Ok, added.Detail);
        await early.SeesAsync(voters: 3);
        Assert.Equal(1, Said(early, waits.Address, "in no cluster itself"));
        Assert.Equal(1, Said(lost, nobody, "refused"));

        static int Said(RigNode node, string address, string reason) => node.Notes.Count(note =>
            note.Contains($"the cluster of {address} yet", StringComparison.Ordinal) && note.Contains(reason, StringComparison.OrdinalIgnoreCase));
    }

    [Fact]
    public async Task ABackupNamesAllMembersOnEveryNode()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        string[] members = [.. new[] { a.Address, b.Address, c.Address }.Order(StringComparer.Ordinal)];
        foreach (var node in (RigNode[])[a, b, c])
        {
            await node.UntilAsync(
                () => node.MembersInBackup().SequenceEqual(members), () => $"a backup names {string.Join(", ", node.MembersInBackup())}");
        }
    }

    [Fact]
    public async Task ANodeWithAClusterOfItsOwnIsNotTakenAway()
    {
        var a = await _rig.StartAsync("a");
        var other = await _rig.StartAsync("other");
        var refused = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddVoter, 0, other.Address));
        Assert.False(refused.Ok);
        Assert.Contains("cluster of its own", refused.Detail, StringComparison.Ordinal);
        _ = Assert.Single(a.Status.Members);
        _ = Assert.Single(other.Status.Members);
    }

    [Fact]
    public async Task AnAddedLearnerStaysOneUntilItIsPromotedAndADemotedVoterAfterARestart()
    {
        var a = await _rig.StartAsync("a");
        var b = await _rig.StartAsync("b", join: "wait");
        Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddLearner, 0, b.Address))).Ok);
        await b.SeesAsync(voters: 1, learners: 1);
        Assert.Equal("+OK\r\n", await b.SetAsync("through a learner"));
        var promoted = await b.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Promote, 0, b.Address));
        Assert.True(promoted.Ok, promoted.Detail);
        await b.SeesAsync(voters: 2);
        await b.UntilAsync(() => b.Notes.Any(static note => note.Contains("a voter", StringComparison.Ordinal)), () => "no note");
        var demoted = await a.Engine.ChangeMembershipAsync(
            new MembershipChange(MembershipChangeKind.Demote, 0, $"{b.Status.NodeId:x16}"));
        Assert.True(demoted.Ok, demoted.Detail);
        await b.SeesAsync(voters: 1, learners: 1);
        await b.DisposeAsync();
        b = await _rig.StartAsync("b", join: a.Address, b.Port);
        await b.UntilAsync(() => b.Status.LeaderId != 0, () => "no leader");
        Assert.Equal("+OK\r\n", await b.SetAsync("as a learner"));
        await a.SeesAsync(voters: 1, learners: 1);
    }

    [Fact]
    public async Task ARemovedNodeSaysSoAndDoesNotStartAgain()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        var removed = await b.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, c.Address));
        Assert.True(removed.Ok, removed.Detail);
        await c.UntilAsync(() => c.Status.IsRemoved, () => "it does not find out");
        Assert.Equal("-CLUSTERDOWN The cluster is down: this node was removed from its cluster\r\n", await c.SetAsync("late"));
        await c.DisposeAsync();
        var again = await Assert.ThrowsAsync<NodeRemovedException>(() => _rig.StartAsync("c", join: a.Address));
        Assert.Contains("start it on a new directory", again.Message, StringComparison.Ordinal);
        Assert.Equal("+OK\r\n", await b.SetAsync("two are left"));
    }

    /// <summary>A new node applies the log for long before it meets its own membership there. Until then only the leader knows of it.</summary>
    [Fact]
    public async Task ANodeThatIsRemovedBeforeItKnowsThatItIsAMemberDoesNotComeBack()
    {
        var a = await _rig.StartAsync("a");
        var value = new string('v', 100_000);
        for (var i = 0; i < 200; i++)
        {
            Assert.Equal("+OK\r\n", await a.SetAsync($"{i}", value));
        }

        using var mayFlush = new ManualResetEventSlim();
        var b = await _rig.StartAsync("b", join: a.Address, mayFlush: mayFlush);
        try
        {
            await a.SeesAsync(voters: 2);
            Assert.DoesNotContain(b.Status.Members, member => member.Id == b.Status.NodeId);
            Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, b.Address))).Ok);
            await b.UntilAsync(() => b.Status.IsRemoved, () => "it does not find out");
            _ = Assert.Single(a.Status.Members);
        }
        finally
        {
            mayFlush.Set();
        }
    }

    [Theory]
    [InlineData(MembershipChangeKind.AddVoter)]
    [InlineData(MembershipChangeKind.AddLearner)]
    public async Task ARemovedNodeIsNotAddedAgainUnderItsIdWhetherItKnowsOrNot(MembershipChangeKind kind)
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, c.Address))).Ok);
        var add = new MembershipChange(kind, 0, c.Address);
        var refused = new AdminOutcome(false, "the node was removed from its cluster; it can come back with a new directory");
        Assert.Equal(refused, await a.Engine.ChangeMembershipAsync(add));
        Assert.Equal(refused, await b.Engine.ReplaceMemberAsync(b.Address, c.Address));
        await c.UntilAsync(() => c.Status.IsRemoved, () => "it does not find out");
        Assert.Equal(refused, await a.Engine.ChangeMembershipAsync(add));
        Assert.Equal(2, a.Status.Members.Count);
    }

    [Fact]
    public async Task ALearnerThatIsToldToVoteGoesOnAskingForIt()
    {
        var a = await _rig.StartAsync("a");
        var b = await _rig.StartAsync("b", join: "wait");
        Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.AddLearner, 0, b.Address))).Ok);
        await b.SeesAsync(voters: 1, learners: 1);

        // As by a leader that is gone before the learner has caught up.
        _ = b.Engine.OnInvitation(new ClusterAsk(AskKind.Invite, (byte)AskOptions.ToVote, a.Status.ClusterId, a.Address));
        await a.SeesAsync(voters: 2);
        await b.DisposeAsync();
        b = await _rig.StartAsync("b", port: b.Port);
        await b.SeesAsync(voters: 2);
    }

    /// <summary>As a member that nobody reaches it would cost the cluster a vote, and its own clients would wait in vain.</summary>
    [Fact]
    public async Task ANodeThatIsNotWhereItSaysIsToldSoAndNotTakenIn()
    {
        var a = await _rig.StartAsync("a");
        await a.SeesAsync(voters: 1);
        int nobody;
        using (var closed = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0))
        {
            closed.Start();
            nobody = ((System.Net.IPEndPoint)closed.LocalEndpoint).Port;
        }

        foreach (var (elsewhere, reason) in ((string, string)[])
            [($"127.0.0.1:{nobody}", "Connection refused"), (a.Address.Replace("127.0.0.1", "localhost", StringComparison.Ordinal), "not the node that was called for")])
        {
            await using var b = await _rig.StartAsync("b", join: a.Address, advertise: elsewhere);
            await b.UntilAsync(
                () => b.Notes.Any(note => note.Contains("--advertise", StringComparison.Ordinal) && note.Contains(reason, StringComparison.Ordinal)),
                () => $"it is not told, but {string.Join(" / ", b.Notes)}");
            Assert.Single(a.Status.Members);
        }

        // Nor does whoever is there come along.
        var c = await _rig.StartAsync("c", join: "wait");
        await using (var b = await _rig.StartAsync("b", join: a.Address, advertise: c.Address))
        {
            await b.UntilAsync(
                () => b.Notes.Any(static note => note.Contains("--advertise", StringComparison.Ordinal)), () => "it is not told");
            Assert.Equal(0ul, c.Status.ClusterId);
        }

        _ = await _rig.StartAsync("b", join: a.Address);
        await a.SeesAsync(voters: 2);
    }

    [Fact]
    public async Task AVoterDoesNotTakeAnothersPlace()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        var refused = await a.Engine.ReplaceMemberAsync(b.Address, c.Address);
        Assert.Equal(
            new AdminOutcome(
                false, $"the node at {c.Address} is a voter already; to remove {b.Address}, use RAFT SERVER REMOVE"),
            refused);
        await a.SeesAsync(voters: 3);
    }

    [Fact]
    public async Task ANodeThatWasAwayWhenItWasRemovedFindsOutAndDisturbsNobody()
    {
        _rig.ElectionMs = LongElectionMs;
        var (a, _, c) = await _rig.StartThreeAsync();
        await c.UntilAsync(() => c.Notes.Any(static note => note.Contains("a voter", StringComparison.Ordinal)), () => "no note");
        await c.DisposeAsync();
        var removed = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, c.Address));
        Assert.True(removed.Ok, removed.Detail);
        var term = a.Status.Term;

        // The removed node campaigns soon.
        _rig.ElectionMs = 250;
        c = await _rig.StartAsync("c", port: c.Port);
        await c.UntilAsync(() => c.Status.IsRemoved, () => "it does not find out");
        Assert.True(a.Status.Term == term && a.Status.Role == RaftRole.Leader, $"an election after term {term}");
    }

    [Theory]
    [InlineData(MembershipChangeKind.Remove)]
    [InlineData(MembershipChangeKind.Demote)]
    public async Task TwoChangesAtOnceKeepTheVotersThatTheReplicaCountNeeds(MembershipChangeKind kind)
    {
        _rig.ElectionMs = LongElectionMs;
        var (a, b, c) = await _rig.StartThreeAsync();
        a.Machine.ReplicasMin = 1;
        await b.DisposeAsync();

        // The first change waits for an answer of b, until the second one has taken the vote of b.
        var first = a.Engine.ChangeMembershipAsync(new MembershipChange(kind, 0, c.Address)).AsTask();
        var second = await a.Engine.ChangeMembershipAsync(new MembershipChange(kind, 0, b.Address));
        Assert.True(second.Ok, second.Detail);
        Assert.StartsWith("min-replicas-to-write is 1", (await first).Detail, StringComparison.Ordinal);
        await a.SeesAsync(voters: 2, learners: kind == MembershipChangeKind.Demote ? 1 : 0);
    }

    [Fact]
    public async Task AMemberWithANewDiskReturnsWhateverTheReplicaCount()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        Array.ForEach([a, b], static node => node.Machine.ReplicasMin = 2);
        await c.DisposeAsync();
        c = await _rig.StartAsync("empty", join: a.Address, c.Port);
        await c.SeesAsync(voters: 3);
    }

    [Fact]
    public async Task AChangeThatWouldLeaveTooFewIsRefused()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        await c.DisposeAsync();
        await a.UntilAsync(() => a.Status.Members.Any(static member => member.Role is null), () => "it counts as reachable");
        var refused = await a.Engine.TransferLeadershipAsync(c.Address);
        Assert.Equal(new AdminOutcome(false, "the node does not answer: it cannot lead"), refused);
        refused = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, b.Address));
        Assert.False(refused.Ok);
        Assert.Contains("of the 2 voters there would be only 1 answer", refused.Detail, StringComparison.Ordinal);
        Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, c.Address))).Ok);
        Assert.True((await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, b.Address))).Ok);
        await a.SeesAsync(voters: 1);
        refused = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, a.Address));
        Assert.Equal(new AdminOutcome(false, "no voter would be left"), refused);
        refused = await a.Engine.ChangeMembershipAsync(new MembershipChange(MembershipChangeKind.Remove, 0, "h:1"));
        Assert.Equal(new AdminOutcome(false, "peer is unknown: RAFT SERVER LIST shows the members"), refused);
    }

    [Fact]
    public async Task AMemberIsReplacedInOneStepAndTheLeaderIsAskedThroughAnyNode()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        var d = await _rig.StartAsync("d", join: "wait");
        var replaced = await b.Engine.ReplaceMemberAsync(c.Address, d.Address);
        Assert.True(replaced.Ok, replaced.Detail);
        await d.SeesAsync(voters: 3);
        await a.UntilAsync(() => a.Status.Members.All(member => member.Address != c.Address), () => "the old one is still there");
        await c.UntilAsync(() => c.Status.IsRemoved, () => "the old one does not find out");
        Assert.Equal("+OK\r\n", await d.SetAsync("through the new one"));
    }

    [Fact]
    public async Task LeadershipIsHandedOverWhenAskedAndWhenTheLeaderStops()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        var handed = await c.Engine.TransferLeadershipAsync(b.Address);
        Assert.True(handed.Ok, handed.Detail);
        await c.UntilAsync(() => c.Status.LeaderAddress == b.Address, () => $"{c.Status.LeaderAddress} leads");
        Assert.Equal(new AdminOutcome(false, "peer is unknown: RAFT SERVER LIST shows the members"), await a.Engine.TransferLeadershipAsync("h:1"));
        await b.UntilAsync(() => b.Status.Role == RaftRole.Leader, () => "b does not lead");
        await b.DisposeAsync();
        await a.UntilAsync(() => a.Status.LeaderId is not 0 && a.Status.LeaderAddress != b.Address, () => "nobody leads");
        Assert.Equal("+OK\r\n", await a.SetAsync("after it"));
    }

    [Fact]
    public async Task ANodeAnnouncesItsNewAddress()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        await c.DisposeAsync();
        c = await _rig.StartAsync("c");
        await b.UntilAsync(() => b.Status.Members.Any(member => member.Address == c.Address), () => "b does not know it");
        await a.SeesAsync(voters: 3);
        Assert.Equal("+OK\r\n", await c.SetAsync("from there"));
    }

    [Fact]
    public async Task ALeaderDoesNotTakeTheAddressOfItsCopy()
    {
        var a = await _rig.StartAsync("a");
        Assert.Equal("+OK\r\n", await a.SetAsync("key"));
        var before = a.Status;
        var answer = await a.Engine.AnswerAsync(new ClusterAsk(AskKind.Join, (byte)AskOptions.WasMember, before.NodeId, "127.0.0.1:1") { Level = before.Level });
        Assert.Equal((AskReply.Pending, before.LastLog), (answer.Reply, a.Status.LastLog));
    }

    [Fact]
    public async Task NodesThatHaveAllMovedMeetThroughOneOfThem()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        Assert.Equal("+OK\r\n", await a.SetAsync("before"));
        foreach (var node in (RigNode[])[a, b, c])
        {
            await node.DisposeAsync();
        }

        a = await _rig.StartAsync("a");
        b = await _rig.StartAsync("b", join: a.Address);
        c = await _rig.StartAsync("c", join: a.Address);
        var addresses = new HashSet<string>(StringComparer.Ordinal) { a.Address, b.Address, c.Address };
        await b.UntilAsync(
            () => addresses.SetEquals(b.Status.Members.Select(static member => member.Address)),
            () => string.Join(' ', b.Status.Members.Select(static member => member.Address)));
        await c.UntilAsync(() => c.Has("before"), () => "the key is lost");
        Assert.Equal("+OK\r\n", await c.SetAsync("after"));
    }

    [Fact]
    public async Task AWipedNodeIsAnotherNodeAndTakesThePlaceAtItsAddress()
    {
        var (a, _, c) = await _rig.StartThreeAsync();
        var old = c.Status.NodeId;
        await c.DisposeAsync();
        var wiped = await _rig.StartAsync("wiped", join: a.Address, c.Port);
        await wiped.UntilAsync(() => wiped.Status.Waiting is null, () => wiped.Status.Waiting ?? "");
        Assert.Contains(wiped.Status.Members, member => member.Id == wiped.Status.NodeId && member.Voter);
        Assert.DoesNotContain(wiped.Status.Members, member => member.Id == old);
        await a.SeesAsync(voters: 3);
    }

    [Fact]
    public async Task AMemberThatAnswersIsNotReplaced()
    {
        var (a, _, c) = await _rig.StartThreeAsync();
        var other = await _rig.StartAsync("other", join: a.Address, advertise: c.Address);
        var reason = await other.Fatal.WaitAsync(RigNode.Patience);
        Assert.Contains($"the member {c.Status.NodeId:x16}, which still answers", Assert.IsType<JoinRefusedException>(reason).Message, StringComparison.Ordinal);
        Assert.Contains(a.Status.Members, member => member.Id == c.Status.NodeId && member.Voter);
    }

    [Fact]
    public async Task DataOfItsOwnIsNotBroughtIntoAnotherCluster()
    {
        var a = await _rig.StartAsync("a");
        var b = await _rig.StartAsync("b");
        Assert.Equal("+OK\r\n", await b.SetAsync("mine"));
        await b.DisposeAsync();
        b = await _rig.StartAsync("b", join: a.Address);
        Assert.Equal(RaftRole.Leader, b.Status.Role);
        await b.UntilAsync(() => b.Notes.Any(static note => note.Contains("--join has no effect", StringComparison.Ordinal)), () => "no note");
        _ = Assert.Single(a.Status.Members);
    }

    [Fact]
    public async Task ARecoveredNodeIsAClusterOfItsOwnWithAllItsData()
    {
        var (a, b, c) = await _rig.StartThreeAsync();
        Assert.Equal("+OK\r\n", await a.SetAsync("kept"));
        await c.UntilAsync(() => c.Has("kept"), () => "the key does not arrive");
        var cluster = c.Status.ClusterId;
        foreach (var node in (RigNode[])[c, b, a])
        {
            await node.DisposeAsync();
        }

        using var text = new StringWriter();
        var bound = KvNode.Commands.Table.Features.NewCluster.RevisionBound(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        Assert.Equal(ExitCodes.Ok, RecoverTool.Run(c.Directory, c.Directory, c.Address, text));
        Assert.Contains("WARNING", text.ToString(), StringComparison.Ordinal);
        Assert.Contains($"was in cluster {cluster:x16}", text.ToString(), StringComparison.Ordinal);
        c = await _rig.StartAsync("c", port: c.Port);
        Assert.True(c.Has("kept"));
        Assert.Equal("+OK\r\n", await c.SetAsync("new"));
        _ = Assert.Single(c.Status.Members);
        Assert.NotEqual(cluster, c.Status.ClusterId);

        // A member that joins reads the jump of the revisions in the log.
        var d = await _rig.StartAsync("d", join: c.Address);
        await d.UntilAsync(() => d.Has("new"), () => "the key does not arrive");
        Assert.InRange(c.RevisionOf("kept"), 1, 10);
        Assert.InRange(c.RevisionOf("new"), bound, 1L << 53);
        Assert.Equal((c.RevisionOf("kept"), c.RevisionOf("new")), (d.RevisionOf("kept"), d.RevisionOf("new")));
    }

    [Theory]
    [InlineData(Durability.Low)]
    [InlineData(Durability.High)]
    public async Task ANodeWhoseDirectoryIsAnOlderOneIsBroughtUpToDate(Durability durability)
    {
        _rig.Durability = durability;
        _rig.ElectionMs = LongElectionMs;
        var (a, b, c) = await _rig.StartThreeAsync();
        await c.DisposeAsync();
        var copy = _rig.Path("copy");
        Copy(c.Directory, copy);
        c = await _rig.StartAsync("c", port: c.Port);
        Assert.Equal("+OK\r\n", await a.SetAsync("lost"));
        await c.UntilAsync(() => c.Has("lost"), () => "the key does not arrive");
        await a.UntilAsync(
            () => a.Status.Members.Single(member => member.Address == c.Address).Match == a.Status.LastLog.Index,
            () => "it does not acknowledge");
        var term = a.Status.Term;
        await c.DisposeAsync();
        Directory.Delete(c.Directory, recursive: true);
        Copy(copy, c.Directory);

        c = await _rig.StartAsync("c", port: c.Port);
        await c.UntilAsync(() => c.Has("lost"), () => "the key does not come back");
        Assert.False(c.Fatal.IsCompleted);
        Assert.True(a.Status.Term == term && a.Status.Role == RaftRole.Leader, $"an election after term {term}");
        Assert.Equal("+OK\r\n", await b.SetAsync("goes on"));
    }

    private static void Copy(string from, string to)
    {
        _ = Directory.CreateDirectory(to);
        foreach (var folder in Directory.EnumerateDirectories(from, "*", SearchOption.AllDirectories))
        {
            _ = Directory.CreateDirectory(Path.Combine(to, Path.GetRelativePath(from, folder)));
        }

        foreach (var file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, Path.Combine(to, Path.GetRelativePath(from, file)));
        }
    }

    [Fact]
    public void NothingIsRecoveredWhereNoNodeWas()
    {
        using var text = new StringWriter();
        _ = Assert.ThrowsAny<DirectoryNotFoundException>(() => RecoverTool.Run(_rig.Path("none"), _rig.Path("none"), "h:1", text));
    }
}
