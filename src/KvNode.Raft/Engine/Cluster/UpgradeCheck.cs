using System.Security.Authentication;
using KvNode.Raft.Core;
using KvNode.Raft.Transport;

namespace KvNode.Raft.Engine;

/// <summary>Ends the start of a node whose upgrade would harm a cluster below <see cref="RaftOptions.LevelMin"/>.</summary>
/// <remarks>
/// <para>Such a cluster cannot upgrade node by node. The first new node would serve nobody. With the second one the old side would lose its quorum, and
/// the new side would raise the level for good and shut the rest out. So a node does not start while an earlier release runs in a shard below the minimum,
/// be it its own or another one. The level can then rise only after the operator has stopped all old nodes.</para>
/// <para>The check runs before the node votes, stores an entry or serves. So its earlier binary can start on the same files again.</para>
/// </remarks>
internal sealed class UpgradeCheck(RaftOptions options, PeerTransport links, ulong node)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    private enum Finding
    {
        /// <summary>The member is down, or runs this release and waits for the rise too.</summary>
        Nothing,

        /// <summary>The member's cluster has the minimum level, although this node may not know that yet.</summary>
        HasMinimum,

        /// <summary>The member runs an earlier release below the minimum level.</summary>
        IsEarlier,
    }

    /// <param name="members">The configuration that this node has applied.</param>
    /// <exception cref="JoinRefusedException">The node must not start. The message names the operator's steps.</exception>
    public static void Run(RaftOptions options, IPeerTransport links, ulong node, Membership members, CancellationToken cancellation)
    {
        if (links is PeerTransport transport && members.Level <= options.LevelMin && members.Contains(node))
        {
            new UpgradeCheck(options, transport, node).RunAsync(members, cancellation).GetAwaiter().GetResult();
        }
    }

    private async Task RunAsync(Membership members, CancellationToken cancellation)
    {
        if (members.Level < options.LevelMin && members.Addresses.Count > 1)
        {
            if (await FindEarlierAsync(members.Addresses.Values.Where(address => address != options.Address), cancellation) is { } member)
            {
                var lower = members.Addresses.Where(other => members.Levels[other.Key] < options.LevelMin).Select(static other => other.Value);
                throw Refusal($"its cluster is at level {members.Level}, held back by {string.Join(" and ", lower.Order(StringComparer.Ordinal))}", member);
            }

            RequireHostInCertificate();
        }

        var inShards = await Task.WhenAll((options.Access?.OtherShards ?? []).Select(shard => FindEarlierAsync(shard, cancellation)));
        if (Array.Find(inShards, static found => found is not null) is { } ofShard)
        {
            throw Refusal($"another shard is below level {options.LevelMin}", ofShard);
        }
    }

    private JoinRefusedException Refusal(string finding, string earlier) => new(
        $"this node cannot be upgraded yet: {finding}. This release needs cluster level {options.LevelMin}, and {earlier} still runs an earlier one. "
        + "Start this node with its earlier binary again, and stop no other node before that. Then raise the level with the previous release: "
        + "restart one node at a time without --hold-cluster-level, and with a certificate that names its host if its log asks for one. "
        + $"Upgrade when INFO raft shows raft_cluster_level:{options.LevelMin} in all shards. Or stop all nodes before you start this release. See docs/upgrade.md");

    /// <summary>Releases below the minimum have let such a member in. A quorum of them would raise the level, and then refuse each other.</summary>
    private void RequireHostInCertificate()
    {
        if (options.Security is { NeedsCallerCheck: true, Tls: { } tls } && PeerDialer.TryParse(options.Address, out var host, out _) && !tls.HasHost(host))
        {
            throw new JoinRefusedException(
                $"this node cannot be upgraded yet: its certificate does not name the host of its address {options.Address}, so members of this release would "
                + "refuse it. Start it with a certificate that names the host. If all nodes are stopped, you can also give them a cluster secret, "
                + "or start them with their earlier binary again. See docs/upgrade.md");
        }
    }

    /// <param name="members">The addresses of one cluster or shard.</param>
    /// <returns>The address of a member that runs an earlier release. Null: there is none, or the others have risen without it.</returns>
    private async Task<string?> FindEarlierAsync(IEnumerable<string> members, CancellationToken cancellation)
    {
        string? earlier = null;
        await foreach (var answer in Task.WhenEach(members.Select(async address => (Address: address, Finding: await AskAsync(address, cancellation)))))
        {
            var (address, finding) = await answer;
            if (finding == Finding.HasMinimum)
            {
                return null;
            }

            if (finding == Finding.IsEarlier)
            {
                earlier = address;
            }
        }

        return earlier;
    }

    private async Task<Finding> AskAsync(string address, CancellationToken cancellation)
    {
        try
        {
            var survey = new ClusterAsk(AskKind.Survey, 0, node, options.Address).ToRequest(node, isMember: false) with { Timeout = Timeout };
            var reply = await links.AskOtherClusterAsync(address, survey, cancellation);
            return SeedStatus.Decode(reply.Body.Span) switch
            {
                // An empty node at a member's address knows nothing of the cluster.
                { Members.Addresses.Count: 0 } => Finding.Nothing,
                var status when status.Members.Level >= options.LevelMin => Finding.HasMinimum,
                var status when status.LevelMin < options.LevelMin => Finding.IsEarlier,
                _ => Finding.Nothing,
            };
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or FormatException)
        {
            // A member whose certificate lacks its host cannot be called, and takes part only by its own calls. This release does not start like that.
            var isMisnamed = options.Security.NeedsCallerCheck && e.InnerException is AuthenticationException;
            return isMisnamed || e.InnerException is PeerRefusedException { IsTooOld: true } ? Finding.IsEarlier : Finding.Nothing;
        }
    }
}
