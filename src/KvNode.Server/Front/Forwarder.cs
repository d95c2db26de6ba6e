using System.Runtime.CompilerServices;
using KvNode.Server.Sessions;

namespace KvNode.Server.Front;

/// <summary>Takes a pipeline to the shards run by run, and repeats what the <see cref="RunRules"/> allow, until each request has a reply.</summary>
internal sealed class Forwarder(Fronts fronts, Session session, ClientChannels channels, Exchange exchange, FrontOutput output)
{
    /// <param name="emits">The client gets the replies. Otherwise the pipeline keeps them all.</param>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask RunAsync(Pipeline pipeline, bool emits)
    {
        var triedEnd = 0;
        var sentEnd = 0;
        foreach (var request in pipeline.Requests)
        {
            channels.Waits.HasWrite |= request.IsLogged;
        }

        for (var next = 0; FindChannelLacking(pipeline, ref next) is { } shard;)
        {
            _ = await channels.OpenAsync(shard);
        }

        for (var first = 0; first < pipeline.Count;)
        {
            if (session.Services.Node.Pause.IsOn)
            {
                await WaitOutPauseAsync(pipeline, first);
            }

            if (emits && first >= triedEnd && RunRules.PlanSnapshot(pipeline.Requests[first..], fronts.Routes.OwnerOf) is > 0 and var reads)
            {
                triedEnd = first + reads;
                await TrySnapshotAsync(pipeline, first, triedEnd);
            }

            var end = first + RunRules.PlanRun(pipeline.Requests[first..], fronts.Routes.OwnerOf);
            if (emits && first >= sentEnd)
            {
                // No request from here on has left, so the client can safely send them all again.
                channels.EndIfDismissed();
            }

            sentEnd = Math.Max(sentEnd, end);
            await exchange.SendAsync(pipeline, first, end);
            await exchange.CollectAsync(pipeline, first, end, emits);
            if (!AreAnswered(pipeline, first, end))
            {
                await SettleAsync(pipeline, first, end);
            }

            first = SkipAnswered(pipeline, first);
            if (emits)
            {
                exchange.EmitAnswered(pipeline, first);
                if (first >= end)
                {
                    exchange.ReleaseMessages();
                }
            }
        }
    }

    private static bool AreAnswered(Pipeline pipeline, int first, int end)
    {
        foreach (var request in pipeline.Requests[first..end])
        {
            if (request.Fate != Fate.Answered)
            {
                return false;
            }
        }

        return true;
    }

    /// <returns>The index of the first request without a reply.</returns>
    private int SkipAnswered(Pipeline pipeline, int first)
    {
        var next = first;
        while (next < pipeline.Count && pipeline[next].Fate == Fate.Answered)
        {
            next++;
        }

        if (next > first)
        {
            channels.Waits.Advance(Environment.TickCount64);
        }

        return next;
    }

    /// <summary>Finds a shard that the pipeline needs after its first write, and to which the client has no channel.</summary>
    /// <remarks>The front waits for such shards before it runs anything. Take an INCR at a healthy shard, and then a GET at one that has just died. If the INCR
    /// ran first, the client's timeout would end the wait for the GET, and its library would send both again.</remarks>
    /// <param name="next">The search goes on there.</param>
    private ulong? FindChannelLacking(Pipeline pipeline, ref int next)
    {
        for (var followsWrite = next > 0; next < pipeline.Count;)
        {
            var request = pipeline[next++];
            if (followsWrite && request.Slot != Request.NoSlot && fronts.Routes.OwnerOf(request.Slot) is var shard && channels.Find(shard) is null)
            {
                return shard;
            }

            followsWrite |= request.IsWrite;
        }

        return null;
    }

    private async ValueTask TrySnapshotAsync(Pipeline pipeline, int first, int end)
    {
        exchange.EmitAnswered(pipeline, first);
        var attempt = await new KeySnapshot(fronts, exchange).ReadAsync(pipeline, first, end, FrontLimits.SnapshotReplyBytesMax);
        if (!attempt.IsCurrent)
        {
            pipeline.Reset(first, end);
        }
    }

    /// <summary>Leaves each request of the run answered or unsent.</summary>
    private async ValueTask SettleAsync(Pipeline pipeline, int first, int end)
    {
        await ScriptCopies.BringMissingAsync(fronts, channels, pipeline, first, end);
        var mayRepeat = RunRules.Settle(pipeline.Requests[first..end]) && await channels.TryRepeatAsync();
        channels.Blocked?.IsRepeated = true;
        if (channels.Blocked?.FixedCommand is { } command)
        {
            pipeline.ReplaceCommand(first, command);
        }

        for (var i = first; i < end; i++)
        {
            var fate = pipeline[i].Fate;
            if (fate == Fate.Lost)
            {
                pipeline.Answer(i, FailureOf(pipeline[i], channels.Failures.LostWrite));
            }
            else if (fate == Fate.Overtaken && pipeline.ReplyOf(i).Span.StartsWith("-NOSCRIPT "u8))
            {
                // Clients know what to do about that.
                pipeline[i].Fate = Fate.Answered;
                pipeline[i].HasFailed = true;
            }
            else if (fate == Fate.Overtaken || (fate == Fate.Unsent && !mayRepeat))
            {
                pipeline.Answer(i, pipeline.FindSetupError(i, i + 1) ?? FailureOf(pipeline[i], fate == Fate.Overtaken ? FrontErrors.Overtaken : FrontErrors.StillMoving));
                pipeline[i].HasFailed = true;
            }
        }
    }

    private ReadOnlySpan<byte> FailureOf(Request request, string error) => request.IsPublish ? FrontErrors.NoReceivers : output.ErrorOfShards(error);

    /// <summary>CLIENT PAUSE holds this node's clients, wherever their keys are.</summary>
    private async ValueTask WaitOutPauseAsync(Pipeline pipeline, int first)
    {
        pipeline.CountIn(exchange.Memory);
        var pause = session.Services.Node.Pause;
        var hasWrites = false;
        var hasOtherShards = false;
        for (var i = first; i < pipeline.Count; i++)
        {
            hasWrites |= pipeline[i].IsWrite && pipeline[i].Slot != Request.NoSlot;
            hasOtherShards |= pipeline[i].Slot != Request.NoSlot && fronts.Routes.OwnerOf(pipeline[i].Slot) != ShardRoutes.Own;
        }

        while (hasOtherShards && pause.Holds(hasWrites))
        {
            _ = await channels.WaitAsync(pause.WaitAsync(hasWrites, session.Info.Ended).AsTask());
        }
    }
}
