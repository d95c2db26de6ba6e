using KvNode.Commands.Table.Features;

namespace KvNode.Shards.Records;

/// <summary>A task of the leader that runs until it is cancelled.</summary>
internal sealed class ShardJob : ILeaderJob<ulong>
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _task;

    /// <param name="fail">Takes a defect.</param>
    public ShardJob(Func<CancellationToken, Task> run, Action<Exception> fail) => _task = Task.Run(async () =>
    {
        try
        {
            await run(_stop.Token);
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // This node leads no more, or the other shard is forgotten.
        }
        catch (Exception e)
        {
            fail(e);
        }
    });

    public bool IsOver => _task.IsCompleted;

    public bool IsFor(ulong order) => true;

    public void Stop() => _ = _stop.CancelAsync();

    public void Wait() => _task.Wait(CancellationToken.None);

    public void Dispose() => _stop.Dispose();
}
