using KvNode.Commands.Table.Level1;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Commands.Types.Streams.Level1;

/// <summary>The estimates by which a script of cluster level 1 is refused. PERSISTED.</summary>
internal static class StreamEstimates
{
    public static long OfTrim(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        using var stream = db.Stream(args[1]);
        return stream.IsWrongType || !StreamAddOptions.TryRead(args, nobody, isAdd: false, ClusterLevel.First, out var options) ? 0
            : Math.Clamp(options.Removed(stream.Length).Count, 0, Math.Min(StreamCaps.RemovedMax, stream.Length)) * StreamCommands.EntryCost;
    }

    public static long OfDeliveries(CommandArgs args, KeyspaceView db)
    {
        using var nobody = new RespWriter();
        var cost = 0L;
        _ = StreamReadRequest.TryRead(args, nobody, isGroup: true, ClusterLevel.First, out var request);
        for (var i = request.KeysAt; i < request.KeysAt + request.Streams && cost <= ItemPrice.LongWalk; i++)
        {
            var stream = db.Stream(args[i]);
            if (stream.IsWrongType || !stream.TryGetGroup(args[request.GroupAt], out var group))
            {
                continue;
            }

            if (StreamReadCommands.IsNew(args[i + request.Streams], out _))
            {
                using var entries = StreamReadCommands.NewEntries(ref stream, group);
                cost += StreamCommands.CostOf(entries, request.Count);
            }
            else if (stream.TryGetConsumer(group, args[request.GroupAt + 1], out var consumer))
            {
                cost += Math.Min(Math.Min(consumer.PendingCount, request.Count), StreamCaps.DeliveredMax) * StreamCommands.EntryCost;
            }
        }

        return cost;
    }

    public static long OfClaims(CommandArgs args, KeyspaceView db) =>
        Math.Min(StreamClaimCommands.EstimateClaims(args, db), 10 * StreamCaps.DeliveredMax * StreamCommands.EntryCost);
}
