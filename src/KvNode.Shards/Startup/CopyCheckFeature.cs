using KvNode.Commands.Table.Features;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary>Runs the <see cref="CopyCheck"/> of each node, whether it is in a shard or not. It starts before the features whose ties it holds.</summary>
internal sealed class CopyCheckFeature : IFeature, ITies, IDisposable
{
    private volatile CopyCheck? _check;
    private ShardJob? _job;
    private string _directory = "";

    public InfoSection[] InfoSections => _check is { Reason: { } reason } check
        ? [new("Copy", (to, _) =>
        {
            to.Add("copy_state", check.IsCopy ? "copy" : "checking");
            to.Add("copy_reason", reason);
        })]
        : [];

    public void Open(string dataDirectory) => _directory = dataDirectory;

    public void Start(IFeatureHost host, TimeProvider time)
    {
        if (host.ShardTransport is not null)
        {
            _check = new CopyCheck(host, _directory);
            _job = new ShardJob(_check.RunAsync, host.Fail);
        }
    }

    public IEnumerable<Tie> TiesOf(IFeatureHost host, ICopyCheck check) =>
        host.State.Shards.HasOthers ? [new Tie(ShardConnection.TieName, cancellation => TwinSearch.AskShardsAsync(host, cancellation))] : [];

    public byte[] AnswerStanding() => (_check?.Standing ?? new MemberStanding(Address: "")).Encode();

    public void Stop()
    {
        _job?.Stop();
        _job?.Wait();
        Dispose();
    }

    public void Dispose() => Interlocked.Exchange(ref _job, null)?.Dispose();
}
