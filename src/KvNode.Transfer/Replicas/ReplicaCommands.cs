using System.Text;
using KvNode.Commands.Clients;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Features;
using KvNode.Protocol.Resp;
using KvNode.Transfer.ReplicaOf;

namespace KvNode.Transfer.Replicas;

/// <summary>The position from which a replica wants to go on.</summary>
/// <param name="Id">The history that it knows; "?": none.</param>
/// <param name="Offset">The number of the first byte that it lacks.</param>
/// <param name="IsOld">It asked with SYNC: it gets the keys and the stream, and no replication ids or offsets.</param>
internal sealed record ReplicaRequest(string Id, long Offset, bool IsOld = false);

/// <summary>The commands by which a plain Redis becomes a replica of a node.</summary>
internal static class ReplicaCommands
{
    private const CommandFlags Sync = CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.NoMulti | CommandFlags.NoAsyncLoading;

    public static CommandSpec[] Table { get; } =
    [
        new AsyncCommand("PSYNC", -3, KeySpec.None, Sync, "server", "Makes the connection that of a replica.", FollowAsync)
        {
            Syntax = "replicationid offset",
            Since = "2.8.0",
            Reach = new() { HasAllDatabases = true },
            Routing = new() { CatchesUp = static _ => true, ReportsLag = true, Crossing = Crossing.DataPort },
        },
        new LocalCommand("SYNC", 1, Sync, "server", "Makes the connection that of a replica which always needs all keys.",
            static (ref cx) => HandOver(cx.Client, cx.Node, new ReplicaRequest("?", -1, IsOld: true)))
        {
            Since = "1.0.0",
            Reach = new() { HasAllDatabases = true },
            Routing = new() { CatchesUp = static _ => true, ReportsLag = true, Crossing = Crossing.DataPort },
        },
        new LocalCommand("REPLCONF", -1, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale | CommandFlags.AllowBusy,
            "server", "Describes the replica that is about to begin.", Describe)
        {
            Syntax = "[option value [option value ...]]",
            Since = "3.0.0",
            Routing = new() { Crossing = Crossing.DataPort },
        },
        StreamDump.Row,
    ];

    private static async ValueTask FollowAsync(AsyncContext cx)
    {
        var id = Encoding.Latin1.GetString(cx.Args[1]);
        if (!CommandNumbers.TryParse(cx.Args[2], out var offset))
        {
            cx.Reply.Error(RespError.NotInteger);
        }
        else if (cx.Args.Length == 3 || !Ascii.EqualsIgnoreCase(cx.Args[3], "FAILOVER"u8) || await TryTakeOverAsync(cx, id))
        {
            HandOver(cx.Connection, cx.Node, new ReplicaRequest(id, offset));
        }
    }

    private static void HandOver(IClientControl client, IFeatureHost node, ReplicaRequest request) =>
        client.HandOver(connection => node.State.Feature<ReplicasFeature>().Feeds.ServeAsync(connection, request));

    /// <summary>The Redis that the cluster follows hands over to it: somebody has told it FAILOVER. It has stopped its clients' writes, and the
    /// cluster has all of them. It takes an error as a refusal, and goes on as before.</summary>
    /// <returns>False when the reply is complete.</returns>
    private static async ValueTask<bool> TryTakeOverAsync(AsyncContext cx, string id)
    {
        if (cx.Node.State.Source.Current is not { } source)
        {
            return cx.Reply.Refuse("ERR PSYNC FAILOVER can't be sent to a master."u8);
        }

        if (source.Phase != SourcePhase.Follow || !source.Id.Equals(id, StringComparison.OrdinalIgnoreCase))
        {
            return cx.Reply.Refuse("ERR PSYNC FAILOVER replid must match my replid."u8);
        }

        var answer = await cx.RunAsync("RAFT"u8.ToArray(), "UNFOLLOW"u8.ToArray());
        if (answer is [(byte)'-', ..])
        {
            cx.Reply.Raw(answer);
            return false;
        }

        return true;
    }

    private static void Describe(ref LocalContext cx)
    {
        if (cx.Args.Count % 2 == 0)
        {
            cx.Reply.Error(RespError.Syntax);
            return;
        }

        var replica = cx.Client.Info.Replica ??= new ReplicaInfo(cx.Client.Info.RemoteAddress);
        for (var i = 1; i < cx.Args.Count; i += 2)
        {
            if (!TryTake(replica, cx.Args[i], cx.Args[i + 1], cx.Reply))
            {
                return;
            }
        }

        cx.Reply.Ok();
    }

    /// <returns>False when the reply is complete.</returns>
    private static bool TryTake(ReplicaInfo replica, ReadOnlySpan<byte> option, ReadOnlySpan<byte> value, RespWriter reply)
    {
        if (Ascii.EqualsIgnoreCase(option, "LISTENING-PORT"u8))
        {
            if (!CommandNumbers.TryParseInt(value, out var port))
            {
                return reply.Refuse(RespError.NotInteger);
            }

            replica.Port = port;
        }
        else if (Ascii.EqualsIgnoreCase(option, "IP-ADDRESS"u8))
        {
            replica.Host = Encoding.Latin1.GetString(value[..Math.Min(value.Length, TransferLimits.ReplicaHostBytesMax)]);
        }
        else if (Ascii.EqualsIgnoreCase(option, "CAPA"u8))
        {
            replica.TakesNewId |= Ascii.EqualsIgnoreCase(value, "PSYNC2"u8);
            replica.KnowsSlots |= Ascii.EqualsIgnoreCase(value, SlotNote.Capability);
        }
        else if (Ascii.EqualsIgnoreCase(option, "RDB-ONLY"u8))
        {
            replica.WantsFileOnly = value is not [(byte)'0'];
        }
        else if (Ascii.EqualsIgnoreCase(option, "ACK"u8) || Ascii.EqualsIgnoreCase(option, "GETACK"u8))
        {
            // Redis answers neither. They have a meaning between a replica and its source only.
            return false;
        }
        else if (Ascii.EqualsIgnoreCase(option, "RDB-FILTER-ONLY"u8))
        {
            if (!value.IsEmpty && !Ascii.EqualsIgnoreCase(value, "FUNCTIONS"u8))
            {
                RespError.Quoting(reply, "ERR Unsupported rdb-filter-only option: "u8, value, isQuoted: false);
                return false;
            }

            replica.Filter = value.IsEmpty ? CopyParts.None : CopyParts.Functions;
        }
        else
        {
            RespError.Quoting(reply, "ERR Unrecognized REPLCONF option: "u8, option, isQuoted: false);
            return false;
        }

        return true;
    }
}
