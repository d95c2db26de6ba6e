namespace KvNode.Server.Health;

internal enum RangeVerdict
{
    /// <summary>A majority of the voters has this node's digest.</summary>
    Agreed,

    /// <summary>A majority of the voters has another digest.</summary>
    Outvoted,

    /// <summary>Some members differ from this node, and no digest has a majority.</summary>
    Disputed,

    /// <summary>Nobody differs, but too few voters have answered.</summary>
    Uncompared,
}

/// <summary>Judges this node's digest of a range by those of the others. Checksums cannot say which of two different states is right, so only a
/// majority of all voters may overrule a member. A majority of the answers would not do: with one of three members down, each of the other two
/// could otherwise replace the only right copy.</summary>
/// <param name="Other">A member that differs from this node. If there is a majority, it is one of them.</param>
internal readonly record struct RangeVote(RangeVerdict Verdict, ulong Other = 0)
{
    /// <param name="digests">By member, this node included.</param>
    /// <param name="voterSets">Two during a change of the members. A majority then needs both.</param>
    public static RangeVote Of(ulong self, Dictionary<ulong, ulong> digests, IReadOnlyList<IReadOnlyList<ulong>> voterSets)
    {
        var own = digests[self];
        if (HasMajority(own))
        {
            return new RangeVote(RangeVerdict.Agreed);
        }

        var vote = new RangeVote(RangeVerdict.Uncompared);
        foreach (var (member, digest) in digests.Where(other => other.Value != own))
        {
            if (HasMajority(digest))
            {
                return new RangeVote(RangeVerdict.Outvoted, member);
            }

            vote = new RangeVote(RangeVerdict.Disputed, member);
        }

        return vote;

        bool HasMajority(ulong digest) =>
            voterSets.Count > 0 && voterSets.All(voters => 2 * voters.Count(voter => digests.TryGetValue(voter, out var other) && other == digest) > voters.Count);
    }
}
