using KvNode.Commands.Table;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Front;

/// <summary>Reads named keys of several slots as they were at one moment. <see cref="Execution.ReadProbes"/> says why two rounds prove that.</summary>
internal sealed class KeySnapshot(Fronts fronts, Exchange exchange)
{
    /// <summary>After a successful attempt: a shard's error, which the client gets in place of the values. Null: there is none.</summary>
    public byte[]? Error { get; private set; }

    /// <summary>One attempt. The pipeline keeps the replies.</summary>
    /// <param name="reads">Each of the range <see cref="Request.IsPlainRead"/>, and has its shard.</param>
    /// <param name="bytesMax">Longer replies fail the attempt.</param>
    /// <returns>False: a key or a slot has changed, or a channel has closed.</returns>
    public async ValueTask<bool> TryReadAsync(Pipeline reads, int first, int end, long bytesMax = long.MaxValue)
    {
        using var watches = new Pipeline();
        using var checks = new Pipeline();
        foreach (var (shard, keys) in KeysByShard(reads, first, end))
        {
            _ = watches.AddFor(shard, ChannelWords.Encode(ChannelWords.Watch, [.. keys]));
            _ = checks.AddFor(shard, ChannelWords.CheckCommand);
        }

        // No shard may read before all probes have begun. With one shard its own order sees to that.
        await exchange.SendAsync(watches, 0, watches.Count);
        if (watches.Count > 1)
        {
            await exchange.CollectAsync(watches, 0, watches.Count);
        }

        var isOneShard = watches.Count == 1 && watches[0].Fate == Fate.Sent;
        var mayRead = isOneShard || HaveSucceeded(watches, 0, watches.Count);
        if (mayRead)
        {
            await exchange.SendAsync(reads, first, end, watches);
        }

        await EndProbesAsync(watches, checks, reads, mayRead ? first..end : default, bytesMax);
        var isCurrent = mayRead && HaveSucceeded(watches, 0, watches.Count) && HaveSucceeded(reads, first, end) && HaveSucceeded(checks, 0, checks.Count);
        for (var i = 0; isCurrent && i < checks.Count; i++)
        {
            isCurrent = new ReplyReader(checks.ReplyOf(i).Span).ReadText().Length > 0;
        }

        if (!isCurrent && Error is null)
        {
            _ = Interlocked.Increment(ref fronts.Services.Stats.Front.RepeatedReads);
        }

        return isCurrent || Error is not null;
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

    private bool HaveSucceeded(Pipeline pipeline, int first, int end)
    {
        for (var i = first; i < end; i++)
        {
            if (pipeline[i].Fate != Fate.Answered)
            {
                return false;
            }

            if (FrontErrors.IsOfShard(pipeline.ReplyOf(i).Span))
            {
                Error ??= pipeline.ReplyOf(i).ToArray();
                return false;
            }
        }

        return true;
    }

    private Dictionary<ulong, List<byte[]>> KeysByShard(Pipeline reads, int first, int end)
    {
        var byShard = new Dictionary<ulong, List<byte[]>>();
        for (var i = first; i < end; i++)
        {
            var args = reads.ArgsOf(i);
            _ = fronts.ClientTable.TryFindForClients(args, out var spec);
            if (!byShard.TryGetValue(reads[i].Shard, out var keys))
            {
                byShard[reads[i].Shard] = keys = [];
            }

            foreach (var at in new KeyPositions(spec!, args))
            {
                keys.Add(args[at].ToArray());
            }
        }

        return byShard;
    }
}
