using KvNode.Commands.Stats;
using KvNode.Commands.Table.Replies;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Server.Sessions;

/// <summary>Decides by a view whose commands find something. The lock of <see cref="WaitingClients"/> guards it.</summary>
/// <param name="finish">Ends a wait with a reply.</param>
/// <param name="ring">Gets a queue whose alarm has rung.</param>
internal sealed class WaiterChoice(Func<long>? clusterMs, ServerStats stats, Action<Waiter, byte[]> finish, Action<object?> ring)
{
    // A node's clock may be ahead of the log's. Its alarm then rings again, but not sooner than this.
    private const int AlarmMillisecondsMin = 5;

    // A push that was not applied at the last look, and the time at which this node saw it.
    private (ulong Index, long SinceMs) _awaited;

    /// <summary>The commands that must run, in this order.</summary>
    public List<(Waiter Waiter, int Database, byte[][] Args)> Chosen { get; } = [];

    /// <summary>Looks for a client that has just come, or has passed a read barrier.</summary>
    public void Welcome(Waiter waiter, StoreReadView view)
    {
        if (--waiter.Looks > 0 || waiter.IsOver || waiter.RunsFor is not null)
        {
            return;
        }

        foreach (var (queue, _) in waiter.Places)
        {
            view.Database = queue.Key.Database;
            if (view.Hides(queue.Key.Key))
            {
                SendAway(waiter, view);
                return;
            }

            Look(queue, waiter.IsBlocked ? null : waiter, view);
            if (waiter.RunsFor is not null || waiter.IsOver)
            {
                return;
            }
        }

        waiter.HasMissed = true;
        waiter.IsBlocked |= waiter.IsFresh;
        if (waiter.LastWord is { } lastWord)
        {
            finish(waiter, lastWord);
        }
    }

    /// <summary>Runs as many commands as find something, those of the longest waits first.</summary>
    public void Choose(WaitQueue queue, StoreReadView view)
    {
        view.Database = queue.Key.Database;
        if (view.Hides(queue.Key.Key))
        {
            // A command that runs has its place in the log, which decides.
            foreach (var waiter in IdleWaiters(queue))
            {
                SendAway(waiter, view);
            }
        }
        else if (queue.Waiters.Count > queue.Running)
        {
            Look(queue, newcomer: null, view);
        }
    }

    /// <summary>Runs the writes that a push will serve once it is applied. They follow it in the log, so both take one round trip. The first
    /// client whose command could lose its element (<see cref="Commands.Table.WaitRule.LosesNothing"/>) waits for the commit, and so do all behind it.</summary>
    /// <param name="unknownAt">See <see cref="LoggedPushes.UnknownAt"/>.</param>
    public void ChooseEarly(in LoggedPush push, ulong unknownAt, StoreReadView view)
    {
        if (push.Index <= view.Index || IsLogStalled(push.Index, view))
        {
            return;
        }

        view.Database = push.Key.Database;
        var queues = 0;
        for (var place = push.Key.Queues.First; place is { Value: var queue } && queues++ < Limits.EarlyQueuesMax; place = place.Next)
        {
            if (!queue.IsOfRead && (push.Kind is null || push.Kind == queue.Rule.Kind))
            {
                ChooseEarly(queue, push, unknownAt, view);
            }
        }
    }

    private static List<Waiter> IdleWaiters(WaitQueue queue) => new List<Waiter>(queue.Waiters).FindAll(static waiter => waiter.RunsFor is null);

    private static Waiter? FirstIdle(WaitQueue queue)
    {
        var place = queue.Waiters.First;
        while (place is { Value.RunsFor: not null })
        {
            place = place.Next;
        }

        return place?.Value;
    }

    /// <summary>So many of the queue's clients have an answer, which may be an error.</summary>
    private static long CountAnswers(WaitQueue queue, KeyInfo? info, StoreReadView view)
    {
        var rule = queue.Rule;
        var key = queue.Key.Key;
        if (info?.Kind == rule.Kind || (queue.IsOfRead && (info is not null || rule.AnswersWithoutKey?.Invoke(view, key) == true)))
        {
            return rule.Count(view, key, queue.Args);
        }

        return rule.EndsWithKey ? long.MaxValue : 0;
    }

    /// <param name="newcomer">A client whose command may have to run once before it blocks.</param>
    private void Look(WaitQueue queue, Waiter? newcomer, StoreReadView view)
    {
        try
        {
            var exists = view.TryGetInfo(queue.Key.Key, out var info);
            if (newcomer is not null && (newcomer.Rule.TriesFirst || (exists && info.Kind != newcomer.Rule.Kind)))
            {
                Run(newcomer, queue, view);
            }
            else
            {
                Choose(queue, exists ? info : null, view);
            }
        }
        catch (IOException e) when (view.Survives(e))
        {
            // Nobody can tell whether these clients have an answer.
            foreach (var waiter in IdleWaiters(queue))
            {
                using var reply = new RespWriter();
                DamageReply.Write(reply, replyAt: 0, e, waiter.Spec, CommandReader.Parse(CommandArgs.Encode(waiter.Args)));
                finish(waiter, reply.Written.ToArray());
            }
        }
    }

    private void Choose(WaitQueue queue, KeyInfo? info, StoreReadView view)
    {
        if (queue.Rule.WatchesLoss && info is { } found && found.Kind == queue.Rule.Kind)
        {
            SetAlarm(queue, found.ExpireAtMs > 0 ? found.ExpireAtMs : long.MaxValue, view);
        }

        if (queue.Rule.LastRead is not null)
        {
            queue.HasSeenKey |= info is not null;
            if (queue.HasSeenKey && info is null && FirstIdle(queue) is { } reader)
            {
                // The null ends the wait as a timeout does, so the last read follows.
                finish(reader, "*-1\r\n"u8.ToArray());
                return;
            }
        }

        // A command that runs will take its part. If it does not, its reply has the queue looked at again.
        var left = CountAnswers(queue, info, view) - (queue.IsOfPops ? queue.Running : 0);
        for (var place = queue.Waiters.First; left > 0 && place is { Value: var waiter }; place = place.Next)
        {
            var isIdle = waiter.RunsFor is null;
            if (isIdle)
            {
                Run(waiter, queue, view);
                waiter.Guess = !queue.IsOfRead && queue.Key.LoggedAt <= view.Index ? queue.Key.Guess : null;
            }

            // Each consumer of a group runs once when it comes, so only those ahead in the queue count.
            if (isIdle || !queue.IsOfPops)
            {
                left--;
            }
        }
    }

    /// <summary>Clients give up during a stall. A command in the log would still reserve an element for each, until somebody claims it back.</summary>
    private bool IsLogStalled(ulong pushIndex, StoreReadView view)
    {
        var nowMs = clusterMs?.Invoke() ?? view.ClockMs;
        if (_awaited.Index <= view.Index)
        {
            _awaited = (pushIndex, nowMs);
        }

        return nowMs - _awaited.SinceMs > Limits.EarlyWakeStallMilliseconds;
    }

    private void ChooseEarly(WaitQueue queue, in LoggedPush push, ulong unknownAt, StoreReadView view)
    {
        var left = push.Elements;
        for (var place = queue.Waiters.First; left > 0 && place is { Value: var waiter }; place = place.Next)
        {
            if (waiter.RunsFor is not null)
            {
                // An older client's command may find nothing, and then this element is its own.
                if (waiter.RunsFor != queue || waiter.ChosenAt < Math.Max(unknownAt, queue.Key.UncountedAt))
                {
                    return;
                }

                continue;
            }

            if (waiter.LastWord is not null || waiter.Rule.LosesNothing?.Invoke(waiter.Args) != true)
            {
                return;
            }

            Run(waiter, queue, view);
            waiter.RunsEarly = waiter.IsBlocked;
            waiter.Guess = push.Guess;
            _ = Interlocked.Increment(ref stats.EarlyWakes);
            left--;
        }
    }

    /// <summary>Only an entry moves the state's clock. So when the time has come, one command runs, and the next look finds what is due.</summary>
    private void SetAlarm(WaitQueue queue, long expireAtMs, StoreReadView view)
    {
        var dueAtMs = Math.Min(expireAtMs, queue.Rule.DueAtMs?.Invoke(view, queue.Key.Key, queue.Args) ?? long.MaxValue);
        var hasRung = queue.HasRung;
        queue.HasRung = false;
        if (dueAtMs == long.MaxValue || dueAtMs <= view.ClockMs || FirstIdle(queue) is not { } first)
        {
            return;
        }

        var leftMs = dueAtMs - (clusterMs?.Invoke() ?? view.ClockMs);
        if (hasRung && leftMs <= 0)
        {
            Run(first, queue, view);
            return;
        }

        queue.Alarm ??= new Timer(NodeWork.Guard(ring), queue, Timeout.Infinite, Timeout.Infinite);
        _ = queue.Alarm.Change(Math.Clamp(leftMs, AlarmMillisecondsMin, int.MaxValue), Timeout.Infinite);
    }

    /// <summary>Ends a wait whose slot has left.</summary>
    private void SendAway(Waiter waiter, StoreReadView view)
    {
        using var reply = new RespWriter();
        _ = ShardCheck.Admits(view, waiter.Spec, CommandReader.Parse(CommandArgs.Encode(waiter.Args)), reply);
        finish(waiter, reply.Written.ToArray());
    }

    private void Run(Waiter waiter, WaitQueue queue, StoreReadView view)
    {
        waiter.RunsFor = queue;
        waiter.ChosenAt = view.Index;
        waiter.RunsEarly = false;
        waiter.Guess = null;
        queue.Running++;
        var args = queue.IsOfPops && waiter.IsBlocked ? waiter.ArgsFor(queue.Key) : waiter.Args;
        Chosen.Add((waiter, queue.Key.Database, args));
    }
}
