using KvNode.Commands.Table.Shards;

namespace KvNode.Shards.Moves.Core;

/// <summary>A step in the source's own log.</summary>
internal closed record SourceStep(long Job, long Attempt)
{
    /// <param name="Attempt">The attempt before. So a late BEGIN of a replaced leader has no effect.</param>
    public sealed record Begin(long Job, long Attempt) : SourceStep(Job, Attempt);

    public sealed record Seal(long Job, long Attempt) : SourceStep(Job, Attempt);

    /// <param name="Fails">The job gets no further attempt.</param>
    public sealed record End(long Job, long Attempt, Decision Decision, bool Fails, string Message) : SourceStep(Job, Attempt);
}

/// <summary>The target's decision, as the source's leader knows it. PERSISTED.</summary>
internal enum Decision : byte
{
    /// <summary>That is enough to end an attempt that is not sealed.</summary>
    Unknown = 0,
    Taken = 1,
    Dropped = 2,

    /// <summary>The operator has forgotten or restored the target, so nobody will learn it.</summary>
    Lost = 3,
}

/// <summary>A step in the target's log. It may arrive late, twice or never.</summary>
internal closed record TargetStep(ulong Source, long Attempt)
{
    /// <summary>A repeated one changes nothing. It asks for the offset, and shows that the source is there.</summary>
    /// <param name="WasAnswered">The target has opened this attempt before. A restored target that has lost it must not open it again.</param>
    public sealed record Open(ulong Source, long Attempt, long Job, SlotSet Slots, bool WasAnswered = false) : TargetStep(Source, Attempt);

    public sealed record Piece(ulong Source, long Attempt, long Offset, byte[] Changes) : TargetStep(Source, Attempt)
    {
        public long End => Offset + Changes.Length;
    }

    public sealed record Closing(ulong Source, long Attempt) : TargetStep(Source, Attempt);

    /// <param name="Offset">The end of the last piece.</param>
    public sealed record Take(ulong Source, long Attempt, long Offset, Counters Seal) : TargetStep(Source, Attempt);

    public sealed record Drop(ulong Source, long Attempt, string Reason) : TargetStep(Source, Attempt)
    {
        /// <summary>Stands for the source's open attempt. A recovered source does not know its number.</summary>
        public const long AnyAttempt = 0;
    }
}

/// <summary>The state of the step's attempt after the step.</summary>
internal sealed record TargetAnswer(ImportStatus Status, long Offset = 0, string Message = "")
{
    /// <summary>The answers to OPEN and CLOSING have them.</summary>
    public ShardTraits? Traits { get; init; }

    /// <summary>In the answer to a PIECE: the target serves clients, so the source's walk should rest.</summary>
    public bool IsBusy { get; init; }
}

/// <summary>The facts in which two shards must agree before keys may move.</summary>
/// <param name="Digest">Of users and functions.</param>
/// <param name="Inventory">A line for each of them, whose last word is a hash.</param>
internal readonly record struct ShardTraits(long ClockMs, int Level, string Digest, string Inventory = "")
{
    /// <summary>Says why this shard must not give slots to the target; null: it may.</summary>
    /// <param name="askedMs">This shard's time when it asked. The target has read its clock between then and now, so a slow link refuses nothing.</param>
    public string? MismatchWith(ShardTraits target, long askedMs)
    {
        var (ahead, behind) = (target.ClockMs - ClockMs, askedMs - target.ClockMs);
        return target.Level < Level ? $"the target has cluster level {target.Level}, and the source {Level}: upgrade the target's nodes, or remove their --hold-cluster-level"
            : target.Digest != Digest && DifferenceTo(target.Inventory) is { } difference ? $"the target has other users or functions than the source: {difference}"
            : Math.Max(ahead, behind) > ShardLimits.MoveClockSkewMilliseconds
                ? $"the target's clock is {Math.Max(ahead, behind)} ms {(ahead > behind ? "ahead of" : "behind")} the source's, and keys would expire early: set the clocks"
            : null;
    }

    private static Dictionary<string, string> HashesIn(string inventory) =>
        inventory.Split('\n', StringSplitOptions.RemoveEmptyEntries).ToDictionary(static line => line[..Math.Max(0, line.LastIndexOf(' '))], StringComparer.Ordinal);

    /// <returns>Null: only the order of rules differs.</returns>
    private string? DifferenceTo(string inventory)
    {
        const string Remedy = "make them equal";
        var (own, other) = (HashesIn(Inventory), HashesIn(inventory));
        var names = own.Keys.Union(other.Keys, StringComparer.Ordinal).Where(name => own.GetValueOrDefault(name) != other.GetValueOrDefault(name)).ToList();
        if (other.Count == 0 || names.Count == 0)
        {
            return other.Count == 0 ? Remedy : null;
        }

        var problem = !other.ContainsKey(names[0]) ? "is missing at the target" : own.ContainsKey(names[0]) ? "differs" : "is missing at the source";
        return $"{ByteText.Decode(names[0])} {problem}{(names.Count > 1 ? $" (and {names.Count - 1} more)" : "")}; {Remedy}";
    }
}
