using KvNode.Commands.Settings;
using KvNode.Protocol.Client;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Sync.Routes;

/// <summary>A source, as redis-GunYu's interface shows it.</summary>
/// <param name="Address">Its name there.</param>
/// <param name="Target">Null: the cluster itself, which follows it.</param>
/// <param name="Run">Null: this node does not copy it.</param>
internal sealed record SyncInput(string Address, ServerAddress? Target, SyncOrder Order, SyncRun? Run)
{
    /// <summary>The progress of the cluster's own link; null for others, and where this node does not lead.</summary>
    public (Source Source, SourceProgress Progress)? Own { get; init; }

    public string State => this switch
    {
        { Order.IsPaused: true, IsCopying: false } => "pause",
        { Run.Problem.Length: > 0 } => "stop",
        _ => "run",
    };

    private bool IsCopying => Run is { IsOver: false } || Own is { Progress.IsConnected: true };

    /// <summary>All that somebody can steer.</summary>
    public static List<SyncInput> All(ClusterSettings settings, Func<string, SyncRun?> findRun, SourceState source, bool isLeader)
    {
        var inputs = SyncPair.AllIn(settings).Select(pair =>
        {
            var address = ServerAddress.Parse(pair.Source)!.ToString();
            return new SyncInput(address, ServerAddress.Parse(pair.Target), settings.SyncOrders.Of(address), findRun(address));
        }).ToList();
        if (source.Current is { } own && !inputs.Exists(input => input.Address == own.Address))
        {
            inputs.Add(new SyncInput(own.Address, Target: null, settings.SyncOrders.Of(own.Address), Run: null) { Own = isLeader ? (own, source.Progress) : null });
        }

        return inputs;
    }
}
