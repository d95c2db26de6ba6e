using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>The result of one attempt of a <see cref="KeySnapshot"/>.</summary>
/// <param name="IsCurrent">The pipeline has the replies, and they are from one moment.</param>
/// <param name="ShardError">The client gets this error of a shard in place of the values, without a further attempt.</param>
/// <param name="SetupError">See <see cref="Pipeline.FindSetupError"/>.</param>
internal readonly record struct SnapshotAttempt(bool IsCurrent, byte[]? ShardError = null, byte[]? SetupError = null)
{
    /// <summary>A key or a slot has changed, or a channel has closed.</summary>
    public bool MayRepeat => !IsCurrent && ShardError is null;
}

/// <summary>Reads named keys of several slots as they were at one moment. <see cref="Execution.ReadProbes"/> says why two rounds prove that.</summary>
internal sealed class KeySnapshot(Fronts fronts, Exchange exchange)
{
    private static readonly byte[] WatchName = ChannelWords.Of(ChannelWords.Watch);

    /// <summary>One attempt. The pipeline keeps the replies.</summary>
    /// <param name="reads">Each of the range <see cref="Request.IsPlainRead"/>, and has its shard.</param>
    /// <param name="bytesMax">Longer replies fail the attempt.</param>
    public async ValueTask<SnapshotAttempt> ReadAsync(Pipeline reads, int first, int end, long bytesMax = long.MaxValue)
    {
        using var watches = new Pipeline();
        using var checks = new Pipeline();
        AddProbes(reads, first, end, watches, checks);

        // No shard may read before all probes have begun. With one shard its own order sees to that.
        await exchange.SendAsync(watches, 0, watches.Count);
        if (watches.Count > 1)
        {
            await exchange.CollectAsync(watches, 0, watches.Count);
        }

        var isOneShard = watches.Count == 1 && watches[0].Fate == Fate.Sent;
        var mayRead = isOneShard || FindFailure(watches, 0, watches.Count) is null;
        if (mayRead)
        {
            await exchange.SendAsync(reads, first, end, watches);
        }

        await EndProbesAsync(watches, checks, reads, mayRead ? first..end : default, bytesMax);
        var attempt = FindFailure(watches, 0, watches.Count) ?? FindFailure(reads, first, end) ?? FindFailure(checks, 0, checks.Count) ?? new(AreUnchanged(checks));
        if (attempt.MayRepeat)
        {
            _ = Interlocked.Increment(ref fronts.Services.Stats.Front.RepeatedReads);
        }

        return attempt;
    }

    /// <summary>A check goes to the session that has the probe. It covers the reads only if these went there too.</summary>
    private async ValueTask EndProbesAsync(Pipeline watches, Pipeline checks, Pipeline reads, Range sent, long bytesMax)
    {
        var (first, end) = (sent.Start.Value, sent.End.Value);
        for (var i = 0; i < checks.Count; i++)
        {
            if (watches.ChannelOf(i) is { } channel && WentOver(reads, first, end, channel))
            {
                exchange.Send(checks, i, channel);
                channel.Flush();
            }
        }

        await exchange.CollectAsync(watches, 0, watches.Count);
        await exchange.CollectAsync(reads, first, end, bytesMax: bytesMax);
        await exchange.CollectAsync(checks, 0, checks.Count);
    }

    private static bool WentOver(Pipeline reads, int first, int end, ShardChannel channel)
    {
        for (var i = first; i < end; i++)
        {
            if (reads[i].Shard == channel.Shard)
            {
                return reads.ChannelOf(i) == channel;
            }
        }

        return true;
    }

    /// <returns>Null: each of these requests has a reply that is about its keys.</returns>
    private static SnapshotAttempt? FindFailure(Pipeline pipeline, int first, int end)
    {
        for (var i = first; i < end; i++)
        {
            if (pipeline[i].Fate != Fate.Answered)
            {
                return new SnapshotAttempt(IsCurrent: false, SetupError: pipeline.FindSetupError(i, end));
            }

            if (FrontErrors.IsOfShard(pipeline.ReplyOf(i).Span))
            {
                return new SnapshotAttempt(IsCurrent: false, ShardError: pipeline.ReplyOf(i).ToArray());
            }
        }

        return null;
    }

    private static bool AreUnchanged(Pipeline checks)
    {
        for (var i = 0; i < checks.Count; i++)
        {
            if (!ProbeReply.IsUnchanged(checks.ReplyOf(i).Span))
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>Adds one watch and one check for each shard of the reads.</summary>
    private void AddProbes(Pipeline reads, int first, int end, Pipeline watches, Pipeline checks)
    {
        using var watch = new RespWriter();
        for (var i = first; i < end; i++)
        {
            var shard = reads[i].Shard;
            if (HasRequestFor(watches, shard))
            {
                continue;
            }

            watch.Reset();
            watch.Bulk(WatchName);
            var keys = WriteKeys(watch, reads, i, end, shard);
            watch.InsertArrayHeader(start: 0, 1 + keys);
            _ = watches.AddFor(shard, watch.Written);
            _ = checks.AddFor(shard, ChannelWords.CheckCommand);
        }
    }

    private static bool HasRequestFor(Pipeline pipeline, ulong shard)
    {
        foreach (ref var request in pipeline.Requests)
        {
            if (request.Shard == shard)
            {
                return true;
            }
        }

        return false;
    }

    /// <returns>The number of the keys that the shard's reads name.</returns>
    private int WriteKeys(RespWriter watch, Pipeline reads, int first, int end, ulong shard)
    {
        var keys = 0;
        for (var i = first; i < end; i++)
        {
            if (reads[i].Shard != shard)
            {
                continue;
            }

            var args = reads.ArgsOf(i);
            _ = fronts.ClientTable.TryFindForClients(args, out var spec);
            foreach (var at in new KeyPositions(spec!, args))
            {
                watch.Bulk(args[at]);
                keys++;
            }
        }

        return keys;
    }
}
