using System.Text;
using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Transfer.ReplicaOf;

/// <summary>Tells the readers of a shard's stream which of the following writes belong to a move, and not to a client.</summary>
/// <remarks>PERSISTED in the length of the stream, from cluster level 3 on. Every replica ignores a PING, and no client can put one into the stream.
/// <code>
/// PING "kvnode-slots:hidden:imported"       both as <see cref="SlotSet.ToString"/> writes them
/// PING "kvnode-slots:hidden:imported:spread"   from cluster level 6 on, if only some keys are hashed
/// </code></remarks>
/// <param name="Hidden">The slots that the shard does not serve.</param>
/// <param name="Imported">The hidden slots that a move is bringing.</param>
internal sealed record SlotNote(SlotSet Hidden, SlotSet Imported)
{
    /// <summary>A replica that names it in REPLCONF gets a note in its full sync, and a DEL in the place of each hidden key.</summary>
    public const string Capability = "kvnode-slots";

    /// <summary>A reader finds a key's slot by its hash, so it would take anchored keys for those of a move.</summary>
    public const string SpreadRefusal = "kvnode sync cannot follow shards with spread-keys; stop the writers, and copy from their balancer port with --once";

    /// <inheritdoc cref="SpreadRule.HasAnchor"/>
    public bool HasAnchor { get; init; }

    /// <param name="table">Null: the cluster is no shard.</param>
    public static SlotNote Of(SlotTable? table) => table is null ? new(SlotSet.Empty, SlotSet.Empty) : new(
        SlotSet.Where(slot => table[slot] != SlotState.Served), SlotSet.Where(slot => table[slot] is SlotState.Imported or SlotState.Closing))
    {
        HasAnchor = table.Rule.HasAnchor,
    };

    /// <returns>Null: it is another PING.</returns>
    public static SlotNote? Parse(CommandArgs ping) =>
        ping.Count == 2 && Encoding.Latin1.GetString(ping[1]).Split(':') is [Capability, var hiddenText, var importedText, .. var rest]
        && SlotSet.TryParse(hiddenText, out var hidden) && SlotSet.TryParse(importedText, out var imported) ? new(hidden, imported) { HasAnchor = rest.Length > 0 } : null;

    public byte[] Encode() => CommandArgs.Encode("PING"u8.ToArray(), Encoding.ASCII.GetBytes($"{Capability}:{Hidden}:{Imported}{(HasAnchor ? ":spread" : "")}"));
}
