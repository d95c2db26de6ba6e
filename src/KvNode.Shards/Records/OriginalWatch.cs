using System.Diagnostics;
using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>Puts a restored shard on hold when it hears that its original runs. Any thread.</summary>
/// <remarks>One shard that accepts a copy tells all others. So the copy asks all that it reaches, before it shows its record to any.</remarks>
internal sealed class OriginalWatch(IFeatureHost host)
{
    // All links ask at about the same time, and share one answer.
    private static readonly TimeSpan FreshTime = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private Task _check = Task.CompletedTask;
    private long _checkedAt;

    // The log has not taken it yet.
    private volatile string? _heard;

    // The original's record at another shard. It may have members that came after the backup.
    private volatile ShardRecord? _latest;

    private volatile bool _isSilenceWaived;

    /// <summary>A serving shard knows this cluster as the shard, so the original has lost its place. A hold would leave the slots to nobody.</summary>
    public bool IsAccepted { get; set; }

    /// <summary>An entry below cluster level 3 has suspended the shard without keeping the original's record.</summary>
    private ShardRecord[] Originals => host.State.Shards.Original is { } original && original.Cluster != host.ClusterId ? [original, _latest ?? original] : [];

    /// <summary>Returns if this cluster may show its record to other shards.</summary>
    /// <exception cref="IOException">It is on hold.</exception>
    public async Task RequireGoneAsync(CancellationToken cancellation)
    {
        if (!IsAccepted && host.State.Shards is { Own.IsSuspended: true, HeldBy: null })
        {
            await SharedCheckAsync(cancellation).WaitAsync(cancellation);
        }

        if ((host.State.Shards.HeldBy ?? _heard) is { } address)
        {
            throw new IOException($"the original had a running member at {address}");
        }
    }

    /// <summary>A silent member may be frozen or cut off, and serve again. That is no hold: the wait ends when its address refuses the call.</summary>
    /// <param name="other">A shard that is about to see this one's record; null: none can be asked.</param>
    /// <exception cref="IOException">A member of the original is silent.</exception>
    public async Task RequireNoneSilentAsync(ShardConnection? other, CancellationToken cancellation)
    {
        if (Originals is not [var original, ..])
        {
            return;
        }

        if (other is not null)
        {
            var (_, records) = await RecordExchange.ListAsync(other, cancellation);
            _latest = Array.Find(records, record => record.Id == original.Id && record.Cluster != host.ClusterId && record.IsNewerThan(_latest ?? original)) ?? _latest;
        }

        if (!_isSilenceWaived && (await RollCall.TakeAsync(host, Originals, cancellation)).Silent is { } member)
        {
            throw new IOException($"the original's member at {member} does not answer, and may still run. If all its nodes are stopped for good, send CLUSTER TAKEOVER");
        }
    }

    /// <summary>The operator's word that the silent members are gone. It is not logged, so it ends with this process.</summary>
    /// <inheritdoc cref="RollCall.RequireNoneStalled" path="/exception"/>
    public async Task WaiveSilenceAsync(CancellationToken cancellation)
    {
        (await RollCall.TakeAsync(host, Originals, cancellation)).RequireNoneStalled();
        _isSilenceWaived = true;
    }

    /// <summary>An original that starts while the shards accept this copy may still pass its <see cref="StartCheck"/>. Once all have accepted, none can.</summary>
    /// <exception cref="IOException">It runs, and has not released its slots yet.</exception>
    public async Task RequireLeftAsync(CancellationToken cancellation)
    {
        await RequireNoneSilentAsync(other: null, cancellation);
        var running = await Task.WhenAll(Originals.Distinct().Select(original => CallAsync(original, cancellation)));
        if (Array.Find(running, static address => address is not null) is { } member)
        {
            throw new IOException($"the original has started again at {member}, and has not released its slots: stop all its nodes");
        }
    }

    /// <summary>Another shard has refused this one, because the original has a member at that address.</summary>
    public Task HearAsync(string address, CancellationToken cancellation) =>
        !IsAccepted ? HoldAsync(address, cancellation) : Task.CompletedTask;

    /// <returns>The address of a running member; null: neither this node nor another shard reaches one.</returns>
    public async Task<string?> FindOriginalAsync(CancellationToken cancellation)
    {
        var map = host.State.Shards;
        var (asking, calling) = (Witnesses.AskAsync(host, map.Own?.Id ?? 0, cancellation), CallAsync(map.Original, cancellation));
        await Task.WhenAll(asking, calling);
        var sightings = await asking;
        IsAccepted |= Array.Exists(sightings, sighting => sighting.Cluster == host.ClusterId && !sighting.IsWitnessSuspended);
        return IsAccepted ? null : await calling ?? Array.Find(sightings, sighting => sighting.Cluster != host.ClusterId && sighting.Address is not null)?.Address;
    }

    private Task SharedCheckAsync(CancellationToken cancellation)
    {
        lock (_lock)
        {
            var isUsable = !_check.IsCompleted || (_check.IsCompletedSuccessfully && _checkedAt != 0 && Stopwatch.GetElapsedTime(_checkedAt) < FreshTime);
            return isUsable ? _check : _check = Task.Run(() => CheckAsync(cancellation), CancellationToken.None);
        }
    }

    private async Task CheckAsync(CancellationToken cancellation)
    {
        try
        {
            if ((_heard ?? await FindOriginalAsync(cancellation)) is { } address)
            {
                await HoldAsync(address, cancellation);
            }

            _checkedAt = Stopwatch.GetTimestamp();
        }
        catch (OperationCanceledException e)
        {
            // The other callers have not been cancelled.
            throw new IOException("the search for the original was interrupted", e);
        }
    }

    private async Task HoldAsync(string address, CancellationToken cancellation)
    {
        _heard = address;
        _ = await host.LogAsync([ShardWords.Of(SuspensionSteps.Hold), ShardWords.Of(address)], cancellation);
        _heard = null;
    }

    private async Task<string?> CallAsync(ShardRecord? original, CancellationToken cancellation)
    {
        if (original is null || original.Cluster == host.ClusterId || await ShardConnection.FindRunningAsync(host, original, cancellation) is not { } address)
        {
            return null;
        }

        try
        {
            // A cluster that an earlier restore has replaced may still run.
            using var leader = await ShardConnection.OpenAsync(host, address, shard: 0, cancellation);
            return (await RecordExchange.ListAsync(leader, cancellation)).Records.Length > 0 ? address : null;
        }
        catch (IOException)
        {
            return address;
        }
    }
}
