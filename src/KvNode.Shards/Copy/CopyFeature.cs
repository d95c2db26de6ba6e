using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Storage;

namespace KvNode.Shards.Copy;

/// <summary>Lets a <see cref="SlotCopy"/> hear of the changes that this node applies.</summary>
#pragma warning disable CA1001 // it lives as long as the node
internal sealed class CopyFeature : IFeature
#pragma warning restore CA1001
{
    private readonly SlotFilter _filter = new();
    private string _directory = Path.GetTempPath();

    public IKeyIndex KeyIndex => _filter;

    /// <summary>The queue gets the changes of each batch that begins from now on, until it is disposed. The queue before it fails. Any thread.</summary>
    /// <param name="changed">Called on the apply thread when the queue has more, or has failed. It must not block.</param>
    public ChangeQueue Follow(SlotSet slots, Action changed, long bytesMax = ShardLimits.CopyChangesBytesMax)
    {
        var queue = new ChangeQueue(slots, _directory, changed, bytesMax);
        _filter.Replace(queue)?.Fail("another copy has begun");
        return queue;
    }

    public void Attach(ClusterState state) => state.Filter = _filter;

    public void Load(KeyspaceView view) => _filter.Replace(null)?.Fail("the node has installed a snapshot");

    public void Open(string dataDirectory) => _directory = dataDirectory;
}
