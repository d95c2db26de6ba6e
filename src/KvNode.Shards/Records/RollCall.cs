using KvNode.Commands.Table.Features;
using KvNode.Raft.Transport;

namespace KvNode.Shards.Records;

/// <summary>The result of calling each member of a record once. A member is gone only if its address refuses the call, or has another cluster.</summary>
/// <param name="Running">A member that answers.</param>
/// <param name="Stalled">An address that accepts the connection and sends nothing, as a frozen process does.</param>
/// <param name="Silent">An address that is stalled or out of reach.</param>
internal sealed record RollCall(string? Running = null, string? Stalled = null, string? Silent = null)
{
    public static async Task<RollCall> TakeAsync(IFeatureHost host, ShardRecord[] records, CancellationToken cancellation)
    {
        var members = records.SelectMany(static record => record.Members, static (record, member) => (member.Address, record.Cluster)).Distinct();
        var calls = await Task.WhenAll(members.Select(async member =>
        {
            try
            {
                using var connection = await ShardConnection.CallAsync(host, member.Address, cancellation);
                return new RollCall(Running: connection.Peer.ClusterId == member.Cluster ? member.Address : null);
            }
            catch (IOException e)
            {
                return new RollCall(Stalled: PeerSilence.IsStalled(e) ? member.Address : null, Silent: PeerSilence.IsUnanswered(e) ? member.Address : null);
            }
        }));
        return calls.Aggregate(new RollCall(), static (all, one) => new RollCall(all.Running ?? one.Running, all.Stalled ?? one.Stalled, all.Silent ?? one.Silent));
    }

    /// <summary>The operator's word stands for a machine that is out of reach, but not for a process that is seen to exist.</summary>
    /// <exception cref="IOException">A member is stalled.</exception>
    public void RequireNoneStalled()
    {
        if (Stalled is not null)
        {
            throw new IOException($"the member at {Stalled} accepts connections and does not answer, so it may be frozen: stop it for good, and try again");
        }
    }
}
