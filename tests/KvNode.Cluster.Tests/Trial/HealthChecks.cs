using System.Collections.Concurrent;
using KvNode.Cluster.Tests.Containers;
using KvNode.Cluster.Tests.Harness;

namespace KvNode.Cluster.Tests.Trial;

/// <summary>Asks the <c>/readyz</c> of some nodes once a second, as a load balancer does.</summary>
internal sealed class HealthChecks : IDisposable
{
    private static readonly TimeSpan Period = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<ClusterNode, bool> _isReady = [];
    private readonly ConcurrentDictionary<ClusterNode, bool> _announced = [];
    private readonly ManualResetEventSlim _stop = new();
    private readonly Thread[] _threads;

    public HealthChecks(IEnumerable<ClusterNode> nodes)
    {
        _threads = [.. nodes.Select(node => new Thread(() => Run(node)) { IsBackground = true })];
        Array.ForEach(_threads, static thread => thread.Start());
    }

    /// <summary>A node is ready until a check fails.</summary>
    public bool IsReady(ClusterNode node) => _isReady.GetValueOrDefault(node, true);

    /// <summary>A check has failed because the node's shard was about to be removed.</summary>
    public bool HasAnnouncedRemoval(ClusterNode node) => _announced.ContainsKey(node);

    public void Dispose()
    {
        _stop.Set();
        Array.ForEach(_threads, static thread => thread.Join());
        _stop.Dispose();
    }

    private void Run(ClusterNode node)
    {
        var url = new Uri($"https://127.0.0.1:{Deployment.HttpPortOf(node)}/readyz");
        do
        {
            var (status, text) = Probe.Get(url, Timeout);
            _isReady[node] = status == 200;
            if (status == 503 && text.Contains("about to be removed", StringComparison.Ordinal))
            {
                _announced[node] = true;
            }
        }
        while (!_stop.Wait(Period));
    }
}
