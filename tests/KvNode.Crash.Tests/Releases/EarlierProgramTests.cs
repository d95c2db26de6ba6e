using KvNode.Commands;
using KvNode.Testing;
using static KvNode.Crash.Tests.RecordedRelease;
using static KvNode.Crash.Tests.UpgradeSteps;

namespace KvNode.Crash.Tests;

/// <summary>Today's program beside those of earlier releases. tests/soak.sh builds them, and runs these tests.</summary>
public sealed class EarlierProgramTests
{
    // The recorded cluster has no keys in it.
    private const int ComparedDatabase = 9;

    [Fact(Explicit = true)]
    public void ClusterIsUpgradedNodeByNodeAndLosesNoWrite()
    {
        using var release = new RecordedRelease(Last);
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(Last)));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(Last)));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(Last)));
        Write(first.Current, "none");
        using var load = new NumberedLoad(first, second, third);
        load.WaitForMore();

        first.Current.Kill9();
        first.Replace(release.StartMember(1));
        Write(third.Current, "one");
        Assert.Equal(ExitCodes.Success, second.Current.Terminate());
        second.Replace(release.StartMember(2));
        Write(first.Current, "two");

        third.Current.Kill9();
        third.Replace(release.StartMember(3));
        Write(third.Current, "three");
        load.WaitForMore();
        WaitForTodaysLevel(first.Current, second.Current, third.Current);
        foreach (var node in (NodeProcess[])[first.Current, second.Current, third.Current])
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            Assert.Equal(":5", client.Text("EXISTS", "none", "one", "two", "three", "user:1"));
            load.AssertAllAt(node);
        }

        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);
    }

    /// <summary>The two programs do not talk, so a node that started beside the older ones would serve nobody.</summary>
    [Theory(Explicit = true)]
    [InlineData(Second)]
    [InlineData(Seventh)]
    public void AnOlderClusterIsUpgradedOnlyWhenAllItsNodesAreStopped(string version)
    {
        using var release = new RecordedRelease(version);
        var older = ProgramOf(version);
        using var first = new NodeSlot(release.StartMember(1, older));
        using var second = new NodeSlot(release.StartMember(2, older));
        using var third = new NodeSlot(release.StartMember(3, older));
        NodeSlot[] slots = [first, second, third];
        using var load = new NumberedLoad(slots);
        load.WaitForMore();

        first.Current.Kill9();
        Assert.Equal(ExitCodes.JoinRefused, Assert.Throws<NodeStartException>(() => release.StartMember(1).Dispose()).ExitCode);
        first.Replace(release.StartMember(1, older));
        Write(first.Current, "back");

        Array.ForEach(slots, static slot => slot.Current.Kill9());
        foreach (var (index, slot) in slots.Index())
        {
            slot.Replace(release.StartMember(index + 1));
        }

        load.WaitForMore();
        WaitForTodaysLevel(first.Current, second.Current, third.Current);
        load.AssertAllAt(third.Current);
        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);
    }

    /// <summary>A move needs a target whose level is at least the source's.</summary>
    [Fact(Explicit = true)]
    public void SlotsMoveFromAnEarlierShardToAnUpgradedOne()
    {
        using var release = new RecordedRelease(Last);
        using var source = release.StartShard(1, ProgramOf(Last));
        using var target = release.StartShard(2);
        WaitForTodaysLevel(target);
        RecordedShardTests.FinishMove(source);
        release.AssertShardsHaveAll(source);
    }

    /// <summary>Each shard gets one part of an MGET, and must not count its several slots as a client's mistake.</summary>
    [Fact(Explicit = true)]
    public void FrontsOfBothProgramsReadKeysOfManySlots()
    {
        using var release = new RecordedRelease(Last);
        int[] ports = [Ports.Free(), Ports.Free()];
        using var earlier = release.StartShard(1, ProgramOf(Last), "--balancer-addr", $"127.0.0.1:{ports[0]}");
        using var upgraded = release.StartShard(2, program: null, "--balancer-addr", $"127.0.0.1:{ports[1]}");
        WaitForTodaysLevel(upgraded);
        RecordedShardTests.FinishMove(earlier);
        string[] keys = [.. Enumerable.Range(0, 100).Select(static i => $"spread:{i}")];
        foreach (var port in ports)
        {
            using var client = new RespClient(port, TimeSpan.FromSeconds(60));
            Assert.All(keys, key => Assert.Equal("+OK", client.Text("SET", key, key)));
            Assert.Equal(keys, client.Call(["MGET", .. keys]).Texts(), StringComparer.Ordinal);
        }

        Assert.Contains("cluster_crossslot_commands:0\r", Ask(earlier, "INFO", "cluster").Text, StringComparison.Ordinal);
    }

    /// <summary>The recorded move is under way all the time.</summary>
    [Fact(Explicit = true)]
    public void ShardsAreUpgradedUnderLoad()
    {
        using var release = new RecordedRelease(Last);
        using var source = new NodeSlot(release.StartShard(1, ProgramOf(Last)));
        using var target = new NodeSlot(release.StartShard(2, ProgramOf(Last)));
        using var load = new NumberedLoad(source, target);
        foreach (var (shard, number) in ((NodeSlot, int)[])[(target, 2), (source, 1)])
        {
            load.WaitForMore();
            shard.Current.Kill9();
            shard.Replace(release.StartShard(number));
            WaitForTodaysLevel(shard.Current);
        }

        RecordedShardTests.FinishMove(source.Current);
        load.WaitForMore();
        load.AssertAllAt(target.Current);
        release.AssertShardsHaveAll(source.Current);
    }

    /// <summary>Leaders of both versions write to one archive, the earlier one also after today's.</summary>
    [Fact(Explicit = true)]
    public void ArchiveHasEveryWriteOfAnUpgradeUnderLoad()
    {
        using var release = new RecordedRelease(Last);
        Directory.Delete(release["archive"], recursive: true);
        string[] flags = ["--backup-to", release["archive"]];
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(Last), flags));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(Last), flags));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(Last), flags));
        NodeSlot[] slots = [first, second, third];
        using var load = new NumberedLoad(slots);
        for (var i = 0; i < slots.Length; i++)
        {
            LeadAndArchive(slots[i].Current, load);
            slots[i].Current.Kill9();
            slots[i].Replace(release.StartMember(i + 1, program: null, flags));
            LeadAndArchive(slots[i].Current, load);
        }

        WaitForTodaysLevel(first.Current, second.Current, third.Current);
        load.Dispose();
        Write(third.Current, "last");
        Waiting.Until(() => RecordedArchiveTests.Log(release, "--key", "last").Contains("\tSET", StringComparison.Ordinal), "the last write is not archived");
        _ = Assert.Single(Directory.GetDirectories(release["archive"]));
        _ = Tool.RunOk(Repository.NodeBinary, ["check", release["archive"]]);
        using var restored = RecordedArchiveTests.Restore(release, "restored");
        load.AssertAllAt(restored);
    }

    /// <summary>A Redis gets the same commands for one database. In another one a cache is written all the time, and evicted.</summary>
    [Fact(Explicit = true)]
    public void ValuesOfAllSizesSurviveAnUpgradeUnderLoad() => Seeds.Run(nameof(ValuesOfAllSizesSurviveAnUpgradeUnderLoad), random =>
    {
        string[] flags = ["--write-buffer", "2mb"];
        using var oracle = RedisProcess.Start(Oracle.Redis7);
        using var release = new RecordedRelease(Last);
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(Last), flags));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(Last), flags));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(Last), flags));
        NodeSlot[] slots = [first, second, third];
        Write(first.Current, "none");
        using var redis = oracle.Connect(TimeSpan.FromSeconds(60));
        using var admin = third.Current.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", admin.Text("CONFIG", "SET", "maxmemory", "120mb", "maxmemory-policy", "volatile-lru"));

        var load = new ThresholdLoad(random) { IsWithoutExpiry = true };
        using (var cache = new CacheLoad(slots, new Random(random.Next())))
        {
            for (var i = 0; i < slots.Length; i++)
            {
                Compare(slots[i].Current, redis, load);
                slots[i].Current.Kill9();
                slots[i].Replace(release.StartMember(i + 1, program: null, flags));
                Write(slots[i].Current, $"{i + 1}");
                Compare(slots[i].Current, redis, load);
            }

            WaitForTodaysLevel(first.Current, second.Current, third.Current);
            Compare(first.Current, redis, load);
            Waiting.Until(() => slots.Sum(static slot => Info(slot.Current, "evicted_keys")) > 0, "no key is evicted", seconds: 300);
            Compare(second.Current, redis, load);
        }

        using var client = first.Current.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("CONFIG", "SET", "maxmemory", "0"));
        Assert.Equal("+OK", client.Text("SELECT", ComparedDatabase));
        Assert.Equal(ThresholdLoad.StateOf(redis), ThresholdLoad.StateOf(client));
        RecordedClusterTests.AssertOneState(first.Current, second.Current, third.Current);
        for (var i = 0; i < slots.Length; i++)
        {
            Assert.Equal(ExitCodes.Success, slots[i].Current.Terminate());
            release.AssertSound($"node{i + 1}");
        }
    });

    /// <summary>Below level 5 the log has no offset of the clock, so the stored time itself is ahead.</summary>
    [Fact(Explicit = true)]
    public void AClockThatWasAheadAtLevel4IsCorrected()
    {
        using var folder = new TempDirectory("clock");
        var released = new NodeOptions { DataDirectory = folder.Sub("data") };
        var earlier = released with { Program = ProgramOf(Seventh), Arguments = ["--hold-cluster-level", $"{ClusterLevel.Fourth}"] };
        var faults = new FaultControl(folder, released.DataDirectory);
        faults.Set("clock=+28800");
        using var slot = new NodeSlot(NodeProcess.Start(earlier with { Environment = faults.Environment }));
        Write(slot.Current, "lock");
        Assert.Equal(1, Ask(slot.Current, "EXPIRE", "lock", 3600).Integer);
        Assert.Equal(ExitCodes.Success, slot.Current.Terminate());

        slot.Replace(NodeProcess.Start(released));
        Waiting.Until(() => Info(slot.Current, "raft_clock_offset_ms") != 0, "the clock stays ahead", pauseMs: 50);
        Write(slot.Current, "held");
        Assert.Equal(1, Ask(slot.Current, "EXPIREAT", "held", DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1800).Integer);
        Assert.Equal(2, Ask(slot.Current, "EXISTS", "lock", "held").Integer);
    }

    [Fact(Explicit = true)]
    public void LargeStoreIsConvertedInBoundedMemory()
    {
        const int Keys = 1_000_000;
        using var directory = new TempDirectory("large");
        var options = new NodeOptions { DataDirectory = directory.Path, Arguments = ["--durability", "low"], StartTimeout = TimeSpan.FromMinutes(10) };
        using (var earlier = NodeProcess.Start(options with { Program = ProgramOf(First) }))
        {
            using var writer = earlier.Connect(TimeSpan.FromMinutes(2));
            for (var first = 0; first < Keys; first += 1000)
            {
                RespArgument[] command = ["MSET", .. Enumerable.Range(first, 1000).SelectMany(static i => (RespArgument[])[$"key:{i:d7}", ValueOf(i)])];
                Assert.Equal("+OK", writer.Text(command));
            }

            Assert.Equal(ExitCodes.Success, earlier.Terminate());
        }

        using var node = NodeProcess.Spawn(options, Ports.Free());
        var peakBytes = 0L;
        Waiting.Until(
            () =>
            {
                peakBytes = Math.Max(peakBytes, node.Process.PrivateMemoryBytes);
                return node.ErrorText.Contains("Converted", StringComparison.Ordinal);
            },
            "the conversion does not end",
            seconds: 600);
        node.WaitUntilReady(options.StartTimeout);
        Console.WriteLine($"{peakBytes >> 20} MiB of memory at most\n{node.ErrorText}");
        Assert.InRange(peakBytes, 1, 250L << 20);
        using var client = node.Connect();
        Assert.Equal($":{Keys}", client.Text("DBSIZE"));
        Assert.Equal(ValueOf(Keys - 1), client.Call("GET", $"key:{Keys - 1:d7}").Text);
    }

    private static void Compare(NodeProcess node, RespClient redis, ThresholdLoad load)
    {
        using var client = node.Connect(TimeSpan.FromSeconds(60));
        Assert.Equal("+OK", client.Text("SELECT", ComparedDatabase));
        for (var i = 0; i < 300; i++)
        {
            var command = i % 4 == 0 ? ThresholdLoad.ScriptOf([load.NextPlain()]) : load.Next();

            // The recorded cluster has keys in other databases, which Redis lacks.
            if (command.Contains("MOVE", StringComparer.Ordinal))
            {
                continue;
            }

            var found = ThresholdLoad.Call(client, command);
            var isRefused = found.IsError && found.Text.StartsWith("OOM", StringComparison.Ordinal);
            Assert.Equal(isRefused ? $"{found}" : $"{ThresholdLoad.Call(redis, ThresholdLoad.ForRedis(command))}", $"{found}");
        }
    }

    private static void LeadAndArchive(NodeProcess node, NumberedLoad load)
    {
        Lead(node);
        load.WaitForMore();
        WaitForArchive(node);
    }

    private static string ValueOf(int number) => $"{number}".PadRight(500, 'v');

    /// <summary>A node ends the connection after CLUSTERDOWN or UNKNOWN, so each try has its own.</summary>
    private static void Write(NodeProcess node, string key) => Waiting.Until(
        () =>
        {
            using var client = node.Connect(TimeSpan.FromSeconds(60));
            return client.Text("SET", key, "1") == "+OK";
        },
        $"the cluster takes no write with {key} upgraded");
}
