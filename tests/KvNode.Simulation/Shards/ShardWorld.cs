using KvNode.Commands.Table.Shards;
using KvNode.Shards.Moves.Core;

namespace KvNode.Simulation.Shards;

/// <summary>How often the cases of a move have happened.</summary>
internal sealed class ShardCounts
{
    public int Moved;
    public int Cancelled;
    public int Unsealed;
    public int OwnDrops;
    public int Acknowledged;
    public int Undecided;

    public override string ToString() =>
        $"{Moved} moves, {Cancelled} cancelled, {Unsealed} served again after SEAL, {OwnDrops} drops after silence, {Acknowledged} writes, {Undecided} histories undecided";
}

/// <summary>Several Raft groups, each with all the faults that its seed chooses, and slots that move between them. One thread and one seed.</summary>
internal sealed class ShardWorld
{
    private const long StormMilliseconds = 3_000;
    private const long HealingMillisecondsMax = 100_000;

    private readonly PriorityQueue<Action, (long At, long Order)> _plans = new();
    private readonly List<SimulatedLeader> _leaders = [];
    private readonly ShardClients _clients;
    private readonly double _loss;
    private readonly double _lateness;

    // In the storm the drivers' time runs so much faster, so that their timeouts happen.
    private readonly int _haste;
    private long _order;

    private ShardWorld(ulong seed, int shards, ShardCounts counts)
    {
        (Dice, Counts, KeyCount) = (new Dice(seed), counts, shards + 1);
        (_loss, _lateness, _haste) = (Dice.Fraction() * Dice.Fraction() * 0.3, Dice.Fraction() * 0.2, Dice.Between(10, 100));
        Rate = Dice.Next(4) == 0 ? 1000 : 0;
        var foreign = SlotTable.NoneServed;
        for (var key = 0; key < KeyCount; key++)
        {
            foreign = foreign.With(SlotSet.Of(key, key), SlotState.Foreign, (ulong)(key % shards) + 1);
        }

        for (var id = 1UL; id <= (ulong)shards; id++)
        {
            Shards.Add(new SimulatedShard(this, id, foreign.With(foreign.SlotsOf(id), SlotState.Served)));
        }

        _clients = new ShardClients(this);
    }

    public Dice Dice { get; }

    public ShardCounts Counts { get; }

    /// <summary>Shard n stands at n - 1.</summary>
    public List<SimulatedShard> Shards { get; } = [];

    public int KeyCount { get; }

    public long Rate { get; }

    /// <summary>Nanoseconds since the beginning.</summary>
    public long Now { get; private set; }

    public bool IsStormy => Now < StormMilliseconds * Swarm.Millisecond;

    public long DriverMs => (Now + (Math.Min(Now, StormMilliseconds * Swarm.Millisecond) * _haste)) / Swarm.Millisecond;

    /// <returns>Null when all checks have held.</returns>
    public static ViolationException? Run(ulong seed, int shards, ShardCounts counts)
    {
        var world = new ShardWorld(seed, shards, counts);
        try
        {
            world.Run();
            return null;
        }
        catch (ViolationException violation)
        {
            return violation;
        }
        finally
        {
            world.Shards.ForEach(static shard => shard.Group.Nodes.ForEach(static node => node.Log?.Dispose()));
        }
    }

    public void Plan(long delay, Action action) => _plans.Enqueue(action, (Now + delay, _order++));

    /// <summary>A message between two shards.</summary>
    public void Send(SimulatedShard from, SimulatedShard to, Action arrive)
    {
        if (IsStormy && (Math.Max(from.CutUntil, to.CutUntil) > Now || Dice.Chance(_loss)))
        {
            return;
        }

        if (IsStormy && Dice.Chance(_lateness))
        {
            Plan(Dice.Between(0, 1000 * Swarm.Millisecond), arrive);
            if (Dice.Next(2) == 0)
            {
                return;
            }
        }

        Plan(IsStormy ? Dice.Between(100_000, 400_000L) : 100_000, arrive);
    }

    /// <summary>The checks after each command of a committed log. Nothing else changes who serves a slot.</summary>
    public void OnCommitted(SimulatedShard shard, ShardState before)
    {
        var after = shard.Committed;
        for (var key = 0; key < KeyCount && after.Table != before.Table; key++)
        {
            var (was, now) = (before.Table[key], after.Table[key]);
            var other = Shards.Find(other => other != shard && other.Committed.Table.Serves(key));
            Expect.That(now != SlotState.Served || other is null, "two owners", $"shards {shard.Id} and {other?.Id} serve slot {key}");
            Expect.That(was != SlotState.Foreign || now == was || after.Keys[key].Value == 0, "leftovers", $"shard {shard.Id} imports slot {key} over an old key");
        }

        Counts.Unsealed += before.Moves.Current is { Phase: JobPhase.Sealed } job && job.Slots.IsSubsetOf(after.Table.Served) ? 1 : 0;
    }

    private void Run()
    {
        _clients.Start(Math.Max(4, Shards.Count));
        FindLeaders();
        Operate();
        RunUntil(StormMilliseconds * Swarm.Millisecond);
        Shards.ForEach(shard => shard.Group.HealGroup(Now));

        // Late messages arrive within a second.
        RunUntil(Now + (1000 * Swarm.Millisecond));
        while (Shards.Find(static shard => !IsAtRest(shard.Committed.Moves)) is { } busy)
        {
            var moves = busy.Committed.Moves;
            Expect.That(Now < HealingMillisecondsMax * Swarm.Millisecond, "no progress", $"shard {busy.Id} has {moves.Current}, {moves.OpenImport} and {moves.Leftovers}");
            RunUntil(Now + (100 * Swarm.Millisecond));
        }

        _clients.CheckHistory();
        foreach (var state in Shards.Select(static shard => shard.Committed))
        {
            Expect.That(state.Keys.All(key => key.Value == 0 || state.Table.Serves((int)key.Key)), "leftovers", "a foreign key stays for ever");
            Counts.Moved += state.Moves.Jobs.Count(static job => job.Phase == JobPhase.Success);
            Counts.Cancelled += state.Moves.Jobs.Count(static job => job.Phase == JobPhase.Cancelled);
            var failed = state.Moves.Jobs.Find(static job => job.Phase == JobPhase.Failed && !job.Message.Contains("does not", StringComparison.Ordinal));
            Expect.That(failed is null, "failed job", $"{failed}");
        }
    }

    private static bool IsAtRest(MoveState moves) => moves is { Current: null, OpenImport: null, Leftovers.Slots.IsEmpty: true };

    private void RunUntil(long end)
    {
        while (true)
        {
            var (next, at) = ((Simulation?)null, _plans.TryPeek(out _, out var first) ? first.At : long.MaxValue);
            foreach (var shard in Shards)
            {
                (next, at) = shard.Group.NextAt < at ? (shard.Group, shard.Group.NextAt) : (next, at);
            }

            Now = Math.Min(at, end);
            if (at >= end)
            {
                return;
            }

            if (next is null)
            {
                _plans.Dequeue()();
            }
            else
            {
                next.StepGroup();
            }
        }
    }

    private void FindLeaders()
    {
        _ = _leaders.RemoveAll(static leader => leader.IsOver);
        foreach (var shard in Shards)
        {
            foreach (var node in shard.Group.Nodes.FindAll(node => SimulatedShard.Leads(node) && !_leaders.Exists(leader => leader.Node == node)))
            {
                _leaders.Add(new SimulatedLeader(this, shard, node));
            }
        }

        Plan(10 * Swarm.Millisecond, FindLeaders);
    }

    /// <summary>The operator's commands, and cuts between shards.</summary>
    private void Operate()
    {
        if (!IsStormy)
        {
            return;
        }

        Plan(Dice.Between(0, 200 * Swarm.Millisecond / Shards.Count), Operate);
        var (shard, target) = (Dice.Pick(Shards), Dice.Pick(Shards));
        if (shard.PickNode() is not { } node)
        {
            return;
        }

        switch (Dice.Next(30))
        {
            case 0:
                shard.Propose(node, static state => state.Run(static steps => steps.Cancel()).State);
                break;
            case 1:
                shard.Propose(node, _clients.Flush);
                break;
            case 2 or 3:
                shard.CutUntil = Now + Dice.Between(0, 700 * Swarm.Millisecond);
                break;
            case var _ when target != shard && Enumerable.Range(0, KeyCount).Where(shard.StateAt(node).Table.Serves).ToArray() is [_, ..] served:
                var slots = SlotSet.Of([.. Enumerable.Range(0, 2).Select(_ => Dice.Pick(served)).Select(static slot => new SlotRange(slot, slot))]);
                shard.Propose(node, state => state.Run(steps => steps.AddJobs([(target.Id, "", slots)])).State);
                break;
            default:
                break;
        }
    }
}
