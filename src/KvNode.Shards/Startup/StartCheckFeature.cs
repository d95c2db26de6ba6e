using KvNode.Commands.Table.Features;
using KvNode.Shards.Records;

namespace KvNode.Shards.Startup;

/// <summary>Runs the <see cref="StartCheck"/> of a node in cluster mode.</summary>
internal sealed class StartCheckFeature : IFeature, IDisposable
{
    private volatile StartCheck? _check;
    private ShardJob? _job;

    public void Start(IFeatureHost host, TimeProvider time)
    {
        if (host is { IsClusterMode: true, ShardTransport: not null })
        {
            _check = new StartCheck(host);
            host.State.StartCheck = _check;
            _job = new ShardJob(_check.RunAsync, host.Fail);
        }
    }

    public byte[] AnswerConfirmed() => _check?.Answer() ?? [];

    public void Stop()
    {
        _job?.Stop();
        _job?.Wait();
        Dispose();
    }

    public void Dispose() => Interlocked.Exchange(ref _job, null)?.Dispose();
}
