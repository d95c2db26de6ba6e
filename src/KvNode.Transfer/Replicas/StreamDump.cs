using System.Text;
using KvNode.Commands;
using KvNode.Commands.Keys;
using KvNode.Commands.Table;
using KvNode.Commands.Table.Shards;
using KvNode.Commands.Table.Values;
using KvNode.Protocol.Resp;
using KvNode.Storage;

namespace KvNode.Transfer.Replicas;

/// <summary>RAFT DUMP: keys as this node has them, with the offset that its stream for replicas has at the same moment.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// reply = [offset, key ...]
/// key   = [payload or null, unix-time-milliseconds or 0] | error | null       null: its slot is not served, or the reply is full
/// </code></remarks>
internal static class StreamDump
{
    private const int FirstKey = 2;

    // The key that reaches this length is the last one with a payload.
    private const int ReplyBytes = 4 << 20;

    public static CommandSpec Row { get; } = new AsyncCommand("RAFT|DUMP", -3, KeySpec.None, CommandFlags.Admin | CommandFlags.NoScript | CommandFlags.NoMulti, "raft",
        "Returns the payloads of keys together with this node's replication offset, for kvnode sync.",
        static async cx => await Task.Run(() => Write(cx.Node.Store, cx.Client.Database, cx.Args.AsSpan(FirstKey), cx.Reply), cx.Gone))
    {
        Syntax = "name [name ...]",
        Complexity = "O(N) where N is the size of the values.",
        Level = Since.ExactReplicas,
        Reach = new() { NeedsAllKeys = static _ => true },
        Routing = new() { CatchesUp = static _ => true, ReportsLag = true, Crossing = Crossing.DataPort },
    };

    private static void Write(Store store, int database, ReadOnlySpan<byte[]> keys, RespWriter reply)
    {
        // The stream says when a key goes, so the view has the log's clock.
        using var view = store.OpenView(out _);
        reply.ArrayHeader(1 + keys.Length);
        reply.Integer(ReplicationPosition.In(view).Offset);
        view.Database = database;
        foreach (var key in keys)
        {
            if (reply.Length >= ReplyBytes || view.Hides(key))
            {
                reply.Null();
            }
            else
            {
                WriteKey(view, key, reply);
            }
        }
    }

    private static void WriteKey(KeyspaceView view, byte[] key, RespWriter reply)
    {
        if (key.Length > StoreLimits.KeyBytesMax || !view.TryGetInfo(key, out var info))
        {
            reply.ArrayHeader(2);
            reply.Null();
            reply.Integer(0);
            return;
        }

        if (ValueDump.RefusalOf(view, key, info.Kind) is { } refusal)
        {
            reply.Error(Encoding.ASCII.GetBytes(refusal));
            return;
        }

        var start = reply.Length;
        try
        {
            reply.ArrayHeader(2);
            ValueDump.WriteBulk(reply, view, key, DataType.Of(info.Kind).Rdb!);
            reply.Integer(view.ClockOffset.ToWall(info.ExpireAtMs));
        }
        catch (ReplyTooLargeException e)
        {
            reply.Truncate(start);
            reply.Error(Encoding.ASCII.GetBytes($"ERR the value is too long for --client-output-buffer: {e.Message}"));
        }
    }
}
