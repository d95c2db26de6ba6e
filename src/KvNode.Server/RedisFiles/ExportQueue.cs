using KvNode.Raft;

namespace KvNode.Server.RedisFiles;

/// <summary>Runs the jobs of an <see cref="RdbExport"/> one after the other. A new job cancels one of the schedule, so that a backup job never fails because of it.</summary>
/// <param name="gate">The owner's lock. The caller holds it for all but <see cref="StopAsync"/>.</param>
/// <param name="fail">Hears of a defect in a job.</param>
#pragma warning disable CA1001 // a source of tokens without a timer has nothing to free
internal sealed class ExportQueue(Lock gate, Action<Exception> fail)
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _stop = new();

    // Cancels the last job if it is one of the schedule.
    private CancellationTokenSource? _scheduled;

    /// <summary>Completes when all jobs have ended.</summary>
    public Task Last { get; private set; } = Task.CompletedTask;

    public CancellationToken Stopping => _stop.Token;

    /// <param name="ended">Runs under the lock, whatever the outcome.</param>
    public Task<AdminOutcome> Add(Func<Task<AdminOutcome>> job, Action? ended = null)
    {
        _scheduled?.Cancel();
        _scheduled = null;
        var run = RunAsync(Last, job, ended);
        Last = run;
        return run;
    }

    /// <inheritdoc cref="Add"/>
    public void AddScheduled(Func<CancellationToken, Task<AdminOutcome>> job, Action ended)
    {
        var scheduled = new CancellationTokenSource();
        _ = Add(() => job(scheduled.Token), ended);
        _scheduled = scheduled;
    }

    /// <summary>Cancels the running job. No later one begins.</summary>
    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await (_scheduled?.CancelAsync() ?? Task.CompletedTask);
    }

    private async Task<AdminOutcome> RunAsync(Task earlier, Func<Task<AdminOutcome>> job, Action? ended)
    {
        await earlier.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            _stop.Token.ThrowIfCancellationRequested();
            return await job();
        }
        catch (Exception e) when (e is OperationCanceledException or NodeStoppedException)
        {
            return new AdminOutcome(false, "the node is shutting down");
        }
        catch (Exception e)
        {
            fail(e);
            return new AdminOutcome(false, e.Message);
        }
        finally
        {
            lock (gate)
            {
                ended?.Invoke();
            }
        }
    }
}
