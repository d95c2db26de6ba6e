namespace KvNode.Commands.Clients;

/// <summary>Turns the numbers of a node's connections into ids that are unique in the cluster.</summary>
/// <remarks>ON THE WIRE: 16 bits of the member's id stand above 37 bits that count. So an id is below 2^53, as some clients read it as a double.
/// The count begins at random. That separates the starts of one node, and members whose 16 bits are equal.</remarks>
internal readonly record struct ClientIds(long First)
{
    private const int CountBits = 37;

    public static ClientIds Draw(ulong member) => new((TagOf(member) << CountBits) + Random.Shared.NextInt64(1L << (CountBits - 2)));

    /// <summary>False: the member has no connection with this id.</summary>
    public static bool MayBelongTo(long id, ulong member) => id >> CountBits == TagOf(member);

    /// <summary>An id of the cluster stays as it is, and so do 0 and -1.</summary>
    public long InCluster(long id) => id is > 0 and < 1L << CountBits ? First + id : id;

    private static long TagOf(ulong member) => 1 + (long)(member % ushort.MaxValue);
}
