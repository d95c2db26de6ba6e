namespace KvNode.Raft;

/// <summary>Bugs that the simulation's build of the sources has on demand: the proof that the simulation can see.</summary>
internal enum Bug
{
    None,

    /// <summary>Vote requests and votes leave before term and vote are on disk.</summary>
    VoteBeforeDurable,

    /// <summary>A follower acknowledges what it has only in memory.</summary>
    AckBeforeDurable,

    /// <summary>A leader counts itself for what it has only in memory.</summary>
    LeaderCountsUndurable,

    /// <summary>Copies of older terms' entries are counted (Raft paper, figure 8).</summary>
    CommitsOlderTerms,

    /// <summary>A vote for a candidate whose log is behind.</summary>
    VotesForOldLogs,

    /// <summary>The vote is not read back at a start.</summary>
    ForgetsVote,

    /// <summary>What others have committed is applied before this node's disk has it.</summary>
    AppliesBeforeDurable,

    /// <summary>A leader answers reads without asking whether it still is one.</summary>
    ReadsWithoutRound,

    /// <summary>A new leader answers reads by the commit index of earlier terms.</summary>
    ReadsBeforeTermCommit,

    /// <summary>A read is confirmed by answers to what was asked before it came.</summary>
    ReadsJoinOldRound,

    /// <summary>A read is served before its index is applied.</summary>
    ReadsBeforeApplied,

    /// <summary>In a joint configuration only the incoming half decides what is committed.</summary>
    IgnoresOutgoingHalf,

    /// <summary>Half of an even number of voters is a majority.</summary>
    HalfIsEnough,

    /// <summary>A late Append cuts off what came after its entries.</summary>
    StaleAppendTruncates,

    /// <summary>A proposal is executed as often as it is in the log.</summary>
    ExecutesCopies,

    /// <summary>Heartbeats carry a commit index beyond what the follower is known to have.</summary>
    HeartbeatCommitsAll,

    /// <summary>A finished write counts for entries that have taken the place of what it wrote.</summary>
    OldWritesCount,

    /// <summary>A received snapshot loses the sessions.</summary>
    SnapshotDropsSessions,

    /// <summary>Log is given up that the state machine has not made durable.</summary>
    CompactsWhatIsNotDurable,

    /// <summary>A received snapshot's configuration does not come into force.</summary>
    SnapshotWithoutMembership,

    /// <summary>Nothing is sent again over a new connection.</summary>
    NeverSendsAgain,

    /// <summary>A proposal that may be in a log is answered with "no leader".</summary>
    DeniesTheUnknown,

    /// <summary>Whoever leads has a lease for as long as it thinks so.</summary>
    LeaseNeverEnds,

    /// <summary>A leader of an older term is not told of the newer one.</summary>
    SilentToOldLeaders,

    /// <summary>Some syncs of the log do nothing.</summary>
    SkipsSyncs,

    /// <summary>The log restarts at a snapshot before the state machine has it.</summary>
    LogBeforeSnapshot,

    /// <summary>A second change of the members while the first is not applied.</summary>
    ChangesWhilePending,

    /// <summary>A change is over, and a removed leader steps down, as soon as the leader has applied it.</summary>
    LeavesAtOnce,

    /// <summary>A leader writes its own clock into its entries.</summary>
    TrustsItsClock,

    /// <summary>A proposal that lost its place is answered as if it had been executed.</summary>
    AnswersTheSuperseded,

    /// <summary>A follower takes a refused connection for the end of the leader's lease.</summary>
    GoneEndsLease,

    /// <summary>A follower that has no use for leases does not honor its leader's.</summary>
    WaivesTheLeadersLease,

    /// <summary>A read index is the leader's commit index, though a follower may have committed more.</summary>
    ReadsIgnoreOffers,

    /// <summary>A read index is the highest offer, though the leader may have committed more.</summary>
    ReadsOnlyOffers,

    /// <summary>One follower that lacks an offered entry passes for proof that none has committed it.</summary>
    ReadsTrustOneDisk,

    /// <summary>A follower commits an entry of an earlier term by an offer.</summary>
    OffersOlderTerms,

    /// <summary>A learner counts its own disk.</summary>
    OffersToLearners,

    /// <summary>A leader offers entries that it has only in memory.</summary>
    OffersUnsynced,

    /// <summary>A leader that reads by lease makes offers.</summary>
    OffersUnderLease,

    /// <summary>A learner's question needs no round. <see cref="KvNode.Simulation.DistanceTests"/> finds it.</summary>
    AnswersLearners,

    /// <summary>A new leader answers a voter's question by the commit index of earlier terms.</summary>
    AnswersBeforeTermCommit,

    /// <summary>Two voters pass for a majority of five, or of a joint configuration.</summary>
    PairsInAnyCluster,

    // These cost only time: a <see cref="KvNode.Simulation.Drill"/> finds them.

    /// <summary>The followers of a leader that is gone wait for their timeouts.</summary>
    WaitsForTheGone,

    /// <summary>All followers campaign at once, and none gives way.</summary>
    AllCampaignAtOnce,

    /// <summary>A voter waits anew for each pre-vote that it grants.</summary>
    YieldsForEver,

    /// <summary>A leader that hears nobody goes on sending heartbeats.</summary>
    DeafLeaderStays,

    /// <summary>A leader does not care that a member is cut off from it.</summary>
    NeverAsksForReach,

    /// <summary>A leader stays though nobody can connect to it.</summary>
    LeadsBehindClosedPort,

    /// <summary>A leader hands over to a voter that reaches as many members as it does.</summary>
    HandsOverToEquals,

    // These are the simulated machine's own.

    /// <summary>Of two increments in a row the second is answered and not done, by all nodes alike.</summary>
    LosesIncrements,

    /// <summary>A transaction is executed though its watched key has changed, by all nodes alike.</summary>
    IgnoresWatch,

    /// <summary>A time to live ends a thousand times too early, by all nodes alike.</summary>
    TakesMillisecondsForSeconds,

    /// <summary>Keys that expired are there again after a restart, until the next write.</summary>
    ForgetsClock,

    /// <summary>Expired keys stay until somebody writes.</summary>
    NeverDue,

    /// <summary>A copy of the state counts its revisions from 0.</summary>
    ForgetsRevisions,

    // These concern a list of empty nodes: a <see cref="KvNode.Simulation.Bootstrap.BootstrapWorld"/> finds them.

    /// <summary>The first node of a list does not wait for those that it cannot reach.</summary>
    BootstrapsWithMajority,

    /// <summary>Nodes with different lists begin a cluster.</summary>
    IgnoresOtherLists,

    /// <summary>A first voter campaigns as soon as it has stored the first entry.</summary>
    BeginsBeforeAllHaveStored,

    /// <summary>A node stays with a first entry that can never begin.</summary>
    KeepsDeadFirstEntry,

    // These concern copies of a member's directory: a <see cref="KvNode.Simulation.Copies.CopyWorld"/> finds them.

    /// <summary>A start takes the seat of a member that serves.</summary>
    NewerStartWins,

    /// <summary>A start takes the seat of a silent member, though it lacks entries.</summary>
    AdmitsOldCopies,

    /// <summary>A copy takes the seat with the word of one of two witnesses.</summary>
    CopyCountsItself,

    /// <summary>A copy that has got the seat votes by its own log alone.</summary>
    CopyVotesFreely,

    /// <summary>Copies count each other as witnesses beside an original.</summary>
    CopiesVouchForCopies,

    /// <summary>A member at its own address believes witnesses at unknown ones.</summary>
    TrustsCopies,

    /// <summary>A start that advertises its member's address takes part if nobody answers there, as a pod would that DNS does not name yet.</summary>
    TrustsAdvertisedAddress,

    // These concern members that have gone back in time, or have a damaged log: a <see cref="KvNode.Simulation.Copies.RollbackWorld"/> finds them.

    /// <summary>A node that starts in its own directory believes that it has all of its entries.</summary>
    TrustsOwnDirectory,

    /// <summary>A node takes part at once after it has cut off a damaged log.</summary>
    DamageCostsNoPromise,

    /// <summary>A member that has lost promises stands in for those of another one.</summary>
    LostMembersGiveFloors,

    /// <summary>Two terms with the same number count as one.</summary>
    IgnoresTermNames,

    /// <summary>A node votes for a log of another history.</summary>
    VotesForForks,

    // These need several threads: <see cref="KvNode.Simulation.Interleavings"/> finds them.

    /// <summary>A thread that ends its work looks for more before others can begin.</summary>
    LooksBeforeEnding,

    /// <summary>A thread that goes to sleep forgets who woke it after its last look.</summary>
    ForgetsSignals,
}

/// <summary>Which of them is alive. Set between runs only.</summary>
internal static class Planted
{
    public static Bug Bug { get; set; }

    public static bool Is(Bug bug) => Bug == bug;
}
