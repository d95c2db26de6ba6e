using KvNode.Archive.Writing;
using KvNode.Commands.Table.Features;
using KvNode.Commands.Table.Shards;
using KvNode.Raft;
using KvNode.Raft.Engine;
using KvNode.Server.Admin;
using KvNode.Server.Backups;
using KvNode.Server.Options;
using KvNode.Storage;

namespace KvNode.Server.Hosting;

/// <summary>Continuous backup: runs the <see cref="Archiver"/> of a node that has <c>--backup-to</c>.</summary>
internal sealed class ArchiveFeature : INodeFeature, ITies
{
    // Null: the node does not archive.
    private Setup? _setup;
    private RaftEngine? _engine;

    private sealed record Setup(Archiver Archiver, NodeOptions Options, ILogger Log);

    /// <summary>Null without <c>--backup-to</c>, and before <see cref="Configure"/>.</summary>
    public Archiver? Archiver => _setup?.Archiver;

    /// <summary>The archive as a new shard sees it.</summary>
    public SharedArchive? Shared => Archiver is { } archiver ? new SharedArchive(archiver.FindShardAsync) : null;

    public ulong ReleasedIndex => _setup?.Archiver.ArchivedIndex ?? ulong.MaxValue;

    public void Configure(NodeOptions options, ClusterState state, Store store, ILogger log)
    {
        if (options.Archive.Location == "")
        {
            return;
        }

        var archiver = new Archiver(options.Archive, log)
        {
            Hold = () => state.CopyCheck is { } check && !IsRestoredShard(check) ? check.HoldOn(TieName(_setup!.Archiver)) : null,
            IsCopy = () => state.CopyCheck is { IsCopy: true },
            KeptFreeBytesIn = store.Reserve.KeptFreeBytesIn,
            WalSegmentBytes = options.WalSegmentBytes,
            VerifyState = VerifiedBackup.Verify,
            Shard = () => ArchivedShard.Of(state, store),
            IsSpare = () => ArchivedShard.IsSpare(state, store),
            ShardJoinList = options.IsClusterMode ? options.JoinList : null,
        };
        _setup = new Setup(archiver, options, log);

        // The uploader itself begins no history for it.
        bool IsRestoredShard(ICopyCheck check) => check.OriginalCluster != _engine?.Status.ClusterId && ArchivedShard.Of(state, store).IsSuspended;
    }

    public IEnumerable<Tie> TiesOf(IFeatureHost host, ICopyCheck check) => _setup is not { Archiver: var archiver } ? [] :
    [
        new Tie(TieName(archiver), async cancellation =>
        {
            var (evidence, isOwn) = await archiver.WatchWriterAsync(check.OriginalCluster, mayBranch: check.IsClaimed, cancellation);
            return new TieFinding(evidence, isOwn);
        }),
    ];

    public Task<string?> ObjectToBootstrapAsync() => _setup?.Archiver.ObjectToNewClusterAsync() ?? Task.FromResult<string?>(null);

    public void Serve(RaftEngine engine, IReplicatedStateMachine machine)
    {
        _engine = engine;
        _setup?.Archiver.Start(engine, machine, _setup.Options.DataDirectory);
    }

    public void Poll(IFeatureHost host) => _setup?.Archiver.Poll(((INodeControl)host).Status);

    public void ReadSecurityFiles()
    {
        if (_setup is { Options: { Archive: var archive, Security.Files: var files }, Log: var log })
        {
            BackupKeyFile.Renew(archive.KeyFile, archive.Keys, files, log);
        }
    }

    public async Task<bool> DrainAsync()
    {
        if (_setup is not { Archiver: var archiver })
        {
            return true;
        }

        await archiver.DisposeAsync();
        return !archiver.HasLeftEntries;
    }

    private static string TieName(Archiver archiver) => $"the archive {archiver.Location}";
}
