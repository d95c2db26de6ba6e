namespace KvNode.Server;

/// <summary>Bugs that the simulation's build of the front has on demand.</summary>
internal enum FrontBug
{
    None,

    /// <summary>A probe takes no notice of the slots that its shard serves.</summary>
    RoundTwoIgnoresSlots,

    /// <summary>Nobody checks that the parts of a list have each slot once.</summary>
    IgnoresCoverage,

    /// <summary>A refused request is sent again, though a later write may have run.</summary>
    AlwaysRepeats,

    /// <summary>A write whose link has broken is sent again.</summary>
    RepeatsLostWrites,

    /// <summary>A run goes on at a change of the shard.</summary>
    NoWaitAtShardChange,

    /// <summary>A client's bound counts from its last reply, and not from the arrival of its pipeline.</summary>
    BoundBeginsWithEachReply,

    /// <summary>A client that names no library waits as long as its shard does.</summary>
    UnknownClientHasNoBound,

    /// <summary>The bound counts from the arrival, however long the client has outlasted it.</summary>
    ImportKeepsItsFirstBound,

    // These are the simulated front's and the simulated session's own.

    /// <summary>Each shard reads behind its barrier, and no probe says whether the parts fit together.</summary>
    OneRound,

    /// <summary>Both rounds read behind a barrier, and equal values pass for no change.</summary>
    EqualValuesSuffice,

    /// <summary>The second round passes no read barrier.</summary>
    RoundTwoWithoutBarrier,

    /// <summary>A shard's second round follows its own first one at once.</summary>
    RoundTwoDoesNotWait,
}

/// <summary>Which of them is alive. Set between runs only.</summary>
internal static class PlantedInFront
{
    public static FrontBug Bug { get; set; }

    public static bool Is(FrontBug bug) => Bug == bug;
}
