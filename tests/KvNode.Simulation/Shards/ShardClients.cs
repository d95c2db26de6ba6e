using System.Globalization;
using KvNode.Commands.Table.Shards;
using KvNode.Shards.Moves.Core;
using KvNode.Testing.Linearizability;

namespace KvNode.Simulation.Shards;

/// <summary>Clients that follow MOVED, and their history across all shards.</summary>
internal sealed class ShardClients(ShardWorld world)
{
    private const long PatienceMilliseconds = 500;

    private readonly List<Operation> _history = [];

    // By key: the revision and the clock of its last write, at whichever shard.
    private readonly Dictionary<int, (long Revision, long ClockMs)> _written = [];
    private long _time;
    private long _values;

    // The checker keeps a client's commands in their order. A client that has given up does not, so each command has a client of its own.
    private int _calls;

    public void Start(int clients)
    {
        for (var client = 0; client < clients; client++)
        {
            Think([.. Enumerable.Range(0, world.KeyCount).Select(_ => world.Dice.Pick(world.Shards))]);
        }
    }

    /// <summary>FLUSHALL, of hidden keys too. It spares served counters, because the checker knows no counter that is deleted.</summary>
    public ShardState Flush(ShardState state)
    {
        if (state.Table.HasSealed)
        {
            return state;
        }

        foreach (var key in state.Keys.Where(key => key.Key % 2 == 1 || !state.Table.Serves((int)key.Key)))
        {
            if (state.Table.Serves((int)key.Key))
            {
                _history.Add(Operation.Delete(++_calls, ++_time, NameOf((int)key.Key)).Counted(++_time, key.Value == 0 ? 0 : 1));
            }

            state = state.With(new KeyState(key.Key, 0, 0));
        }

        return (state with { Flushes = state.Flushes + 1 }).Run(static steps => steps.DropImport(ImportStatus.Dropped, "FLUSHALL at the target"));
    }

    /// <summary>Adds a last read of each key at its owner, and checks the history.</summary>
    public void CheckHistory()
    {
        for (var key = 0; key < world.KeyCount; key++)
        {
            var owner = world.Shards.Find(shard => shard.Committed.Table.Serves(key));
            Expect.That(owner is not null, "no owner", $"nobody serves slot {key} at the end");
            _history.Add(Operation.Get(++_calls, ++_time, NameOf(key)).Returned(++_time, TextOf(owner.Committed.Keys[key].Value)));
        }

        var result = LinearizabilityChecker.Check(_history, new CheckLimits { ConfigurationsMax = 200_000, StepsMax = 2_000_000 });
        world.Counts.Undecided += result.Verdict == Verdict.Undecided ? 1 : 0;
        Expect.That(result.Verdict != Verdict.Violation, "linearizability", result.Explanation);
    }

    private static string NameOf(int key) => string.Create(CultureInfo.InvariantCulture, $"k{key}");

    private static string? TextOf(long value) => value == 0 ? null : value.ToString(CultureInfo.InvariantCulture);

    /// <param name="map">By key: the shard that the client takes for its owner.</param>
    private void Think(SimulatedShard[] map)
    {
        if (world.IsStormy)
        {
            world.Plan(world.Dice.Between(0, 10 * Swarm.Millisecond), () => Call(map));
        }
    }

    private void Call(SimulatedShard[] map)
    {
        var key = world.Dice.Next(world.KeyCount);
        var (shard, isOver) = (map[key], false);
        if (shard.PickNode() is not { } node)
        {
            End(table: null);
        }
        else if (shard.StateAt(node).Table is var atGate && !atGate.Serves(key))
        {
            End(atGate);
        }
        else
        {
            world.Plan(PatienceMilliseconds * Swarm.Millisecond, () => End(table: null));
            if (world.Dice.Next(3) == 0)
            {
                Read(key, shard, node, End);
            }
            else
            {
                Write(key, shard, node, End);
            }
        }

        void End(SlotTable? table)
        {
            if (!isOver)
            {
                isOver = true;
                map[key] = table?.OwnerOf(key) is > 0 and var owner ? world.Shards[(int)owner - 1] : shard;
                Think(map);
            }
        }
    }

    private void Read(int key, SimulatedShard shard, SimulationNode node, Action<SlotTable?> end)
    {
        var get = Operation.Get(++_calls, ++_time, NameOf(key));
        shard.Read(node, state =>
        {
            if (state is not null && state.Table.Serves(key))
            {
                _history.Add(get.Returned(++_time, TextOf(state.Keys[key].Value)));
            }

            end(state?.Table);
        });
    }

    /// <summary>Even keys count. Odd ones are set and deleted.</summary>
    private void Write(int key, SimulatedShard shard, SimulationNode node, Action<SlotTable?> end)
    {
        var value = world.Dice.Next(3) == 0 ? 0 : ++_values;
        var write = key % 2 == 0 ? Operation.Increment(++_calls, ++_time, NameOf(key))
            : value == 0 ? Operation.Delete(++_calls, ++_time, NameOf(key))
            : Operation.Set(++_calls, ++_time, NameOf(key), TextOf(value)!);
        shard.Propose<(SlotTable? Refusing, long Count)>(node, state =>
        {
            if (!state.Table.Serves(key) && !PlantedInMoves.Is(MoveBug.ChecksAtGateOnly))
            {
                return (state, (state.Table, 0));
            }

            // A write that never runs stays out of the history, which keeps the search short.
            _history.Add(write);
            CheckCounters(key, state);
            var before = state.Keys[key].Value;
            return (state.With(new KeyState(key, key % 2 == 0 ? before + 1 : value, state.Revision)), (null, key % 2 == 0 ? before + 1 : Math.Sign(before)));
        }, (isApplied, result) =>
        {
            if (isApplied && result.Refusing is null)
            {
                world.Counts.Acknowledged++;
                _ = write.Kind == OperationKind.Set ? write.Done(++_time) : write.Counted(++_time, result.Count);
            }

            end(isApplied ? result.Refusing : null);
        });
    }

    private void CheckCounters(int key, ShardState state)
    {
        var last = _written.GetValueOrDefault(key);
        if (state.Table.Serves(key))
        {
            Expect.That(state.Revision > last.Revision, "fencing token", $"key {key} gets revision {state.Revision} after {last.Revision}");
            Expect.That(state.ClockMs >= last.ClockMs, "clock", $"key {key} is written at {state.ClockMs} after {last.ClockMs}");
            _written[key] = (state.Revision, state.ClockMs);
        }
    }
}
