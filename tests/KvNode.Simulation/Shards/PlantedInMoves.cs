namespace KvNode.Shards.Moves.Core;

/// <summary>Bugs that the simulation's build of the moves has on demand.</summary>
internal enum MoveBug
{
    None,

    /// <summary>The source serves its sealed slots again when the target does not answer.</summary>
    UnsealsAfterTimeout,

    /// <summary>TAKE does not compare the offset.</summary>
    TakesWithoutLastPiece,

    /// <summary>An OPEN that comes again after the decision opens the attempt anew.</summary>
    RepeatedOpenReopens,

    /// <summary>A write checks its slot before the log, and not when it is applied. This one is the simulated shard's own.</summary>
    ChecksAtGateOnly,

    /// <summary>TAKE leaves the target's revision as it is.</summary>
    KeepsItsRevision,
}

/// <summary>Which of them is alive. Set between runs only.</summary>
internal static class PlantedInMoves
{
    public static MoveBug Bug { get; set; }

    public static bool Is(MoveBug bug) => Bug == bug;
}
