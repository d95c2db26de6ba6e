using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using KvNode.Commands.Keys;
using KvNode.Commands.PubSub;
using KvNode.Commands.Scripting;
using KvNode.Commands.Settings;
using KvNode.Commands.Stats;
using KvNode.Commands.Table.Costs;
using KvNode.Storage;

namespace KvNode.Server.Admin;

/// <summary>INFO's sections about this node alone.</summary>
internal static class NodeInfo
{
    /// <summary>A new one at each start, as in Redis.</summary>
    private static readonly string RunId = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(20));

    /// <summary>The part of the section Server that the Sentinel port shows too, without a login.</summary>
    public static void Process(InfoFields to, INodeControl node, string mode, string? port)
    {
        to.Add("redis_version", node.State.ReportedVersion.ToString());
        to.Add("kvnode_version", ProductVersion.KvNode);
        to.Add("redis_mode", mode);
        to.Add("os", RuntimeInformation.OSDescription);
        to.Add("arch_bits", Environment.Is64BitProcess ? 64 : 32);
        to.Add("dotnet_version", Environment.Version.ToString());
        to.Add("openssl_version", ProductVersion.OpenSsl);
        to.Add("process_id", Environment.ProcessId);
        to.Add("run_id", RunId);
        if (port is not null)
        {
            to.Add("tcp_port", port);
        }

        to.Add("server_time_usec", (DateTime.UtcNow - DateTime.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond);
        to.Add("uptime_in_seconds", node.UptimeMs / 1000);
        to.Add("uptime_in_days", node.UptimeMs / 86_400_000);
    }

    /// <param name="showsCluster">The client is one of Redis Cluster.</param>
    public static void Server(InfoFields to, INodeControl node, bool showsCluster)
    {
        Process(to, node, showsCluster ? "cluster" : "standalone", node.Setting("port"));
        if (node.CertificateDaysLeft is { } days)
        {
            to.Add("tls_certificate_days_left", days);
            to.Add("tls_renewal_failed", node.HasFailedRenewal ? 1 : 0);
        }

        to.Add("executable", Environment.ProcessPath ?? "");
        to.AddConstants("redis_git_sha1:00000000 redis_git_dirty:0 redis_build_id:0 gcc_version:0.0.0 multiplexing_api:epoll");
        to.Add("io_threads_active", HasSeveralLoops(node) ? 1 : 0);
        to.Add("availability_zone", node.Zone);
        to.Add("config_file", node.ConfigFile);
        to.Add("monotonic_clock", "POSIX clock_gettime");

        // A node sends no notice to a supervisor, and does its periodic work once a second.
        to.AddConstants("process_supervised:no hz:1 configured_hz:1");
        Listeners(to, node);
    }

    /// <summary>Redis numbers them by their kind.</summary>
    private static void Listeners(InfoFields to, INodeControl node)
    {
        var isTls = node.CertificateDaysLeft is not null;
        if (node.Setting("bind") is { } hosts)
        {
            var binds = string.Concat(hosts.Split(' ').Select(static host => $",bind={(host.Length == 0 ? "*" : host)}"));
            if (!isTls || node.Setting("port") != node.Setting("tls-port"))
            {
                to.Add("listener0", $"name=tcp{binds},port={node.Setting("port")}");
            }

            if (isTls)
            {
                to.Add("listener2", $"name=tls{binds},port={node.Setting("tls-port")}");
            }
        }

        if (node.Setting("unixsocket") is { Length: > 0 } path)
        {
            to.Add("listener1", $"name=unix,bind={InfoFields.InList(path)}");
        }
    }

    public static void Clients(InfoFields to, INodeControl node)
    {
        var counts = node.ClientCounts;
        var memory = node.ClientMemory;
        to.Add("connected_clients", counts.Connected);
        if (node.Setting("maxclients") is { } clientsMax)
        {
            to.Add("maxclients", clientsMax);
        }

        to.Add("client_recent_max_input_buffer", memory.InputBytesMax);
        to.Add("client_recent_max_output_buffer", memory.OutputBytesMax);
        to.Add("blocked_clients", counts.Blocked);
        to.Add("tracking_clients", node.Channels.Tracking.Clients);
        to.Add("pubsub_clients", counts.Subscribers);
        to.Add("watching_clients", counts.Watching);
        to.Add("slow_reads_running", Volatile.Read(ref node.Stats.SlowReadsRunning));
        to.Add("slow_reads_waiting", Volatile.Read(ref node.Stats.SlowReadsWaiting));
        to.Add("total_watched_keys", counts.WatchedKeys);
        var (waitedKeys, endingWaits) = node.Stats.CountWaitedKeys();
        node.Stats.BlockedClientsShown();
        to.Add("total_blocking_keys", waitedKeys);
        to.Add("total_blocking_keys_on_nokey", endingWaits);
        to.AddConstants("cluster_connections:0 clients_in_timeout_table:0");
    }

    public static void Memory(InfoFields to, INodeControl node)
    {
        using var view = node.OpenView();
        var settings = ClusterSettings.In(view);
        var heap = node.Stats.MeasureHeap();
        var process = node.SharedInfo.ProcessMemory;
        var store = node.StoreStatus;
        var data = node.DatasetBytes;
        var peak = node.Stats.NoteDataset(data);
        to.AddBytes("used_memory", data);
        to.AddBytes("used_memory_peak", peak);
        to.Add("used_memory_peak_perc", $"{100.0 * data / Math.Max(1, peak):F2}%");
        to.Add("used_memory_dataset", data);

        // It counts nothing but the data.
        to.AddConstants("used_memory_overhead:0 used_memory_startup:0 used_memory_dataset_perc:100.00%");
        to.AddBytes("used_memory_heap", heap);
        Allocator(to, heap, process);
        to.AddBytes("used_memory_rss", process.Resident);
        to.AddBytes("used_memory_rss_peak", process.ResidentPeak);
        to.Add("used_memory_rss_anonymous", process.Anonymous);
        to.Add("used_memory_rss_mapped_files", process.MappedFiles);
        to.Add("write_buffer_bytes", store.BufferBytes);
        to.AddBytes("total_system_memory", GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        to.AddBytes("memory_limit", node.Stats.Memory.LimitBytes);
        to.Add("memory_limit_source", node.Stats.Memory.Source);
        to.AddBytes("memory_bound", node.Stats.Memory.BoundBytes);
        to.AddBytes("memory_write_max", new WorkBudget(settings.WorkBudgetMs, node.WriteMemory).BytesMax);
        to.AddBytes("memory_spilled", store.SpilledBytes);
        to.AddBytes("maxmemory", settings.MaxMemoryBytes);
        to.Add("maxmemory_policy", settings.Policy.Name);
        to.Add("mem_fragmentation_ratio", (double)process.Resident / Math.Max(1, data));
        to.Add("mem_fragmentation_bytes", process.Resident - data);
        to.Add("mem_allocator", "dotnet");
        var (libraries, functions, sourceBytes) = FunctionStore.Totals(view);
        to.Add("number_of_functions", functions);
        to.Add("number_of_libraries", libraries);
        to.Add("used_memory_functions", sourceBytes);
        var (scripts, scriptBytes) = node.State.Scripts.Totals.In(view);
        to.Add("number_of_cached_scripts", scripts);
        to.Add("used_memory_scripts_eval", scriptBytes);
        to.AddBytes("used_memory_scripts", scriptBytes + sourceBytes);
        to.Add("mem_clients_normal", node.ClientMemory.HeldBytes);
        var backlogBytes = node.State.Sink?.Status is { } stream ? stream.End - stream.First : 0;
        to.Add("mem_replication_backlog", backlogBytes);
        to.Add("mem_total_replication_buffers", backlogBytes);

        // No interpreter outlives its script.
        to.AddBytes("used_memory_lua", 0);
        to.AddBytes("used_memory_vm_total", 0);
        to.AddConstants(
            "used_memory_vm_eval:0 used_memory_vm_functions:0 mem_not_counted_for_evict:0 mem_clients_slaves:0"
            + " mem_cluster_links:0 mem_aof_buffer:0 active_defrag_running:0 lazyfree_pending_objects:0 lazyfreed_objects:0 mem_overhead_db_hashtable_rehashing:0");
    }

    /// <summary>The garbage collector is the allocator. The store's pages are resident beside it.</summary>
    private static void Allocator(InfoFields to, long heap, ProcessMemory process)
    {
        var active = Math.Max(heap, GC.GetGCMemoryInfo().TotalCommittedBytes);
        to.Add("allocator_allocated", heap);
        to.Add("allocator_active", active);
        to.Add("allocator_resident", process.Anonymous);
        Excess("allocator_frag", active, heap);
        Excess("allocator_rss", process.Anonymous, active);
        Excess("rss_overhead", process.Resident, process.Anonymous);

        void Excess(string name, long whole, long part)
        {
            to.Add($"{name}_ratio", (double)whole / Math.Max(1, part));
            to.Add($"{name}_bytes", whole - part);
        }
    }

    public static void Persistence(InfoFields to, INodeControl node)
    {
        var status = node.Status;
        var metrics = node.Metrics;
        var store = node.StoreStatus;
        to.Add("loading", status.IsLoading || node.Health?.State == HealthState.Repairing ? 1 : 0);
        to.Add("async_loading", 0);
        to.Add("rdb_bgsave_in_progress", node.Stats.IsSaving);
        to.Add("rdb_last_save_time", Interlocked.Read(ref node.Stats.LastSave));
        to.Add("rdb_last_bgsave_status", node.Stats.HasSaveFailed ? "err" : "ok");
        to.Add("rdb_last_bgsave_time_sec", Interlocked.Read(ref node.Stats.LastSaveSeconds));
        to.Add("rdb_changes_since_last_save", node.Stats.Entries.UnsavedChanges);
        to.Add("rdb_current_bgsave_time_sec", Volatile.Read(ref node.Stats.SaveBegan) is not 0 and var began ? (long)Stopwatch.GetElapsedTime(began).TotalSeconds : -1);
        to.Add("rdb_saves", Interlocked.Read(ref node.Stats.Saves));
        to.Add("rdb_last_load_keys_loaded", node.Stats.KeysAtStart);
        to.Add("aof_enabled", 1);
        to.Add("aof_rewrites", Interlocked.Read(ref node.Stats.LogRewrites));
        to.Add("aof_rewrites_consecutive_failures", node.Stats.LogRewriteFailures);
        to.Add("aof_base_size", node.Stats.LogBaseBytes);
        to.Add("aof_last_write_status", status.WriteRefusal is null ? "ok" : "err");
        to.Add("aof_current_size", status.LogBytes);
        ExportInfo.Write(to, node.Export?.Status);

        // Nothing forks.
        to.AddConstants(
            "aof_last_cow_size:0 rdb_last_cow_size:0 module_fork_in_progress:0 module_fork_last_cow_size:0"
            + " aof_pending_rewrite:0 current_cow_peak:0 current_cow_size:0 current_cow_size_age:0 current_fork_perc:0.00");

        // The log's thread writes and syncs by itself, and a start leaves out no key.
        to.AddConstants("aof_buffer_length:0 aof_pending_bio_fsync:0 aof_delayed_fsync:0 rdb_last_load_keys_expired:0");
        ArchiveInfo.Write(to, node);
        to.Add("write_refusal", status.Refusal ?? "");
        to.Add("wal_durable_index", status.DurableIndex);
        to.Add("wal_bytes_written", metrics.LogBytesWritten);
        to.Add("wal_entries", metrics.Entries);
        to.Add("wal_syncs", metrics.Syncs);
        to.Add("wal_sync_usec", metrics.SyncMicroseconds);
        to.Add("wal_sync_usec_max", metrics.SyncMicrosecondsMax);
        to.Add("store_durable_index", store.DurableIndex);
        to.Add("store_file_bytes", store.FileBytes);
        to.Add("store_live_bytes", store.LiveBytes);
        to.Add("store_free_bytes", store.FreeBytes);
        to.Add("store_reserve_missing_bytes", store.ReserveMissingBytes);
        to.Add("store_map_bytes", store.MapBytes);
        to.Add("store_buffer_bytes", store.BufferBytes);
        to.Add("store_buffer_keys", store.BufferKeys);
        to.Add("store_buffer_size", store.BufferSizeBytes);
        to.Add("store_key_changes", store.KeyChanges);
        to.Add("store_flushes", store.Flushes);
        to.Add("store_guarded_flushes", store.GuardedFlushes);
        to.Add("store_flush_usec", store.FlushMicroseconds);
        to.Add("store_write_stall_usec", store.StallMicroseconds);
        to.Add("store_last_flush_unix_ms", store.LastFlushUnixMs);
        to.Add("store_flush_error", store.FlushError ?? "");
        to.Add("store_readers", store.Readers);
        Compaction(to, store.Compaction);
        ScrubInfo.Write(to, node);
    }

    private static void Compaction(InfoFields to, CompactionStatus status)
    {
        to.Add("store_compact_in_progress", status.IsInProgress ? 1 : 0);
        to.Add("store_compact_phase", status.Phase switch
        {
            CompactionPhase.Preparing => "preparing",
            CompactionPhase.Copying => "copying",
            CompactionPhase.Swapping => "swapping",
            CompactionPhase.Freeing => "freeing",
            _ => "none",
        });
        to.Add("store_compact_copied_bytes", status.Progress.Bytes);
        to.Add("store_compact_total_bytes", status.Progress.TotalBytes);
        to.Add("store_compact_percent", status.Progress.Percent);
        to.Add("store_compact_eta_sec", status.Progress.TimeLeft is { } left ? (long)left.TotalSeconds : -1);
        to.Add("store_compact_last_status", status.LastOutcome switch
        {
            CompactionOutcome.Done => "ok",
            CompactionOutcome.Cancelled => "cancelled",
            CompactionOutcome.Failed => "err",
            _ => "none",
        });
        to.Add("store_compact_last_error", status.LastError ?? "");
        to.Add("store_compact_last_time_sec", status.LastOutcome == CompactionOutcome.None ? -1 : (long)status.LastDuration.TotalSeconds);
    }

    public static void Stats(InfoFields to, INodeControl node)
    {
        var stats = node.Stats;
        to.Add("total_connections_received", Interlocked.Read(ref stats.ConnectionsReceived));
        to.Add("total_commands_processed", stats.CommandsProcessed.Value);
        to.Add("instantaneous_ops_per_sec", (long)Math.Round(stats.CommandsPerSecond));
        to.Add("total_net_input_bytes", stats.NetInputBytes.Value);
        to.Add("total_net_output_bytes", stats.NetOutputBytes.Value);
        to.Add("instantaneous_input_kbps", stats.InputBytesPerSecond / 1024);
        to.Add("instantaneous_output_kbps", stats.OutputBytesPerSecond / 1024);
        to.Add("total_net_repl_input_bytes", Interlocked.Read(ref stats.ReplicationInputBytes));
        to.Add("total_net_repl_output_bytes", Interlocked.Read(ref stats.ReplicationOutputBytes));
        to.Add("instantaneous_input_repl_kbps", stats.ReplicationBytesPerSecond.Input / 1024);
        to.Add("instantaneous_output_repl_kbps", stats.ReplicationBytesPerSecond.Output / 1024);
        to.Add("total_reads_processed", stats.NetReads.Value);
        to.Add("total_writes_processed", stats.NetWrites.Value);
        to.Add("rejected_connections", Interlocked.Read(ref stats.ConnectionsRejected));
        to.Add("sync_full", Interlocked.Read(ref stats.FullSyncs));
        to.Add("sync_partial_ok", Interlocked.Read(ref stats.PartialSyncs));
        to.Add("sync_partial_err", Interlocked.Read(ref stats.PartialSyncsRefused));
        to.Add("expired_keys", node.StoreStatus.ExpiredKeys - stats.ExpiredBefore);
        to.Add("evicted_keys", Interlocked.Read(ref stats.EvictedKeys));
        to.Add("evicted_clients", Interlocked.Read(ref stats.ClientsEvicted));
        to.Add("expired_subkeys", stats.ExpiredFields);
        to.Add("evicted_scripts", stats.EvictedScripts);
        to.Add("total_eviction_exceeded_time", stats.OverLimit.TotalMs);
        to.Add("current_eviction_exceeded_time", stats.OverLimit.CurrentMs);
        to.Add("keyspace_hits", stats.KeyspaceHits.Value);
        to.Add("keyspace_misses", stats.KeyspaceMisses.Value);
        to.Add("pubsub_channels", node.Channels.Count(TopicKind.Channel));
        to.Add("pubsub_patterns", node.Channels.Count(TopicKind.Pattern));
        to.Add("pubsubshard_channels", node.Channels.Count(TopicKind.ShardChannel));
        var (keys, items, prefixes) = node.Channels.Tracking.Counts;
        to.Add("tracking_total_keys", keys);
        to.Add("tracking_total_items", items);
        to.Add("tracking_total_prefixes", prefixes);
        to.Add("total_error_replies", stats.Errors.Total);
        CallsInfo.Denials(to, node);
        to.Add("entry_work_peak", stats.Entries.WorkPeak);
        to.Add("write_work_peak", stats.Entries.StepWorkPeak);
        to.Add("entry_memory_peak", stats.Entries.BytesPeak);
        to.Add("postponed_writes", stats.Entries.PostponedWrites);
        to.Add("clients_closed_by_limit", Interlocked.Read(ref stats.ClientsClosedByLimit));
        to.Add("client_output_buffer_limit_disconnections", Interlocked.Read(ref stats.ClientsClosedByLimit));

        // Only blocked clients count. A command that is too long gets an error, and its client stays.
        to.Add("client_query_buffer_limit_disconnections", Interlocked.Read(ref stats.ClientsClosedByQueryBuffer));
        to.Add("clients_closed_idle", Interlocked.Read(ref stats.ClientsClosedIdle));
        to.AddConstants(
            "expired_stale_perc:0.00 expired_time_cap_reached_count:0 latest_fork_usec:0"
            + " total_forks:0 migrate_cached_sockets:0 slave_expires_tracked_keys:0 active_defrag_hits:0 active_defrag_misses:0"
            + " active_defrag_key_hits:0 active_defrag_key_misses:0 unexpected_error_replies:0 dump_payload_sanitizations:0"
            + " total_active_defrag_time:0 current_active_defrag_time:0");
        to.Add("io_threaded_reads_processed", HasSeveralLoops(node) ? stats.NetReads.Value : 0);
        to.Add("io_threaded_writes_processed", HasSeveralLoops(node) ? stats.NetWrites.Value : 0);
    }

    private static bool HasSeveralLoops(INodeControl node) => node.Setting("io-threads") is not (null or "1");

    public static void Processor(InfoFields to)
    {
        var usage = Environment.CpuUsage;
        to.Add("used_cpu_sys", usage.PrivilegedTime.TotalSeconds);
        to.Add("used_cpu_user", usage.UserTime.TotalSeconds);
        to.AddConstants("used_cpu_sys_children:0.000000 used_cpu_user_children:0.000000");
    }

    /// <inheritdoc cref="Server"/>
    public static void Cluster(InfoFields to, INodeControl node, bool showsCluster)
    {
        to.Add("cluster_enabled", showsCluster ? 1 : 0);
        if (node.IsClusterMode)
        {
            to.Add("cluster_crossslot_commands", Interlocked.Read(ref node.Stats.CrossSlotCommands));
            to.Add("cluster_data_port_client", node.Stats.Forecast.DataPortClient ?? "");
            to.Add("balancer_forwarded_requests", node.Stats.Front.Forwarded.Value);
            to.Add("balancer_repeated_reads", Interlocked.Read(ref node.Stats.Front.RepeatedReads));
            to.Add("balancer_errors", Interlocked.Read(ref node.Stats.Front.Errors));
            to.Add("balancer_uncounted_shards", node.Stats.Front.UncountedShards);
        }
    }

    /// <param name="isExact">False: an earlier count may stand in for a dear one.</param>
    /// <param name="elsewhere">The keys of the other shards, for a client that takes them all for one server; else null.</param>
    public static void Keyspace(InfoFields to, INodeControl node, bool isExact, IReadOnlyDictionary<int, KeyspaceCounts>? elsewhere)
    {
        var databases = CountKeys(node, isExact);
        foreach (var (database, counts) in elsewhere ?? Enumerable.Empty<KeyValuePair<int, KeyspaceCounts>>())
        {
            databases[database] = databases.GetValueOrDefault(database)?.Add(counts) ?? counts;
        }

        foreach (var (database, counts) in databases.Where(static pair => pair.Value.Keys > 0))
        {
            to.Add($"db{database}", $"keys={counts.Keys},expires={counts.Expiring},avg_ttl={counts.AverageTtlMs},subexpiry={counts.Timed}");
        }
    }

    /// <inheritdoc cref="Keyspace" path="/param[@name='isExact']"/>
    public static SortedDictionary<int, KeyspaceCounts> CountKeys(INodeControl node, bool isExact)
    {
        using var view = node.OpenPresentView();
        var recent = new RecentCounts(view);
        var databases = new SortedDictionary<int, KeyspaceCounts>();
        foreach (var database in view.ListDatabases())
        {
            view.Database = database;
            var (counts, timed, areExact) = isExact ? (view.Counts, view.TimedCounts, true) : recent.Count();
            if (counts.Keys > 0)
            {
                counts = counts with { Expiring = counts.Expiring - timed.Expiring };
                databases[database] = new KeyspaceCounts(counts.Keys, counts.Expiring, AverageTimeToLive.Estimate(view, counts, areExact), timed.Keys);
            }
        }

        return databases;
    }
}
