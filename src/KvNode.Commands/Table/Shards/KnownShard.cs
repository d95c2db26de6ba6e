using System.Globalization;

namespace KvNode.Commands.Table.Shards;

/// <summary>A feature that knows the other shards. Any thread.</summary>
internal interface IOtherShards
{
    /// <summary>The id by which they know this shard; null: there are none.</summary>
    ulong? OwnShard { get; }

    /// <summary>The slots of the move that this shard runs; null: it runs none.</summary>
    SlotSet? LeavingSlots { get; }

    ShardExit Exit => ShardExit.None;

    /// <summary>The ones that were known together with this table.</summary>
    IEnumerable<KnownShard> OtherShards(SlotTable? table);

    /// <summary>Completes when the nodes of all shards show this node as the leader of its shard, or after a few seconds.</summary>
    Task AnnounceLeaderAsync(CancellationToken gone);
}

/// <summary>How far a node is on its shard's way out of the Redis Cluster, in the order of the steps.</summary>
internal enum ShardExit
{
    None,

    /// <summary>After CLUSTER LEAVING: the node is not ready, and still serves.</summary>
    Announced,

    /// <summary>After its option CLOSE: the balancer port finishes its clients, while it still reaches the other shards.</summary>
    Closing,

    /// <summary>The cluster has neither a slot nor another shard to which it could send a command.</summary>
    Removed,
}

/// <summary>A shard as CLUSTER NODES shows it. The <see cref="SlotTable"/> says which slots it has.</summary>
/// <param name="Leader">The id of a member; 0: there has been no leader.</param>
/// <param name="Members">The leader is the first.</param>
/// <param name="IsFailed">No leader of it answers, or it serves nothing after a restore.</param>
internal sealed record KnownShard(ulong Id, ulong Epoch, ulong Leader, ShardMember[] Members, bool IsFailed)
{
    /// <summary>Changes with its users and functions, if they differ from those of this shard. Null: they are equal.</summary>
    public string? Difference { get; init; }
}

/// <param name="IsReachable">As the leader of its shard knows it.</param>
/// <param name="Offset">The last entry that it has; 0 where that is not known.</param>
internal readonly record struct ShardMember(ulong Id, string Address, bool IsReachable, ulong Offset = 0)
{
    private const int Digits = 16;

    // Redis's ids have forty digits, and clients rely on it.
    private const string Padding = "000000000000000000000000";

    /// <summary>Its <c>--announce</c>; empty for none.</summary>
    public string Announced { get; init; } = "";

    /// <summary>The address that clients are told.</summary>
    public string ForClients => Announced.Length > 0 ? Announced : Address;

    /// <summary>Tools show the first digits only, so in a shard these are the node's. A cluster that is no shard keeps the form of release 1.0.0.</summary>
    public static string TextOf(ulong node, bool isShard) => isShard ? $"{node:x16}{Padding}" : $"{Padding}{node:x16}";

    /// <summary>An address as a Redis Cluster writes it: an IPv6 host has no brackets, and clients cut at the last colon.</summary>
    public static string WithoutBrackets(string address) => address.StartsWith('[') ? address[1..].Replace("]:", ":", StringComparison.Ordinal) : address;

    /// <summary>Reads both forms.</summary>
    /// <returns>0: it is no id.</returns>
    public static ulong IdOf(string text)
    {
        var digits = text.Length != Digits + Padding.Length ? ""
            : text.EndsWith(Padding, StringComparison.Ordinal) ? text[..Digits]
            : text.StartsWith(Padding, StringComparison.Ordinal) ? text[^Digits..] : "";
        return ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : 0;
    }

    public static ShardMember[] LeaderFirst(IEnumerable<ShardMember> members, ulong leader) =>
        [.. members.OrderBy(member => member.Id != leader).ThenBy(static member => member.Address, StringComparer.Ordinal)];
}
