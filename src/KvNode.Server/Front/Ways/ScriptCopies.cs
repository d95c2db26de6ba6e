using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Brings a script to the shard that lacks it. A client that has sent EVAL with one key expects EVALSHA to work with any other.</summary>
internal static class ScriptCopies
{
    /// <summary>Looks at the requests of a run that have got NOSCRIPT. One whose script no shard has keeps that reply, and the others stay refused.</summary>
    public static async ValueTask BringMissingAsync(Fronts fronts, ClientChannels channels, Pipeline pipeline, int first, int end)
    {
        Dictionary<(ulong, string), bool>? brought = null;
        for (var i = first; i < end; i++)
        {
            if (pipeline[i] is not { Fate: Fate.Refused, NamesScript: true } || !pipeline.ReplyOf(i).Span.StartsWith("-NOSCRIPT "u8))
            {
                continue;
            }

            var name = pipeline.ArgsOf(i)[1].ToArray();
            var wanted = (pipeline[i].Shard, Convert.ToHexString(name));
            if (!(brought ??= []).TryGetValue(wanted, out var isThere))
            {
                var bringing = TryBringAsync(fronts, name, [wanted.Shard]);
                brought[wanted] = isThere = await channels.TryWaitAsync(bringing, fronts.Routes.All) && await bringing;
            }

            // The next NOSCRIPT is the client's.
            pipeline[i].NamesScript = false;
            if (!isThere)
            {
                pipeline[i].Fate = Fate.Answered;
                pipeline[i].IsWrite = false;
            }
        }
    }

    /// <summary>For a transaction, whose other commands would run without the script, and for SCRIPT EXISTS.</summary>
    /// <param name="name">The digits of the SHA-1.</param>
    /// <returns>True: all targets have it now.</returns>
    public static async Task<bool> TryBringAsync(Fronts fronts, byte[] name, ulong[] targets)
    {
        var find = ChannelWords.Encode(ChannelWords.Script, name);
        var sources = Array.ConvertAll(await fronts.Calls.AskEachAsync(targets, find), SourceReply.Read);
        ulong[] lacking = [.. targets.Where((_, i) => sources[i] is null)];
        if (lacking.Length == 0)
        {
            return true;
        }

        var others = fronts.Routes.Others.Where(static shard => !shard.IsFailed).Select(static shard => shard.Id).Append(ShardRoutes.Own).Except(targets);
        var source = sources.OfType<byte[]>().FirstOrDefault() ?? (await fronts.Calls.AskEachAsync(others, find)).Select(SourceReply.Read).OfType<byte[]>().FirstOrDefault();
        return source is not null && Array.TrueForAll(await fronts.Calls.AskEachAsync(lacking, ChannelWords.Encode(ChannelWords.Keep, source)), static reply => reply is not null);
    }

    /// <summary>Sends SCRIPT EXISTS or SHOW to all shards, on the client's own channels. Mostly they agree, and no script has to be brought.</summary>
    /// <returns>False: the client has no reply yet.</returns>
    public static async ValueTask<bool> TryAnswerAsync(FrontParts front, PendingCommand lookup)
    {
        using var pipeline = new Pipeline();
        foreach (var shard in RunningShards(front.Fronts))
        {
            _ = pipeline.AddFor(shard, lookup.Raw);
        }

        await front.Exchange.RunAsync(pipeline);
        for (var i = 0; i < pipeline.Count; i++)
        {
            var reply = pipeline.ReplyOf(i).Span;
            if (pipeline[i].Fate != Fate.Answered || reply[0] == '-' || !reply.SequenceEqual(pipeline.ReplyOf(0).Span))
            {
                return false;
            }
        }

        front.Output.Reply(pipeline.ReplyOf(0).Span);
        return true;
    }

    /// <summary>Before SCRIPT EXISTS or SHOW, which the own shard then answers for all.</summary>
    public static async Task SpreadAsync(Fronts fronts, PendingCommand lookup)
    {
        var shards = RunningShards(fronts);
        foreach (var name in lookup.Args.CopyFrom(2).DistinctBy(Convert.ToHexString, StringComparer.Ordinal))
        {
            _ = await TryBringAsync(fronts, name, shards);
        }
    }

    private static ulong[] RunningShards(Fronts fronts) =>
        [ShardRoutes.Own, .. fronts.Routes.Others.Where(static shard => !shard.IsFailed).Select(static shard => shard.Id)];
}
