namespace KvNode.Server.Front;

/// <summary>The bounds of the front. All its buffers also count for <c>--all-clients-buffer</c>, and so do those at the far end of a channel.</summary>
internal static class FrontLimits
{
    /// <summary>One end of a channel may send so much that the other end has not asked for yet.</summary>
    public const int WindowBytes = 1024 * KiB;

    /// <summary>A frame of a link has at most so many bytes of one channel.</summary>
    public const int FrameBytesMax = 64 * KiB;

    /// <summary>A link takes no more data while so much is unsent. The rest stays with its channels, and so counts for their clients.</summary>
    public const int LinkBytesMax = 1024 * KiB;

    /// <summary>The memory of an idle channel's session.</summary>
    public const int ChannelBytes = 4 * KiB;

    /// <summary>The memory of a queued command, a request or a subscription, beside its bytes.</summary>
    public const int QueuedCommandBytes = 96;

    /// <summary>Each end of a link sends something within so many milliseconds. A link to a frozen leader thus ends in time for the shortest bound of a client.</summary>
    public const int BeatMilliseconds = 250;

    /// <summary>A link ends after so many beats without a byte, or later by <see cref="SilentBeatsFor"/>.</summary>
    public const int SilentBeatsMin = 8;

    /// <summary>A front closes a link after so many beats without a channel.</summary>
    public const int IdleBeatsMax = 240;

    /// <summary>The least time between two <see cref="Sessions.IdleMark"/>s. Each one wakes the front of each waiting worker.</summary>
    public const int IdleMarkSeconds = 3;

    /// <summary>A node that stops waits until its links have carried no command for so long, and for <see cref="LeaveMillisecondsMax"/> at most.</summary>
    public const int LeaveQuietMilliseconds = 50;

    public const int LeaveMillisecondsMax = 2000;

    /// <summary>Before that, it waits so long at most for the messages that precede its subscribers' last positions.</summary>
    public const int LeaveMarkMillisecondsMax = 1000;

    /// <summary>A longer reply goes to the client in pieces. If its link breaks meanwhile, the connection ends.</summary>
    public const int WholeReplyBytesMax = 64 * KiB;

    /// <summary>A client keeps the buffer of a reply that the front has written itself only if the reply was so short.</summary>
    public const int KeptReplyBytesMax = 1 * KiB;

    /// <summary>The front takes no further command into a pipeline of so many commands, or of <see cref="PipelineBytesMax"/>.</summary>
    public const int PipelineRequestsMax = 4096;

    public const int PipelineBytesMax = 1024 * KiB;

    /// <summary>Pipelined reads are tried as one snapshot if they change the shard so often. The snapshot costs two rounds.</summary>
    public const int SnapshotTurnsMin = 3;

    /// <summary>They go run by run if their replies are longer.</summary>
    public const int SnapshotReplyBytesMax = 4096 * KiB;

    /// <summary>So many KEYS of one node hold a view at the shards while they wait for each other's first round.</summary>
    public const int ProbedListingsMax = 16;

    /// <summary>The front skips so many unneeded keys of a shard's page. For more it closes the channel.</summary>
    public const int SkippedKeysMax = 4096;

    /// <summary>A request begins again at once so often. Its pause then grows with its failures, up to <see cref="RepeatPauseMillisecondsMax"/>.</summary>
    public const int PromptRepeatsMax = 4;

    public const int RepeatPauseMillisecondsMax = 16;

    /// <summary>The pause between two calls of a shard that does not answer, and between two attempts to end a client's wait there.</summary>
    public const int CallPauseMilliseconds = 50;

    /// <summary>The probe of a suspected shard has at least so long before the shard counts as down. A call or pipeline that takes longer starts a probe.</summary>
    public const int ProbeMilliseconds = 500;

    /// <summary>The pause between two probes grows up to this. So soon the requests for a shard succeed after its return.</summary>
    public const int ProbePauseMillisecondsMax = 200;

    /// <summary>A shard that is marked <c>fail</c> has been silent for at least so long.</summary>
    public const int MarkedSilenceMilliseconds = 5000;

    /// <summary>After a longer wait, a client that has closed has given up its remaining commands. The default timeouts of libraries are longer.</summary>
    public const int StallMilliseconds = 1000;

    /// <summary>A front looks at a long wait so often.</summary>
    public const int WaitLookMilliseconds = 100;

    /// <summary>A shard is failing if it leaves a pipeline and the probe unanswered for so long. The election after a leader's crash is shorter.</summary>
    public const int FailingMilliseconds = 300;

    /// <summary>A library's timeout ends so long after its <see cref="ClientLibraries.BoundOf"/>.</summary>
    public const int TimeoutMarginMilliseconds = 500;

    /// <summary>A plain INFO shows counts of the other shards' keys that are at most so old, if they answer within <see cref="CountsWaitMilliseconds"/>.</summary>
    public const int CountsAgeMillisecondsMax = 1000;

    public const int CountsWaitMilliseconds = 250;

    private const int KiB = 1024;

    /// <summary>A link bears the longest silence that its shard may bear without an election. Otherwise a short stall would cost the writes in flight.</summary>
    public static int SilentBeatsFor(int electionMs) => Math.Max(SilentBeatsMin, (int)(2L * electionMs / BeatMilliseconds));
}
