using System.Collections.Concurrent;

namespace KvNode.Raft.Transport;

/// <summary>
/// Tells nodes from clients in a cluster that has neither a secret nor an expected name. Its authority also signs the certificates of clients, and one
/// without extended key usages looks like a node's. So a caller's certificate must name the host of the address in its hello. That address must also be
/// known as a node's, or else the caller proves an administrator's password. This holds for every purpose, because each one gives data or power.
/// </summary>
/// <remarks>The caller's IP address is no evidence: proxies and NAT change it, and DNS lags behind a new pod. Any thread.</remarks>
internal sealed class CallerCheck(TransportOptions options)
{
    // Callers that are in only because the rules asked nothing of them then.
    private readonly ConcurrentDictionary<PeerChannel, (string Address, bool HasHost)> _tolerated = new();
    private readonly ConcurrentDictionary<string, long> _invitedAt = new(StringComparer.Ordinal);

    /// <summary>Set before the first connection.</summary>
    public ICallerRules? Rules { get; set; }

    private ICallerRules? RulesInUse => options.Security.NeedsCallerCheck ? Rules : null;

    /// <inheritdoc cref="IForeignTransport.Invite"/>
    public void Invite(string address)
    {
        foreach (var expired in _invitedAt.Keys.Where(other => !IsInvited(other)))
        {
            _ = _invitedAt.TryRemove(expired, out _);
        }

        _invitedAt[address] = options.Time.GetTimestamp();
    }

    public bool AsksPasswordOf(PeerIdentity caller) => RulesInUse is { IsInForce: true } rules && NeedsPassword(rules, caller.Address);

    /// <param name="isOfCluster">The caller names this node's cluster as its own.</param>
    /// <param name="proves">Tells whether the caller has proven the password with this hash.</param>
    public async Task<PeerRefusal> JudgeAsync(PeerChannel channel, PeerIdentity caller, bool isOfCluster, Func<byte[], bool> proves)
    {
        if (RulesInUse is not { } rules)
        {
            return PeerRefusal.None;
        }

        var hasHost = PeerDialer.TryParse(caller.Address, out var host, out _) && channel.HasHost(host);
        if (!rules.IsInForce || (hasHost && !NeedsPassword(rules, caller.Address)))
        {
            _tolerated[channel] = (caller.Address, hasHost);
            return PeerRefusal.None;
        }

        if (!hasHost)
        {
            return PeerRefusal.Name;
        }

        var isTrusted = rules.Access.AcceptedPasswords.Any(proves) || (isOfCluster && await rules.IsVouchedForAsync(caller.Address));
        return isTrusted ? PeerRefusal.None : PeerRefusal.Stranger;
    }

    /// <summary>The connection has ended.</summary>
    public void Forget(PeerChannel channel) => _ = _tolerated.TryRemove(channel, out _);

    /// <summary>Ends the connections that would now need a proof: the node has joined a cluster, or that has got a password. A node calls again, and gives it.</summary>
    public void Tick()
    {
        if (RulesInUse is not { IsInForce: true } rules)
        {
            return;
        }

        foreach (var (channel, (address, hasHost)) in _tolerated)
        {
            if (!hasHost || NeedsPassword(rules, address))
            {
                Forget(channel);
                channel.Close();
            }
            else if (rules.Knows(address))
            {
                // A member that is removed later must still hear of that.
                Forget(channel);
            }
        }
    }

    private bool NeedsPassword(ICallerRules rules, string address) => !rules.Access.IsOpen && !rules.Knows(address) && !IsInvited(address);

    private bool IsInvited(string address) =>
        _invitedAt.TryGetValue(address, out var since) && options.Time.GetElapsedTime(since).TotalSeconds < TransportLimits.InvitationSeconds;
}
