using KvNode.Commands.Table.Features;
using KvNode.Protocol.Client;
using KvNode.Protocol.Rdb;
using KvNode.Raft.Transport;
using KvNode.Server.Options;
#if !WITHOUT_TRANSFER
using KvNode.Shards.Copy;
using KvNode.Shards.Leaders;
using KvNode.Shards.Members;
using KvNode.Shards.Moves;
using KvNode.Shards.Overview;
using KvNode.Shards.Records;
using KvNode.Shards.Startup;
using KvNode.Shards.Tool;
using KvNode.Transfer.Codis;
using KvNode.Transfer.Mirrors;
using KvNode.Transfer.PutBack;
using KvNode.Transfer.ReplicaOf;
using KvNode.Transfer.Replicas;
using KvNode.Transfer.Sync;
using KvNode.Transfer.Sync.Files;
using KvNode.Transfer.Sync.Tools;
#else
using KvNode.Commands.Settings;
#endif

namespace KvNode.Server.Hosting;

#if !WITHOUT_TRANSFER
/// <summary>The lines of the server that name the projects Transfer and Shards, but for the rows of <see cref="MemberQuestions"/>.
/// There are two lists because of the order of COMMAND's rows.</summary>
internal static class TransferFeatures
{
    public static Feature[] Moves => [Feature.Of<CodisFeature>()];

    public static Feature[] Replication =>
    [
        Feature.Of<CopyCheckFeature>(),
        Feature.Of<ReplicaOfFeature>(),
        Feature.Of<SyncFeature>(),
        Feature.Of<ReplicasFeature>(),
        Feature.Of<MirrorsFeature>(),
        Feature.Of<RecordsFeature>(),
        Feature.Of<MembersFeature>(),
        Feature.Of<MovesFeature>(),
        Feature.Of<CopyFeature>(),
        Feature.Of<ScriptRuleFeature>(),
        Feature.Of<NewShardFeature>(),
        Feature.Of<StartCheckFeature>(),
        Feature.Of<LeadersFeature>(),
        Feature.Of<OverviewFeature>(),
    ];

    /// <inheritdoc cref="HomeNote.NoteOriginal"/>
    public static void NoteOriginal(string dataDirectory, ulong original, bool isInPlace) => HomeNote.NoteOriginal(dataDirectory, original, isInPlace);

    /// <inheritdoc cref="HomeNote.NoteClaim"/>
    public static void NoteClaim(string dataDirectory) => HomeNote.NoteClaim(dataDirectory);

    /// <inheritdoc cref="FrontCall.OpenAsync"/>
    public static Task<PeerChannel> CallFrontAsync(IFeatureHost host, ulong shard, string address, CancellationToken cancellation) =>
        FrontCall.OpenAsync(host, shard, address, cancellation);

    public static void AcceptFronts(IFeatureHost host, Func<PeerChannel, CancellationToken, Task>? serve) => host.State.Records.ServeFront = serve;

    public static List<string> PathsOfLoad(string path) => FileLoad.PathsOf(path);

    public static void LoadFiles(FileLoadOrder order, Storage.Store store) => FileLoad.Run(order, store);

    /// <inheritdoc cref="PutBackRun.Run"/>
    public static void PutBack(PutBackOrder order, IPastState past, TextWriter output) => new PutBackRun(order, output).Run(past);

    /// <inheritdoc cref="FullSyncWriter.Export"/>
    public static HashSet<string> WriteRdb(Storage.KeyspaceView view, RdbFormat format, byte[] fields, Action<ReadOnlySpan<byte>> send) =>
        FullSyncWriter.Export(view, format, fields, send.Invoke);

    /// <returns>False: there is no stream for replicas, and the log has not taken the entry that begins it.</returns>
    public static async Task<bool> BeginStreamAsync(IFeatureHost host) =>
        host.State.Sink is not null || await host.State.Feature<ReplicasFeature>().Feeds.FindStreamAsync() is not null;

    /// <summary>The place in the stream for replicas that belongs to the state of a view.</summary>
    public static StreamPlace StreamPlaceIn(Storage.KeyspaceView view) => ReplicationPosition.In(view).Place;

    /// <inheritdoc cref="StreamTaps.Open"/>
    public static IStreamTap? TapStream(IFeatureHost host, StreamPlace place) => host.State.Replicas.Taps.Open(host.State.Replicas.Backlog, place);

    public static int PrintShards(ServerReply overview) => ShardsTool.Print(overview, Console.Out);

    public static int CheckShards(ShardsOrder order) => CheckAction.Run(order, Console.Out);

    public static int ChangeShards(ShardsOrder order) => new ReshardTool(order, Console.Out, TimeProvider.System).Run(Console.Error);

    public static Invocation Compare(string first, string second, bool isOneMaster, string? password) => new Invocation.Tool(() =>
    {
        var servers = CompareLogins.Complete(ServerAddress.Require(first), ServerAddress.Require(second), password);
        return CompareTool.Run(servers.First, servers.Second, isOneMaster, Console.Out, Console.Error);
    });

    public static Invocation Sync(string[] words, Func<string, string?> environment) => new SyncCommand(environment).Read(words) switch
    {
        ({ } options, _) => new Invocation.Tool(() => SyncTool.Run(options)),
        (_, var problem) => new Invocation.Refuse(problem),
    };
}
#else
/// <summary>Stands in for the projects Transfer and Shards, and refuses a state that needs them.</summary>
internal sealed class TransferFeatures : IFeature
{
    private const string Missing = "this program was built without Transfer";

    public static Feature[] Moves => [];

    public static Feature[] Replication => [Feature.Of<TransferFeatures>()];

    public static Invocation Compare(string first, string second, bool isOneMaster, string? password) => new Invocation.Refuse(Missing);

    public static Invocation Sync(string[] words, Func<string, string?> environment) => new Invocation.Refuse(Missing);

    /// <summary>This program has no check for copies.</summary>
    public static void NoteOriginal(string dataDirectory, ulong original, bool isInPlace) => _ = (dataDirectory, original, isInPlace);

    /// <inheritdoc cref="NoteOriginal"/>
    public static void NoteClaim(string dataDirectory) => _ = dataDirectory;

    public static Task<PeerChannel> CallFrontAsync(IFeatureHost host, ulong shard, string address, CancellationToken cancellation) => throw new IOException(Missing);

    /// <summary>No other shard calls this program.</summary>
    public static void AcceptFronts(IFeatureHost host, Func<PeerChannel, CancellationToken, Task>? serve) => _ = (host, serve);

    public static List<string> PathsOfLoad(string path) => throw new IOException(Missing);

    public static void LoadFiles(FileLoadOrder order, Storage.Store store) => throw new IOException(Missing);

    public static void PutBack(PutBackOrder order, IPastState past, TextWriter output) => throw new IOException(Missing);

    public static HashSet<string> WriteRdb(Storage.KeyspaceView view, RdbFormat format, byte[] fields, Action<ReadOnlySpan<byte>> send) => throw new IOException(Missing);

    public static Task<bool> BeginStreamAsync(IFeatureHost host) => Task.FromResult(host.State.Sink is not null);

    public static StreamPlace StreamPlaceIn(Storage.KeyspaceView view) => throw new IOException(Missing);

    public static IStreamTap? TapStream(IFeatureHost host, StreamPlace place) => throw new IOException(Missing);

    public static int PrintShards(ServerReply overview) => throw new IOException(Missing);

    public static int CheckShards(ShardsOrder order) => throw new IOException(Missing);

    public static int ChangeShards(ShardsOrder order) => throw new IOException(Missing);

    /// <summary>The letters are those of both projects in the <see cref="SystemDatabase"/>. Other nodes would update these records at each write.</summary>
    public void Load(Storage.KeyspaceView view)
    {
        using var system = new SystemDatabase(view);
        foreach (var letter in "hijkoprvwz"u8)
        {
            using var keys = view.Scan(new Storage.KeyRange { Start = [letter], End = [(byte)(letter + 1)], HasEnd = true });
            if (keys.MoveNext())
            {
                throw new InvalidDataException($"the cluster has used Codis's slots, REPLICAOF, replicas, mirrors or shards, and {Missing}");
            }
        }
    }
}
#endif
