using System.Diagnostics;
using KvNode.Commands.Table;
using KvNode.Server.Execution;
using KvNode.Server.Sessions;
using static KvNode.Server.Front.ChannelWords;

namespace KvNode.Server.Front;

/// <summary>Both sides of FRONT.OUTCOMES, by which a front asks any member of a shard what has become of the writes on a broken link.</summary>
internal static class LostWrites
{
    /// <summary>The command has no effect except through the log, so a member can tell its outcome. A variant of a write may run in another way.</summary>
    public static bool IsLogged(CommandSpec spec) => spec is WriteCommand { Routing.Variant: null };

    /// <param name="offset">The start of the first lost write in its channel.</param>
    /// <param name="index">That write is in no entry up to this one.</param>
    /// <returns>Null: no member has answered within <c>--leader-wait</c>, or the shard is down.</returns>
    public static async Task<ChannelOutcomes?> AskAsync(Fronts fronts, ulong shard, LinkPosition link, uint channel, long offset, ulong index)
    {
        var question = Encode(Outcomes, Of(link.Id), Of(channel), Of((ulong)offset), Of(Math.Max(index, link.Index)));
        var began = Stopwatch.GetTimestamp();
        while (fronts.Patience - Stopwatch.GetElapsedTime(began) is var left && left > TimeSpan.Zero && !fronts.Outages.IsDown(shard))
        {
            if (await fronts.Calls.AskAsync(shard, question, left) is { } answer)
            {
                return OutcomesReply.Read(answer);
            }

            await Task.Delay(FrontLimits.CallPauseMilliseconds);
        }

        fronts.Outages.Suspect(shard, (long)Stopwatch.GetElapsedTime(began).TotalMilliseconds);
        return null;
    }

    public static async ValueTask AnswerAsync(SessionServices services, AsyncContext cx)
    {
        var origins = services.Executor.Origins;
        var link = NumberIn(cx.Args[1]);
        if (!origins.Fences.Contains(link) && await OwnReply.ToFenceAsync(services.Proposer, link) is [(byte)'-', ..] error)
        {
            cx.Reply.Raw(error);
            return;
        }

        var outcomes = await services.SlowCommandPool.RunAsync(
            SlowQueue.Other, () => origins.Kept!.Find(link, (uint)NumberIn(cx.Args[2]), (long)NumberIn(cx.Args[3]), NumberIn(cx.Args[4])), cx.Gone);
        OutcomesReply.Write(cx.Reply, outcomes);
    }
}
