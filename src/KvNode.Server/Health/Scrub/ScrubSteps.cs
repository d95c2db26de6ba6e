using System.Diagnostics;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Sessions;
using KvNode.Storage;

namespace KvNode.Server.Health;

/// <summary>Takes this node's steps of the scrub: hashes a range, asks the other members for their digests, and acts on the <see cref="RangeVote"/>.
/// A step begins on the apply thread, which only opens a view, so writes go on while the range is read.</summary>
/// <remarks>Any thread. The steps run one after the other.</remarks>
/// <param name="fail">Ends the node.</param>
internal sealed class ScrubSteps(
    IConsensusEngine engine, Store store, HashedRanges ranges, ScrubPasses passes, StoreHealth health, StoreSource storeSource, IScrubOutcomes outcomes,
    Action<Exception> fail, ILogger log)
{
    // A member that catches up gets many steps at once. It leaves out the further ones, because each keeps a view open.
    private const int OpenStepsMax = 2;

    private static readonly TimeSpan FirstPoll = TimeSpan.FromMilliseconds(2);
    private static readonly TimeSpan PollMax = TimeSpan.FromMilliseconds(500);

    // After a difference the next step waits so long, so that the members can fetch each other's keys.
    private static readonly TimeSpan ListingTime = TimeSpan.FromSeconds(3);

    private readonly LogRateLimiter _disputeLines = new(Limits.FindingLogInterval, TimeProvider.System);
    private readonly Lock _lock = new();
    private Task<StepCost> _last = Task.FromResult<StepCost>(default);
    private int _open;
    private volatile bool _isStopped;

    // Each step of the present pass has found all voters equal to one store. This is the index of that store's last snapshot; null: a step has not.
    private ulong? _equalInstalled;

    /// <summary>Ends with the newest step.</summary>
    public Task<StepCost> Last => Volatile.Read(ref _last);

    /// <summary>Begins a step on the state that the store shows now.</summary>
    /// <param name="isCompared">All members take it at this entry. Otherwise it only verifies this node's checksums.</param>
    public void Begin(byte[] start, bool isCompared)
    {
        // Outside the lock, because it waits for the batch in progress, whose thread may be about to call.
        var view = store.OpenView(out _);
        var installed = store.DurablePosition.InstalledIndex;
        lock (_lock)
        {
            if (_isStopped || _open == OpenStepsMax)
            {
                view.Dispose();
                return;
            }

            _open++;
            if (isCompared)
            {
                ranges.Announce(view.Index);
            }

            _last = RunAsync(_last, view, installed, start, isCompared);
        }
    }

    /// <summary>No step begins any more.</summary>
    /// <returns>Ends when none has a view open.</returns>
    public Task StopAsync()
    {
        lock (_lock)
        {
            _isStopped = true;
            return _last;
        }
    }

    private async Task<StepCost> RunAsync(Task before, StoreReadView view, ulong installed, byte[] start, bool isCompared)
    {
        try
        {
            await before;
            return await TakeAsync(view, installed, start, isCompared);
        }
        catch (Exception e)
        {
            fail(e);
            return default;
        }
        finally
        {
            lock (_lock)
            {
                _open--;
            }
        }
    }

    private async Task<StepCost> TakeAsync(StoreReadView view, ulong installed, byte[] start, bool isCompared)
    {
        var (index, findings) = (isCompared ? view.Index : 0, health.Findings);
        var self = engine.Status.NodeId;
        var source = storeSource.Of(installed, self);

        // A cold range may take seconds, and the pool has few threads.
        var hashed = await Task.Factory.StartNew(() => ranges.Hash(view, start, index, source), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        if (hashed is not var (range, time))
        {
            passes.NoteFailedStep();
            return default;
        }

        var own = new StepAnswer(StepState.Hashed, range.Value, time, source);
        var (members, areAllEqual, cost) = isCompared ? await CompareAsync(index, own, start, range.End) : (1, false, new StepCost(time));
        _equalInstalled = areAllEqual && (start.Length == 0 || _equalInstalled == installed) ? installed : null;
        if (passes.NoteStep(start, range.End, range.Records, findings, members) is { IsClean: true } pass)
        {
            Log.ScrubClean(log, pass.Records, (long)pass.Duration.TotalSeconds, pass.Members);
            outcomes.OnCleanPass();
            if (_equalInstalled is not null)
            {
                storeSource.Confirm(installed, self);
            }
        }

        return cost;
    }

    /// <returns>The number of members that have hashed the range, or 0 if that proves nothing. And whether all voters have this node's digest.</returns>
    private async Task<(int Members, bool AreAllEqual, StepCost Cost)> CompareAsync(ulong index, StepAnswer own, byte[] start, byte[] end)
    {
        var status = engine.Status;
        var answers = await Task.WhenAll(status.Members.Where(member => member.Id != status.NodeId).Select(member => AskAsync(member.Id, index)));
        var hashed = answers.Where(static other => other.Answer.State == StepState.Hashed).ToDictionary(static other => other.Member, static other => other.Answer);
        hashed[status.NodeId] = own;
        var vote = RangeVote.Of(status.NodeId, hashed, status.VoterSets);
        if (vote.Verdict == RangeVerdict.Outvoted)
        {
            await outcomes.OnOutvotedAsync($"this node differs from a majority of the members at entry {index}", () => ranges.CompareKeysAsync(engine, vote.Other));
        }
        else if (vote.Verdict == RangeVerdict.Disputed)
        {
            var keys = await ranges.CompareKeysAsync(engine, vote.Other);
            ulong[] agreeing = [.. hashed.Where(other => other.Value.Digest == own.Digest).Select(static other => other.Key)];
            health.Disputes.Note(start, end, keys is [HashedRanges.OnlyRevision] ? null : agreeing);
            ReportDispute(keys, index, status.Members.First(member => member.Id == vote.Other).Address);
        }
        else if (vote.Verdict == RangeVerdict.Agreed)
        {
            health.Disputes.Note(start, end, agreeing: null);
        }

        var slowest = answers.Select(static other => other.Answer.Time).Append(own.Time).Max();
        var cost = new StepCost(slowest, hashed.Values.All(other => other.Digest == own.Digest) ? default : ListingTime);
        var areAllEqual = status.VoterSets.SelectMany(static voters => voters).All(voter => hashed.TryGetValue(voter, out var other) && other.Digest == own.Digest);
        return (vote.Verdict == RangeVerdict.Uncompared ? 0 : hashed.Count, areAllEqual, cost);
    }

    private void ReportDispute(List<string> keys, ulong index, string address)
    {
        var finding = $"this node differs from {address} at entry {index}: {string.Join("; ", keys.Take(3))}{(keys.Count > 3 ? $"; and {keys.Count - 3} more" : "")}";

        // The last range follows those that have named keys.
        health.Note(HealthState.Disputed, keys is [HashedRanges.OnlyRevision] && health.State == HealthState.Disputed ? health.Finding : finding);
        if (_disputeLines.TryLog(out _))
        {
            Log.ScrubDisputed(log, finding);
        }
    }

    private async Task<(ulong Member, StepAnswer Answer)> AskAsync(ulong member, ulong index)
    {
        var clock = Stopwatch.StartNew();
        for (var poll = FirstPoll; ; poll = poll < PollMax ? 2 * poll : poll)
        {
            var answer = StepAnswer.Decode(await engine.AskHostAsync(member, StepAnswer.VoteQuestion.EncodeNumbers(index)));
            var patience = answer.State switch
            {
                StepState.Behind => Limits.ScrubLagMax,
                StepState.Hashing => Limits.ScrubHashTimeMax,
                _ => TimeSpan.Zero,
            };
            if (clock.Elapsed >= patience || _isStopped)
            {
                return (member, answer);
            }

            await Task.Delay(poll);
        }
    }
}

/// <param name="Time">The work of the slowest member.</param>
/// <param name="PauseMin">The next step waits at least so long.</param>
internal readonly record struct StepCost(TimeSpan Time, TimeSpan PauseMin = default);

/// <summary>The results of the scrub that concern the repair.</summary>
internal interface IScrubOutcomes
{
    void OnCleanPass();

    /// <param name="listKeys">Names the keys that differ.</param>
    Task OnOutvotedAsync(string finding, Func<Task<List<string>>> listKeys);
}
