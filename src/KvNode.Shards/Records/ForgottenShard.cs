using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>A shard that was forgotten while it was silent comes back with its keys. It takes a new id, and resumes as a restored shard does.</summary>
/// <remarks>If another shard has one of its slots, the operator has given it up. It then leaves, and deletes no key.</remarks>
internal static class ForgottenShard
{
    /// <param name="own">The record whose id is forgotten.</param>
    public static async Task ComeBackAsync(IFeatureHost host, ShardRecord own, string reason, CancellationToken cancellation)
    {
        if (own.Slots.IsEmpty && own.Pending.IsEmpty)
        {
            await OwnRecord.LeaveAsync(host, own, LeaveReason.Forgotten, reason, cancellation);
            return;
        }

        var id = RecordsFeature.NewId();
        _ = await host.LogAsync([ShardWords.Of(SuspensionSteps.Return), ShardWords.Of(own.Id), ShardWords.Of(id)], cancellation);
        ShardLog.ShardReturning(host.Logger, own.Name, ShardRecord.NameOf(id));
    }

    /// <summary>Looks at the called shard's own record, because its copies of the others' may be stale.</summary>
    /// <inheritdoc cref="RequireUnclaimedAsync(IFeatureHost, ShardRecord[], CancellationToken)"/>
    public static async Task RequireUnclaimedAsync(IFeatureHost host, ShardConnection other, CancellationToken cancellation)
    {
        if (host.State.Shards is { Own: { } own, Original: { } original } && own.Id != original.Id)
        {
            await RequireUnclaimedAsync(host, [.. (await RecordExchange.ListAsync(other, cancellation)).Records.Take(1)], cancellation);
        }
    }

    /// <exception cref="IOException">This shard has left.</exception>
    public static async Task RequireUnclaimedAsync(IFeatureHost host, ShardRecord[] records, CancellationToken cancellation)
    {
        if (host.State.Shards is { Own: { } own, Original: { } original } && own.Id != original.Id
            && Array.Find(records, other => SlotOwners.CompareClaims(other, own) > 0 && other.Slots.Overlaps(original.Slots)) is { } owner)
        {
            var reason = $"the other shards have forgotten it, and shard {owner.Name} has its slot {owner.Slots.Intersect(original.Slots).Ranges.First().First}";
            await OwnRecord.LeaveAsync(host, own, LeaveReason.Forgotten, reason, cancellation);
            throw new IOException(reason);
        }
    }
}
