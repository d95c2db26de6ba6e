namespace KvNode.Testing;

/// <summary>A TCP load balancer that gives each connection to the next port.</summary>
public sealed class Balancer : IDisposable
{
    private readonly SlowProxy _proxy;
    private volatile Func<int[]> _targets;
    private int _connections;

    public Balancer(int[] targets)
        : this(() => targets)
    {
    }

    /// <param name="targets">Gives the ports of the moment. Any thread calls it.</param>
    public Balancer(Func<int[]> targets)
    {
        _targets = targets;
        _proxy = new SlowProxy(targetPort: 0, new NetworkShape { Delay = TimeSpan.Zero, Gap = TimeSpan.Zero, StallOneIn = 0 }) { ChooseTarget = Next };
    }

    public int Port => _proxy.Port;

    /// <summary>Until then it accepts connections for a dead node and closes them, as a balancer does before its next health check.</summary>
    public void Remove(int target)
    {
        var before = _targets;
        _targets = () => Array.FindAll(before(), port => port != target);
    }

    public void Dispose() => _proxy.Dispose();

    private int Next()
    {
        var targets = _targets();
        return targets[Interlocked.Increment(ref _connections) % targets.Length];
    }
}
