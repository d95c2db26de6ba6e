using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Rdb;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>The services that the connections of all replicas share.</summary>
#pragma warning disable CA1001 // a semaphore whose wait handle nobody asks for has nothing to free
internal sealed class ReplicaFeeds(IFeatureHost host, ReplicaHeartbeat heartbeat, ReplicaStream stream)
#pragma warning restore CA1001
{
    private static readonly TimeSpan PollPeriod = TimeSpan.FromSeconds(1);

    public ReplicaBacklog? Backlog => stream.Backlog;

    public ServerStats Stats => host.Stats;

    /// <inheritdoc cref="IFeatureHost.ReplacedFormat"/>
    public RdbFormat? ReplacedFormat => host.ReplacedFormat;

    /// <summary>A replica has connected since the node started.</summary>
    public bool HaveServed { get; private set; }

    /// <summary>Limits the full syncs that run at one time.</summary>
    public SemaphoreSlim Copies { get; } = new(TransferLimits.ReplicaCopiesMax);

    /// <summary>After PSYNC the connection is a plain Redis replica's. It gets keys and writes, and an answer to nothing.</summary>
    public async Task ServeAsync(IHandedConnection connection, ReplicaRequest request)
    {
        var replica = connection.Info.Replica ??= new ReplicaInfo(connection.Info.RemoteAddress);
        replica.IsReplica = true;
        (HaveServed, stream.IsOnlyTapped) = (true, false);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(connection.Info.Ended);
        using var timeout = new Timer(NodeWork.Guard(_ => CutOffIfSilent(connection, replica)), state: null, PollPeriod, PollPeriod);
        var feed = new ReplicaFeed(this, connection, replica, end.Token);
        host.Replicas.Add(replica);
        var feeding = Task.Run(() => feed.RunAsync(request));
        var listening = connection.ListenAsync(() => replica.HeardAtMs = Environment.TickCount64, args => NoteOffset(replica, args), end.Token);
        try
        {
            _ = await Task.WhenAny(feeding, listening);
        }
        finally
        {
            await end.CancelAsync();
            host.Replicas.Remove(replica);
            await Task.WhenAll(feeding, listening);
        }
    }

    /// <summary>While the cluster follows a source, the view shows keys whose time has come too: the source may still change them.</summary>
    public StoreReadView OpenView() => host.Store.OpenView(out _);

    /// <summary>The stream, with all that replicas of other nodes may have got of it.</summary>
    /// <returns>Null when the node cannot know it now.</returns>
    public async ValueTask<ReplicaBacklog?> FindStreamAsync()
    {
        // There is one after the first call, unless it ends again at that moment.
        return await host.ReadBarrierAsync() && (stream.Backlog is not null || await heartbeat.BeginAsync())
            ? stream.Backlog : null;
    }

    /// <inheritdoc cref="ReplicaList.ReplicationId"/>
    public string IdOf(uint history, long from) => ReplicaList.ReplicationId(host.ClusterId, history, from);

    /// <summary>The position where a replica can go on without a full sync.</summary>
    public ReplicaCursor? Find(ReplicaBacklog backlog, ReplicaRequest request)
    {
        if (ReplicaList.OffsetIn(request.Id) is not { } from
            || !request.Id.StartsWith(IdOf(backlog.History, 0)[..^ReplicaList.OffsetDigits], StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        // Redis counts bytes from 1.
        return request.Offset - 1 >= from ? backlog.Open(request.Offset - 1) : null;
    }

    private static void CutOffIfSilent(IHandedConnection connection, ReplicaInfo replica)
    {
        if (replica.IsOnline && Environment.TickCount64 - replica.HeardAtMs > TransferLimits.ReplicaTimeoutMilliseconds)
        {
            connection.CutOff("the replica is silent");
        }
    }

    /// <summary>The replica says how far it is. Its other commands have no meaning.</summary>
    private static void NoteOffset(ReplicaInfo replica, CommandArgs args)
    {
        if (args.Count >= 3 && Ascii.EqualsIgnoreCase(args[0], "REPLCONF"u8) && Ascii.EqualsIgnoreCase(args[1], "ACK"u8)
            && CommandNumbers.TryParse(args[2], out var offset))
        {
            replica.Offset = offset;
        }
    }
}
