namespace KvNode.Server.Health;

/// <summary>Lets one member at a time compact, or repair its store. All members apply a FLUSHALL together, so they all want to compact in the same second, and a quorum
/// of busy disks would slow every write. A member therefore claims the turn first, and asks the others afterwards. It begins only if nobody else
/// claims or works. Of two members that do so at once, at least one sees the other's claim, and the higher id gives way.</summary>
/// <remarks>No data depends on the turn. So a member that stays silent counts as down, and the others go on. One thread at a time decides, and any
/// thread may read <see cref="IsClaiming"/>.</remarks>
internal sealed class MemberTurn(TimeProvider time)
{
    private const long NoClaim = long.MinValue;

    private readonly Dictionary<ulong, long> _silentSince = [];
    private long _claimedAt = NoClaim;

    public bool IsClaiming => Volatile.Read(ref _claimedAt) is var at and not NoClaim && time.GetElapsedTime(at) < Limits.TurnClaimTime;

    /// <summary>Claims the turn, keeps the claim, or gives way.</summary>
    /// <param name="answers">Of all other members, asked after the last call. Null: the member has not answered.</param>
    /// <returns>True: the caller begins its work, and only then calls <see cref="Withdraw"/>.</returns>
    public bool TryTake(ulong self, IReadOnlyList<(ulong Member, TurnState? Answer)> answers)
    {
        var (mustGiveWay, mustWait) = (false, !IsClaiming && answers.Count > 0);
        foreach (var (member, answer) in answers)
        {
            if (answer is not { } state)
            {
                mustWait |= !HasLongBeenSilent(member);
                continue;
            }

            _ = _silentSince.Remove(member);
            var isLaterClaim = state == TurnState.Claiming && member > self;
            mustWait |= isLaterClaim;
            mustGiveWay |= state != TurnState.Idle && !isLaterClaim;
        }

        _ = Interlocked.Exchange(ref _claimedAt, mustGiveWay ? NoClaim : time.GetTimestamp());
        return !mustGiveWay && !mustWait;
    }

    /// <summary>This member works, or does not want to any more.</summary>
    public void Withdraw()
    {
        _silentSince.Clear();
        Volatile.Write(ref _claimedAt, NoClaim);
    }

    private bool HasLongBeenSilent(ulong member)
    {
        _ = _silentSince.TryAdd(member, time.GetTimestamp());
        return time.GetElapsedTime(_silentSince[member]) >= Limits.TurnSilenceMax;
    }
}

/// <summary>ON THE WIRE: a member's part in the <see cref="MemberTurn"/>.</summary>
internal enum TurnState : byte
{
    Idle = 0,
    Claiming = 1,
    Working = 2,
}
