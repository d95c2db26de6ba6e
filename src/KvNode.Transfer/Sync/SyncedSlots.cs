using System.Text;
using KvNode.Commands.Table.Shards;

namespace KvNode.Transfer.Sync;

/// <summary>The slots whose keys the sync of one master may have written. A slot can leave the master together with a deletion that no sync has seen.</summary>
/// <remarks>PERSISTED in the target: a set, each member as <see cref="SlotSet.ToString"/> writes it. One thread.</remarks>
internal sealed class SyncedSlots
{
    public const string Suffix = ":slots";

    private readonly ISyncTarget _target;
    private readonly string _key;
    private readonly SlotSet _present;

    /// <summary>Adds the master's present slots. The target must have all that was added.</summary>
    public SyncedSlots(ISyncTarget target, SourceKeys source, SyncOptions options)
    {
        _target = target;
        _key = SyncKeys.OwnPrefix + options.Name + Suffix;
        _present = source.ReadSlots() ?? SlotSet.All;
        _ = target.Ask("SADD", _key, $"{_present}");
        All = target.Ask("SMEMBERS", _key).Items.Aggregate(_present, static (all, member) => SlotSet.TryParse($"{member}", out var slots) ? all.Union(slots) : all);
    }

    public SlotSet All { get; private set; }

    /// <summary>Notes the slot of a key in the target's batch, if it is new.</summary>
    public void Add(SourceKey key)
    {
        var slot = ClusterSlots.Of(Encoding.Latin1.GetBytes(key.Name));
        if (!All.Contains(slot))
        {
            All = All.Union(SlotSet.Of(slot, slot));
            _target.AddMember(_key, $"{slot}", long.MaxValue);
        }
    }

    /// <summary>A full sync has found that the former slots have left nothing behind. This goes with the target's batch.</summary>
    public void ForgetFormer()
    {
        All = _present;
        _target.Delete(new TargetKey(Database: 0, Encoding.Latin1.GetBytes(_key)), long.MaxValue);
        _target.AddMember(_key, $"{_present}", long.MaxValue);
    }
}
