using System.Diagnostics;
using System.Globalization;
using System.Text;
using KvNode.Commands.PubSub;
using KvNode.Commands.Stats;
using KvNode.Commands.Table;
using KvNode.Raft;
using KvNode.Server.Admin;
using KvNode.Server.Execution;
using KvNode.Storage;

namespace KvNode.Server.Http;

/// <summary>The figures of INFO for Prometheus, by its rules for names: base units, and <c>_total</c> for counters.</summary>
internal static class Metrics
{
    private const double Microsecond = 1e-6;

    /// <summary>Bounds of the histograms: each is four times the one before, from a microsecond to some four seconds.</summary>
    private const int HistogramBounds = 12;

    public static Task AnswerAsync(HttpResponse response, INodeControl node) =>
        HttpBody.WriteAsync(response, "text/plain; version=0.0.4; charset=utf-8", Encoding.UTF8.GetBytes(Write(node, includesProcess: true)));

    /// <param name="includesProcess">False: the memory and the CPU time of the process are left out, because the library's host measures these itself.</param>
    public static string Write(INodeControl node, bool includesProcess)
    {
        var text = new MetricsText();
        text.Begin("kvnode_info", "gauge", "The version of the program.");
        text.Add($"version=\"{ProductVersion.KvNode}\",redis_version=\"{node.State.ReportedVersion}\"", 1);
        text.Gauge("kvnode_uptime_seconds", "Time since the node started.", node.UptimeMs / 1000.0);
        text.Gauge("kvnode_clock_offset_seconds", "How far the members' clocks have stepped back, in sum. Negative: ahead.", node.Store.ClockOffset.Ms / 1000.0);
        if (node.CertificateDaysLeft is { } days)
        {
            text.Gauge("kvnode_tls_certificate_days_left", "Days until this node's certificate or a CA above it expires.", days);
            text.Gauge("kvnode_tls_certificate_lifetime_seconds", "The validity period of that certificate, and at least that of the node's.", node.CertificateLifetimeSeconds);
            text.Gauge("kvnode_tls_renewal_failed", "1 while the node's TLS files fail its check.", node.HasFailedRenewal ? 1 : 0);
        }

        WriteClients(text, node);
        UserReport.WriteMetrics(text, node);
        LatencyMetrics.WriteRequests(text, node.Stats);
        if (includesProcess)
        {
            WriteProcess(text);
        }

        WriteRaft(text, node.Status, isReady: HealthCheck.Problem(node) is null);
        WriteMembers(text, node.Status);
        text.Counter("kvnode_raft_copies_seen_total", "Processes that have started on a copy of a member's directory, and have asked this node in vain.", node.Metrics.CopiesSeen);
        if (node.Probes is { } probes)
        {
            text.Gauge("kvnode_raft_failure_tolerance", "Voters that may still fail before the majority is lost. Below 0 it is lost.", probes.FailureTolerance(node.Status));
            LatencyMetrics.WriteProbes(text, node.Status, probes);
            WriteDisk(text, probes.OwnDisk);
        }

        WriteLog(text, node);
        WriteStore(text, node);
        WriteMaxMemory(text, node);
        ScrubInfo.WriteMetrics(text, node);
        WriteBackups(text, node);
        if (node.IsClusterMode)
        {
            WriteFronts(text, node.Stats.Front);
        }

        foreach (var feature in node.State.Features)
        {
            feature.WriteMetrics(text, node);
        }

        WriteKeys(text, node);
        WriteCommands(text);
        return text.ToString();
    }

    private static void WriteClients(MetricsText text, INodeControl node)
    {
        var stats = node.Stats;
        text.Gauge("kvnode_connected_clients", "Connections of clients.", node.ClientCounts.Connected);
        text.Gauge("kvnode_blocked_clients", "Clients whose command waits.", node.ClientCounts.Blocked);
        node.Stats.BlockedClientsShown();
        text.Gauge("kvnode_pubsub_channels", "Channels with a subscriber on this node.", node.Channels.Count(TopicKind.Channel));
        text.Counter("kvnode_connections_received_total", "Connections accepted.", Interlocked.Read(ref stats.ConnectionsReceived));
        text.Counter("kvnode_connections_rejected_total", "Connections refused.", Interlocked.Read(ref stats.ConnectionsRejected));
        text.Counter("kvnode_commands_processed_total", "Commands of clients.", stats.CommandsProcessed.Value);
        text.Counter("kvnode_error_replies_total", "Replies that were errors.", stats.Errors.Total);
        text.Counter("kvnode_net_input_bytes_total", "Bytes received from clients.", stats.NetInputBytes.Value);
        text.Counter("kvnode_net_output_bytes_total", "Bytes sent to clients.", stats.NetOutputBytes.Value);
    }

    private static void WriteProcess(MetricsText text)
    {
        var memory = ProcessMemory.Read();
        text.Gauge("process_resident_memory_bytes", "Memory of the process.", memory.Resident);
        text.Gauge("kvnode_memory_anonymous_bytes", "The part of it that belongs to the process alone.", memory.Anonymous);
        text.Gauge("kvnode_memory_heap_bytes", "The managed heap.", GC.GetTotalMemory(forceFullCollection: false));
        text.Counter("process_cpu_seconds_total", "Processor time of the process.", Environment.CpuUsage.TotalTime.TotalSeconds);
    }

    private static void WriteRaft(MetricsText text, NodeStatus status, bool isReady)
    {
        text.Gauge("kvnode_ready", "1 while clients should be sent to this node.", isReady ? 1 : 0);
        text.Gauge("kvnode_raft_is_leader", "1 on the leader.", status.Role == RaftRole.Leader ? 1 : 0);
        text.Gauge("kvnode_raft_has_leader", "1 while this node knows a leader.", status.LeaderAddress is null ? 0 : 1);
        text.Gauge("kvnode_raft_term", "The term. Each election raises it.", status.Term);
        text.Gauge("kvnode_raft_cluster_level", "The cluster level in force.", status.Level);
        text.Gauge("kvnode_raft_program_level", "The cluster level of this node's binary.", status.ProgramLevel);
        text.Gauge("kvnode_raft_commit_index", "The last entry that cannot be lost.", status.CommitIndex);
        text.Gauge("kvnode_raft_applied_index", "The last entry that this node has applied.", status.AppliedIndex);
        text.Gauge("kvnode_raft_durable_index", "The last entry on this node's disk.", status.DurableIndex);
        text.Gauge("kvnode_raft_last_log_index", "The last entry of this node's log.", status.LastLog.Index);
    }

    private static void WriteMembers(MetricsText text, NodeStatus status)
    {
        text.Gauge("kvnode_raft_voters", "Members that have a vote.", status.Members.Count(static member => member.Voter));
        text.Begin("kvnode_raft_member_up", "gauge", "1 while this node reaches the member.");
        foreach (var member in status.Members)
        {
            text.Add(LabelsOf(member), member.Role is null ? 0 : 1);
        }

        text.Begin("kvnode_raft_member_lag_entries", "gauge", "Entries that the member has not got yet. Only the leader knows.");
        foreach (var member in status.Members)
        {
            // A leader knows nothing of the log of a member that has been down since its election.
            if (member.Match is { } match && (match > 0 || member.Role is not null))
            {
                text.Add(LabelsOf(member), RaftInfo.LagOf(status, match));
            }
        }

        text.Begin("kvnode_raft_member_sent_bytes_total", "counter", "Bytes of messages and snapshots that this node has sent to the member, after compression.");
        foreach (var member in status.Members)
        {
            if (status.Links is { } links && links.TryGetValue(member.Id, out var link))
            {
                text.Add(MetricsText.Label("member", member.Address), link.SentBytes);
            }
        }
    }

    private static string LabelsOf(RaftMember member) => $"{MetricsText.Label("member", member.Address)},voter=\"{(member.Voter ? 1 : 0)}\"";

    private static void WriteDisk(MetricsText text, MemberDisk? disk)
    {
        if (disk is not null)
        {
            text.Gauge("kvnode_disk_free_bytes", "Free space on the disk of the store, or on that of the log if it is fuller.", disk.FreeBytes);
            text.Gauge("kvnode_disk_size_bytes", "Size of that disk.", disk.SizeBytes);
        }
    }

    private static void WriteLog(MetricsText text, INodeControl node)
    {
        var metrics = node.Metrics;
        text.Gauge("kvnode_log_bytes", "Size of the log on disk.", node.Status.LogBytes);
        text.Gauge("kvnode_writes_refused", "1 while this node refuses writes.", node.Status.Refusal is null ? 0 : 1);
        text.Counter("kvnode_log_entries_total", "Entries appended.", metrics.Entries);
        text.Counter("kvnode_log_written_bytes_total", "Bytes written to the log.", metrics.LogBytesWritten);
        text.Begin("kvnode_log_sync_seconds", "summary", "Time that syncs of the log took.");
        text.Add("", metrics.SyncMicroseconds * Microsecond, "_sum");
        text.Add("", metrics.Syncs, "_count");
        text.Gauge("kvnode_log_sync_max_seconds", "The longest sync since the start.", metrics.SyncMicrosecondsMax * Microsecond);
    }

    private static void WriteStore(MetricsText text, INodeControl node)
    {
        var store = node.StoreStatus;
        text.Gauge("kvnode_dataset_bytes", "The size of the live data, which maxmemory limits.", node.DatasetBytes);
        text.Gauge("kvnode_store_file_bytes", "Size of the store's file.", store.FileBytes);
        text.Gauge("kvnode_store_live_bytes", "The part of the store's file that holds records.", store.LiveBytes);
        text.Gauge("kvnode_store_free_bytes", "The rest of the store's file, which RAFT COMPACT gives back.", store.FreeBytes);
        text.Gauge("kvnode_store_compact_in_progress", "1 while RAFT COMPACT runs.", store.Compaction.IsInProgress ? 1 : 0);
        text.Gauge("kvnode_store_compact_ratio", "The share of the store that it has copied.", store.Compaction.Progress.Percent / 100.0);
        text.Gauge("kvnode_store_compact_failed", "1 if the last compaction failed.", store.Compaction.LastOutcome == CompactionOutcome.Failed ? 1 : 0);
        text.Gauge("kvnode_store_buffer_bytes", "Writes in memory that the store does not have yet.", store.BufferBytes);
        text.Begin("kvnode_store_flush_seconds", "summary", "Time that it took to write them into the store.");
        text.Add("", store.FlushMicroseconds * Microsecond, "_sum");
        text.Add("", store.Flushes, "_count");
        text.Counter("kvnode_store_guarded_flushes_total", "Flushes that were repeated because LMDB failed to split a page.", store.GuardedFlushes);
        text.Gauge("kvnode_store_buffer_size_bytes", "The size at which a write buffer is flushed.", store.BufferSizeBytes);
        text.Counter("kvnode_store_write_stall_seconds_total", "Time that writes have waited for flushes.", store.StallMicroseconds * Microsecond);
    }

    private static void WriteMaxMemory(MetricsText text, INodeControl node)
    {
        text.Gauge("kvnode_maxmemory_bytes", "The setting maxmemory; 0 is no limit.", node.Stats.Settings.MaxMemoryBytes);
        text.Gauge("kvnode_maxmemory_unevictable_bytes", "The data that maxmemory-policy cannot evict; 0 without a limit.", node.UnevictableBytes);
        text.Gauge("kvnode_maxmemory_reached", "1 while writes that need space get -OOM.", node.IsFull ? 1 : 0);
        text.Counter("kvnode_maxmemory_refusals_total", "Replies that were -OOM.", node.Stats.Errors.OutOfMemory);
        NamespaceReport.WriteMetrics(text, node);
    }

    /// <summary>An age that is not known is left out, because 0 would look healthy.</summary>
    private static void WriteBackups(MetricsText text, INodeControl node)
    {
        if (node.Snapshots is [var newest, ..])
        {
            var ageMs = Math.Max(0, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - newest.UnixMs);
            text.Gauge("kvnode_snapshot_age_seconds", "Age of the newest backup on this node's disk, as SAVE writes them.", ageMs / 1000.0);
        }

        text.Gauge("kvnode_rdb_export_failed", "1 while rdb_export_error of INFO says why Redis's files are not written.", node.Export?.Status.Error is [_, ..] ? 1 : 0);
        if (node.Archive is not { Status: var status, Losses: var losses, IsPostponed: var isPostponed })
        {
            return;
        }

        text.Gauge("kvnode_archive_failed", "1 while archive_error of INFO names a problem with --backup-to.", status.Error is null ? 0 : 1);
        text.Gauge("kvnode_archive_postponed", "1 while a spare node has nothing to archive.", isPostponed ? 1 : 0);
        text.Counter("kvnode_archive_losses_total", "Times that this node has found a part of the archive damaged or gone.", losses.Count);
        if (status.FullBackupAge(node.TimeMs) is { } backup)
        {
            text.Gauge("kvnode_backup_age_seconds", "Age of the last full backup in the archive.", backup.TotalSeconds);
        }

        if (status.Age(node.TimeMs) is { } archive)
        {
            text.Gauge("kvnode_archive_age_seconds", "The archive has each write that was acknowledged so long ago.", archive.TotalSeconds);
        }
    }

    private static void WriteKeys(MetricsText text, INodeControl node)
    {
        var stats = node.Stats;
        text.Counter("kvnode_expired_keys_total", "Keys removed because their time was over.", node.StoreStatus.ExpiredKeys);
        text.Counter("kvnode_evicted_keys_total", "Keys removed to make room.", Interlocked.Read(ref stats.EvictedKeys));
        text.Counter("kvnode_keyspace_hits_total", "Reads that found their key.", stats.KeyspaceHits.Value);
        text.Counter("kvnode_keyspace_misses_total", "Reads that did not.", stats.KeyspaceMisses.Value);
        var (keys, expiring) = (new List<(int, long)>(), new List<(int, long)>());
        try
        {
            using var view = node.OpenPresentView();
            foreach (var database in view.ListDatabases())
            {
                view.Database = database;
                var counts = view.Counts;
                if (counts.Keys > 0)
                {
                    keys.Add((database, counts.Keys));
                    expiring.Add((database, counts.Expiring));
                }
            }
        }
        catch (IOException e) when (StoreDamage.Explains(e))
        {
            // The alert for this damage needs the other metrics.
            return;
        }

        WriteDatabases(text, "kvnode_keys", "Keys of each database that has some.", keys);
        WriteDatabases(text, "kvnode_expiring_keys", "Keys among them that expire.", expiring);
    }

    private static void WriteDatabases(MetricsText text, string name, string meaning, List<(int Database, long Keys)> counts)
    {
        text.Begin(name, "gauge", meaning);
        foreach (var (database, keys) in counts)
        {
            text.Add($"db=\"{database}\"", keys);
        }
    }

    private static void WriteCommands(MetricsText text)
    {
        var called = CommandTable.Default.All.Where(static spec => spec.Stats.Calls.Value > 0).ToArray();
        text.Begin("kvnode_command_failures_total", "counter", "Calls that answered an error, or were refused.");
        foreach (var command in called)
        {
            text.Add(
                $"command=\"{command.DisplayName}\"",
                Interlocked.Read(ref command.Stats.Failed) + Interlocked.Read(ref command.Stats.Rejected));
        }

        text.Begin("kvnode_command_duration_seconds", "histogram", "Time in the command itself, estimated from one call in 64 of fast commands.");
        foreach (var command in called)
        {
            WriteTimes(text, command.Stats, $"command=\"{command.DisplayName}\"");
        }
    }

    private static void WriteTimes(MetricsText text, CommandStats stats, string labels)
    {
        var times = stats.Cumulate(out var calls);
        for (var (i, bound) = (0, 1L); i < HistogramBounds; i++, bound *= 4)
        {
            // Powers without calls of their own are missing.
            var within = times.FindLast(time => time.Microseconds <= bound).Calls;
            text.Add(string.Create(CultureInfo.InvariantCulture, $"{labels},le=\"{bound * Microsecond:0.######}\""), within, "_bucket");
        }

        text.Add($"{labels},le=\"+Inf\"", calls, "_bucket");
        text.Add(labels, Interlocked.Read(ref stats.Ticks) / (double)Stopwatch.Frequency, "_sum");
        text.Add(labels, calls, "_count");
    }

    private static void WriteFronts(MetricsText text, FrontStats front)
    {
        text.Counter("kvnode_balancer_forwarded_requests_total", "Requests at the balancer port, and parts of them, that went to another shard.", front.Forwarded.Value);
        text.Counter("kvnode_balancer_repeated_reads_total", "Reads over shards that began again after a change.", Interlocked.Read(ref front.RepeatedReads));
        text.Counter("kvnode_balancer_errors_total", "Errors at the balancer port that a cluster without shards would not give.", Interlocked.Read(ref front.Errors));
    }
}
