using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;
using static KvNode.Cluster.Tests.Harness.ShardedCluster;

namespace KvNode.Cluster.Tests;

/// <summary>A recovered or restored shard is the same shard, and never a second owner of a slot. The slot of foo is 12182, and that of bar 5061.</summary>
public sealed class ShardRestoreTests
{
    private static ClusterOptions Impatient => Options with { Arguments = [.. Options.Arguments, ClusterOptions.LeaderWaitFlag, "300"] };

    [Fact]
    public void AShardThatIsRestoredToBeforeAMoveWaitsForTheOthersAndGivesUpTheirSlots()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal(("+OK", "+OK"), (Text(a, "SET", "foo", "old"), Text(a, "SET", "bar", "kept")));
        var backup = BackUp(a);
        Move(sharded, a, b, 8000, 16383);
        Assert.Equal("+OK", Text(b, "SET", "foo", "new"));

        // A drill beside the running shard changes nothing, and sends no client to the real shards.
        var restored = Restore(sharded[0], backup);
        WaitForLog(sharded, restored, $"is on hold, because the original had a running member at {a.Advertised}");
        _ = Assert.Single(LayoutAt(restored));
        Assert.Contains($"still has a member at {a.Advertised}", Text(restored, "CLUSTER", "TAKEOVER"), StringComparison.Ordinal);
        Assert.Contains("on hold", Text(restored, "CLUSTER", "FORGET", IdOf(b)), StringComparison.Ordinal);
        Assert.StartsWith("-CLUSTERDOWN", Text(restored, "GET", "foo"), StringComparison.Ordinal);
        Assert.StartsWith("-CLUSTERDOWN", Text(restored, "SET", "bar", "second owner"), StringComparison.Ordinal);
        Assert.Contains("cluster_state:fail", Ask(restored, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
        Assert.Equal(a, sharded.MovedTo(Ask(b, "GET", "bar")));

        // It remembers the original while both are down.
        restored.Kill9();
        a.Kill9();
        restored.Start();
        sharded.WaitUntil(() => restored.Process.ErrorText.Contains("is on hold", StringComparison.Ordinal), "the hold ends with a restart");
        Assert.Contains("on hold", Meet(b, restored).Text, StringComparison.Ordinal);
        Assert.Equal(a, sharded.MovedTo(Ask(b, "GET", "bar")));
        Assert.Equal("+OK", Text(restored, "CLUSTER", "TAKEOVER"));
        WaitUntilServed(sharded, restored, "bar");
        Assert.Equal(b, sharded.MovedTo(Ask(restored, "GET", "foo")));
        sharded.WaitUntilAgreed();
        Assert.Equal(("kept", "new"), (sharded.AskFollowing(b, "GET", "bar").Text, Ask(b, "GET", "foo").Text));
        sharded.WaitUntil(() => Moves.Stored(restored) == ":1", "the keys of the other shard's slots stay");

        // The second restore of one backup begins with the life that the first one has had.
        restored.Kill9();
        var again = Restore(sharded[0], backup);
        TakeOver(sharded, again);
        WaitUntilServed(sharded, again, "bar");
        sharded.WaitUntilAgreed();
        Move(sharded, again, b, 5061, 5061);
        Assert.Equal("kept", Ask(b, "GET", "bar").Text);

        a.Start();
        sharded.WaitUntil(() => LayoutAt(a).Length == 1, "the replaced cluster does not leave");
        Assert.StartsWith("-CLUSTERDOWN", Text(a, "GET", "{b}"), StringComparison.Ordinal);
        Assert.Equal("0-5060 5062-7999", SlotsAt(b, sharded[0]));
    }

    [Fact]
    public void ADrillHearsOfItsOriginalFromAnyShardOrMemberAndCanBeDetached()
    {
        using var sharded = Start([1, 1, 1]);
        var (a, b, c) = (sharded[0].Nodes[0], sharded[1].Nodes[0], sharded[2].Nodes[0]);
        Assert.Equal("+OK", Text(a, "SET", "bar", "real"));
        var backup = BackUp(a);

        // Only the third shard reaches the original, and its answer comes last.
        var told = Restore(sharded[0], backup, starts: false);
        sharded.Links.Partition([a.Index], [b.Index, told.Index]);
        sharded.Links[c.Index, told.Index].DelayMilliseconds = 50;
        sharded.WaitUntil(() => Text(b, "CLUSTER", "FORGET", IdOf(a)).Contains("answers another shard", StringComparison.Ordinal), "FORGET asks no other shard");
        told.Start();
        WaitForLog(sharded, told, "is on hold");
        sharded.Links.HealAll();

        var alone = Restore(sharded[0], backup, starts: false);
        sharded.Links.Partition([alone.Index], [b.Index, c.Index]);
        alone.Start();
        WaitForLog(sharded, alone, "is on hold");
        Assert.Equal("+OK", Text(alone, "CLUSTER", "DETACH"));
        Assert.Equal(("+OK", "real"), (Text(alone, "MSET", "foo", "staging", "{b}", "too"), Ask(alone, "GET", "bar").Text));
        Assert.StartsWith("-ERR this cluster is no restored shard", Text(a, "CLUSTER", "DETACH"), StringComparison.Ordinal);
        Assert.All([b, c], node => Assert.Equal((a, 3), (sharded.MovedTo(Ask(node, "GET", "bar")), LayoutAt(node).Length)));
        Assert.True(Ask(a, "GET", "foo").IsNull);
    }

    [Fact]
    public void AShardThatIsForgottenWhileItRestartsComesBackWithItsKeys()
    {
        using var sharded = Start([1, 2, 1]);
        var (a, b, c) = (sharded[0].Nodes[0], sharded[1].WaitForLeader(), sharded[2].Nodes[0]);
        Move(sharded, a, c, 12182, 12182);
        Assert.Equal(("+OK", "+OK"), (Text(a, "SET", "bar", "kept"), Text(c, "SET", "foo", "other")));

        // A member that has left its shard does not take the shard with it.
        var member = sharded[1].SomeFollower(b);
        var removed = IdOf(member);
        sharded[1].Remove(member);
        sharded[1].Drop(member);
        Assert.All([a, c, a], node => Assert.Equal("+OK", Text(node, "CLUSTER", "FORGET", removed)));
        sharded.WaitUntil(() => LayoutAt(a).Length == 3, "the shard has not stayed without its member");

        var lost = IdOf(a);
        Assert.Equal(0, a.Terminate());
        Assert.Equal("+OK", Text(b, "CLUSTER", "FORGET", lost));
        sharded.WaitUntil(() => LayoutAt(c).Length == 2, "the third shard does not forget");
        a.Start();
        sharded.WaitUntil(() => sharded.AskFollowing(c, "GET", "bar") is { IsError: false, Text: "kept" }, "the shard does not come back");
        sharded.WaitUntilAgreed();
        Assert.Equal(("0-12181 12183-16383", "other"), (SlotsAt(b, sharded[0]), sharded.AskFollowing(a, "GET", "foo").Text));
        Move(sharded, a, b, 5061, 5061);
        Assert.Equal("kept", Ask(b, "GET", "bar").Text);
    }

    [Fact]
    public void AReplacedShardThatStartsAgainAcknowledgesNoWrite()
    {
        using var sharded = Start([1, 1], Impatient);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        var backup = BackUp(a);
        a.Kill9();
        var copy = Restore(sharded[0], backup);
        TakeOver(sharded, copy);
        WaitUntilServed(sharded, copy, "bar");
        b.Pause();
        a.Start();
        ExpectWaiting(sharded, a, "no answer within");

        // A refused connection is no answer either.
        b.Kill9();
        a.RestartWith();
        ExpectWaiting(sharded, a, "no leader of shard");
        b.Start();
        sharded.WaitUntil(() => Refuses(a).Contains("Hash slot not served", StringComparison.Ordinal), "the replaced cluster does not leave");
    }

    [Fact]
    public void AShardThatRestartsServesOnTheWordOfAWaitingShardAMemberOrTheOperator()
    {
        using var sharded = Start([2, 1], Impatient);
        var (a, fellow, b) = (sharded[0].Nodes[0], sharded[0].Nodes[1], sharded[1].Nodes[0]);
        Assert.All([a, fellow, b], static node => Assert.Equal(0, node.Terminate()));

        // A member without its quorum confirms nothing.
        Array.ForEach([b, a], static node => node.Start());
        _ = a.Process.LogWith("confirms that its shard was not replaced");
        ExpectWaiting(sharded, b, "has no leader");
        fellow.Start();
        sharded.WaitUntil(() => !sharded.AskFollowing(b, "SET", "bar", "kept").IsError, "the shards wait for each other");

        WaitUntilServed(sharded, fellow, "bar");
        b.Pause();
        a.RestartWith();
        _ = a.Process.LogWith($"its member {fellow.Advertised} confirms");

        Array.ForEach([a, fellow], static node => node.Kill9());
        Array.ForEach([a, fellow], static node => node.Start());
        ExpectWaiting(sharded, a, "no answer within");
        Assert.Equal("+OK", Text(fellow, "CLUSTER", "TAKEOVER"));
        sharded.WaitUntil(() => sharded.AskFollowing(a, "GET", "bar").Text == "kept", "the operator's word does not reach all members");
    }

    [Fact]
    public void AFrozenShardIsNeitherReplacedNorForgotten()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        var (backup, id) = (BackUp(a), IdOf(a));
        a.Pause();
        var copy = Restore(sharded[0], backup);
        ExpectSilentOriginal(sharded, copy);
        Assert.Contains("may be frozen", Text(copy, "CLUSTER", "TAKEOVER"), StringComparison.Ordinal);
        Assert.Contains("may be frozen", Text(b, "CLUSTER", "FORGET", id), StringComparison.Ordinal);
        Assert.Equal(a, sharded.MovedTo(Ask(b, "GET", "bar")));

        // A proxy hangs up for a dead node, and one with health checks also for a frozen node.
        a.Kill9();
        ExpectSilentOriginal(sharded, copy, cause: @"\((?!no answer).*");
        a.Proxy.Dispose();
        WaitUntilServed(sharded, copy, "bar");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void ANameServerThatFailsDoesNotShowThatAFrozenShardIsGone(bool isHalf)
    {
        using var directory = new TempDirectory("names");
        var names = new Names(directory.Path);
        using var sharded = Start([1, 1], Options with { Names = names });
        var a = sharded[0].Nodes[0];
        var (backup, host) = (BackUp(a), a.Advertised.Split(':')[0]);
        a.Pause();
        names.Fail(host, isHalf);
        var copy = Restore(sharded[0], backup);
        ExpectSilentOriginal(sharded, copy, cause: "does not resolve.*");
        names.Withdraw(host);
        WaitUntilServed(sharded, copy, "bar");
    }

    [Fact]
    public void OnlyTheOperatorReplacesAShardThatIsOutOfReach()
    {
        using var sharded = Start([1, 1]);
        var a = sharded[0].Nodes[0];
        var backup = BackUp(a);
        a.KillWithProxy();

        // The kernel drops each call to a listener whose queue is full. The other shard's calls fill it.
        using var hole = new TcpListener(IPAddress.Loopback, a.Proxy.Port);
        hole.Start(backlog: 0);
        sharded.WaitUntil(hole.Pending, "the other shard does not call");
        var copy = Restore(sharded[0], backup);
        ExpectSilentOriginal(sharded, copy);
        Assert.Equal("+OK", Text(copy, "CLUSTER", "TAKEOVER"));
        WaitUntilServed(sharded, copy, "bar");
    }

    [Fact]
    public void AnEmptyNodeServesNothingWhileAShardThatHasCalledItIsSilent()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        a.Kill9();
        a.Wipe();
        b.Proxy.Door.IsCut = true;
        a.Start();
        WaitForLog(sharded, a, "has expected a member at this address");
        _ = Refuses(a);
        b.Proxy.Heal();
        sharded.WaitUntil(() => Refuses(a).Contains("Hash slot not served", StringComparison.Ordinal), "it does not release the slots");
    }

    [Fact]
    public void OneRestoreBringsBackAllShardsOfAnArchive()
    {
        using var directory = new TempDirectory("all-shards");
        var archive = directory.Sub("archive");
        using var sharded = Start([1, 1], Options with { Arguments = [.. Options.Arguments, "--backup-to", archive] });
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Assert.Equal(("+OK", "+OK"), (Text(a, "SET", "foo", "moved"), Text(a, "SET", "bar", "stayed")));
        Move(sharded, a, b, 8000, 16383);
        var names = Array.ConvertAll([a, b], static node => $"shard-{Ask(node, "CLUSTER", "MYSHARDID").Text[..16]}");
        sharded.WaitUntil(() => Directory.GetFiles(archive, "*.bin", SearchOption.AllDirectories).Length == 2, "a full backup is missing");

        // The drill has the flags of the real shard.
        var drill = Restore(sharded[0], BackUp(a));
        WaitForLog(sharded, drill, "begins its history when it serves");
        drill.Kill9();
        Assert.Equal(2, Directory.GetDirectories(archive).Length);
        var movedMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        sharded.WaitUntil(() => Array.TrueForAll([a, b], node => ArchivedUntil(node) > movedMs), "the archive does not catch up");
        Array.ForEach([a, b], static node => node.KillWithProxy());

        Assert.Contains("with slots 8000-16383", Tool.RunOk(Repository.NodeBinary, ["check", archive]).Text, StringComparison.Ordinal);
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", archive, "--all-shards", "--data", directory.Sub("new")]);
        (a, b) = (sharded[0].Add(), sharded[1].Add());
        foreach (var (node, name) in names.Zip([a, b], static (name, node) => (node, name)))
        {
            Directory.Delete(node.Data);
            Directory.Move(Path.Combine(directory.Sub("new"), name), node.Data);
            node.Start();
        }

        sharded.WaitUntil(() => !Meet(b, a).IsError, "the restored shards do not meet");
        WaitUntilServed(sharded, a, "bar");
        WaitUntilServed(sharded, b, "foo");
        Assert.Equal(("stayed", "moved"), (sharded.AskFollowing(b, "GET", "bar").Text, sharded.AskFollowing(a, "GET", "foo").Text));

        static long ArchivedUntil(ClusterNode node) =>
            DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - (long)Math.Min(int.MaxValue, (ulong)long.Parse(
                RaftInfo.Parse(Ask(node, "INFO", "persistence").Text).Fields["archive_age_ms"], CultureInfo.InvariantCulture));
    }

    /// <summary>MEET is repeated without a pause, so that it arrives before the starting node has stored its address.</summary>
    [Fact]
    public async Task AMeetThatSucceedsHasLearntTheNewAddress()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (Relocate(sharded[0]), Relocate(sharded[1]));
        b.Start();
        var starting = Task.Factory.StartNew(() => a.Start(), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        var hasMet = false;
        while (!hasMet && !starting.IsCompleted)
        {
            hasMet = !Meet(b, a).IsError;
        }

        await starting;
        sharded.WaitUntil(() => hasMet || !Meet(b, a).IsError, "the shards do not meet");
        Assert.Contains($"{a.Advertised}@", Ask(b, "CLUSTER", "NODES").Text, StringComparison.Ordinal);

        static ClusterNode Relocate(Harness.Cluster shard)
        {
            shard.Nodes[0].Kill9();
            var node = shard.Add();
            Directory.Delete(node.Data);
            Directory.Move(shard.Nodes[0].Data, node.Data);
            return node;
        }
    }

    [Fact]
    public void ACopyThatWasRestoredBesideItsRunningOriginalWaitsForTheOperator()
    {
        using var directory = new TempDirectory("drill");
        var archive = directory.Sub("archive");
        using var sharded = Start([1, 1], Options with { Arguments = [.. Options.Arguments, "--backup-to", archive] });
        var (a, b, copy) = (sharded[0].Nodes[0], sharded[1].Nodes[0], sharded[0].Add());
        var shard = Ask(a, "CLUSTER", "MYSHARDID").Text;
        sharded.WaitUntil(
            () => Directory.GetFiles(archive, "*.bin", SearchOption.AllDirectories).Length == 2 && Directory.GetFiles(archive, "shard", SearchOption.AllDirectories).Length == 2,
            "the archive does not have both shards");

        // A frozen original uploads nothing.
        ExpectRestoreOnHold();
        a.Pause();
        ExpectRestoreOnHold();
        a.Kill9();
        copy.Start();
        WaitForLog(sharded, copy, $"is on hold, because the original had a running member at {a.Advertised}");
        Assert.Equal(a, sharded.MovedTo(Ask(b, "GET", "bar")));
        sharded.WaitUntil(() => View().Contains("on hold until it gets CLUSTER TAKEOVER or CLUSTER DETACH", StringComparison.Ordinal), "the view does not show the hold");
        Assert.Equal("+OK", Text(copy, "CLUSTER", "TAKEOVER"));
        WaitUntilServed(sharded, copy, "bar");
        Assert.DoesNotMatch("on hold|is suspended", View());

        string View() => Tool.Run(Repository.NodeBinary, ["shards", copy.Advertised]).Text;

        void ExpectRestoreOnHold()
        {
            Directory.Delete(copy.Data, recursive: true);
            var said = Tool.RunOk(Repository.NodeBinary, ["restore", archive, "--history", shard, "--data", copy.Data, ClusterOptions.AdvertiseFlag, copy.Advertised]);
            Assert.Contains("begins on hold", said.Text, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void ShardsThatAreAllRestoredFromDifferentMomentsGiveEachSlotOneOwnerOrNone()
    {
        using var sharded = Start([1, 1]);
        var (a, b) = (sharded[0].Nodes[0], sharded[1].Nodes[0]);
        Move(sharded, a, b, 0, 99);
        var early = BackUp(a);
        Move(sharded, a, b, 8000, 16383);
        Move(sharded, b, a, 0, 99);
        Assert.Equal("+OK", Text(b, "SET", "foo", "new"));
        var late = BackUp(b);
        a.KillWithProxy();
        b.KillWithProxy();

        // Both have 8000 to 16383, and neither has 0 to 99. Both have new addresses.
        (a, b) = (Restore(sharded[0], early), Restore(sharded[1], late));
        WaitForLog(sharded, b, "serves no slot until");
        Assert.StartsWith("-CLUSTERDOWN", Text(b, "GET", "foo"), StringComparison.Ordinal);
        WaitForLog(sharded, a, "serves no slot until");
        Assert.Equal("+OK", Meet(a, b).ToString());
        WaitUntilServed(sharded, a, "bar");
        WaitUntilServed(sharded, b, "foo");
        sharded.WaitUntilAgreed();
        Assert.Equal(("100-7999", "8000-16383"), (SlotsAt(a, sharded[0]), SlotsAt(a, sharded[1])));
        sharded.WaitUntil(() => Text(a, "CLUSTER", "ADDSLOTSRANGE", "0", "99") == "+OK", "the slots without an owner cannot be added");
    }

    [Fact]
    public void ASourceDoesNotServeSlotsAgainThatItsRestoredTargetHadPassedOn()
    {
        using var sharded = Start([1, 1, 1]);
        var (a, b, c) = (sharded[0].Nodes[0], sharded[1].Nodes[0], sharded[2].Nodes[0]);
        var backup = BackUp(b);

        // The target gets TAKE, and its answer never arrives.
        sharded.Links[a.Index, b.Index].IsHeld = true;
        Assert.Equal("+OK", Text(a, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", "12182", "12182", "NODE", IdOf(b)));
        StepUntilSealed(sharded, a, b);
        sharded.Links[a.Index, b.Index].Heal();
        WaitUntilServed(sharded, b, "foo");
        sharded.Links.Partition([a.Index], [b.Index]);
        Move(sharded, b, c, 12182, 12182);
        Assert.Equal("sealed", Moves.Last(a, "state"));
        b.KillWithProxy();
        _ = Restore(sharded[1], backup);
        sharded.WaitUntil(() => Ask(a, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text != "sealed", "the move does not end");
        Assert.Contains("lost during the hand-over", Text(a, "CLUSTER", "GETSLOTMIGRATIONS"), StringComparison.Ordinal);
        sharded.WaitUntil(() => sharded.MovedTo(Ask(a, "SET", "foo", "second owner")) == c, "the source does not name the third shard");
        Assert.StartsWith("-ERR", Text(a, "CLUSTER", "ADDSLOTS", "12182"), StringComparison.Ordinal);
    }

    [Fact]
    public void ARecoveredShardServesAgainWhenAllOthersHaveAnswered()
    {
        using var sharded = Start([2, 1]);
        var (kept, b) = (sharded[0].WaitForLeader(), sharded[1].Nodes[0]);
        Assert.Equal("+OK", Text(kept, "SET", "foo", "1"));
        Array.ForEach([.. sharded[0].Nodes, b], static node => node.Kill9());
        sharded[0].Nodes.Single(node => node != kept).Proxy.Dispose();
        _ = Tool.RunOk(Repository.NodeBinary, ["recover", "--force-new-cluster", "--data", kept.Data, ClusterOptions.AdvertiseFlag, kept.Advertised]);
        kept.Start();
        Assert.StartsWith("-CLUSTERDOWN", Text(kept, "GET", "foo"), StringComparison.Ordinal);
        WaitForLog(sharded, kept, "serves no slot until");
        Assert.StartsWith("-CLUSTERDOWN", Text(kept, "SET", "foo", "2"), StringComparison.Ordinal);
        b.Start();
        WaitUntilServed(sharded, kept, "foo");
        sharded.WaitUntilAgreed();
        Assert.Equal((2, "1"), (LayoutAt(b).Length, sharded.AskFollowing(b, "GET", "foo").Text));
    }

    private static string Text(ClusterNode node, params ReadOnlySpan<RespArgument> words) => Ask(node, words).ToString();

    /// <returns>The error for a write.</returns>
    private static string Refuses(ClusterNode node)
    {
        var reply = Text(node, "SET", "bar", "lost");
        Assert.StartsWith("-CLUSTERDOWN", reply, StringComparison.Ordinal);
        return reply;
    }

    private static void TakeOver(ShardedCluster sharded, ClusterNode copy)
    {
        ExpectSilentOriginal(sharded, copy);
        Assert.Equal("+OK", Text(copy, "CLUSTER", "TAKEOVER"));
    }

    /// <param name="cause">A pattern for the failure of the call.</param>
    private static void ExpectSilentOriginal(ShardedCluster sharded, ClusterNode copy, string cause = "") => sharded.WaitUntil(
        () =>
        {
            _ = Refuses(copy);
            return Regex.IsMatch(copy.AllLog(), cause + "does not answer, and may still run", RegexOptions.None, Regex.InfiniteMatchTimeout);
        },
        "the copy does not say why it waits");

    private static void ExpectWaiting(ShardedCluster sharded, ClusterNode node, string problem)
    {
        sharded.WaitUntil(() => Refuses(node).Contains(problem, StringComparison.Ordinal), $"{node} does not say '{problem}'");
        _ = node.Process.LogWith("until another one confirms that it was not replaced, or until CLUSTER TAKEOVER");
        Assert.All((RespArgument[][])[["GET", "bar"], ["KEYS", "*"], ["BLPOP", "bar", "1"], ["FLUSHALL"]], words =>
            Assert.StartsWith("-CLUSTERDOWN this shard serves no keys", Text(node, words), StringComparison.Ordinal));
        Assert.Contains("cluster_state:fail", Ask(node, "CLUSTER", "INFO").Text, StringComparison.Ordinal);
    }

    /// <summary>Opens the two directions of a link in turn. The way back opens only while the source cannot have sent TAKE.</summary>
    private static void StepUntilSealed(ShardedCluster sharded, ClusterNode source, ClusterNode target) => sharded.WaitUntil(
        () =>
        {
            foreach (var link in (Link[])[sharded.Links[target.Index, source.Index], sharded.Links[source.Index, target.Index]])
            {
                link.IsHeld = false;
                Thread.Sleep(20);
                link.IsHeld = true;
            }

            return Moves.Last(source, "state") == "sealed";
        },
        "the source does not seal the slot");

    private static byte[] BackUp(ClusterNode node)
    {
        Assert.Equal("+OK", Text(node, "RAFTSNAPSHOT"));
        return File.ReadAllBytes(Path.Combine(Directory.GetDirectories(Path.Combine(node.Data, "snapshots")).Single(), "state.bin"));
    }

    /// <summary>Starts a node with a new address.</summary>
    private static ClusterNode Restore(Harness.Cluster shard, byte[] backup, bool starts = true)
    {
        var node = shard.Add();
        _ = Tool.RunOk(Repository.NodeBinary, ["restore", "-", "--data", node.Data, ClusterOptions.AdvertiseFlag, node.Advertised], backup);
        if (starts)
        {
            node.Start();
        }

        return node;
    }

    private static void Move(ShardedCluster sharded, ClusterNode source, ClusterNode target, int first, int last)
    {
        Assert.Equal("+OK", Text(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", $"{first}", $"{last}", "NODE", IdOf(target)));
        sharded.WaitUntil(() => Ask(source, "CLUSTER", "GETSLOTMIGRATIONS")[0].Field("state")!.Text == "success", "the move does not end");
    }

    private static void WaitUntilServed(ShardedCluster sharded, ClusterNode node, string key) =>
        sharded.WaitUntil(() => !Ask(node, "GET", key).IsError, $"{node} does not serve {key}");

    private static void WaitForLog(ShardedCluster sharded, ClusterNode node, string text) =>
        sharded.WaitUntil(() => node.AllLog().Contains(text, StringComparison.Ordinal), $"{node} does not log '{text}'");
}
