using System.Globalization;

namespace KvNode.Commands.Clients;

/// <summary>The plain Redis replicas of this node. Any thread.</summary>
internal sealed class ReplicaList
{
    public const int OffsetDigits = 16;
    private const int IdDigits = 40;

    private readonly Lock _lock = new();
    private volatile ReplicaInfo[] _replicas = [];

    public IReadOnlyList<ReplicaInfo> All => _replicas;

    /// <summary>The name of a history of the stream for replicas, as Redis has them: 40 hexadecimal digits.</summary>
    /// <param name="from">It holds from this offset on only; 0: everywhere.</param>
    public static string ReplicationId(ulong cluster, uint history, long from) =>
        string.Create(CultureInfo.InvariantCulture, $"{cluster:x16}{history:x8}{from:x16}");

    /// <returns>The offset from which a <see cref="ReplicationId"/> holds; null: the text is no such id.</returns>
    public static long? OffsetIn(string id) =>
        id.Length == IdDigits && long.TryParse(id.AsSpan(IdDigits - OffsetDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var from) && from >= 0
            ? from : null;

    public void Add(ReplicaInfo replica)
    {
        lock (_lock)
        {
            _replicas = [.. _replicas, replica];
        }
    }

    public void Remove(ReplicaInfo replica)
    {
        lock (_lock)
        {
            _replicas = Array.FindAll(_replicas, one => one != replica);
        }
    }

    /// <summary>How many have applied the stream up to here.</summary>
    public int CountAt(long offset)
    {
        var count = 0;
        foreach (var replica in _replicas)
        {
            count += replica.IsOnline && replica.Offset >= offset ? 1 : 0;
        }

        return count;
    }
}
