using KvNode.Protocol.Client;

namespace KvNode.Transfer.Sync;

/// <summary>The servers by which a target can be reached. A sync remembers them when it connects again, because the one that the user has
/// named may be a replica by then, or gone.</summary>
internal sealed class TargetAddresses(ServerAddress named)
{
    /// <summary>The servers that the target has told of. They are tried first.</summary>
    public IReadOnlyList<ServerAddress> Learned { get; set; } = [];

    public IEnumerable<ServerAddress> All => Learned.Append(named).Distinct();

    /// <summary>Connects with the first one that answers.</summary>
    /// <exception cref="IOException">None does.</exception>
    public RespClient Connect(out ServerAddress address)
    {
        IOException? problem = null;
        foreach (var candidate in All)
        {
            try
            {
                address = candidate;
                return RespClient.Open(candidate);
            }
            catch (ServerException e)
            {
                problem ??= e.Refusal is { } refusal && TargetError.KindOf(refusal) == TargetErrorKind.Later ? new TargetBusyException(e.Message) : e;
            }
        }

        throw problem!;
    }
}
