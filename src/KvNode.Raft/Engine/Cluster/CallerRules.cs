using System.Collections.Concurrent;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Knows the addresses of the cluster's nodes, for the transport's <see cref="CallerCheck"/>. Any thread.</summary>
/// <remarks>A node that has lost its disk comes back at a known address. So it needs no password, and that of its flags may be long out of date.</remarks>
/// <param name="ownLevel">The cluster level that this node reports. It counts until the node has its cluster's configuration.</param>
/// <param name="inviter">See <see cref="Joiner.Inviter"/>.</param>
internal sealed class CallerRules(RaftOptions options, IPeerAccess access, SeatHost host, SeatBook seats, int ownLevel, Func<string?> inviter) : ICallerRules
{
    /// <summary>The cluster level at which the check begins.</summary>
    private const int FirstLevel = 7;

    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan SurveyPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<ulong, bool> _misnamed = [];
    private Task<Membership>[] _surveys = [];
    private long _surveyedAt;

    public bool IsInForce => host.Identity.ClusterId != 0 && (host.Members() is { Addresses.Count: > 0 } members ? members.Level : ownLevel) >= FirstLevel;

    public IPeerAccess Access => access;

    /// <summary>A member that the others would refuse from <see cref="FirstLevel"/> on reports a lower level, as under a hold, and says why.</summary>
    /// <remarks>That works with a leader of any release, and lasts while the member is down.</remarks>
    public static int LevelToReport(RaftOptions options, Membership members, Action<bool, string> note)
    {
        var level = options.ReportedLevel(members.Level);
        var wouldRise = level >= FirstLevel && members is { Level: < FirstLevel, Addresses.Count: > 1 };
        if (wouldRise && options.Security is { NeedsCallerCheck: true, Tls: { } tls } && PeerDialer.TryParse(options.Address, out var own, out _) && !tls.HasHost(own))
        {
            note(true, HoldsBack("this node", options.Address));
            return FirstLevel - 1;
        }

        return level;
    }

    public bool Knows(string address) => KnownAddresses().Contains(address, StringComparer.OrdinalIgnoreCase) || access.IsOfOtherShard(address);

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

    public void OnMisnamed(PeerIdentity caller)
    {
        if (seats.AddressOf(caller.NodeId, host.Members()) == caller.Address && _misnamed.TryAdd(caller.NodeId, true))
        {
            host.Note(true, HoldsBack($"node {caller.NodeId:x16}", caller.Address));
        }
    }

    private static string HoldsBack(string node, string address) =>
        $"{node} holds back cluster level {FirstLevel}, because its certificate does not name the host of its address {address}. "
        + "Restart it with a certificate that does, or give all nodes a cluster secret or tls-expected-peer-name";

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
