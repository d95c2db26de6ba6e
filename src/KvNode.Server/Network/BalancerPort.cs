using KvNode.Server.Sessions;

namespace KvNode.Server.Network;

/// <summary>The listener of <c>--balancer-addr</c>. It refuses connections while the node's shard is removed. Any thread.</summary>
/// <remarks>A load balancer tries another node after a refusal. It cannot do that for a connection that was accepted and then closed.</remarks>
/// <param name="listen">Starts a new listener at the address. Its owner stops it in the end.</param>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class BalancerPort(Func<Task<Listener>> listen, ILogger log)
#pragma warning restore CA1001
{
    private readonly SemaphoreSlim _changing = new(1);
    private readonly LogRateLimiter _failures = new(TimeSpan.FromMinutes(1), TimeProvider.System);

    // Null: the port refuses connections.
    private Listener? _listener;
    private bool _isRunning;

    /// <exception cref="ListenException">The address cannot be listened on.</exception>
    public async Task StartAsync()
    {
        await OpenAsync();
        await ChangeAsync(() => _isRunning = true);
    }

    /// <summary>No listener is started after this.</summary>
    public Task StopAsync() => ChangeAsync(() => _isRunning = false);

    /// <summary>Opens or closes the port for new connections. The open ones stay. After a failure, the next call tries again.</summary>
    public async Task SetOpenAsync(bool isOpen)
    {
        await _changing.WaitAsync();
        try
        {
            if (_isRunning && isOpen && _listener is null)
            {
                await OpenAsync();
            }
            else if (_isRunning && !isOpen && _listener is { } open)
            {
                _listener = null;
                await open.UnbindAsync();
                Log.BalancerPortClosed(log, open.Address);
            }
        }
        catch (ListenException e)
        {
            if (_failures.TryLog(out _))
            {
                Log.BalancerPortNotOpened(log, e.Message);
            }
        }
        finally
        {
            _ = _changing.Release();
        }
    }

    private async Task OpenAsync()
    {
        _listener = await listen();
        Log.ListeningForBalancer(log, _listener.Address);
    }

    private async Task ChangeAsync(Action change)
    {
        await _changing.WaitAsync();
        change();
        _ = _changing.Release();
    }
}
