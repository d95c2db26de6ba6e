using KvNode.Commands.Table.Features;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Takes all features of one node through its life, each step in the order of <see cref="Features"/>. If a step has a result, the class
/// combines the answers: the log may be cut only up to the lowest index that any feature has released, and one objection forbids a new cluster. So
/// the start, the stop and the periodic jobs each see one party, and need not know which features are an <see cref="INodeFeature"/>.</summary>
/// <remarks>The members stand in the order of their first calls. <see cref="IFeature"/> and <see cref="INodeFeature"/> have their contracts.</remarks>
internal sealed class NodeFeatures(ClusterState state)
{
    private readonly List<IFeature> _all = [.. state.Features];
    private readonly List<INodeFeature> _ofNode = [.. state.Features.OfType<INodeFeature>()];

    public IEnumerable<Task> Admissions => _all.Select(static feature => feature.Admission);

    public void Configure(NodeOptions options, Store store, ILogger log) => _ofNode.ForEach(feature => feature.Configure(options, state, store, log));

    public void Open(string dataDirectory) => _all.ForEach(feature => feature.Open(dataDirectory));

    public async Task<string?> ObjectToBootstrapAsync()
    {
        foreach (var feature in _all)
        {
            if (await feature.ObjectToBootstrapAsync() is { } objection)
            {
                return objection;
            }
        }

        return null;
    }

    public ulong ReleasedIndex()
    {
        var index = ulong.MaxValue;
        foreach (var feature in _ofNode)
        {
            index = Math.Min(index, feature.ReleasedIndex);
        }

        return index;
    }

    public void Start(IFeatureHost host) => _all.ForEach(feature => feature.Start(host, TimeProvider.System));

    public void Serve(RaftEngine engine, IReplicatedStateMachine machine) => _ofNode.ForEach(feature => feature.Serve(engine, machine));

    public void Poll(IFeatureHost host) => _all.ForEach(feature => feature.Poll(host));

    public void ReadSecurityFiles() => _ofNode.ForEach(static feature => feature.ReadSecurityFiles());

    public Task StopAsync(StopSteps steps) => steps.RunBlockingAsync([.. _all.Select(static feature => (Action)feature.Stop)]);

    public async Task<bool> DrainAsync()
    {
        var results = await Task.WhenAll(_ofNode.Select(static feature => feature.DrainAsync()));
        return !results.Contains(false);
    }

    public void Close(string dataDirectory) => _all.ForEach(feature => feature.Close(dataDirectory));
}
