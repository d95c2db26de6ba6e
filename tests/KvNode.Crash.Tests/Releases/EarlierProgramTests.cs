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

    [Theory(Explicit = true)]
    [InlineData(First)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    public void ClusterIsUpgradedNodeByNodeAndLosesNoWrite(string version)
    {
        using var release = new RecordedRelease(version);
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(version)));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(version)));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(version)));
        Write(first.Current, "none");
        using var load = new NumberedLoad(first, second, third);
        load.WaitForMore();

        first.Current.Kill9();
        first.Replace(release.StartMember(1));
        Write(third.Current, "one");
        if (version == First)
        {
            Waiting.Until(() => first.Current.ErrorText.Contains("runs release 0.1.0", StringComparison.Ordinal), "the new node does not say why it waits");
        }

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

    /// <summary>A move needs a target whose level is at least the source's.</summary>
    [Theory(Explicit = true)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    public void SlotsMoveFromAnEarlierShardToAnUpgradedOne(string version)
    {
        using var release = new RecordedRelease(version);
        using var source = release.StartShard(1, ProgramOf(version));
        using var target = release.StartShard(2);
        WaitForTodaysLevel(target);
        RecordedShardTests.FinishMove(source);
        release.AssertShardsHaveAll(source);
    }

    /// <summary>The recorded move is under way all the time.</summary>
    [Theory(Explicit = true)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    public void ShardsAreUpgradedUnderLoad(string version)
    {
        using var release = new RecordedRelease(version);
        using var source = new NodeSlot(release.StartShard(1, ProgramOf(version)));
        using var target = new NodeSlot(release.StartShard(2, ProgramOf(version)));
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
    [Theory(Explicit = true)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    public void ArchiveHasEveryWriteOfAnUpgradeUnderLoad(string version)
    {
        using var release = new RecordedRelease(version);
        Directory.Delete(release["archive"], recursive: true);
        string[] flags = ["--backup-to", release["archive"]];
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(version), flags));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(version), flags));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(version), flags));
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
    [Theory(Explicit = true)]
    [InlineData(Second)]
    [InlineData(Third)]
    [InlineData(Fourth)]
    [InlineData(Fifth)]
    [InlineData(Sixth)]
    public void ValuesOfAllSizesSurviveAnUpgradeUnderLoad(string version) => Seeds.Run(nameof(ValuesOfAllSizesSurviveAnUpgradeUnderLoad), random =>
    {
        string[] flags = ["--write-buffer", "2mb"];
        using var oracle = RedisProcess.Start(Oracle.Redis7);
        using var release = new RecordedRelease(version);
        using var first = new NodeSlot(release.StartMember(1, ProgramOf(version), flags));
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(version), flags));
        using var third = new NodeSlot(release.StartMember(3, ProgramOf(version), flags));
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
                Compare(slots[i].Current, redis, load, mayRefuse: version == Second);
                slots[i].Current.Kill9();
                slots[i].Replace(release.StartMember(i + 1, program: null, flags));
                Write(slots[i].Current, $"{i + 1}");
                Compare(slots[i].Current, redis, load, mayRefuse: version == Second);
            }

            WaitForTodaysLevel(first.Current, second.Current, third.Current);
            Compare(first.Current, redis, load, mayRefuse: false);
            Waiting.Until(() => slots.Sum(static slot => Info(slot.Current, "evicted_keys")) > 0, "no key is evicted", seconds: 300);
            Compare(second.Current, redis, load, mayRefuse: false);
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

    [Theory(Explicit = true)]
    [InlineData(Fourth, ClusterLevel.Third)]
    [InlineData(Fifth, ClusterLevel.Fourth)]
    public void AHeldClusterGoesBackToTheReleaseOfItsLevel(string version, int level)
    {
        using var release = new RecordedRelease(version);
        RollbackTests.GoBackUnderLoad(release, ProgramOf(version), level);
    }

    [Fact(Explicit = true)]
    public void AClockThatWasAheadUnderRelease130IsCorrectedOnceTheHoldIsReleased()
    {
        using var folder = new TempDirectory("clock");
        var released = new NodeOptions { DataDirectory = folder.Sub("data") };
        var earlier = released with { Program = ProgramOf(Fifth) };
        var faults = new FaultControl(folder, released.DataDirectory);
        faults.Set("clock=+28800");
        using var slot = new NodeSlot(NodeProcess.Start(earlier with { Environment = faults.Environment }));
        Write(slot.Current, "lock");
        Assert.Equal(1, Ask(slot.Current, "EXPIRE", "lock", 3600).Integer);
        Assert.Equal(ExitCodes.Success, slot.Current.Terminate());

        slot.Replace(NodeProcess.Start(released with { Arguments = ["--hold-cluster-level", $"{ClusterLevel.Fourth}"] }));
        _ = slot.Current.LogWith("TIME follows them only from cluster level 5 on");
        Write(slot.Current, "held");
        slot.Current.Kill9();
        slot.Replace(NodeProcess.Start(earlier));
        Write(slot.Current, "back");
        Assert.Equal(ExitCodes.Success, slot.Current.Terminate());

        slot.Replace(NodeProcess.Start(released));
        Waiting.Until(() => Info(slot.Current, "raft_clock_offset_ms") != 0, "the clock stays ahead", pauseMs: 50);
        Assert.Equal(1, Ask(slot.Current, "EXPIREAT", "held", DateTimeOffset.UtcNow.ToUnixTimeSeconds() + 1800).Integer);
        Assert.Equal(2, Ask(slot.Current, "EXISTS", "lock", "held").Integer);
    }

    [Fact(Explicit = true)]
    public void ALeaderOfRelease120GetsNoSubscribersAndIsNotLeftOutOfTheClientList()
    {
        using var release = new RecordedRelease(Fourth);
        var port = Ports.Free();
        using var second = new NodeSlot(release.StartMember(2, ProgramOf(Fourth)));
        using var third = release.StartMember(3, program: null, ["--balancer-addr", $"127.0.0.1:{port}", "--leader-wait", "60000"]);
        release.AssertHasAll(third);
        using var first = release.StartMember(1, program: null);
        Lead(second.Current);
        using var client = new RespClient(port, TimeSpan.FromSeconds(60));
        using var subscriber = new RespClient(port, TimeSpan.FromSeconds(60));
        _ = subscriber.Call("SUBSCRIBE", "news");
        const string Publish = "return redis.call('PUBLISH', 'news', 'm')";
        Assert.Equal(":0", client.Text("EVAL", Publish, 0));
        Assert.Contains("not allowed from script", client.Text("EVAL_RO", "return redis.call('PUBSUB', 'NUMPAT')", 0), StringComparison.Ordinal);
        Assert.InRange(client.Call("WAIT", 2, 100).Integer, 1, 2);
        Waiting.Until(() => client.Text("CLIENT", "LIST").Contains("runs a release that cannot answer", StringComparison.Ordinal), "the list does not name the earlier member");

        Assert.Equal(ExitCodes.Success, second.Current.Terminate());
        second.Replace(release.StartMember(2, program: null));
        Waiting.Until(() => Ask(third, "EVAL", Publish, 0).ToString() == ":1", "the subscriber does not count at the new level", pauseMs: 50);
        Waiting.Until(() => !client.Call("CLIENT", "LIST").IsError, "the members do not answer");
    }

    [Theory(Explicit = true)]
    [InlineData(First)]
    [InlineData(Second)]
    public void EarlierProgramRefusesConvertedFilesAndLeavesThemWhole(string version)
    {
        using var release = new RecordedRelease(First);
        release.Start("killed").Dispose();
        var refusal = Assert.Throws<NodeStartException>(() => NodeProcess.Start(release.Options("killed") with { Program = ProgramOf(version) }));
        Assert.NotEqual(ExitCodes.Success, refusal.ExitCode);
        using var node = release.Start("killed");
        release.AssertHasAll(node);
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

    /// <param name="mayRefuse">Cluster level 1 refuses long names, and writes with a high estimate.</param>
    private static void Compare(NodeProcess node, RespClient redis, ThresholdLoad load, bool mayRefuse)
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
            var isRefused = found.IsError && (found.Text.StartsWith("OOM", StringComparison.Ordinal)
                || (mayRefuse && found.Text.StartsWith("ERR", StringComparison.Ordinal) && found.Text.Contains(" bytes", StringComparison.Ordinal)));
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
