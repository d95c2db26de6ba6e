using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Execution;

namespace KvNode.Server.Health;

/// <summary>The job that begins the passes of the scrub and sets their pace. The leader does that for all members, with one
/// <see cref="ScrubEntry"/> for each range, and a follower that needs a pass asks it. A single node has nobody to
/// compare with, so it takes its steps alone and only verifies its checksums.</summary>
/// <remarks>One round runs at a time. Any thread may <see cref="Answer"/>.</remarks>
/// <param name="ownShare"><c>--scrub-share</c>.</param>
internal sealed class Scrubber(IConsensusEngine engine, ScrubSteps steps, ScrubPasses passes, int ownShare, CancellationToken stopping)
{
    // The work of a step beside its hashing: a thread, an entry with its sync, and the questions.
    private static readonly TimeSpan StepOverhead = TimeSpan.FromMilliseconds(1);

    private static readonly TimeSpan RequestPoll = TimeSpan.FromSeconds(1);

    // The share that a follower has asked for because its pass is due; 0: none has.
    private int _dueShare;
    private volatile bool _isRunning;

    /// <summary>Asks the leader for a pass. Its arguments are the share, and 1 if an operator wants it.</summary>
    public static MemberQuestion Question { get; } = new("scrub pass", ArgumentShape.Numbers(2), firstRelease: "1.4.0");

    /// <returns>1 if this node leads.</returns>
    public byte[] Answer(ReadOnlySpan<byte> argument)
    {
        if (engine.Status.Role != RaftRole.Leader)
        {
            return [];
        }

        var share = (int)Math.Clamp(MemberQuestion.NumberIn(argument), 1, (ulong)Limits.ScrubSharePercent.Max);
        if (MemberQuestion.NumberIn(argument, 1) == 1)
        {
            passes.Request(share);
        }
        else if (!_isRunning)
        {
            // A follower that the present pass does not serve asks again afterwards.
            Volatile.Write(ref _dueShare, share);
        }

        return [1];
    }

    /// <summary>A round lasts as long as the pass that it runs.</summary>
    public async Task RunRoundAsync(NodeStatus status)
    {
        if (status.Members.Count == 0 || status.IsLoading)
        {
            return;
        }

        if (!SetsPace(status))
        {
            await AskLeaderAsync(status.LeaderId);
            return;
        }

        _isRunning = true;
        try
        {
            await RunPassAsync();
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The next leader goes on.
        }
        finally
        {
            _isRunning = false;
        }
    }

    private static bool IsCompared(NodeStatus status) => status.Members.Count > 1;

    private static bool SetsPace(NodeStatus status) => !IsCompared(status) || status.Role == RaftRole.Leader;

    private async Task AskLeaderAsync(ulong leader)
    {
        var request = TakeRequest();
        if (request is null && !passes.IsDue)
        {
            return;
        }

        var answer = await engine.AskHostAsync(leader, Question.EncodeNumbers((ulong)(request ?? ownShare), request is null ? 0UL : 1UL));
        if (answer is not [1] && request is { } share)
        {
            passes.Request(share);
        }
    }

    private async Task RunPassAsync()
    {
        var dueShare = Interlocked.Exchange(ref _dueShare, 0);
        var share = dueShare == 0 ? ownShare : dueShare;
        var next = passes.Next ?? (dueShare != 0 || passes.IsDue ? [] : null);
        while (engine.Status is var status && SetsPace(status))
        {
            var request = TakeRequest();
            if (request is not null)
            {
                (share, next) = (request.Value, []);
            }

            if (next is null)
            {
                return;
            }

            if (!await TryBeginStepAsync(next, IsCompared(status)))
            {
                if (request is not null)
                {
                    passes.Request(share);
                }

                return;
            }

            var cost = await steps.Last.WaitAsync(stopping);
            next = passes.Next;

            // No request ends this part: the next step would replace the keys that the members are still fetching from each other.
            await Task.Delay(cost.PauseMin, stopping);
            await PauseAsync(next is null ? TimeSpan.Zero : PauseAfter(cost, share) - cost.PauseMin);
        }
    }

    private int? TakeRequest()
    {
        var share = passes.TakeRequest();
        return share == 0 ? ownShare : share;
    }

    private async Task<bool> TryBeginStepAsync(byte[] start, bool isCompared)
    {
        if (!isCompared)
        {
            steps.Begin(start, isCompared: false);
            return true;
        }

        var entry = new ScrubEntry(start);
        engine.Propose(entry);
        return await entry.Applied.WaitAsync(stopping);
    }

    /// <summary>The time of a step includes its waits for the disk, so the share bounds both.</summary>
    public static TimeSpan PauseAfter(StepCost cost, int share)
    {
        var pause = (cost.Time + StepOverhead) * (100 - share) / share;
        return TimeSpan.FromTicks(Math.Clamp(pause.Ticks, cost.PauseMin.Ticks, Limits.ScrubPauseMax.Ticks));
    }

    /// <summary>An operator's request ends a long pause.</summary>
    private async Task PauseAsync(TimeSpan pause)
    {
        for (; pause > TimeSpan.Zero && !passes.HasRequest; pause -= RequestPoll)
        {
            await Task.Delay(pause < RequestPoll ? pause : RequestPoll, stopping);
        }
    }
}
