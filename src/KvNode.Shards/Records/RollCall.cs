using KvNode.Commands.Table.Features;
using KvNode.Raft.Transport;

namespace KvNode.Shards.Records;

/// <summary>The result of calling each member of a record once. A member is gone only if another cluster answers at its address,
/// or if the failure of the call proves it (<see cref="PeerSilence.ProvesAbsenceAsync"/>).</summary>
/// <param name="Running">A member that answers.</param>
/// <param name="Stalled">An address that accepts the connection and sends nothing, as a frozen process does.</param>
/// <param name="Silent">For people: the address of a member that neither answers nor is gone, and the failure of its call.</param>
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
                return new RollCall(
                    Stalled: PeerSilence.IsStalled(e) ? member.Address : null,
                    Silent: await IsGoneAsync(member.Address, e, cancellation) ? null : $"{member.Address} ({e.Message})");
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

    private static async Task<bool> IsGoneAsync(string address, IOException failure, CancellationToken cancellation)
    {
        try
        {
            return await ShardConnection.WithinAsync(ShardLimits.ShardAnswerMilliseconds, token => PeerSilence.ProvesAbsenceAsync(failure, address, token), cancellation);
        }
        catch (IOException)
        {
            return false;
        }
    }
}
