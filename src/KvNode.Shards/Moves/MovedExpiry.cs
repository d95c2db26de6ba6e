using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Commands.PubSub.Events;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Moves;

/// <summary>Gives each key that expires during a move one event, although both shards store it and their clocks differ.</summary>
/// <remarks>The source's clock at SEAL is the cut. The source tells of the keys that expire until then, however late it finds them. The shard that
/// serves the slots after the hand-over tells of the later ones, so both hold those back until they know the decision.
/// This is no replicated state: each node has it for its own subscribers. Apply thread.</remarks>
internal sealed class MovedExpiry
{
    // About the memory of a held event beside its key.
    private const int EventBytes = 64;

    private readonly Queue<HeldEvent> _held = new();

    // The events that TAKE has released. The last piece may have written their keys again, and then the store finds them again.
    private readonly HashSet<(string Key, long ExpiredAtMs)> _released = [];
    private readonly (long AtMs, bool WasSource)[] _cuts = new (long, bool)[ClusterSlots.Count];
    private long _heldBytes;

    // For each slot, the latest expiry whose event has given way.
    private readonly Dictionary<int, long> _dropped = [];

    /// <inheritdoc cref="KeyEvents.ClaimsExpiry"/>
    public bool Claims(WriteView view, ReadOnlySpan<byte> key)
    {
        var table = SlotTable.In(view) ?? SlotTable.AllServed;
        var (slot, expiredAtMs) = (table.Rule.SlotOf(database: 0, key), view.StoredExpiryOf(0, key));
        if (slot == ClusterSlots.Anchor)
        {
            return table.Serves(slot);
        }

        if (expiredAtMs <= _cuts[slot].AtMs)
        {
            return _cuts[slot].WasSource;
        }

        if (IsUndecided(table[slot]))
        {
            Hold(new HeldEvent(key.ToArray(), expiredAtMs, view.HasEndedEarly(0, key)));
        }

        return table.Serves(slot) && !(_released.Count > 0 && _released.Contains((Encoding.Latin1.GetString(key), expiredAtMs)));
    }

    /// <summary>A step of a move has changed the table.</summary>
    /// <param name="sealClockMs">The source's clock at SEAL, if the step is that or TAKE.</param>
    public void Follow(WriteView view, Channels channels, SlotTable before, SlotTable after, long sealClockMs)
    {
        for (var slot = 0; slot < _cuts.Length; slot++)
        {
            if ((before[slot], after[slot]) is (SlotState.Served, SlotState.Sealed) or (SlotState.Imported or SlotState.Closing, SlotState.Served))
            {
                _cuts[slot] = (sealClockMs, WasSource: after[slot] == SlotState.Sealed);
            }
        }

        if (SettleDropped(after))
        {
            channels.Skipped?.Invoke("too many keys expired during a handover of slots");
        }

        _released.Clear();
        for (var left = _held.Count; left > 0; left--)
        {
            var held = TakeOldest();
            var slot = ClusterSlots.Of(held.Key);
            if (IsUndecided(after[slot]))
            {
                Hold(held);
            }
            else if (after.Serves(slot) && IsUndecided(before[slot]) && held.ExpiredAtMs > _cuts[slot].AtMs

                // The source may have deleted an imported key, or extended its life.
                && (before[slot] == SlotState.Sealed || view.StoredExpiryOf(0, held.Key) == held.ExpiredAtMs)
                && _released.Add((Encoding.Latin1.GetString(held.Key), held.ExpiredAtMs)))
            {
                channels.Events.TellExpired(0, held.Key, held.HasEndedEarly);
            }
        }
    }

    private static bool IsUndecided(SlotState state) => state is SlotState.Sealed or SlotState.Imported or SlotState.Closing;

    /// <summary>Forgets the dropped events of the slots that are decided.</summary>
    /// <returns>True: this shard had to send some of them.</returns>
    private bool SettleDropped(SlotTable table)
    {
        var hasDropped = false;
        foreach (var (slot, expiredAtMs) in _dropped)
        {
            if (!IsUndecided(table[slot]))
            {
                hasDropped |= table.Serves(slot) && expiredAtMs > _cuts[slot].AtMs;
                _ = _dropped.Remove(slot);
            }
        }

        return hasDropped;
    }

    /// <summary>The oldest events give way. In a long import they lie before the cut.</summary>
    private void Hold(HeldEvent held)
    {
        _held.Enqueue(held);
        _heldBytes += held.Key.Length + EventBytes;
        while (_heldBytes > ShardLimits.MoveHeldEventsBytesMax)
        {
            var oldest = TakeOldest();
            var slot = ClusterSlots.Of(oldest.Key);
            _dropped[slot] = Math.Max(_dropped.GetValueOrDefault(slot), oldest.ExpiredAtMs);
        }
    }

    private HeldEvent TakeOldest()
    {
        var held = _held.Dequeue();
        _heldBytes -= held.Key.Length + EventBytes;
        return held;
    }

    private readonly record struct HeldEvent(byte[] Key, long ExpiredAtMs, bool HasEndedEarly);
}
