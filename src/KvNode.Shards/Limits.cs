namespace KvNode.Shards;

/// <summary>The bounds of the links between shards, and of moves and copies of slots.</summary>
internal static class ShardLimits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>Jobs of CLUSTER MIGRATESLOTS that a shard keeps. The oldest ones that are over make room.</summary>
    public const int MoveJobsMax = 256;

    /// <summary>Pieces of a move that the target has not confirmed. The source keeps them in memory.</summary>
    public const int MovePiecesInFlightMax = 8;

    /// <summary>Entries of a TRIM that are on their way, and the keys of each. A client's write may wait behind them.</summary>
    public const int TrimEntriesInFlightMax = 8;

    public const int TrimEntryKeysMax = 500;

    /// <summary>While a node serves so many commands, the walk of a copy or a trim rests after each step, for up to <see cref="WalkRestMillisecondsMax"/>.</summary>
    public const int BusyCommandsPerSecond = 50;

    public const int WalkRestMillisecondsMax = 8;

    /// <summary>That rest is so many times as long as the step. The entries then take about a third of the applier's time.</summary>
    public const int CopyRestsPerStep = 12;

    public const int TrimRestsPerStep = 6;

    /// <summary>The hand-over of slots begins when the target lacks less.</summary>
    public const int HandOverBytes = 64 * KiB;

    /// <summary>Under a steady load that bound grows up to this. A target applies it in about 30 ms.</summary>
    public const int HandOverBytesMax = 1 * MiB;

    /// <summary>A job fails when all keys are sent, and the target's backlog has not shrunk for so long.</summary>
    public const int MoveCatchUpSeconds = 60;

    /// <summary>A job fails when its target does not answer for so long, unless its slots are sealed.</summary>
    public const int MoveUnreachableSeconds = 300;

    /// <summary>A target drops an import when it has not heard the source for so long.</summary>
    public const int MoveSilenceSeconds = 30;

    /// <summary>A source without pieces shows so often that it is there.</summary>
    public const int MoveHeartbeatMilliseconds = 2_000;

    /// <summary>The source waits at least so long for an answer, and then connects anew.</summary>
    public const int MoveAnswerMilliseconds = 2_000;

    /// <summary>The pause before a step of a move is tried again.</summary>
    public const int MoveRetryMilliseconds = 50;

    /// <summary>Keys can expire early by the difference of two shards' clocks. A move refuses a greater one.</summary>
    public const int MoveClockSkewMilliseconds = 1_000;

    /// <summary>Events of expired keys that wait for the end of a hand-over: about 100,000.</summary>
    public const int MoveHeldEventsBytesMax = 8 * MiB;

    /// <summary>Shards of one Redis Cluster.</summary>
    public const int ShardsMax = 1_000;

    /// <summary>Commands of one connection between shards that have begun, and whose replies have not left.</summary>
    public const int ShardCommandsInFlightMax = 64;

    /// <summary>A command or a reply between shards. It holds a message of the greatest length.</summary>
    public const int ShardCommandBytesMax = 640 * MiB;

    /// <summary>A shard answers the question for its record after so long, if the record does not change.</summary>
    public const int ShardPollMilliseconds = 1_000;

    /// <summary>After so long without an answer, a leader tries the next member of the other shard.</summary>
    public const int ShardAnswerMilliseconds = 2_000;

    /// <summary>A command that sets up shards connects so many times to a node that does not answer.</summary>
    public const int ShardConnectAttemptsMax = 5;

    /// <summary>A shard of which no leader has answered for so long is marked <c>fail</c>. An election takes less.</summary>
    public const int ShardSilenceMilliseconds = 5_000;

    /// <summary>CLUSTER MEET, FORGET and ADDSLOTS give up after so long.</summary>
    public const int ShardChangeMilliseconds = 30_000;

    /// <summary>MEET and REPLICATE look so often whether their change is done.</summary>
    public const int ShardPlanPollMilliseconds = 20;

    /// <summary>MEET asks so often whether the move of an ADDSLOTS has failed, and then orders it again.</summary>
    public const int ShardPlanRetryMilliseconds = 2_000;

    /// <summary>MEET waits up to so long for such a move while it runs without an obstacle.</summary>
    public const int ShardPlanMillisecondsMax = 3 * ShardChangeMilliseconds;

    /// <summary>A drain waits so long after CLUSTER LEAVING. The default health checks of HAProxy and of the chart take 6 seconds.</summary>
    public const int BalancerWaitSeconds = 10;

    /// <summary>A drain waits so long after CLUSTER LEAVING with CLOSE, for the pipelines that have begun. A node finds its idle clients within a second.</summary>
    public const int ClosingWaitSeconds = 3;

    /// <summary>The nodes are ready again after so long, if their shard is not removed.</summary>
    public const int LeavingNoticeSeconds = 70;

    /// <summary>REPLICATE asks so often that its shard be forgotten.</summary>
    public const int ShardReleaseTries = 100;

    /// <summary>RESET asks so often whether its node is still a member.</summary>
    public const int ShardResetTries = 4;

    /// <summary>A shard that has had two voters for so long warns.</summary>
    public const int ShardPairWarningSeconds = 10;

    /// <summary>A leader calls a missing member so often, so that a node at its address hears of the cluster.</summary>
    public const int StrayCallMilliseconds = 250;

    /// <summary>An empty node in cluster mode waits so long for such a call before it serves clients.</summary>
    public const int StrayWaitMilliseconds = 1_500;

    /// <summary>A node of a shard asks so many others at a time whether it was replaced.</summary>
    public const int ShardsAskedAtStart = 8;

    /// <summary>For so long after the start, one shard's confirmation waits for the answers of the others.</summary>
    public const int StartDenialMilliseconds = 1_500;

    /// <summary>A node that may be in a copy of its cluster asks the members so often.</summary>
    public const int CopyPollMilliseconds = 100;

    /// <summary>The check for copies logs its first warning after so long, if a question has found no answer.</summary>
    public const int CopyFirstWarningMilliseconds = 5_000;

    public const int CopyWarningMilliseconds = 60_000;

    /// <summary>Members of removed shards for which a repeated CLUSTER FORGET answers OK.</summary>
    public const int ForgottenNodesMax = 256;

    /// <summary>Users, functions, scripts and settings that CLUSTER MEET copies, in one entry.</summary>
    public const int ShardSharedBytesMax = 128 * MiB;

    /// <summary>Messages of PUBLISH that wait for one other shard; one of any length always. Further ones are dropped.</summary>
    public const int ShardMessagesWaitingBytesMax = 32 * MiB;

    /// <summary>Such messages in one entry of the other shard.</summary>
    public const int ShardMessagesEntryBytes = 256 * KiB;

    /// <summary>A piece of a copy of slots ends behind the write that makes it so long.</summary>
    public const int CopyPieceBytes = 128 * KiB;

    /// <summary>It is never longer. A longer command goes in several.</summary>
    public const int CopyPieceBytesMax = 256 * KiB;

    /// <summary>Pieces that wait until the move takes them. The copy waits then.</summary>
    public const int CopyPiecesMax = 32;

    /// <summary>The copy ends a stretch, and closes its view, behind the key that makes it so long.</summary>
    public const int CopyStretchBytes = 1 * MiB;

    /// <summary>Keys of any slot that a stretch of a copy or a trim passes, deleted ones included.</summary>
    public const int CopyStretchKeysMax = 32 * KiB;

    /// <summary>Changes wait for a copy in memory up to here. The copy's thread moves further ones to a spool.</summary>
    public const int CopyChangesMemoryBytes = 4 * MiB;

    /// <summary>A copy fails when that thread falls so far behind.</summary>
    public const int CopyChangesMemoryBytesMax = 256 * MiB;

    /// <summary>It also fails when so many changes wait in all.</summary>
    public const long CopyChangesBytesMax = 4096L * MiB;

    /// <summary>The same for the names of the keys that it must send again.</summary>
    public const int CopyOwedBytesMax = 64 * MiB;

    /// <summary>The same for stretches in a row after which these keys are no fewer.</summary>
    public const int CopyOwedStretchesMax = 1_000;
}
