using KvNode.Raft.Core;
using KvNode.Raft.Identity;

namespace KvNode.Raft.Engine;

/// <summary>A node's own facts at one moment, as <see cref="SeatRules"/> need them.</summary>
internal sealed record Claimant
{
    public required ulong Node { get; init; }

    /// <inheritdoc cref="SeatClaim.Process"/>
    public required ulong Process { get; init; }

    /// <summary>The address that this start advertises.</summary>
    public required string Address { get; init; }

    public required DirectoryPrint Directory { get; init; }

    public required SeatState State { get; init; }

    public required Membership Members { get; init; }

    public ulong Applied { get; init; }

    /// <summary>The end of its log.</summary>
    public EntryId Last { get; init; }

    public LogHistory History { get; init; } = LogHistory.Empty;

    public OperatorCommands Commands { get; init; } = new("data", "data");

    /// <summary>The durability is below high, so a power cut may take acknowledged entries from the original.</summary>
    public bool MayLoseTail { get; init; }

    public bool IsSeated { get; init; }

    /// <summary>The address at which another member's id answers for another cluster. Only <c>kvnode recover</c> keeps an id like that. It serves only for advice.</summary>
    public string? RecoveredAt { get; init; }

    /// <summary>The address at which a node answers that is below the minimum level. It serves only for advice.</summary>
    public string? TooOldAt { get; init; }

    /// <summary>The seat with which this directory last took part.</summary>
    public Seat Home => State.Own.Address.Length > 0 ? State.Own : new Seat(0, Members.Addresses.GetValueOrDefault(Node, Address));

    public bool IsAtHome => Home.Address == Address;

    public bool IsSameDirectory => Directory.IsSameAs(State.Directory);

    public WitnessFlags Flags =>
        (IsSeated ? WitnessFlags.Seated : WitnessFlags.None)
        | (IsAtHome ? WitnessFlags.AtHome : WitnessFlags.None)
        | (State.IsVouchedFor || IsSameDirectory ? WitnessFlags.Original : WitnessFlags.None);

    /// <summary>A member that has got a floor may restart before it has caught up. A copy of it at another address must have the entries themselves.</summary>
    public ulong PromisedIndex => IsAtHome ? Math.Max(Last.Index, State.Floor.Last.Index) : Last.Index;

    /// <inheritdoc cref="LogHistory.IsForkOf"/>
    public bool IsForkOf(SeatReport witness) => History.IsForkOf(witness.History);
}

/// <summary>The next step of a node that claims its seat.</summary>
internal closed record SeatVerdict
{
    /// <summary>The node has its seat, and no witness needs to move it.</summary>
    public sealed record Keep : SeatVerdict;

    /// <summary>The node asks the witnesses to move its seat. It has the seat if <see cref="SeatRules.HasWon"/> says so of their answers.</summary>
    /// <param name="Members">The newest configuration that is known.</param>
    /// <param name="IsProven">The node is the original, so it counts as a witness itself.</param>
    /// <param name="NeedsFloor">Another process may have acted as the member since this directory did.</param>
    public sealed record Take(Seat Seat, IReadOnlyList<SeatReport> Witnesses, Membership Members, bool IsProven, bool NeedsFloor) : SeatVerdict
    {
        /// <inheritdoc cref="SeatClaim.LacksEntries"/>
        public bool LacksEntries { get; init; }
    }

    /// <summary>The node is at its own address, and this witness knows of entries that it lacks. It stores that, because the witness may be gone after a restart.</summary>
    public sealed record RolledBack(SeatReport Witness) : SeatVerdict;

    /// <summary>The node has its seat, and tells the witnesses that have missed its move.</summary>
    public sealed record Announce(IReadOnlyList<SeatReport> Witnesses) : SeatVerdict;

    /// <summary>A witness has granted the seat to another process. The node stops taking part, and claims the seat again.</summary>
    public sealed record Yield(ulong Epoch) : SeatVerdict;

    public sealed record Wait(string Reason) : SeatVerdict;

    /// <summary>Another process serves as this member. The node ends.</summary>
    /// <param name="Holder">The address of that process.</param>
    public sealed record Refuse(string Holder) : SeatVerdict;
}
