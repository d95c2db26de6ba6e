using System.Runtime.InteropServices;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Moves.Core;

namespace KvNode.Simulation.Shards;

/// <summary>The product's driver on one node, for one life of it. The links, the copy and the trim around it are simulated.</summary>
internal sealed class SimulatedLeader : IMoveHost
{
    private const int PollMilliseconds = 10;

    private readonly ShardWorld _world;
    private readonly SimulatedShard _shard;
    private readonly int _life;
    private readonly MoveDriver _driver;
    private bool _isTrimming;

    public SimulatedLeader(ShardWorld world, SimulatedShard shard, SimulationNode node)
    {
        (_world, _shard, Node, _life) = (world, shard, node, node.Life);
        _driver = new MoveDriver(this);
        Tick();
    }

    public SimulationNode Node { get; }

    public bool IsOver { get => field || Node.Life != _life; private set; }

    public ulong Shard => _shard.Id;

    public MoveState State => _shard.StateAt(Node).Moves;

    public long ElapsedMs => _world.DriverMs;

    public long ClockMs => _shard.ClockMs;

    public long Rate => _world.Rate;

    public ShardTraits ReadTraits() => new(ClockMs, Level: 2, Digest: "");

    public bool IsForgotten(ulong shard) => false;

    public Task<long> LogAsync(SourceStep step) => Log(state => state.Run(steps => steps.Apply(step)));

    public Task LogAsync(TargetStep.Drop drop)
    {
        _world.Counts.OwnDrops++;
        return Log(state => state.Run(steps => steps.Apply(drop).Offset));
    }

    public IMoveLink Connect(ulong shard) => new Link(this, _world.Shards[(int)shard - 1]);

    public IMoveCopy StartCopy(ulong target, SlotSet slots) => new Copy(this, slots);

    private static (ShardState State, TargetAnswer Answer) Apply(ShardState state, TargetStep step)
    {
        if (step is not TargetStep.Piece piece)
        {
            var (after, answer) = state.Run(steps => steps.Apply(step));
            return (after, answer with { Traits = new ShardTraits(state.ClockMs, Level: 2, Digest: "") });
        }

        (state, var import) = state.Run(steps => steps.Accept(piece, piece.Changes.Length));
        return (import is null ? state : state.With(MemoryMarshal.Read<KeyState>(piece.Changes))).Run(steps => steps.AnswerTo(step));
    }

    private Task<long> Log(Func<ShardState, (ShardState, long)> command)
    {
        var logged = new TaskCompletionSource<long>();
        _shard.Propose(Node, command, (isApplied, result) =>
        {
            logged.SetResult(isApplied ? result : 0);
            Poll();
        });
        return logged.Task;
    }

    private void Tick()
    {
        // A replaced leader goes on for a while.
        IsOver |= !SimulatedShard.Leads(Node) && _world.Dice.Next(20) == 0;
        if (!IsOver)
        {
            Poll();
            _world.Plan(PollMilliseconds * Swarm.Millisecond, Tick);
        }
    }

    private void Poll()
    {
        if (IsOver || Node.PausedUntil > _world.Now)
        {
            return;
        }

        _driver.Poll();
        if (!_isTrimming && _shard.StateAt(Node) is { Moves.Leftovers: { Slots.IsEmpty: false } leftovers } seen)
        {
            _isTrimming = true;
            _shard.Propose(Node, state => (Trim(state, seen, leftovers.Version), true), (_, _) => _isTrimming = false);
        }
    }

    /// <summary>Deletes the keys that the leader has seen, if they are left over at this position of the log.</summary>
    private static ShardState Trim(ShardState state, ShardState seen, long version)
    {
        foreach (var key in seen.Keys)
        {
            state = key.Value != 0 && state.Moves.Leftovers.Slots.Contains((int)key.Key) ? state.With(new KeyState(key.Key, 0, 0)) : state;
        }

        return state.Run(steps => steps.EndTrim(version));
    }

    /// <summary>Worse than TCP: each step and each answer may be lost, late or doubled by itself.</summary>
    private sealed class Link(SimulatedLeader leader, SimulatedShard target) : IMoveLink
    {
        public string Problem => "its log has not taken the step";

        public Task<TargetAnswer?> AskAsync(TargetStep step)
        {
            var answered = new TaskCompletionSource<TargetAnswer?>();
            leader._world.Send(leader._shard, target, () =>
            {
                if (target.PickNode() is { } node)
                {
                    target.Propose(node, state => Apply(state, step), (isApplied, answer) => Answer(isApplied ? answer : null));
                }
                else
                {
                    Answer(null);
                }
            });
            return answered.Task;

            void Answer(TargetAnswer? answer) => leader._world.Send(target, leader._shard, () =>
            {
                _ = answered.TrySetResult(answer);
                leader.Poll();
            });
        }

        public void Dispose()
        {
        }
    }

    /// <summary>A piece is one key, as the leader's node has it.</summary>
    private sealed class Copy(SimulatedLeader leader, SlotSet slots) : IMoveCopy
    {
        private readonly int _flushes = leader._shard.StateAt(leader.Node).Flushes;
        private readonly Dictionary<long, KeyState> _sent = [];
        private readonly int[] _keys = [.. Enumerable.Range(0, leader._world.KeyCount).Where(slots.Contains)];

        public bool IsWalkDone => _sent.Count == _keys.Length;

        public long BytesQueued => Changed.Count() * Marshal.SizeOf<KeyState>();

        public long KeysSent => _sent.Count;

        public double Fraction => (double)_sent.Count / _keys.Length;

        public bool IsComplete => Applied.Table.HasSealed && Failure is null && !Changed.Any();

        public MoveFailure? Failure => Applied.Flushes == _flushes ? null : new MoveFailure("FLUSHALL at the source", IsFinal: false);

        private ShardState Applied => leader._shard.StateAt(leader.Node);

        private IEnumerable<KeyState> Changed => _keys.Select(key => Applied.Keys[key]).Where(key => !_sent.TryGetValue(key.Key, out var sent) || sent != key);

        public byte[]? Take()
        {
            if (Failure is not null || leader._world.Dice.Next(3) == 0 || Changed.ToArray() is not [_, ..] changed)
            {
                return null;
            }

            var key = leader._world.Dice.Pick(changed);
            _sent[key.Key] = key;
            return MemoryMarshal.AsBytes([key]).ToArray();
        }

        public void Dispose()
        {
        }
    }
}
