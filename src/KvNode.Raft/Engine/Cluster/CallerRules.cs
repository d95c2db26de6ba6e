using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Knows the addresses of the cluster's nodes, for the transport's <see cref="CallerCheck"/>. Any thread.</summary>
/// <remarks>A node that has lost its disk comes back at a known address. So it needs no password, and that of its flags may be long out of date.</remarks>
/// <param name="inviter">See <see cref="Joiner.Inviter"/>.</param>
internal sealed class CallerRules(RaftOptions options, IPeerAccess access, SeatHost host, SeatBook seats, Func<string?> inviter) : ICallerRules
{
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SurveyPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private Task<Membership>[] _surveys = [];
    private long _surveyedAt;

    public bool IsInForce => host.Identity.ClusterId != 0;

    public IPeerAccess Access => access;

    public bool Knows(string address) => KnownAddresses().Concat(access.OtherShards.SelectMany(static shard => shard)).Contains(address, StringComparer.OrdinalIgnoreCase);

    public async Task<bool> IsVouchedForAsync(string address)
    {
        await foreach (var survey in Task.WhenEach(Survey()))
        {
            if ((await survey).Addresses.Values.Contains(address, StringComparer.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return false;
    }

    private IEnumerable<string> KnownAddresses()
    {
        var members = host.Members();
        string?[] named = [options.Join, .. options.JoinList, .. options.FurtherMembers, members.Contains(host.Identity.NodeId) ? null : inviter()];
        return members.Addresses.Keys.Select(member => seats.AddressOf(member, members)).Concat(named).OfType<string>().Where(static one => one != RaftOptions.WaitToBeAdded);
    }

    /// <summary>Callers share the answers, so strangers cause at most one round a second.</summary>
    private Task<Membership>[] Survey()
    {
        lock (_lock)
        {
            if (Array.TrueForAll(_surveys, static survey => survey.IsCompleted) && TimeProvider.System.GetElapsedTime(_surveyedAt) >= SurveyPause)
            {
                _surveyedAt = TimeProvider.System.GetTimestamp();
                _surveys = [.. KnownAddresses().Distinct(StringComparer.Ordinal).Where(address => address != options.Address).Select(AskMembersAsync)];
            }

            return _surveys;
        }
    }

    private async Task<Membership> AskMembersAsync(string address)
    {
        using var time = new CancellationTokenSource(SurveyTimeout);
        try
        {
            var node = host.Identity.NodeId;
            var reply = await host.Links.AskAsync(address, new ClusterAsk(AskKind.Survey, 0, node, options.Address).ToRequest(node, isMember: true), time.Token);
            return (AskReply)reply.Status == AskReply.Done && reply.ClusterId == host.Identity.ClusterId ? SeedStatus.Decode(reply.Body.Span).Members : Membership.Empty;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or FormatException)
        {
            return Membership.Empty;
        }
    }
}
