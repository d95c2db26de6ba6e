using System.Diagnostics;
using KvNode.Commands.Settings;

namespace KvNode.Commands.Stats;

/// <summary>Server-wide counters; written with Interlocked, read at any time.</summary>
internal sealed class ServerStats
{
    public long ConnectionsReceived;
    public long ConnectionsRejected;

    /// <summary>Connections that protected mode has refused, and that no log line has counted yet.</summary>
    public long ConnectionsDenied;
    public LoopCounter CommandsProcessed;
    public LoopCounter NetInputBytes;
    public LoopCounter NetOutputBytes;

    /// <summary>Reads from and writes to clients.</summary>
    public LoopCounter NetReads;

    /// <inheritdoc cref="NetReads"/>
    public LoopCounter NetWrites;

    /// <summary>Bytes from the Redis that the cluster follows.</summary>
    public long ReplicationInputBytes;

    /// <summary>Bytes to plain replicas.</summary>
    public long ReplicationOutputBytes;

    /// <summary>Fields that were removed from hashes which stay. The apply thread's.</summary>
    public long ExpiredFields;

    /// <summary>The apply thread's.</summary>
    public long EvictedScripts;

    /// <summary>Commands of blocked clients that have followed a push into the log before its commit.</summary>
    public long EarlyWakes;

    public LoopCounter KeyspaceHits;
    public LoopCounter KeyspaceMisses;
    public long ClientsClosedByLimit;
    public long ClientsClosedByQueryBuffer;

    /// <summary>Clients that were disconnected because all together held too much memory.</summary>
    public long ClientsEvicted;

    /// <summary>Slow reads that have a thread now.</summary>
    public long SlowReadsRunning;

    /// <summary>Slow reads that wait for a thread, for memory or for a backfill.</summary>
    public long SlowReadsWaiting;
    public long ClientsClosedIdle;

    public long EvictedKeys;

    /// <summary>Commands and transactions with keys of several slots, in cluster mode. A shard refuses them.</summary>
    public long CrossSlotCommands;

    /// <summary>Copies for plain replicas.</summary>
    public long FullSyncs;

    /// <summary>Replicas that went on without one.</summary>
    public long PartialSyncs;

    /// <summary>Replicas that wanted to, and needed a copy.</summary>
    public long PartialSyncsRefused;

    /// <summary>When SAVE, BGSAVE or RAFTSNAPSHOT succeeded last, in seconds since 1970; at first when the node started.</summary>
    public long LastSave = DateTimeOffset.UtcNow.ToUnixTimeSeconds();

    /// <summary>How long the last of them took; -1 before the first.</summary>
    public long LastSaveSeconds = -1;

    /// <summary>Stopwatch's time at which the present BGSAVE began; 0: none runs.</summary>
    public long SaveBegan;

    public long Saves;

    /// <summary>Calls of BGREWRITEAOF.</summary>
    public long LogRewrites;

    /// <summary>The calls that have failed since one succeeded.</summary>
    public long LogRewriteFailures;

    /// <summary>The size of the log at the start, or after the last of them.</summary>
    public long LogBaseBytes;

    public long KeysAtStart;

    /// <summary>1 while BGSAVE is under way.</summary>
    public int IsSaving;

    public bool HasSaveFailed;

    /// <summary>Somebody was connected within the last second.</summary>
    public volatile bool HasClients;

    /// <summary>Null: HOTKEYS does not record.</summary>
    public volatile HotKeyCounts? HotKeys;

    private CommandStats[] _commands = [];
    private long _dataPeakBytes;
    private volatile ClusterSettings _settings = ClusterSettings.Default;
    private Sample _sample = new(Stopwatch.GetTimestamp(), 0, 0, 0, 0, 0);

    public ServerStats()
    {
        Reads = new RequestTimes("read", Latency);
        Writes = new RequestTimes("commit", Latency);
        Timeline = new RequestTimeline(Reads, Writes);
    }

    /// <summary>The settings of the cluster that were applied last.</summary>
    public ClusterSettings Settings => _settings;

    /// <summary>Null: the eviction policy does not ask how keys are used.</summary>
    public KeyUses? KeyUses { get; private set; }

    /// <summary>Called on a reader's thread for the first read after a report to the leader.</summary>
    public Action? HasReadsToReport { get; set; }

    public ErrorCounts Errors { get; } = new();

    public NamespaceStats Namespaces { get; } = new();

    public EntryStats Entries { get; } = new();

    public CommandLog SlowLog { get; } = new();

    public CommandLog LargeRequests { get; } = new() { Threshold = ClusterSettings.Default.LargeRequestBytes };

    public CommandLog LargeReplies { get; } = new() { Threshold = ClusterSettings.Default.LargeReplyBytes };

    public LatencyEvents Latency { get; } = new();

    public RequestTimes Reads { get; }

    public RequestTimes Writes { get; }

    public RequestTimeline Timeline { get; }

    /// <summary>Commands of the last second.</summary>
    public double CommandsPerSecond { get; private set; }

    public double InputBytesPerSecond { get; private set; }

    public double OutputBytesPerSecond { get; private set; }

    public (double Input, double Output) ReplicationBytesPerSecond { get; private set; }

    /// <summary>For how long the data has been larger than <c>maxmemory</c>: in all, and since it last was not.</summary>
    public (long TotalMs, long CurrentMs) OverLimit { get; private set; }

    public FrontStats Front { get; } = new();

    public RefusalForecast Forecast { get; } = new();

    /// <summary>Counts the keys that blocked clients wait for, and those of them whose deletion ends a wait.</summary>
    public Func<(int Keys, int EndingWaits)> CountWaitedKeys { get; set; } = static () => default;

    /// <summary>A report calls it after it has counted the blocked clients. Its reader expects them to be blocked before its next write, so their
    /// delayed read barriers begin.</summary>
    public Action BlockedClientsShown { get; set; } = static () => { };

    /// <summary>The memory that the process may use, who says so, and the most that the node takes by its formula.</summary>
    public (long LimitBytes, string Source, long BoundBytes) Memory { get; set; } = (0, "machine", 0);

    /// <summary>The most that <see cref="MeasureHeap"/> has found.</summary>
    public long HeapPeakBytes { get; private set; }

    public MemoryPurges Purges { get; } = new();

    /// <summary>Remembers the size of the data.</summary>
    /// <returns>The greatest so far.</returns>
    public long NoteDataset(long bytes) => _dataPeakBytes = Math.Max(_dataPeakBytes, bytes);

    /// <summary>Bytes of the managed heap.</summary>
    public long MeasureHeap()
    {
        var heap = GC.GetTotalMemory(forceFullCollection: false);
        HeapPeakBytes = Math.Max(HeapPeakBytes, heap);
        return heap;
    }

    /// <summary>Computes the rates. Once a second.</summary>
    public void Measure(long dataBytes = 0)
    {
        _ = MeasureHeap();
        var now = new Sample(
            Stopwatch.GetTimestamp(), CommandsProcessed.Value, NetInputBytes.Value, NetOutputBytes.Value,
            Interlocked.Read(ref ReplicationInputBytes), Interlocked.Read(ref ReplicationOutputBytes));
        var seconds = Math.Max(0.001, Stopwatch.GetElapsedTime(_sample.Time, now.Time).TotalSeconds);

        // CONFIG RESETSTAT may have come between.
        CommandsPerSecond = Math.Max(0, now.Commands - _sample.Commands) / seconds;
        InputBytesPerSecond = Math.Max(0, now.Input - _sample.Input) / seconds;
        OutputBytesPerSecond = Math.Max(0, now.Output - _sample.Output) / seconds;
        ReplicationBytesPerSecond = (Math.Max(0, now.FromSource - _sample.FromSource) / seconds, Math.Max(0, now.ToReplicas - _sample.ToReplicas) / seconds);
        var overMs = _settings.MaxMemoryBytes is > 0 and var limit && dataBytes > limit ? (long)(1000 * seconds) : 0;
        OverLimit = (OverLimit.TotalMs + overMs, overMs == 0 ? 0 : OverLimit.CurrentMs + overMs);
        _sample = now;
        Timeline.Add(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), (long)Math.Round(CommandsPerSecond));
    }

    /// <summary>Takes the counters of the node's commands, to clear them and to have them timed. Once, before any command runs.</summary>
    public ServerStats Counting(IEnumerable<CommandStats> commands)
    {
        _commands = [.. commands];
        return this;
    }

    /// <inheritdoc cref="CommandStats.LookCloser"/>
    public void LookCloser() => Array.ForEach(_commands, static command => command.LookCloser());

    /// <summary>Keys that had expired when the statistics began.</summary>
    public long ExpiredBefore { get; private set; }

    /// <summary>Takes the thresholds of the cluster's settings over.</summary>
    public void Apply(ClusterSettings settings)
    {
        if (settings.SlowLogMicroseconds != SlowLog.Threshold)
        {
            // A command in 64 is not enough to find one that is not even slow.
            CommandStats.TimesAll = settings.SlowLogMicroseconds is >= 0 and < 1000;
            LookCloser();
        }

        SlowLog.Threshold = settings.SlowLogMicroseconds;
        SlowLog.LengthMax = settings.SlowLogLength;
        (LargeRequests.Threshold, LargeRequests.LengthMax) = (settings.LargeRequestBytes, settings.LargeRequestsLength);
        (LargeReplies.Threshold, LargeReplies.LengthMax) = (settings.LargeReplyBytes, settings.LargeRepliesLength);
        Latency.MillisecondsMin = settings.LatencyMilliseconds;
        Reads.IsTracked = Writes.IsTracked = settings.TracksLatency;
        var countsFrequency = settings.OrderOfUses == EvictionOrder.LeastFrequent;
        KeyUses = settings.OrderOfUses == EvictionOrder.None ? null
            : KeyUses is { } uses && uses.CountsFrequency == countsFrequency ? uses
            : new KeyUses(countsFrequency, hasReads: () => HasReadsToReport?.Invoke());
        Namespaces.KeepOnly(settings.Namespaces);
        _settings = settings;
    }

    /// <summary>Begins to count anew. The slow log stays.</summary>
    public void Clear(long expiredKeys)
    {
        ExpiredBefore = expiredKeys;
        _ = Interlocked.Exchange(ref EvictedKeys, 0);
        _ = Interlocked.Exchange(ref CrossSlotCommands, 0);
        Namespaces.Clear();
        Front.Clear();
        Forecast.Clear();
        _ = Interlocked.Exchange(ref FullSyncs, 0);
        _ = Interlocked.Exchange(ref PartialSyncs, 0);
        _ = Interlocked.Exchange(ref PartialSyncsRefused, 0);
        _ = Interlocked.Exchange(ref ConnectionsReceived, 0);
        _ = Interlocked.Exchange(ref ConnectionsRejected, 0);
        CommandsProcessed.Clear();
        NetInputBytes.Clear();
        NetOutputBytes.Clear();
        KeyspaceHits.Clear();
        KeyspaceMisses.Clear();
        _ = Interlocked.Exchange(ref ClientsClosedByLimit, 0);
        _ = Interlocked.Exchange(ref ClientsClosedByQueryBuffer, 0);
        _ = Interlocked.Exchange(ref ClientsEvicted, 0);
        _ = Interlocked.Exchange(ref ClientsClosedIdle, 0);
        _ = Interlocked.Exchange(ref ReplicationInputBytes, 0);
        _ = Interlocked.Exchange(ref ReplicationOutputBytes, 0);
        NetReads.Clear();
        NetWrites.Clear();
        (ExpiredFields, EvictedScripts, Saves, LogRewrites, OverLimit) = (0, 0, 0, 0, default);
        HeapPeakBytes = 0;
        Errors.Clear();
        Entries.Clear();
        Reads.Clear();
        Writes.Clear();
        Array.ForEach(_commands, static command => command.Clear());
    }

    private readonly record struct Sample(long Time, long Commands, long Input, long Output, long FromSource, long ToReplicas);
}
