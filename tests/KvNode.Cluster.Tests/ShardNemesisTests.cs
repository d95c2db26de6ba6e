using System.Diagnostics;
using KvNode.Cluster.Tests.Harness;
using KvNode.Testing;
using static KvNode.Cluster.Tests.Harness.Cluster;

namespace KvNode.Cluster.Tests;

/// <summary>Three shards of three nodes. Two slots move at once, and each move of the first one meets a fault. tests/soak.sh repeats that.</summary>
public sealed class ShardNemesisTests : IDisposable
{
    /// <summary>They fill several stretches of a copy.</summary>
    private const int Fillers = 2_500;
    private const int FillerBytes = 1_000;

    /// <summary>Between shards. It makes the hand-over long enough for a fault to hit it.</summary>
    private const int DelayMilliseconds = 25;

    private static readonly (string Tag, string Slot)[] Slots = [("{foo}", "12182"), ("{bar}", "5061")];

    private readonly ShardedCluster _sharded = ShardedCluster.Start([3, 3, 3]);
    private readonly int[] _owners = new int[Slots.Length];
    private readonly HashSet<string> _jobs = new(StringComparer.Ordinal);
    private SlotLoad[] _loads = [];

    private enum Fault
    {
        Kill,
        Freeze,
        CutOff,
        CutShardsApart,
    }

    public void Dispose()
    {
        Array.ForEach(_loads, static load => load.Stop());
        _sharded.Dispose();
    }

    [Fact]
    public void NothingIsLostOrDoubledWhileSlotsMoveAndLeadersFail() => Seeds.Run(nameof(NothingIsLostOrDoubledWhileSlotsMoveAndLeadersFail), random =>
    {
        Fill();
        var clock = Stopwatch.StartNew();
        var chapter = 0;
        do
        {
            RunChapter($"{++chapter}", random);
            _sharded.WaitUntilAgreed();
            var report = Tool.RunOk("redis-cli", ["--cluster", "check", _sharded.AnyNode(random).Advertised]).Text;
            Assert.Contains("All 16384 slots covered", report, StringComparison.Ordinal);
            for (var shard = 0; shard < _sharded.Shards.Count; shard++)
            {
                RequireOnlyOwnKeys(shard);
                _sharded[shard].RequireEqualStates();
            }

            Console.WriteLine($"chapter {chapter} is right after {clock.Elapsed.TotalSeconds:f0} s");
        }
        while (clock.Elapsed < Soak.Time(TimeSpan.Zero));
    });

    private Harness.Cluster Owner(int slot) => _sharded[_owners[slot]];

    private void Fill()
    {
        const string Script = "for i = 1, ARGV[1] do redis.call('SET', KEYS[1] .. 'filler' .. i, string.rep('v', ARGV[2])) end";
        foreach (var (tag, _) in Slots)
        {
            _sharded.WaitUntil(() => !Ask(_sharded[0].WaitForLeader(), "EVAL", Script, "1", tag, Fillers, FillerBytes).IsError, "no keys");
        }

        foreach (var shard in _sharded.Shards)
        {
            _sharded.WaitUntil(() => !Ask(shard.WaitForLeader(), "CONFIG", "SET", "slot-move-rate", "5mb").IsError, "no setting");
        }
    }

    /// <summary>Each fault once, under one history.</summary>
    private void RunChapter(string name, Random random)
    {
        _loads = [.. Slots.Select((slot, at) => new SlotLoad(_sharded, slot.Tag, name, random).Start(Owner(at)))];
        var queues = new QueueLoad(() => Owner(0), own => own.Next(4) == 0 ? _sharded.AnyNode(own) : _loads[0].Server, Slots[0].Tag, random).Start();
        var faults = Enum.GetValues<Fault>();
        random.Shuffle(faults);
        foreach (var fault in faults)
        {
            MoveThrough(fault, random);
        }

        queues.StopAndCheck();
        for (var slot = 0; slot < Slots.Length; slot++)
        {
            _loads[slot].StopAndCheck(Owner(slot));
            _loads[slot].RequirePlantedLossesAreFound(Owner(slot));
        }
    }

    private void MoveThrough(Fault fault, Random random)
    {
        int[] targets = [.. _owners.Select(owner => (owner + random.Next(1, 3)) % 3)];
        var (source, target) = (Owner(0), _sharded[targets[0]]);
        var (hitsSource, waitsForSeal, pause) = (random.Next(2) == 0, random.Next(3) > 0, random.NextDouble());
        foreach (var (one, other) in source.Indices.SelectMany(_ => target.Indices, static (one, other) => (one, other)))
        {
            _sharded.Links[one, other].DelayMilliseconds = _sharded.Links[other, one].DelayMilliseconds = DelayMilliseconds;
        }

        for (var slot = 0; slot < Slots.Length; slot++)
        {
            Begin(slot, _sharded[targets[slot]]);
        }

        var (watched, victim) = (source.WaitForLeader(), (hitsSource ? source : target).WaitForLeader());
        _sharded.WaitUntil(() => Job(watched, 0) is not "queued" && (!waitsForSeal || Job(watched, 0) is not "copying"), "the job stands still");
        Thread.Sleep((int)(pause * (waitsForSeal ? DelayMilliseconds : 500)));
        Console.WriteLine($"{fault}, {(hitsSource ? "source" : "target")}, while {Job(watched, 0)}: shards {string.Join(' ', _owners)} to {string.Join(' ', targets)}");
        var clock = Stopwatch.StartNew();
        Inflict(fault, victim, source, target);

        // The moves end while the victim is away.
        for (var slot = 0; slot < Slots.Length; slot++)
        {
            var (moving, state) = (slot, "");
            var witness = Owner(slot).SomeFollower(victim);
            _sharded.WaitUntil(() => (state = Job(witness, moving)) is "success" or "failed" or "cancelled", $"the move of {Slots[slot].Tag} does not end");
            _sharded.Require(state == "success", $"the move of {Slots[slot].Tag} has failed: {Ask(witness, "CLUSTER", "GETSLOTMIGRATIONS")}");
        }

        Console.WriteLine($"both moves have ended {clock.ElapsedMilliseconds} ms later");
        targets.CopyTo(_owners, 0);
        foreach (var shard in _sharded.Shards)
        {
            shard.Heal();
        }

        _sharded.Shards.Single(shard => shard.Nodes.Contains(victim)).WaitUntilReachable(victim);
        Array.ForEach(_loads, static load => load.WaitForProgress());
    }

    private void Inflict(Fault fault, ClusterNode victim, Harness.Cluster source, Harness.Cluster target)
    {
        switch (fault)
        {
            case Fault.Kill:
                victim.Kill9();
                break;
            case Fault.Freeze:
                victim.Pause();
                break;
            case Fault.CutOff:
                _sharded.Links.Partition([victim.Index], [.. _sharded.Nodes.Where(node => node != victim).Select(static node => node.Index)]);
                break;
            default:
                // A soak also outlasts the time after which a leader gives up a silent link.
                _sharded.Links.Partition(source.Indices, target.Indices);
                Thread.Sleep(Soak.IsOn ? 8_000 : 1_000);
                _sharded.Links.HealAll();
                break;
        }
    }

    /// <summary>Makes the job, and waits until each member of the source shows it.</summary>
    private void Begin(int slot, Harness.Cluster target)
    {
        Moves.Begin(_sharded, Owner(slot), target, Slots[slot].Slot);
        string? name = null;
        _sharded.WaitUntil(
            () => Owner(slot).Nodes.All(node => (name = Export(node, slot)?.Field("name")!.Text) is not null && !_jobs.Contains(name)),
            "a member does not show the new job");
        _ = _jobs.Add(name!);
    }

    /// <summary>The state of the slot's last move, as a member of its source knows it.</summary>
    private static string Job(ClusterNode node, int slot) => Export(node, slot)?.Field("state")!.Text ?? "queued";

    private static RespValue? Export(ClusterNode node, int slot) => Ask(node, "CLUSTER", "GETSLOTMIGRATIONS").Items?.FirstOrDefault(
        job => job.Field("operation")!.Text == "EXPORT" && job.Field("slot_ranges")!.Text == $"{Slots[slot].Slot}-{Slots[slot].Slot}");

    /// <summary>No filler is missing, and no hidden key is left behind.</summary>
    private void RequireOnlyOwnKeys(int shard)
    {
        var leader = _sharded[shard].WaitForLeader();
        _sharded.WaitUntil(
            () => Ask(leader, "KEYS", "*") is { IsError: false } keys && Moves.Stored(leader) == $":{keys.Count}" &&
                keys.Texts().Count(static key => key.Contains("filler", StringComparison.Ordinal)) == Fillers * _owners.Count(owner => owner == shard),
            $"shard {shard} has other keys than those of its slots");
    }
}
