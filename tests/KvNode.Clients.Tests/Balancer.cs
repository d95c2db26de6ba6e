using KvNode.Testing;

namespace KvNode.Clients.Tests;

/// <summary>A TCP load balancer that gives each connection to the next port.</summary>
internal sealed class Balancer : IDisposable
{
    private readonly SlowProxy _proxy;
    private volatile int[] _targets;
    private int _connections;

    public Balancer(int[] targets)
    {
        _targets = targets;
        _proxy = new SlowProxy(targets[0], new NetworkShape { Delay = TimeSpan.Zero, Gap = TimeSpan.Zero, StallOneIn = 0 }) { ChooseTarget = Next };
    }

    public int Port => _proxy.Port;

    /// <summary>Until then it accepts connections for a dead node and closes them, as a balancer does before its next health check.</summary>
    public void Remove(int target) => _targets = Array.FindAll(_targets, port => port != target);

    public void Dispose() => _proxy.Dispose();

    private int Next()
    {
        var targets = _targets;
        return targets[Interlocked.Increment(ref _connections) % targets.Length];
    }
}
