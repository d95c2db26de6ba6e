using System.Globalization;

namespace KvNode.Server.Health;

/// <summary>PERSISTED by name.</summary>
internal enum RepairStage
{
    /// <summary>The node must not serve from its store, and needs a snapshot.</summary>
    Due,

    /// <summary>The snapshot is durable. No pass of the scrub has been clean since.</summary>
    Done,

    Verified,
}

/// <summary>PERSISTED by name.</summary>
internal enum RepairCause
{
    /// <summary>A checksum or a page is wrong.</summary>
    Damage,

    /// <summary>The store looks sound, and differs from a majority.</summary>
    Difference,
}

/// <summary>The last repair of a node's store.</summary>
/// <param name="IsRepeated">It was ordered before the first clean pass after the repair before it.</param>
/// <param name="UnixMs">When it was ordered.</param>
/// <remarks>PERSISTED as text: a line with the stage, the cause, <c>first</c> or <c>repeated</c>, and the time. The finding follows.</remarks>
internal sealed record RepairMark(RepairStage Stage, RepairCause Cause, bool IsRepeated, long UnixMs, string Finding)
{
    private const string Repeated = "repeated";

    /// <returns>Null: the text is no mark.</returns>
    public static RepairMark? Parse(string text)
    {
        if (text.Split('\n', 2) is not [var head, var finding] || head.Split(' ') is not [var first, var second, var turn, var time])
        {
            return null;
        }

        return Enum.TryParse<RepairStage>(first, out var stage) && Enum.TryParse<RepairCause>(second, out var cause)
            && long.TryParse(time, NumberStyles.None, CultureInfo.InvariantCulture, out var unixMs)
            ? new RepairMark(stage, cause, turn == Repeated, unixMs, finding.TrimEnd())
            : null;
    }

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Stage} {Cause} {(IsRepeated ? Repeated : "first")} {UnixMs}\n{Finding}\n");
}
