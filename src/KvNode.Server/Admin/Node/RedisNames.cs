using KvNode.Commands.Settings;

namespace KvNode.Server.Admin;

/// <summary>The names of settings that Redis or Valkey has and a node does not use. The list tells them from mistyped names.</summary>
internal static class RedisNames
{
    // CONFIG GET * of Redis 7.0, Redis 8.8 and Valkey 9.1 gives most of them. The others are hidden or retired there, and the last lines are newer.
    private const string Text =
        """
        active-defrag-cycle-max active-defrag-cycle-min active-defrag-cycle-us active-defrag-ignore-bytes
        active-defrag-max-scan-fields active-defrag-threshold-lower active-defrag-threshold-upper always-show-logo aof-disable-auto-gc
        aof-load-corrupt-tail-max-size aof-rewrite-cpulist aof-timestamp-enabled aof_rewrite_cpulist appenddirname appendfilename appendfsync
        array-slice-size array-sparse-kmax array-sparse-kmin bgsave-cpulist bgsave_cpulist bind-source-addr bio-cpulist
        bio_cpulist cluster-allow-pubsubshard-when-down cluster-allow-reads-when-down cluster-allow-replica-migration cluster-announce-bus-port
        cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port cluster-announce-client-tls-port
        cluster-announce-hostname cluster-announce-human-nodename cluster-announce-ip cluster-announce-port cluster-announce-tls-port
        cluster-blacklist-ttl cluster-compatibility-sample-ratio cluster-config-file cluster-config-save-behavior cluster-databases
        cluster-link-sendbuf-limit cluster-manual-failover-timeout cluster-message-gossip-perc cluster-migration-barrier cluster-node-timeout
        cluster-ping-interval cluster-port cluster-preferred-endpoint-type cluster-replica-no-failover cluster-replica-validity-factor
        cluster-require-full-coverage cluster-slave-no-failover cluster-slave-validity-factor cluster-slot-migration-handoff-max-lag-bytes
        cluster-slot-migration-log-max-len cluster-slot-migration-max-archived-tasks cluster-slot-migration-sync-buffer-drain-timeout
        cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled
        crash-log-enabled crash-memcheck-enabled daemonize dbfilename
        debug-context disable-thp dual-channel-replication-enabled enable-debug-assert enable-module-command enable-protected-configs
        events-per-io-thread extended-redis-compatibility gopher-enabled hash-seed hide-user-data-from-log ignore-warnings import-mode
        io-threads-always-active io-threads-do-reads jemalloc-bg-thread key-load-delay key-memory-histograms
        lazyexpire-nested-arbitrary-keys list-max-ziplist-entries list-max-ziplist-value loading-process-events-interval-bytes loadmodule
        locale-collate log-timestamp-format logfile lookahead lua-enable-deprecated-api lua-enable-insecure-api lua-replicate-commands
        max-new-connections-per-cycle max-new-tls-connections-per-cycle min-io-threads-avoid-copy-reply
        min-string-size-avoid-copy-reply min-string-size-avoid-copy-reply-threaded
        mptcp oom-score-adj oom-score-adj-values pidfile prefetch-batch-max-size proc-title-template propagation-error-behavior rdb-del-sync-files
        rdb-key-save-delay rdb-version-check rdbchecksum rdma-bind rdma-completion-vector rdma-port rdma-rx-size repl-diskless-load
        repl-diskless-sync-max-replicas repl-mptcp repl-ping-replica-period repl-ping-slave-period repl-rdb-channel replica-announce-ip
        replica-announce-port replica-announced replica-full-sync-buffer-limit replica-ignore-disk-write-errors replica-ignore-maxmemory
        replica-lazy-flush replica-read-only sanitize-dump-payload server-cpulist server_cpulist
        set-max-listpack-entries set-max-listpack-value set-proc-title shutdown-on-sigint shutdown-on-sigterm shutdown-timeout slave-announce-ip
        slave-announce-port slave-ignore-maxmemory slave-lazy-flush slave-read-only
        slot-migration-max-failover-repl-bytes slowlog-entry-max-argc slowlog-entry-max-string-len socket-mark-id stream-idmp-duration
        stream-idmp-maxsize supervised syslog-enabled syslog-facility syslog-ident tcp-backlog tls-auth-clients-user tls-auto-reload-interval
        tls-ca-cert-dir tls-ca-cert-file tls-cert-file tls-ciphers tls-ciphersuites tls-client-cert-file tls-client-key-file
        tls-client-key-file-pass tls-dh-params-file tls-key-file tls-key-file-pass tls-prefer-server-ciphers tls-protocols tls-replication
        tls-session-cache-size tls-session-cache-timeout tls-session-caching unixsocketgroup use-exit-on-panic
        vset-force-single-threaded-execution watchdog-period
        backup-sealed-ttl backupdirname cluster-bus-port-protected-mode config-rewrite-source-aware hash-max-template-entries hash-min-template-entries
        hash-rdb-load-max-template-entries hash-rdb-load-min-template-entries hash-rdb-load-template-disassembly-threshold preload-file
        repl-compression repl-compression-max-latency tls-expected-peer-name
        """;

    private static readonly HashSet<string> Names =
        new([.. Text.Split([' ', '\n']), .. IdleSettings.Rows.Select(static row => row.Name)], StringComparer.Ordinal);

    // The modules that come with Redis 8 have settings of their own.
    private static readonly string[] ModulePrefixes = ["search-", "bf-", "cf-", "ts-"];

    public static IEnumerable<string> All => Names;

    public static bool Contains(string name) => Names.Contains(name) || Array.Exists(ModulePrefixes, prefix => name.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>Says why CONFIG SET refuses one of these names with any value.</summary>
    public static string RefusalOf(string name) => name switch
    {
        "dbfilename" => "can't set protected config",
        "appendfilename" or "appenddirname" => "can't set immutable config",
        "preload-file" => "a running node loads no file: copy its keys with kvnode sync",
        "backup-sealed-ttl" or "backupdirname" => "KvNode has backups of its own: start the node with --backup-to and --backup-keep-days",
        "cluster-bus-port-protected-mode" => "nodes have no bus port: --cluster-secret or --tls-ca protects their links",
        _ => "KvNode does not use this setting of Redis, so leave it out. CONFIG GET * lists those that it has",
    };

    public static bool HasSeveralValues(string name) =>
        name is "save" or "oom-score-adj-values" or "shutdown-on-sigint" or "shutdown-on-sigterm" or "rdma-bind";
}
