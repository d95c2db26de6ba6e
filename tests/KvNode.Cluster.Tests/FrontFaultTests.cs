using System.Diagnostics;
using System.Text;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Plain clients at the balancer ports of three shards, while slots move, leaders fail and links break. tests/soak.sh repeats that on nine nodes.</summary>
public sealed class FrontFaultTests : IDisposable
{
    private const int StableKeys = 120;

    /// <summary>From the first shard to the last. A read then reaches the shards at different times, and writes fit in between.</summary>
    private const int DelayMilliseconds = 10;

    private static readonly (int First, int Last)[] Quarters = [(0, 4095), (4096, 8191), (8192, 12287), (12288, 16383)];

    /// <summary>A slow machine then gives no error.</summary>
    private static readonly string[] LongWait = [ClusterOptions.LeaderWaitFlag, "50000"];

    private readonly int[] _owners = new int[Quarters.Length];
    private ShardedCluster _sharded = null!;
    private FrontLoad _load = null!;

    private enum Fault
    {
        Kill,
        Freeze,
        BreakLinks,
        CutShardsApart,
    }

    public void Dispose()
    {
        _load?.Dispose();
        _sharded?.Dispose();
    }

    [Fact]
    public void HistoriesAreLinearizableWhileSlotsMoveAndLeadersFail() => Seeds.Run(nameof(HistoriesAreLinearizableWhileSlotsMoveAndLeadersFail), random =>
    {
        Start(members: 3);
        RunChapters(random, () =>
        {
            var faults = Enum.GetValues<Fault>();
            random.Shuffle(faults);
            Array.ForEach(faults, fault => MoveThrough(fault, random));
        });
    });

    [Fact]
    public void MovesGiveNoError() => Seeds.Run(nameof(MovesGiveNoError), random =>
    {
        Start(members: 1, LongWait);
        RunChapters(random, () =>
        {
            for (var i = 0; i < 4; i++)
            {
                BeginMove(random)();
                _load.WaitForRounds(8);
            }

            _sharded.Require(_load.ErrorCount == 0, string.Join('\n', _load.Errors));
        });
    });

    [Fact]
    public void ARestartOfAnotherShardsLeaderGivesNoError() => Seeds.Run(nameof(ARestartOfAnotherShardsLeaderGivesNoError), random =>
    {
        Start(members: 3, LongWait);
        RunChapters(random, () =>
        {
            var leader = _sharded[1].WaitForLeader();
            _load.Avoid(leader);
            Assert.Equal(ExitCodes.Success, leader.Terminate());
            _load.WaitForRounds(2);
            Heal();
            _sharded.Require(_load.ErrorCount == 0, string.Join('\n', _load.Errors));
        });
    });

    [Fact]
    public void ABrokenLinkLeavesNoWriteUnknown() => Seeds.Run(nameof(ABrokenLinkLeavesNoWriteUnknown), random =>
    {
        Start(members: 3, LongWait);
        RunChapters(random, () =>
        {
            MoveThrough(Fault.BreakLinks, random);
            MoveThrough(Fault.Kill, random);
            _sharded.Require(!_load.Errors.Keys.Any(static error => error.StartsWith("UNKNOWN", StringComparison.Ordinal)), string.Join('\n', _load.Errors));
        });
    });

    /// <summary>The second round reaches the last shard late. Meanwhile a key comes at the first shard, and then one goes at the last. So both are never absent.</summary>
    [Fact]
    public void AReadNoticesAKeyThatGoesBetweenItsRounds()
    {
        Start(members: 1, LongWait);
        using var client = FrontLoad.Connect(_sharded[0].Nodes[0]);
        using var other = FrontLoad.Connect(_sharded[1].Nodes[0]);
        var number = 0;
        foreach (var (read, end) in ((string[])["EXISTS", "KEYS", "HEXISTS"]).SelectMany(static _ => (string[])["DEL", "PEXPIRE", "HPEXPIRE"], static (read, end) => (read, end)))
        {
            var (coming, going) = ($"{++number}:{{b}}", $"{number}:{{d}}");
            Assert.Equal(":1", other.Text("HSET", going, "field", 1));
            RespArgument[] fields = end == "HPEXPIRE" ? ["FIELDS", 1, "field"] : [];
            Assert.False(end != "DEL" && other.Call([end, going, 400, .. fields]).IsError);
            var links = _sharded[2].Indices.Select(index => _sharded.Links[0, index]).ToList();
            links.ForEach(link => link.HeldAt = Encoding.ASCII.GetBytes($"\n{read}\r"));
            client.SendRaw(Encoding.ASCII.GetBytes(read switch
            {
                "EXISTS" => $"EXISTS {coming} {going}\r\n",
                "KEYS" => $"KEYS {number}:*\r\n",
                _ => $"MULTI\r\nHEXISTS {coming} field\r\nHEXISTS {going} field\r\nEXEC\r\n",
            }));
            client.Flush();
            _sharded.WaitUntil(() => links.Exists(static link => link.IsHeld), "the second round does not begin");
            Assert.Equal(":1", other.Text("HSET", coming, "field", 1));

            // On a slow machine the key may have expired already, and each reply is right.
            var hasOverlapped = other.Text("EXISTS", going) == ":1";
            Assert.False(end == "DEL" && other.Call("DEL", going).IsError);
            _sharded.WaitUntil(() => other.Text("EXISTS", going) == ":0", "the key stays");
            links.ForEach(static link => link.Heal());
            var reply = Enumerable.Range(0, read == "HEXISTS" ? 4 : 1).Select(_ => client.Read()).ToArray()[^1];
            Console.WriteLine($"{read} beside {end}: {reply}, both keys were there: {hasOverlapped}");
            Assert.False(reply.IsError, reply.Text);
            Assert.False(hasOverlapped && (reply.Items ?? [reply]).All(static item => item.Text == "0"), $"{read} beside {end} finds neither key");
        }
    }

    [Fact]
    public void AFrontLeavesAFrozenMember()
    {
        Start(members: 3, LongWait);
        var key = "{bar}key";
        BusyMachine.RequireInTime(() =>
        {
            using var client = FrontLoad.Connect(_sharded[0].Nodes[0]);
            var leader = _sharded[1].WaitForLeader();
            _sharded.WaitUntil(() => !client.Call("SET", key, "value").IsError, "no key");
            leader.Pause();
            var clock = Stopwatch.StartNew();
            Assert.Equal("value", client.Call("GET", key).Text);
            var time = clock.Elapsed;
            Console.WriteLine($"the read took {time.TotalMilliseconds:f0} ms");
            Heal();

            // A call of the frozen member would cost two more seconds.
            return [new MeasuredTime("a read beside a frozen leader", time, TimeSpan.FromSeconds(3.9))];
        });
    }

    /// <summary>The client names no library, so it has the shortest bound. The link to a frozen leader ends only a little before that.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void AnElectionGivesAPipelineNoError(bool isFrozen)
    {
        Start(members: 3);
        var attempt = 0;
        BusyMachine.RequireInTime(() =>
        {
            using var client = FrontLoad.Connect(_sharded[0].Nodes[0]);
            var (leader, key) = (_sharded[1].WaitForLeader(), $"{{bar}}{++attempt}");
            _sharded.WaitUntil(() => !client.Call("SET", key, 0).IsError, "no key");
            Assert.Equal("+OK", client.Text("CLIENT", "SETINFO", "LIB-NAME", ""));
            (isFrozen ? (Action)leader.Pause : leader.Kill9)();
            var clock = Stopwatch.StartNew();
            client.SendRaw(Encoding.ASCII.GetBytes($"INCR {{b}}{attempt}\r\nINCR {key}\r\n"));
            client.Flush();
            var (replies, time) = ($"{client.Read()} {client.Read()}", clock.Elapsed);
            Console.WriteLine($"{replies} after {time.TotalMilliseconds:f0} ms");
            Heal();

            // On a slow machine the election outlasts the bound, and the error is right.
            var bound = TimeSpan.FromSeconds(2.45);
            Assert.True(replies == ":1 :1" || time > bound, replies);
            return [new MeasuredTime("a pipeline during an election", time, bound)];
        });
    }

    [Fact]
    public void ClientsThatReadNothingHoldUpNoListing()
    {
        const int Stalled = 17;
        const int Listings = 200;
        Start(members: 1);
        var node = _sharded[0].Nodes[0];
        using var client = FrontLoad.Connect(node);
        Assert.Equal("+OK", client.Text("SET", "{bar}long", new string('v', 60_000)));
        var stalled = Enumerable.Range(0, Stalled).Select(_ => FrontLoad.Connect(node)).ToList();
        try
        {
            foreach (var other in stalled)
            {
                other.Socket.ReceiveBufferSize = 4096;
                other.SendRaw([.. Enumerable.Repeat("KEYS *long WITHVALUES\r\n"u8.ToArray(), Listings).SelectMany(static command => command)]);
                other.Flush();
            }

            // Each listing counts four requests for the two other shards. The others have stalled when only this client's count.
            var quiet = 0;
            while (quiet < 10)
            {
                var before = Forwarded();
                Assert.Equal(["{bar}long"], client.Call("KEYS", "*long").Texts());
                quiet = Forwarded() - before <= 4 ? quiet + 1 : 0;
            }
        }
        finally
        {
            stalled.ForEach(static other => other.Dispose());
        }

        long Forwarded() => long.Parse(RaftInfo.Parse(Ask(node, "INFO", "everything").Text).Fields["balancer_forwarded_requests"]);
    }

    /// <param name="members">Of the second shard.</param>
    private void Start(int members, params string[] flags)
    {
        var options = ShardedCluster.Options with { Arguments = [.. ShardedCluster.Options.Arguments, "--balancer-addr", "127.0.0.1:0", .. flags] };
        _sharded = ShardedCluster.Start(Soak.IsOn ? [3, 3, 3] : [1, members, 1], options);
        BeginMove(quarter: 1, target: 1)();
        BeginMove(quarter: 2, target: 2)();
        _sharded.WaitUntilAgreed();
        using var client = FrontLoad.Connect(_sharded[0].Nodes[0]);
        _sharded.WaitUntil(() => !client.Call("CONFIG", "SET", "loose-keys", "loose:*").IsError, "no setting");
        Heal();
    }

    /// <summary>Each chapter has a history of its own.</summary>
    private void RunChapters(Random random, Action chapter)
    {
        string[] stable = [.. Enumerable.Range(0, StableKeys).Select(static i => $"stable:{i:D3}")];
        using (var client = FrontLoad.Connect(_sharded[0].Nodes[0]))
        {
            Array.ForEach(stable, key => _sharded.WaitUntil(() => !client.Call("SET", key, 1).IsError, "no keys"));
        }

        var clock = Stopwatch.StartNew();
        var number = 0;
        do
        {
            var load = _load = new FrontLoad(_sharded);
            var (passing, growing) = (new KeyChain($"passing:{++number}:", window: 6), new KeyChain($"growing:{number}:", window: null));
            load.Start(random, new ChainWriter(load, passing), new ChainReader(load, passing), new ChainReader(load, passing));
            load.Start(random, new ChainWriter(load, growing), new ChainFollower(load, growing));
            load.Start(random, new ListWriter(load, ListsOf($"{number}")), new StableScanner(load, "stable:*", stable));
            load.Start(random, new ListWriter(load, ListsOf($"go:{number}"), RetryRules.OfGoRedis), new ListWriter(load, ListsOf($"py:{number}"), RetryRules.OfRedisPy));
            load.WaitForRounds(2);
            chapter();
            load.StopAndCheck();
            Console.WriteLine($"chapter {number} is right after {clock.Elapsed.TotalSeconds:f0} s");
        }
        while (clock.Elapsed < Soak.Time(TimeSpan.Zero));

        static string[] ListsOf(string name) => [.. "abcdef".SelectMany(tag => (string[])[$"loose:{name}:{{{tag}}}", $"strict:{name}:{{{tag}}}"])];
    }

    private void MoveThrough(Fault fault, Random random)
    {
        var shard = Soak.IsOn ? _sharded[random.Next(3)] : _sharded[1];
        var victim = shard.WaitForLeader();
        if (fault == Fault.Freeze)
        {
            _load.Avoid(victim);
        }

        var waitForMove = BeginMove(random);
        Console.WriteLine($"{fault} at {victim}");
        Inflict(fault, victim, shard);
        Heal();
        waitForMove();
        _load.WaitForRounds(2);
    }

    private void Inflict(Fault fault, ClusterNode victim, Harness.Cluster shard)
    {
        var others = _sharded.Nodes.Except(shard.Nodes).ToArray();
        switch (fault)
        {
            case Fault.Kill:
                _load.Doom(victim);
                victim.Kill9();
                _load.WaitForRounds(3);
                break;
            case Fault.Freeze:
                victim.Pause();
                _load.WaitForRounds(3);
                break;
            case Fault.BreakLinks:
                for (var i = 0; i < 4; i++)
                {
                    Array.ForEach(others, other => victim.Proxy.Break(other.Index));
                    _load.WaitForRounds(1);
                }

                break;
            default:
                var errors = Unreachable();
                _sharded.Links.Partition(shard.Indices, [.. others.Select(static node => node.Index)]);
                _load.WaitUntil(() => Unreachable() > errors, "no client notices the partition");
                _load.WaitForRounds(8);
                break;
        }

        int Unreachable() => _load.Errors.Where(static error => error.Key.Contains("DOWN ", StringComparison.Ordinal)).Sum(static error => error.Value);
    }

    private void Heal()
    {
        foreach (var shard in _sharded.Shards)
        {
            shard.Heal();
            Array.ForEach([.. shard.Nodes], shard.WaitUntilReachable);
        }

        foreach (var node in _sharded.Nodes)
        {
            _sharded.WaitUntil(() => !Ask(node, "DBSIZE").IsError, $"{node} does not serve");
        }

        foreach (var (from, to) in _sharded[0].Indices.SelectMany(_ => _sharded[2].Indices, static (from, to) => (from, to)))
        {
            _sharded.Links[from, to].DelayMilliseconds = DelayMilliseconds;
        }

        _load?.Avoid(null);
    }

    /// <summary>Moves a quarter of the slots from the shard that has two.</summary>
    /// <inheritdoc cref="BeginMove(int, int)" path="/returns"/>
    private Action BeginMove(Random random)
    {
        var quarters = Enumerable.Range(0, Quarters.Length).Where(quarter => _owners.Count(owner => owner == _owners[quarter]) > 1).ToArray();
        var moved = quarters[random.Next(quarters.Length)];
        return BeginMove(moved, (_owners[moved] + random.Next(1, 3)) % 3);
    }

    /// <returns>It waits for the end of the move.</returns>
    private Action BeginMove(int quarter, int target)
    {
        var (source, (first, last)) = (_sharded[_owners[quarter]], Quarters[quarter]);
        var id = ShardedCluster.IdOf(_sharded[target].Nodes[0]);
        _owners[quarter] = target;
        _sharded.WaitUntil(
            () => Ask(source.WaitForLeader(), "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", id).Text is var text &&
                (text == "OK" || text.Contains("already being migrated", StringComparison.Ordinal) || text.Contains("not served", StringComparison.Ordinal)),
            $"no job for the slots from {first} on");
        return () => _sharded.WaitUntil(
            () => Serves(_sharded[target], first) && Moves.Last(source.WaitForLeader(), "state") == "success", $"the slots from {first} on do not move");
    }

    private static bool Serves(Harness.Cluster shard, int slot) => ShardedCluster.SlotsAt(shard.WaitForLeader(), shard).Split(' ')
        .Any(range => range.Split('-') is [var first, var last] && int.Parse(first) <= slot && slot <= int.Parse(last));
}
