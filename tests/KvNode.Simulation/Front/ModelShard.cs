using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Server.Execution;

namespace KvNode.Simulation.Front;

/// <summary>The keys of the model, in byte order. Each quarter of the slots has a loose and a strict one, which share a slot.</summary>
internal static class ModelKeys
{
    public const int Quarters = 4;
    public const int Count = 2 * Quarters;

    private const int SlotsOfQuarter = ClusterSlots.Count / Quarters;

    public static byte[][] Names { get; } = [.. Enumerable.Range(0, Count).Select(static key => Encoding.ASCII.GetBytes($"{key}{{{"bcda"[key % Quarters]}}}"))];

    public static bool IsLoose(int key) => key >= Quarters;

    public static int SlotOf(int key) => ClusterSlots.Of(Names[key]);

    public static int QuarterOfSlot(int slot) => slot / SlotsOfQuarter;

    public static int QuarterOf(int key) => QuarterOfSlot(SlotOf(key));

    /// <summary>The table of a shard that serves the quarters with these bits.</summary>
    public static SlotTable TableOf(int quarters) => Tables[quarters];

    private static SlotTable[] Tables { get; } =
    [
        .. Enumerable.Range(0, 1 << Quarters).Select(static bits => SlotTable.NoneServed.With(SlotSet.Where(slot => (bits & (1 << QuarterOfSlot(slot))) != 0), SlotState.Served)),
    ];
}

/// <summary>A shard after one entry of its log.</summary>
/// <param name="Values">0: the key is absent.</param>
/// <param name="Quarters">A bit for each one that it serves.</param>
/// <param name="WrittenKey">Null: the entry is a step of a move.</param>
internal sealed record ShardState(int[] Values, int Quarters, int? WrittenKey)
{
    public SlotTable Table => ModelKeys.TableOf(Quarters);

    public bool Serves(int key) => (Quarters & (1 << ModelKeys.QuarterOf(key))) != 0;
}

/// <summary>A log whose entries are committed at once, and two members that apply them at their own pace.</summary>
internal sealed class ModelShard
{
    public ModelShard(int quarters)
    {
        Log = [new ShardState(new int[ModelKeys.Count], quarters, WrittenKey: null)];
        Members = [new ModelMember(this), new ModelMember(this)];
    }

    public List<ShardState> Log { get; }

    public ModelMember[] Members { get; }

    public ShardState Committed => Log[^1];

    /// <returns>False: MOVED.</returns>
    public bool TryWrite(int key, int value)
    {
        if (!Committed.Serves(key))
        {
            return false;
        }

        int[] values = [.. Committed.Values];
        values[key] = value;
        Log.Add(new ShardState(values, Committed.Quarters, key));
        return true;
    }

    /// <returns>The values for <see cref="Take"/>.</returns>
    public int[] GiveAway(int quarter)
    {
        var values = Committed.Values;
        Log.Add(new ShardState(Replace(quarter, new int[ModelKeys.Count]), Committed.Quarters & ~(1 << quarter), WrittenKey: null));
        return values;
    }

    public void Take(int quarter, int[] values) => Log.Add(new ShardState(Replace(quarter, values), Committed.Quarters | (1 << quarter), WrittenKey: null));

    private int[] Replace(int quarter, int[] values) => [.. Committed.Values.Select((own, key) => ModelKeys.QuarterOf(key) == quarter ? values[key] : own)];
}

/// <summary>Tells the server's own <see cref="ReadProbes"/> of each entry that it applies.</summary>
internal sealed class ModelMember(ModelShard shard)
{
    public ModelShard Shard => shard;

    public ReadProbes Probes { get; } = new();

    public int Applied { get; private set; }

    public ShardState State => shard.Log[Applied];

    public void Apply()
    {
        if (Applied == shard.Log.Count - 1)
        {
            return;
        }

        Applied++;
        if (State.WrittenKey is { } key)
        {
            Probes.Note(database: 0, ModelKeys.Names[key]);
        }
        else
        {
            Probes.NoteSlots(State.Table);
        }
    }

    /// <summary>Begins a probe without a barrier. Without keys it looks only at the slots.</summary>
    public KeyProbe Probe(IEnumerable<int> keys)
    {
        var probe = new KeyProbe(State.Table, [.. keys.Distinct().Select(static key => KeyProbe.HashOf(ModelKeys.Names[key]))]);
        Probes.Add(probe);
        return probe;
    }

    /// <summary>Ends the probe.</summary>
    public bool HasChanged(KeyProbe probe)
    {
        Probes.Remove(probe);
        return probe.HasAnyChange;
    }
}
