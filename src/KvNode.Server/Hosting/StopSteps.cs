namespace KvNode.Server.Hosting;

/// <summary>Runs the steps of a node's stop. An error ends the program, but a guest goes on, because no exit frees what it holds.</summary>
internal sealed class StopSteps(NodeScope scope, ILogger log)
{
    public Task RunAsync(IAsyncDisposable part) => RunAsync(() => part.DisposeAsync().AsTask());

    public async Task RunAsync(Func<Task> step)
    {
        try
        {
            await step();
        }
        catch (Exception e) when (scope.IsGuest)
        {
            OnError(e);
        }
    }

    public Task RunBlockingAsync(params Action[] steps) => RunAsync(() => NodeWork.BlockAsync(() => Array.ForEach(steps, Run)));

    private void Run(Action step)
    {
        try
        {
            step();
        }
        catch (Exception e) when (scope.IsGuest)
        {
            OnError(e);
        }
    }

    private void OnError(Exception error)
    {
        scope.Fail(error);
        if (error is not (OperationCanceledException or NodeStoppedException))
        {
            Log.StopStepFailed(log, error);
        }
    }
}
