using System.Runtime.CompilerServices;
using KvNode.Commands;
using KvNode.Protocol;
using KvNode.Sockets;

namespace KvNode.Server;

/// <summary>
/// The bounds of sessions, connections and the node. A bound with a flag is a <see cref="Bounds"/>, one that nobody can turn is a
/// constant. Sizes are bytes, times are seconds unless the name says otherwise.
/// </summary>
/// <remarks>
/// The relations between the bounds are checked by <see cref="Check"/>, those between the values of one start by
/// <see cref="Options.NodeOptions.Problem"/>.
/// </remarks>
internal static class Limits
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    /// <summary>The cluster's events that a node keeps. With the longest addresses they still fit into one question between members.</summary>
    public const int EventsMax = 32;

    /// <summary>A member that answers no probe for so long is an event. A restart or an election is usually shorter.</summary>
    public const int LostMemberSeconds = 3;

    /// <summary>A host name with its port.</summary>
    public const int EventAddressCharsMax = 260;

    /// <summary>Clients that fetch a backup at the same time. Each takes a thread and a view of the store.</summary>
    public const int SentBackupsMax = 4;

    /// <summary>A client that takes nothing of its backup for so long is cut off.</summary>
    public static readonly TimeSpan SentBackupIdleMax = TimeSpan.FromMinutes(2);

    /// <summary>The largest file of <c>--config</c>, <c>--http-config</c> or <c>--cluster-secret-file</c>.</summary>
    public const int SettingsFileBytesMax = 16 * MiB;

    /// <summary>Files that <c>--config</c> reads, with those of <c>include</c>.</summary>
    public const int IncludedFilesMax = 256;

    /// <summary>A quicker batch is never in SLOWLOG: with a low threshold, the waits for the log would push all commands out.</summary>
    public const int SlowBatchMillisecondsMin = 10;

    /// <summary>SLOWLOG takes one such batch a second for each cause. Of quicker ones, which a busy disk has all the time, it takes one a minute.</summary>
    public const int VerySlowBatchMilliseconds = 100;

    /// <summary>With more users, the metrics leave out those without any load. Prometheus would store six series of zeros for each of them.</summary>
    public const int UsersWithIdleMetricsMax = 256;

    /// <summary>The load of so many users fits into one answer of a member.</summary>
    public const int UsersPerAnswerMax = 512;

    /// <summary>Redis never has EXEC in SLOWLOG. So a quicker transaction is not there as a whole, however low the threshold is.</summary>
    public static TimeSpan SlowTransactionMin => TimeSpan.FromMilliseconds(1);

    /// <summary>A timed call of a fast command stands for the untimed ones in its user's load. A call that took longer than this stands only for itself.</summary>
    public static TimeSpan SampledCallMax => TimeSpan.FromMicroseconds(500);

    /// <summary>So long a report at the balancer port waits for another shard. That shard may wait two seconds for one of its members.</summary>
    public static TimeSpan ShardReportPatience => TimeSpan.FromSeconds(3);

    /// <summary>The longest name of a channel; patterns of PSUBSCRIBE have at most <see cref="CommandLimits.PatternBytesMax"/>.</summary>
    public const int ChannelBytesMax = 1 * KiB;

    /// <summary>The channels that one node lists in the log, with <see cref="LoggedTopicBytes"/> for each. Scripts count too many subscribers beyond.</summary>
    public const int LoggedChannelsBytesMax = 32 * MiB;

    /// <summary>The size of a topic in a report or in the store, beside its name.</summary>
    public const int LoggedTopicBytes = 32;

    /// <summary>The commands behind a SUBSCRIBE in a pipeline whose channels share its log entry.</summary>
    public const int SubscribesAheadMax = 512;

    /// <summary>The pipelined SUBSCRIBEs that one pass runs and confirms together. It takes a few milliseconds.</summary>
    public const int SubscribeRunBytesMax = 128 * KiB;

    /// <summary>INFO measures the buffers of so many clients itself. With more clients, they are measured once a second.</summary>
    public const int MeasuredClientsMax = 64;

    /// <summary>The patterns that a node logs before their PSUBSCRIBE has run. It may refuse them, and each one slows down the messages of scripts.</summary>
    public const int ExpectedPatternsMax = 32;

    /// <summary>The CLIENT LIST of all members cuts longer names of connections, libraries and users, so that each line fits into a note.</summary>
    public const int ListedNameLengthMax = 4 * KiB;

    /// <summary>Clients stay for so long at a node that the others go on without: it may catch up.</summary>
    public const int CutOffSeconds = 5;

    /// <summary>Names by which SENTINEL's clients call the cluster; a node forgets the oldest.</summary>
    public const int MasterNamesMax = 16;

    /// <summary>Names that SENTINEL MONITOR may add. It decides the result of a log entry.</summary>
    public const int MonitoredNamesMax = 64;

    /// <summary>The longest argument at the Sentinel port, whose clients have not logged in.</summary>
    public const int SentinelArgumentBytesMax = 16 * 1024;

    /// <summary>Unsent replies of such a client.</summary>
    public const int SentinelOutputBytesMax = 1024 * 1024;

    /// <summary>The longest of these names.</summary>
    public const int MasterNameBytesMax = 128;

    /// <summary>Most arguments of all commands of one transaction.</summary>
    public const int TransactionArgumentsMax = 16 * MiB;

    /// <summary>The memory of a key for which a blocked client waits, beside its own bytes.</summary>
    public const int WaitedKeyBytes = 512;

    /// <summary>The replies of the woken reads that run at one time, and those of the woken writes.</summary>
    public const int WaveBytesMax = 2 * MiB;

    /// <summary>Each of them counts at least so much.</summary>
    public const int WokenCommandBytesMin = 4096;

    /// <summary>A socket loop chooses among the waiting clients while they and their keys are at most so many. Beyond that the thread pool does.</summary>
    public const int LoopLookItemsMax = 1024;

    /// <summary>A woken write with a longer reply goes on with the thread pool. Up to this length, it has counted as much in its wave.</summary>
    public const int LoopReplyBytesMax = WokenCommandBytesMin;

    /// <summary>A pop that finds nothing waits so long for an element before its read barrier begins.</summary>
    public const int PopBarrierDelayMilliseconds = 20;

    /// <summary>A node looks for pushes only in batches up to this size, so a blocked client does not slow down bulk writes.</summary>
    public const int PreviewedBytesMax = 64 * KiB;

    /// <inheritdoc cref="PreviewedBytesMax"/>
    public const int PreviewedCommandsMax = 64;

    /// <summary>The pushes that are logged and not looked at yet.</summary>
    public const int LoggedPushesMax = 1024;

    /// <summary>Such a push wakes the clients of so many queues of its key. Their replies have no estimate, and must fit into a wave.</summary>
    public const int EarlyQueuesMax = WaveBytesMax / PreviewedBytesMax;

    /// <summary>While a push has waited longer for its commit, further ones wake their clients only when they are applied.</summary>
    public const int EarlyWakeStallMilliseconds = 250;

    /// <summary>A command waits so long for a chain of BLMOVEs. A read that needs no leader must not wait for one.</summary>
    public const int MovesWaitSeconds = 2;

    /// <summary>Keys that one client watches.</summary>
    public const int WatchedBytesMax = 16 * MiB;

    /// <summary>A read runs on a thread of its own if its reply has more items, or if it passes more deleted ones on a walk.</summary>
    public const int PromptItemsMax = 8 * KiB;

    /// <summary>So does a read that turns out to need more work, by the meter.</summary>
    public const long PromptWorkMax = 8_000_000;

    /// <summary>Or more memory for one of its parts.</summary>
    public const long PromptMemoryBytesMax = 4 * MiB;

    /// <summary>A script that only reads runs on its socket loop while it takes no longer. A change of threads costs a fifth of that.</summary>
    public const int PromptScriptMicroseconds = 250;

    /// <summary>The most threads of one queue of slow commands; further commands wait.</summary>
    public const int SlowCommandsMax = 8;

    /// <summary>The least, on a machine with few CPUs.</summary>
    public const int SlowCommandsMin = 2;

    /// <summary>The stack of such a thread. It counts for <c>ulimit -d</c>.</summary>
    public const int SlowCommandStackBytes = 2 * MiB;

    /// <summary>A slow read counts as short up to this work by the meter, which takes a few milliseconds. The time is for reads of cold pages.</summary>
    public static readonly (long Work, long Milliseconds) ShortRead = (500_000, 200);

    /// <summary>Beyond this it counts as long.</summary>
    public static readonly (long Work, long Milliseconds) MediumRead = (32_000_000, 5_000);

    /// <summary>Each slow read has so much memory beside what all of them share.</summary>
    public const long OwnReadBytes = 1 * MiB;

    /// <summary>A read keeps its memory so long while its client takes the reply. Then only the bound of all clients' buffers covers that.</summary>
    public static readonly TimeSpan UnsentReadPatience = TimeSpan.FromSeconds(2);

    /// <summary>So long after a client has stopped sending, its slow read finds out whether it still listens.</summary>
    public const int EndedReadMilliseconds = 2_000;

    /// <summary>A proxy may pass a close on as a half-close. So that read ends in any case after this time.</summary>
    public const int HalfClosedReadMillisecondsMax = 120_000;

    /// <summary>A read that needs a later state looks for it at most so often.</summary>
    public const int PostponedPollMilliseconds = 20;

    /// <summary>The bound for all such reads together.</summary>
    public const int PostponedPollsPerMillisecond = 4;

    /// <summary>Threads that wait for cold pages. The reads of further clients are started when one of them is free.</summary>
    public const int PageFetchersMax = 64;

    /// <summary>Commands behind a cold one in a pipeline, whose pages are read with its own.</summary>
    public const int ColdCommandsAhead = 128;

    /// <summary>A read that has met a cold page so often leaves its socket loop.</summary>
    public const int ColdReadFetchesMax = 10;

    /// <summary>A session keeps a buffer of this size for the next command that it holds.</summary>
    public const int HeldCommandBytesKept = 4 * KiB;

    /// <summary>How long the command of a client that sends nothing more waits or works before it answers, in milliseconds.</summary>
    public const int EndedClientMilliseconds = 10_000;

    /// <summary>The session of a publisher that is sent away reads commands for at most so long, while replies are outstanding.</summary>
    public const int PublisherDrainSeconds = 10;

    /// <summary>The rest of a dismissed client's pipeline may begin for <c>--leader-wait</c>. So many seconds later the client is cut off.</summary>
    public const int DismissalSeconds = 10;

    /// <summary>After its last reply, a connection waits so long for the client to close its side.</summary>
    public const int LingerMilliseconds = 5_000;

    /// <summary>A node that stops waits only so long for that, because an idle client does not notice the end.</summary>
    public const int StopLingerMilliseconds = 100;

    /// <summary>A stored key takes about so much more than the command that sets it.</summary>
    public const int StoredKeyBytes = 40;

    /// <summary>How long a client's received commands are worked off before others get their turn, in milliseconds.</summary>
    public const int TurnMilliseconds = 4;

    /// <summary>From so many pipelined reads on, a second pass after a read barrier costs less than their copies in a batch.</summary>
    public const int RoundPipelineCommandsMin = 4;

    /// <summary>Connections over the clients' limit that may be open at one time: other nodes', and clients' that are told so
    /// and closed.</summary>
    public const int ConnectionsBesideClients = 32;

    /// <summary>With room for fewer connections than this, those that have not said who they are have to go, oldest first.</summary>
    public const int AcceptRoomMin = 8;

    /// <summary>The first loop accepts so many connections of one end point in a row. Its other sockets come next.</summary>
    public const int AcceptsPerPassMax = 32;

    /// <summary>A node that stops waits so long for the connections that it has aborted.</summary>
    public static readonly TimeSpan AbortPatience = TimeSpan.FromSeconds(1);

    /// <summary>With no room at all, another of them has to go each time so many milliseconds have passed.</summary>
    public const int AcceptPauseMilliseconds = 10;

    /// <summary>CLUSTER REPLICATE waits so long for the node's vote. After that a learner answers OK.</summary>
    public const int CarryVoteMilliseconds = 5_000;

    /// <summary>It fails if the cluster has not taken the node in after so long. The client's next command waits as long for the cluster's users.</summary>
    public const int CarryJoinMilliseconds = 30_000;

    public const int CarryPollMilliseconds = 20;

    /// <summary>A connection may have waited this long for a node that was stopped, before it was accepted.</summary>
    public const int AcceptMilliseconds = 1000;

    /// <summary>File descriptors kept for everything that is not a client. A node in use has 150 open, most of them the
    /// runtime's libraries; the rest is for log segments, a snapshot, and the connections of <see cref="ConnectionsBesideClients"/>.</summary>
    public const int FilesBesideClients = 224;

    /// <summary>A start whose replay takes longer answers clients with <c>-LOADING</c>.</summary>
    public const int SilentReplayMilliseconds = 1000;

    /// <summary>The time between two lines of a restore's progress.</summary>
    public const int RestoreProgressMilliseconds = 2000;

    /// <summary>The parts of one PDEL or flush reach all shards within this time, also if the shards' clocks differ by the second that they may.</summary>
    public const int WipeSpanMilliseconds = 2000;

    /// <summary><c>kvnode restore --into</c> spends so much memory on the names of the keys that clients have written after a deletion. That is about two million.</summary>
    public const long LaterKeysBytesMax = 384L * MiB;

    /// <summary><c>kvnode restore --into</c> expects a replayed log to grow a store by its own length, but at most by this or by the size of the backup.
    /// A longer log mostly overwrites keys.</summary>
    public const long ScratchLogBytesMax = 1024L * MiB;

    /// <summary><c>kvnode restore --into</c> sends a value with a longer payload as commands. So no log entry is long, and other clients hardly wait.</summary>
    public const int PutBackPayloadBytesMax = 512 * KiB;

    /// <summary>That tool waits for its replies after so many bytes of RESTORE. They are no transaction, so the target lets other clients in between.</summary>
    public const int PutBackBatchBytes = 1024 * KiB;

    /// <summary>The same after so many keys.</summary>
    public const int PutBackBatchKeys = 10_000;

    /// <summary>That tool gives up when its target has failed for so long. An election or a hand-over of slots is much shorter.</summary>
    public const int PutBackPatienceMilliseconds = 60_000;

    /// <summary>The TTL of a temporary key of that tool, which each piece of the value renews. The key outlives a killed run by this time.</summary>
    public const int PutBackDraftMilliseconds = 2 * PutBackPatienceMilliseconds;

    /// <summary>That tool begins a large value so often if failovers interrupt it, or its temporary key disappears.</summary>
    public const int PutBackAttemptsMax = 5;

    /// <summary>That tool names so many keys of each outcome.</summary>
    public const int PutBackShownKeysMax = 5;

    /// <summary>That tool reads the log so often after it has put the keys back, if clients keep writing the keys that it must correct.</summary>
    public const int PutBackChecksMax = 5;

    /// <summary>The longest key that this tool shows.</summary>
    public const int PutBackShownKeyBytesMax = 128;

    /// <summary>After an RDB export, its schedule rests so many times as long. So it takes at most a tenth of the time.</summary>
    public const int ExportRestsOfRun = 9;

    /// <summary>With less room than this, the draft of an export is deleted at once, and not in paced steps.</summary>
    public const int ExportUrgentSpareBytes = 64 << 20;

    /// <summary>The node appends so much to Redis's increment before it looks at the disk's room again.</summary>
    public const int IncrementUncheckedBytes = 256 << 10;

    /// <summary>The addresses of the members end within so many bytes of an export.</summary>
    public const int ExportHeadBytesMax = 64 << 10;

    /// <summary>The rest doubles with each further export that fails, at most so many times. One that lacks room fills the disk before it fails.</summary>
    public const int ExportRestDoublingsMax = 5;

    /// <summary>As in Redis, the schedule repeats a failed export no sooner.</summary>
    public static readonly TimeSpan ExportRetryTimeMin = TimeSpan.FromSeconds(5);

    /// <summary>A follower that stops waits so long for the committed entries, before its last export.</summary>
    public static readonly TimeSpan ExportCatchUpTimeMax = TimeSpan.FromSeconds(2);

    /// <summary>A restore or a recovery warns when the machine's clock is so far behind the old cluster's.</summary>
    public const int ClockBehindMilliseconds = 10_000;

    /// <summary>With fewer the program does not start: the runtime could not even load all of it.</summary>
    public const int FilesMin = FilesBesideClients + 8;

    /// <summary>Log lines waiting for a reader of standard error; beyond, lines are dropped and counted.</summary>
    public const int LogLinesQueuedMax = 4_096;

    /// <summary>Longest message of a log line, in characters; the rest is cut.</summary>
    public const int LogMessageCharsMax = 8 * KiB;

    /// <summary>How long a connection over the clients' limit may take to say that it is another node's, in milliseconds;
    /// less when room runs short.</summary>
    public const int PeerHelloMilliseconds = 1_000;

    /// <summary>The first line of an HTTP request. A long value belongs into the body.</summary>
    public const int HttpRequestLineBytesMax = 256 * KiB;

    /// <summary>How long the headers of an HTTP request may take, in milliseconds.</summary>
    public const int HttpHeadersMilliseconds = 10_000;

    /// <summary>Commands, and replies, between an HTTP connection and its session, before the one waits for the other.</summary>
    public const int HttpPipeBytesMax = 64 * KiB;

    /// <summary>Tickets of the web UI's writes that a node has issued, and that are not used yet. A further one displaces the oldest.</summary>
    public const int HttpTicketsMax = 4096;

    /// <summary>A body or a reply of HTTP is long beyond this.</summary>
    public const int HttpShortBytesMax = 1 * MiB;

    /// <summary>All long ones together, at one time, but for one that is alone. Their answers take two or three times as much again. Beyond,
    /// a request gets the status 503.</summary>
    public static long HttpLongBytesMax => (256L * MiB) >> ProtocolLimits.Halvings;

    /// <summary>A node that has more committed entries to apply is not ready.</summary>
    public const int ReadyLagEntriesMax = 10_000;

    /// <summary>One answer between members has the zones of all.</summary>
    public const int ZoneLengthMax = 255;

    /// <summary>Addresses in <c>--join</c>. Their text goes from node to node in a field of 64 KiB.</summary>
    public const int JoinListMax = 128;

    /// <summary>Bytes received from one connection before its code asks for them. Then the socket's own buffer fills.</summary>
    public const int SocketInputBytesMax = 1 * MiB;

    /// <summary>Bytes that one connection's socket has not taken yet, before its code waits for it.</summary>
    public const int SocketOutputBytesMax = 64 * KiB;

    /// <summary>Received at a time; more after a piece that was full.</summary>
    public const int SocketReceiveBytesMin = 4 * KiB;

    public const int SocketReceiveBytesMax = 64 * KiB;

    /// <summary>A connection keeps an array of this size for its replies.</summary>
    public const int ShortReplyBytesMax = 512;

    /// <summary>The first pooled array of a connection's unsent bytes. Replies that fill it do not wait for the end of the loop's pass, so they need no copy.</summary>
    public const int SocketSendBytesMin = 16 * KiB;

    /// <summary>Each further array. A reply of this length or more never waits for others, and goes to the socket without a copy, as far as that takes it.</summary>
    public const int SocketSendBytesMax = 64 * KiB;

    /// <summary>How long the handshake of TLS may take, in milliseconds.</summary>
    public const int TlsHandshakeMilliseconds = 10_000;

    /// <summary>Inside TLS: encrypted, and read, at a time.</summary>
    public const int TlsPieceBytes = 16 * KiB;

    /// <summary>Inside TLS: replies waiting to be encrypted before the session counts its client as behind.</summary>
    public const int TlsOutputBytesMax = 64 * KiB;

    /// <summary>How long a stopping node waits for its last log lines to be taken.</summary>
    public const int LogDrainMillisecondsMax = 1_000;

    /// <summary>Large writes on their way, over all clients; beyond, further ones are not read to their end.</summary>
    public static int LargeCommandsBytesMax => FullQueueBytes >> ProtocolLimits.Halvings;

    /// <summary>A connection with so many bytes of paced commands reads no more until they are answered.</summary>
    public const int BacklogBytesMax = 1024 * KiB;

    /// <summary>The same over all connections. Beyond, each has one such command.</summary>
    public static int AllBacklogsBytesMax => UncommittedBytesMax / 2;

    /// <summary>A lane has at most so many paced batches of light connections, and as many of heavy ones.</summary>
    public const int PacedBatchesMax = 2;

    /// <summary>A lane has a further light batch for each so many milliseconds that a commit waits for other members.</summary>
    public const int LightBatchMilliseconds = 2;

    /// <summary>A write of another client may wait until all of them are applied.</summary>
    public const int FarLightBatchesMax = 8;

    /// <summary>Reads that wait together and are more than this run on a thread that nothing else waits for.</summary>
    public const int LongReadsBytes = 64 * KiB;

    /// <summary>Waiting for the log, over all clients, large writes aside; beyond, clients wait before they may add more.</summary>
    public static int UncommittedBytesMax => FullQueueBytes >> ProtocolLimits.Halvings;

    /// <summary>Each of these two on a node with enough memory.</summary>
    public const int FullQueueBytes = 64 * MiB;

    /// <summary>Behind a command for a served slot, the gate lets so many of the same pipeline pass without a look at theirs.</summary>
    public const int UnseenCommandsMax = 15;

    /// <summary>Operations of one client handed over and not answered; beyond, its next command is not read yet.</summary>
    public const int OutstandingOperationsMax = 16_384;

    /// <summary>A node asks the other members for the cluster's pause at most so often.</summary>
    public const int PauseLearnMilliseconds = 20;

    /// <summary>A leader that has just started waits so long for a member that knows of a pause.</summary>
    public static readonly TimeSpan PauseLearnPatience = TimeSpan.FromMilliseconds(500);

    /// <summary>A wait for the other members' part in a pause takes so much more than <c>--leader-wait</c>, which may be 0.</summary>
    public static readonly TimeSpan PausePatienceMin = TimeSpan.FromSeconds(2);

    /// <summary>A recording of HOTKEYS without DURATION stops after so long, because it slows each command, and its operator may forget it.</summary>
    public const int HotKeySecondsDefault = 3600;

    /// <summary>A member that joins a recording later than this says that its counts are incomplete.</summary>
    public const int HotKeyLateMilliseconds = 1000;

    /// <summary>Another shard may take so much more than <c>--leader-wait</c> to report its hot keys, because it waits for a silent member.</summary>
    public static readonly TimeSpan HotKeyMemberPatience = TimeSpan.FromSeconds(3);

    /// <summary>A PAUSE or UNPAUSE that meets a later one at another member begins again so often.</summary>
    public const int PauseAttemptsMax = 3;

    /// <summary>While a client waits for the outcome of a pop in doubt, the node tries so often to commit an entry that decides it.</summary>
    public const int DoubtProbeMilliseconds = 250;

    /// <summary>A write that may return so much reserves the memory for its reply first.</summary>
    public const int ReservedReplyBytesMin = 1 * MiB;

    /// <summary>At most so many equal blocking pops of a pipeline share an entry.</summary>
    public const int ReadyPopsMax = 128;

    /// <summary>A longer blocking pop is never proposed within its pass.</summary>
    public const int ReadyPopBytesMax = 1 * KiB;

    /// <summary>The estimated replies of those pops together.</summary>
    public const int ReadyPopsReplyBytesMax = 128 * KiB;

    /// <summary>A session keeps the buffer of such replies up to this length.</summary>
    public const int KeptPopReplyBytesMax = 4 * KiB;

    /// <summary>A report such as PUBSUB CHANNELS may run on a socket loop only if its command has at most so many bytes.</summary>
    public const int ShortReportArgumentBytesMax = 128;

    /// <summary>PUBSUB CHANNELS runs on a socket loop for up to so many channels, whose names have at most <see cref="PromptChannelBytesMax"/> together.</summary>
    public const int PromptChannelsMax = 256;

    public const int PromptChannelBytesMax = 8 * KiB;

    /// <summary>Reports share a reading of the process's memory for so long. Redis takes one every 100 ms.</summary>
    public const int ProcessMemoryMilliseconds = 10;

    /// <summary>Behind so many outstanding operations, the session estimates the reply of each shorter pop too.</summary>
    public const int UncountedPopsMax = 32;

    /// <summary>A write that waits for that memory fails if no other client finishes its reply for so long.</summary>
    public static readonly TimeSpan ReplyRoomPatience = TimeSpan.FromSeconds(30);

    /// <summary>The clients of a member with edited lines wait so long for the leader to compare them with those of the other voters.</summary>
    public static readonly TimeSpan LinesJudgedTimeMax = TimeSpan.FromSeconds(10);

    /// <summary>The clients of an empty node wait so long for its search for a former cluster, in addition to <c>--leader-wait</c>.</summary>
    public static readonly TimeSpan FirstChecksTimeMax = TimeSpan.FromSeconds(6);

    /// <summary>A single node puts a large write up to this size into its log as any other. It has nobody to send the bytes ahead to, and their copy is quick.</summary>
    public const int InOrderCommandBytesMax = 1536 * KiB;

    /// <summary>The replies to a client's writes go into a file beyond one in so many bytes of <c>--client-output-buffer</c>.</summary>
    public const int ReplyMemoryShare = 8;

    /// <summary>The file of a long reply is read in pieces of this size.</summary>
    public const int ReplyFilePieceBytes = 512 * KiB;

    /// <summary>Replies of one batch gathered before they are put aside, in pieces of about this size.</summary>
    public const int HeldReplyBytes = 1 * MiB;

    /// <summary>
    /// Replies streamed at one time. Each holds a view, and with it one of the store's readers: without this limit enough
    /// slow clients would leave none for the apply thread. A further one takes the place of the slowest.
    /// </summary>
    public const int StreamsMax = 1_024;

    /// <summary>A node streams one reply for each so many bytes of its clients' memory. A reply that waits holds about half of this.</summary>
    public const int StreamClientBytes = 512 * KiB;

    /// <summary>The least that a client must take of a streamed reply, in bytes a second.</summary>
    public const int StreamBytesPerSecondMin = 256 * KiB;

    /// <summary>How far a client may fall behind that, in milliseconds.</summary>
    public const int StreamLagMillisecondsMax = 30_000;

    /// <summary>
    /// Streamed replies may always keep as many bytes as this many write buffers, and so much memory at most. Disk they may keep
    /// up to the size of the store.
    /// </summary>
    public const int StreamKeptBuffersMax = 4;

    /// <summary>A start looks up so many replayed keys to count them, and fewer if each may need a read from the disk.</summary>
    public const int StartLookupsMax = 1_000_000;

    /// <inheritdoc cref="StartLookupsMax"/>
    public const int StartColdLookupsMax = 2000;

    /// <summary>A client that was waited for no longer than this, in milliseconds, is not cut off for what its reply
    /// keeps.</summary>
    public const int StreamWaitMilliseconds = 2_000;

    /// <summary><c>--query-buffer</c>: the longest command, and so the most a client's unread input may hold.</summary>
    public static Bounds QueryBufferBytes { get; } = new(2 * MiB, 256 * MiB, 1024 * MiB);

    /// <summary><c>--client-output-buffer</c>: replies a client has not taken yet, before it is disconnected.</summary>
    public static Bounds OutputBufferBytes { get; } = new(2 * MiB, 256 * MiB, 1024 * MiB);

    /// <summary><c>--max-clients</c>: connections open at one time. Lowered at start to what the system allows.</summary>
    public static Bounds Clients { get; } = new(1, 10_000, 1_000_000);

    /// <summary><c>--threads</c>: socket loops. The default leaves half of the processors to the log, the applier, the flush and the kernel.
    /// Beyond eight loops, the applier bounds the writes.</summary>
    public static Bounds Threads { get; } = new(1, DefaultThreads(Environment.ProcessorCount), SocketLoop.CountMax);

    /// <param name="processors">The processors that the process may use, by its affinity and its container's quota.</param>
    public static int DefaultThreads(int processors) => Math.Clamp(processors / 2, 1, 8);

    /// <summary><c>--snapshots-keep</c>: snapshots left in the directory after a new one is complete.</summary>
    public static Bounds SnapshotsKeep { get; } = new(1, 3, 1_000);

    /// <summary>A read over shards keeps the names of so many changed keys of its range. Beyond that it begins again.</summary>
    public const int ProbedRangeBytesMax = 1024 * KiB;

    /// <summary>The memory of such a name, beside its bytes.</summary>
    public const int ProbedKeyBytes = 64;

    /// <summary>A front remembers so many sets of slots by their texts.</summary>
    public const int SlotTextsMax = 1024;

    /// <summary>A node that has replayed its log and gets no client begins to flush after so long.</summary>
    public static TimeSpan FirstReplyWaitMax { get; } = TimeSpan.FromSeconds(5);

    /// <summary>A node that stops flushes for so long. The chart and the unit allow 60 seconds for the whole stop.</summary>
    public static TimeSpan StopFlushTimeMax { get; } = TimeSpan.FromSeconds(25);

    /// <summary>A start writes its pid file and ends the wait for a daemon after this time, even if it still loads.</summary>
    public static TimeSpan UnannouncedStartTimeMax => TimeSpan.FromSeconds(30);

    /// <summary>The owner of a guest waits so long for its stop after a fatal error.</summary>
    public static TimeSpan FailedStopTimeMax { get; } = TimeSpan.FromSeconds(30);

    /// <summary>A rescue backup waits so long for the batch in progress. A batch that has failed may never end.</summary>
    public static TimeSpan RescueBatchWaitMax { get; } = TimeSpan.FromMinutes(2);

    /// <summary>Between two attempts to write a rescue backup.</summary>
    public static TimeSpan RescuePause { get; } = TimeSpan.FromSeconds(2);

    public static TimeSpan RescuePauseInStop { get; } = TimeSpan.FromMilliseconds(500);

    /// <summary>A node that is told to stop still makes so many attempts, because the deletion may have taken its first files.</summary>
    public const int RescueAttemptsMin = 3;

    /// <summary>The address space that a guest's store begins with. A process has 128 TiB for itself and all its guests.</summary>
    public const long GuestMapBytes = 128L << 30;

    /// <summary>Without <c>--memory</c>, a guest plans with one of so many parts of the memory that its process may use.</summary>
    public const int GuestMemoryParts = 4;

    /// <summary><c>--write-buffer</c>: writes gathered in memory before they are flushed into LMDB in one commit.</summary>
    public static Bounds WriteBufferBytes { get; } = new(1 * MiB, 128 * MiB, 1024 * MiB);

    /// <summary><c>--memory</c>: the least that it may say.</summary>
    public const long MemoryBytesMin = 160 * MiB;

    /// <summary><c>--backup-every</c>.</summary>
    public static Bounds BackupSeconds { get; } = new(1, 86_400, 366 * 86_400);

    /// <summary><c>--backup-keep-days</c>; 0: for ever.</summary>
    public static Bounds BackupKeepDays { get; } = new(0, 7, 36_600);

    /// <summary><c>--wal-segment-size</c>: one file of the log, zero-filled before use.</summary>
    public static Bounds WalSegmentBytes { get; } = new(1 * MiB, 64 * MiB, 1024 * MiB);

    /// <summary>An automatic compaction frees at least so much, so small files are left alone.</summary>
    public const long CompactionGainBytesMin = 64 * MiB;

    /// <summary>A store whose keys have not changed for so long is quiet. After half of it, its write buffer is flushed.</summary>
    public static TimeSpan CompactionQuietTime { get; } = TimeSpan.FromSeconds(10);

    /// <summary>The least time between two such flushes.</summary>
    public static TimeSpan CompactionFlushPause { get; } = TimeSpan.FromSeconds(15);

    /// <summary>Free space that writes have not needed for so long counts as unused.</summary>
    public static TimeSpan CompactionWatchTime { get; } = TimeSpan.FromMinutes(10);

    /// <summary>The pause after the first compaction of a series. Each further one is four times as long.</summary>
    public static TimeSpan CompactionPauseMin { get; } = TimeSpan.FromSeconds(30);

    /// <summary>The least pause before a compaction that would only repeat the last one.</summary>
    public static TimeSpan CompactionRepeatPause { get; } = TimeSpan.FromHours(1);

    /// <summary>Twice this time without a compaction ends a series.</summary>
    public static TimeSpan CompactionPauseMax { get; } = TimeSpan.FromHours(6);

    /// <summary>A member that has not answered for so long counts as down, and holds up no compaction or repair.</summary>
    public static TimeSpan TurnSilenceMax { get; } = TimeSpan.FromSeconds(10);

    /// <summary>A claim to compact or repair next ends if its member does not renew it for so long.</summary>
    public static TimeSpan TurnClaimTime { get; } = TimeSpan.FromSeconds(30);

    /// <summary>A larger log gives up what it can while the store uses its reserve, because the flushes of deletions need the space.</summary>
    public const long LogBytesOnReserve = 3 * MiB;

    /// <summary>On the disk reserve, a worker may write so many times the length of each job that it has taken.</summary>
    public const int JobCreditCopies = 3;

    /// <summary>The worker may also write so much more. Sidekiq keeps 10,000 characters of an error with a retry.</summary>
    public const int JobCreditBytes = 16 * KiB;

    /// <summary>Writes that name a job's ID get so much more. RQ pops only the ID and stores the whole job again, and a job may create many others.</summary>
    public const int JobIdCreditBytes = 256 * KiB;

    /// <summary>A connection saves the credit of so many jobs, because workers prefetch.</summary>
    public const int JobCreditsOfClientMax = 32;

    /// <summary>A node remembers between so many and twice as many IDs of taken jobs.</summary>
    public const int TakenJobIdsMax = 30_000;

    /// <summary>A node that is short of disk reads the jobs of other nodes' clients up to this length.</summary>
    public const int TakenJobBytesMax = 16 * MiB;

    /// <summary>The longest command with which a worker may register on the disk reserve.</summary>
    public const int RegistrationBytesMax = 4 * KiB;

    /// <summary>The rate limit of these commands.</summary>
    public const int RegistrationBytesPerSecond = 64 * KiB;

    /// <summary><c>--scrub-interval</c>.</summary>
    public static Bounds ScrubSeconds { get; } = new(0, 86_400, 366 * 86_400);

    /// <summary><c>--scrub-share</c>.</summary>
    public static Bounds ScrubSharePercent { get; } = new(1, 3, 100);

    /// <summary>From the node's start to its first pass, and from a step that it has missed to its next attempt.</summary>
    public static TimeSpan ScrubFirstDelay { get; } = TimeSpan.FromSeconds(10);

    /// <summary>From a finding to the next pass, which shows whether it is gone.</summary>
    public static TimeSpan ScrubPauseAfterFinding { get; } = TimeSpan.FromSeconds(60);

    /// <summary>The longest pause between two steps. A step may have taken long because its process was stopped.</summary>
    public static TimeSpan ScrubPauseMax { get; } = TimeSpan.FromSeconds(60);

    /// <summary>Members wait so long for one that has not applied a step's entry yet.</summary>
    public static TimeSpan ScrubLagMax { get; } = TimeSpan.FromSeconds(5);

    /// <summary>Members wait so long for one that is hashing a range.</summary>
    public static TimeSpan ScrubHashTimeMax { get; } = TimeSpan.FromMinutes(2);

    /// <summary>A pass without a step for so long has ended.</summary>
    public static TimeSpan ScrubSilenceMax { get; } = TimeSpan.FromMinutes(4);

    /// <summary>A damaged store flushes a write buffer of up to so many keys at once. A busier one keeps its usual flushes.</summary>
    public const int HealingFlushKeysMax = 100;

    /// <summary>A log line names so many users.</summary>
    public const int LoggedLinesMax = 50;

    /// <summary>A log line has so many bytes of the name of a key.</summary>
    public const int LoggedKeyBytesMax = 100;

    /// <summary>The least time between two log lines about the same kind of finding.</summary>
    public static TimeSpan FindingLogInterval { get; } = TimeSpan.FromSeconds(10);

    /// <summary><c>--disk-reserve</c>.</summary>
    public static Bounds DiskReservePercent { get; } = new(0, 10, 50);

    /// <summary><c>--store-slack</c>.</summary>
    public static Bounds StoreSlackPercent { get; } = new(0, 100, 400);

    public static Bounds LogKeepBytes { get; } = new(4 * MiB, 1024 * MiB, 1024L * 1024 * MiB);

    /// <summary>The time of <c>kvnode cli</c>. By default it is longer than a command waits for a leader.</summary>
    public static Bounds CliWaitSeconds { get; } = new(0, 20, 86_400);

    public static Bounds LeaderWaitMilliseconds { get; } = new(0, 5_000, 600_000);

    public static Bounds ElectionMilliseconds { get; } = new(50, 1_000, 60_000);

    public static Bounds ReplicaPriority { get; } = new(0, 100, int.MaxValue);

    /// <summary>Checks the relations; every start does, so a careless edit ends the first test and not a node in service.</summary>
    public static void Check()
    {
        Bounds[] all =
        [
            CommandLimits.ValueBytes, QueryBufferBytes, OutputBufferBytes, Clients, CommandLimits.IdleSeconds, CommandLimits.KeepAliveSeconds, SnapshotsKeep,
            WriteBufferBytes, WalSegmentBytes, LogKeepBytes, LeaderWaitMilliseconds, ElectionMilliseconds, BackupSeconds, BackupKeepDays,
            CommandLimits.ScriptSteps, CommandLimits.ScriptMemoryBytes, StoreSlackPercent, DiskReservePercent, ScrubSeconds, ScrubSharePercent,
        ];
        foreach (var bounds in all)
        {
            Require(bounds.Contain(bounds.Default));
        }

        Require(CommandLimits.KeyBytesMax < ProtocolLimits.CommandBytesAroundValue);
        Require(CommandLimits.EntryBytesSoft * 16 <= UncommittedBytesMax);
        Require(HeldReplyBytes < ProtocolLimits.PooledBufferBytesMax);
        Require(AcceptRoomMin < ConnectionsBesideClients);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Min <= QueryBufferBytes.Min);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Min <= OutputBufferBytes.Min);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Default <= QueryBufferBytes.Default);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Default <= OutputBufferBytes.Default);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Max <= QueryBufferBytes.Max);
        Require(ProtocolLimits.CommandBytesAroundValue + CommandLimits.ValueBytes.Max <= OutputBufferBytes.Max);
    }

    private static void Require(bool holds, [CallerArgumentExpression(nameof(holds))] string relation = "")
    {
        if (!holds)
        {
            throw new InvalidOperationException($"Limits: not true: {relation}");
        }
    }
}
