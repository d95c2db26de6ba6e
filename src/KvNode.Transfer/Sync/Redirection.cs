using System.Globalization;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync;

/// <summary>The reply by which a node of a Redis Cluster names another one: <c>MOVED slot host:port</c>, or the same with ASK.</summary>
/// <param name="IsOnce">The slot is being moved. The other node serves one command, after ASKING.</param>
internal sealed record Redirection(int Slot, ServerAddress Node, bool IsOnce)
{
    /// <param name="sender">All nodes have the same login.</param>
    /// <returns>Null: it is another reply.</returns>
    public static Redirection? Of(ServerReply reply, ServerAddress sender) =>
        reply.IsError && TargetError.CauseOf(reply.ToString()).Split(' ') is [("MOVED" or "ASK") and var code, var slot, var node]
        && node.LastIndexOf(':') is >= 0 and var colon
        && int.TryParse(slot, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number < ClusterSlots.Count
        && ushort.TryParse(node.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            ? new Redirection(number, sender with { Host = colon > 0 ? node[..colon] : sender.Host, Port = port }, code == "ASK")
            : null;
}
