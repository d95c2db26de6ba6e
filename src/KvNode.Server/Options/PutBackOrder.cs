using KvNode.Commands.Settings;
using KvNode.Protocol.Client;

namespace KvNode.Server.Options;

/// <summary><c>kvnode restore --into</c>: some keys of an earlier state go to a running cluster.</summary>
/// <param name="Rules">Its prefixes, renames and databases choose and name the keys, as for <c>kvnode sync</c>.</param>
internal sealed record PutBackOrder(ServerAddress Target, SyncPair Rules)
{
    /// <summary>A key that the target has is overwritten. Otherwise it stays.</summary>
    public bool Replaces { get; init; }

    public bool IsDryRun { get; init; }

    /// <summary>The time is meant, although it leaves out writes before a later deletion.</summary>
    public bool AllowsEarlyTime { get; init; }

    /// <summary>The output has a line for each key.</summary>
    public bool ListsKeys { get; init; }
}
