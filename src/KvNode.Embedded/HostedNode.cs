using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace KvNode.Embedded;

/// <summary>The node of <c>AddKvNode</c>. It takes the first and the last step of the host's life, so that all other services can use it.</summary>
internal sealed class HostedNode(IOptions<KvNodeOptions> options) : IHostedLifecycleService, IHealthCheck, IAsyncDisposable, IDisposable
{
    private readonly Lock _lock = new();
    private volatile Task<KvNodeServer>? _starting;

    /// <summary>The host constructs all hosted services before it starts the first one. So a constructor that needs the node starts it.</summary>
    public KvNodeServer WaitForNode() => StartOnceAsync(CancellationToken.None).GetAwaiter().GetResult();

    public Task StartingAsync(CancellationToken cancellationToken) => StartOnceAsync(cancellationToken);

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => DisposeAsync().AsTask();

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        if (_starting is not { IsCompletedSuccessfully: true } starting)
        {
            return HealthCheckResult.Unhealthy("the node has not started");
        }

        var node = await starting.ConfigureAwait(false);
        return node.Problem is { } problem ? HealthCheckResult.Unhealthy(problem, node.Completion.Exception?.InnerException) : HealthCheckResult.Healthy();
    }

    public async ValueTask DisposeAsync()
    {
        if (_starting is not { } starting)
        {
            return;
        }

        await ((Task)starting).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (starting.IsCompletedSuccessfully)
        {
            var node = await starting.ConfigureAwait(false);
            await node.DisposeAsync().ConfigureAwait(false);
        }
    }

    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private Task<KvNodeServer> StartOnceAsync(CancellationToken cancellation)
    {
        lock (_lock)
        {
            return _starting ??= KvNodeServer.StartAsync(options.Value, cancellation);
        }
    }
}
