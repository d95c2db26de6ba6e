using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Records;

/// <summary>Turns the records into the hints of the <see cref="SlotTable"/>. It never changes the state of a slot.</summary>
internal static class SlotOwners
{
    /// <summary>Of two records that claim a foreign slot, the greater epoch wins. If none claims it, the last owner stays, because a move is between
    /// the two records.</summary>
    /// <param name="before">The map whose hints the table has.</param>
    /// <returns>The same table if nothing changes.</returns>
    public static SlotTable Update(SlotTable table, ShardMap before, ShardMap map)
    {
        foreach (var gone in before.Others.Keys.Where(id => map.Find(id) is null))
        {
            table = table.WithAddress(gone, address: null);
        }

        var restored = before.Others.Values.Where(old => map.Find(old.Id) is { } now && (now.Life != old.Life || now.IsSuspended != old.IsSuspended))
            .Select(static old => old.Id).ToHashSet();
        var owners = new ulong[ClusterSlots.CountWithAnchor];
        for (var slot = 0; slot < owners.Length; slot++)
        {
            // A restored shard may have lost a slot for good.
            var last = table.OwnerOf(slot);
            owners[slot] = map.Others.ContainsKey(last) && !restored.Contains(last) ? last : 0;
        }

        foreach (var record in map.Others.Values.OrderBy(static record => record, Comparer<ShardRecord>.Create(CompareClaims)))
        {
            table = table.WithAddress(record.Id, record.Members[0].ForClients);
            foreach (var (first, last) in record.Slots.Ranges)
            {
                owners.AsSpan(first..(last + 1)).Fill(record.Id);
            }
        }

        var old = table;
        var changed = Enumerable.Range(0, owners.Length).Where(slot => old[slot] == SlotState.Foreign && old.OwnerOf(slot) != owners[slot]);
        foreach (var slots in changed.GroupBy(slot => owners[slot], static slot => new SlotRange(slot, slot)))
        {
            table = table.With(SlotSet.Of(slots), SlotState.Foreign, slots.Key);
        }

        return table;
    }

    /// <summary>Above 0: the first one has a slot that both claim. A shard that serves is never older than one that was restored.</summary>
    public static int CompareClaims(ShardRecord left, ShardRecord right) =>
        (!left.IsSuspended, left.Epoch, left.Id).CompareTo((!right.IsSuspended, right.Epoch, right.Id));
}
