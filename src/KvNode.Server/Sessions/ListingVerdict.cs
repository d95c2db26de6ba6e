using KvNode.Commands.Table.Shards;
using KvNode.Protocol.Resp;

namespace KvNode.Server.Sessions;

/// <summary>Says how far a shard's reply to KEYS is current. It precedes that reply after FRONT.LIST.</summary>
/// <remarks>ON THE WIRE:
/// <code>
/// verdict = null                      nothing of the list is known to be current
///         / [ slots, null ]           the list is current, and has the keys of these slots
///         / [ slots, key ]            it is current before this key
/// </code></remarks>
/// <param name="FirstChange">Null: the whole list is current.</param>
internal sealed record ListingVerdict(SlotSet Served, byte[]? FirstChange)
{
    public static byte[] EncodeStale() => [.. "*-1\r\n"u8];

    public static byte[] Encode(SlotTable table, byte[]? firstChange)
    {
        using var verdict = new RespWriter();
        verdict.ArrayHeader(2);
        verdict.Bulk(SlotTexts.TextOf(table));
        verdict.BulkOrNull(firstChange is not null, firstChange);
        return verdict.Written.ToArray();
    }

    /// <inheritdoc cref="SlotTexts.Parse" path="/param"/>
    /// <returns>Null: the list is stale.</returns>
    public static ListingVerdict? Read(ReadOnlySpan<byte> verdict, SpreadRule rule)
    {
        var reader = new ReplyReader(verdict);
        if (reader.ReadArray() < 0)
        {
            return null;
        }

        var served = SlotTexts.Parse(reader.ReadText(), rule);
        _ = reader.Read(out var change, out var length);
        return new ListingVerdict(served, length < 0 ? null : change.ToArray());
    }
}
