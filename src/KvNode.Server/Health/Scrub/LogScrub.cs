using System.Diagnostics;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;

namespace KvNode.Server.Health;

/// <summary>The job that verifies this node's Raft log after each whole pass of the scrub. Damage in an old segment would otherwise sleep until a
/// member needs it to catch up, which is when the cluster has the least reserve. Each node reads its own log, so the members agree on nothing.</summary>
/// <param name="share"><c>--scrub-share</c>.</param>
#pragma warning disable CA1001 // the source has no timer
internal sealed class LogScrub(RaftEngine engine, ScrubPasses passes, int share, ILogger log)
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _stopping = new();
    private long _passes;

    public Rounds Rounds => field ??= new Rounds(_ => RunRoundAsync());

    /// <inheritdoc cref="Rounds.StopAsync"/>
    public async Task StopAsync()
    {
        await _stopping.CancelAsync();
        await Rounds.StopAsync();
    }

    private Task RunRoundAsync()
    {
        if (passes.Count == _passes)
        {
            return Task.CompletedTask;
        }

        // A large log takes minutes, and the pool has few threads.
        _passes = passes.Count;
        return Task.Factory.StartNew(Run, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private void Run()
    {
        var step = Stopwatch.StartNew();
        try
        {
            engine.OpenLog().Scrub(() =>
            {
                // The time of a step includes its waits for the disk, so the share bounds both.
                _ = _stopping.Token.WaitHandle.WaitOne(Scrubber.PauseAfter(new StepCost(step.Elapsed), share));
                _stopping.Token.ThrowIfCancellationRequested();
                step.Restart();
            });
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The first pass after the next start begins again.
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.LogNotScrubbed(log, e.Message);
        }
    }
}
