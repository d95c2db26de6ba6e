using System.Globalization;
using KvNode.Raft;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The services that the connections of all replicas share.</summary>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class ReplicaFeeds(Store store, IConsensusEngine engine, ReplicaHeartbeat keeper, ReplicaStream stream, ChunkedReplies answers, ServerStats stats)
#pragma warning restore CA1001
{
    private const int ClusterDigits = 16;
    private const int HistoryDigits = 8;
    private const int IdDigits = 40;

    public ReplicaHeartbeat Keeper => keeper;

    public ReplicaBacklog? Backlog => stream.Backlog;

    public ServerStats Stats => stats;

    /// <summary>The places of those that make a copy.</summary>
    public SemaphoreSlim Copies { get; } = new(Limits.ReplicaCopiesMax);

    /// <summary>A copy keeps a view of the store, as a long answer does.</summary>
    public ChunkedReplies Answers => answers;

    /// <summary>While the cluster follows a source, the view shows keys whose time has come too: the source may still change them.</summary>
    public StoreReadView OpenView() => store.OpenView(out _);

    /// <summary>The stream, with all that replicas of other nodes may have got of it.</summary>
    /// <returns>Null when the node cannot know it now.</returns>
    public async ValueTask<ReplicaBacklog?> FindStreamAsync()
    {
        // There is one after the first call, unless it ends again at that moment.
        return await engine.ReadBarrierAsync(ReadLevel.Linearizable) is { Ok: true } && (stream.Backlog is not null || await keeper.BeginAsync())
            ? stream.Backlog : null;
    }

    /// <summary>The name of a history, as Redis has them: 40 hexadecimal digits.</summary>
    /// <param name="from">It holds from this offset on only; 0: everywhere.</param>
    public string IdOf(uint history, long from) => ReplicaStream.IdOf(engine.Status.ClusterId, history, from);

    /// <summary>The place where a replica can go on without a copy.</summary>
    public ReplicaCursor? Find(ReplicaBacklog backlog, ReplicaRequest request)
    {
        if (request.Id.Length != IdDigits || !request.Id.StartsWith(IdOf(backlog.History, 0)[..(ClusterDigits + HistoryDigits)], StringComparison.OrdinalIgnoreCase)
            || !long.TryParse(request.Id.AsSpan(ClusterDigits + HistoryDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var from))
        {
            return null;
        }

        // Redis counts bytes from 1.
        return from >= 0 && request.Offset - 1 >= from ? backlog.Open(request.Offset - 1) : null;
    }
}
