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
/// could otherwise replace the only right copy. For the same reason, stores of one <see cref="StoreSource"/> have one vote together.</summary>
/// <param name="Other">A member that differs from this node. If there is a majority, it is one of them.</param>
internal readonly record struct RangeVote(RangeVerdict Verdict, ulong Other = 0)
{
    /// <param name="hashed">By member, this node included.</param>
    /// <param name="voterSets">Two during a change of the members. A majority then needs both.</param>
    public static RangeVote Of(ulong self, Dictionary<ulong, StepAnswer> hashed, IReadOnlyList<IReadOnlyList<ulong>> voterSets)
    {
        var own = hashed[self].Digest;
        var differing = hashed.Where(other => other.Value.Digest != own).ToList();
        if (differing.Count == 0)
        {
            var isCompared = voterSets.Count > 0 && voterSets.All(voters => 2 * voters.Count(hashed.ContainsKey) > voters.Count);
            return new RangeVote(isCompared ? RangeVerdict.Agreed : RangeVerdict.Uncompared);
        }

        if (HasMajority(own))
        {
            return new RangeVote(RangeVerdict.Agreed);
        }

        foreach (var (member, answer) in differing)
        {
            if (HasMajority(answer.Digest))
            {
                return new RangeVote(RangeVerdict.Outvoted, member);
            }
        }

        return new RangeVote(RangeVerdict.Disputed, differing[^1].Key);

        bool HasMajority(ulong digest) => voterSets.Count > 0 && voterSets.All(voters => IsMajorityOf(voters, digest));

        // Voters that all agree overrule a non-voter, whatever their sources are.
        bool IsMajorityOf(IReadOnlyList<ulong> voters, ulong digest)
        {
            var sources = hashed.Where(other => other.Value.Digest == digest && voters.Contains(other.Key)).Select(static other => other.Value.Source).ToList();
            return sources.Count == voters.Count || 2 * sources.Distinct().Count(static source => source != StoreSource.Unknown) > voters.Count;
        }
    }
}
