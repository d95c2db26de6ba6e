using System.Collections.Immutable;
using System.Runtime.InteropServices;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Moves.Core;

namespace KvNode.Simulation.Shards;

/// <summary>A key with its value. Key n is the only one of slot n.</summary>
/// <param name="Value">0: the key is absent.</param>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct KeyState(long Key, long Value, long Revision);

/// <summary>A shard's replicated state after one command of its log.</summary>
internal sealed record ShardState(MoveState Moves, SlotTable Table, ImmutableArray<KeyState> Keys, long Revision, long ClockMs)
{
    public ulong Index { get; init; }

    /// <summary>Counts FLUSHALL.</summary>
    public int Flushes { get; init; }

    public ShardState With(KeyState key) => this with { Keys = Keys.SetItem((int)key.Key, key) };

    /// <summary>Runs a step of the product's own.</summary>
    public (ShardState State, T Result) Run<T>(Func<MoveSteps, T> step)
    {
        var steps = new MoveSteps(Moves, Table, Revision, ClockMs);
        var result = step(steps);
        return (this with { Moves = steps.State, Table = steps.Table, Revision = steps.Revision, ClockMs = steps.ClockMs }, result);
    }

    public ShardState Run(Action<MoveSteps> step) => Run(steps =>
    {
        step(steps);
        return true;
    }).State;
}

/// <summary>A Raft group of the simulation, whose log orders the commands of a shard. Each command runs once, when the first node applies it. A node
/// sees the state at its own applied index.</summary>
internal sealed class SimulatedShard
{
    // Each table stays in memory.
    private const int TablesMax = 500;

    private readonly ShardWorld _world;
    private readonly List<ShardState> _states;
    private readonly Dictionary<ulong, Func<ShardState, ShardState>> _commands = [];
    private int _tables;

    public SimulatedShard(ShardWorld world, ulong id, SlotTable table)
    {
        (_world, Id) = (world, id);
        Group = Simulation.FoundGroup(world.Dice.Number());
        Group.Ledger.FirstExecuted = Execute;
        ClockOffsetMs = world.Dice.Between(0, 900);
        ImmutableArray<KeyState> keys = [.. Enumerable.Range(0, world.KeyCount).Select(static key => new KeyState(key, 0, 0))];
        _states = [new ShardState(MoveState.Empty, table, keys, Revision: world.Dice.Between(1, 1000), ClockMs: 0)];
    }

    public ulong Id { get; }

    public Simulation Group { get; }

    public long ClockOffsetMs { get; }

    public long ClockMs => Simulation.StartMs + (_world.Now / Swarm.Millisecond) + ClockOffsetMs;

    /// <summary>No other shard reaches it until then.</summary>
    public long CutUntil { get; set; }

    /// <summary>The state of the committed log.</summary>
    public ShardState Committed => _states[^1];

    public ShardState StateAt(SimulationNode node) => _states.FindLast(state => state.Index <= node.Machine.Applied.Index)!;

    /// <summary>Mostly the leader; null: the chosen node is down.</summary>
    public SimulationNode? PickNode()
    {
        var node = _world.Dice.Next(4) > 0 && Group.Nodes.FindAll(Leads) is { Count: > 0 } leaders ? _world.Dice.Pick(leaders) : _world.Dice.Pick(Group.Nodes);
        return node.IsRunning ? node : null;
    }

    /// <summary>The node believes that it leads.</summary>
    public static bool Leads(SimulationNode node) => node.IsRunning && node.Driver!.View.Role == Raft.RaftRole.Leader;

    /// <param name="done">Gets the command's result; false if it may not have run. Nobody calls it if the node dies first.</param>
    public void Propose<T>(SimulationNode node, Func<ShardState, (ShardState State, T Result)> command, Action<bool, T> done)
    {
        T result = default!;
        var number = Group.ProposeAt(_world.Now, node, isWrite: true, isApplied => _world.Plan(0, () => done(isApplied, result)));
        _commands.Add(number, state =>
        {
            (state, result) = command(state);
            return state;
        });
    }

    public void Propose(SimulationNode node, Func<ShardState, ShardState> command) => Propose(node, state => (command(state), true), static (_, _) => { });

    /// <param name="done">Gets the node's state behind the read barrier; null if the barrier has failed.</param>
    public void Read(SimulationNode node, Action<ShardState?> done) => Group.ProposeAt(_world.Now, node, isWrite: false, isCurrent =>
    {
        var state = isCurrent ? StateAt(node) : null;
        _world.Plan(0, () => done(state));
    });

    private void Execute(ulong proposal, ulong index)
    {
        var before = Committed;
        _ = _commands.Remove(proposal, out var command);
        _states.Add(command!(before with { Index = index, Revision = before.Revision + 1, ClockMs = Math.Max(before.ClockMs, ClockMs) }));
        _tables += Committed.Table == before.Table ? 0 : 1;
        Expect.That(_tables < TablesMax, "no progress", $"shard {Id} changes its table for ever: {Committed.Moves.Current}, {Committed.Moves.OpenImport}");
        _world.OnCommitted(this, before);
    }
}
