# For promtool test rules. The node "well" stays just within each threshold, and "ill" goes beyond it. AlertTests requires each alert to fire here.
rule_files: [../../docs/alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="kvnode", instance="well"}', values: 1x25 0 1x3 }
      - { series: 'up{job="kvnode", instance="ill"}', values: 0x30 }
      - { series: 'up{job="another", instance="other"}', values: 0x30 }
      - { series: 'kvnode_raft_has_leader{instance="well"}', values: 1x29 0 }
      - { series: 'kvnode_raft_has_leader{instance="ill"}', values: 0x30 }
      - { series: 'kvnode_raft_copies_seen_total{instance="well"}', values: 0x5 1x24 }
      - { series: 'kvnode_raft_copies_seen_total{instance="ill"}', values: 0x25 1x4 }
      - { series: 'kvnode_store_health{instance="well"}', values: 0x29 3 }
      - { series: 'kvnode_store_health{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_store_last_repair_timestamp_seconds{instance="well"}', values: 0x30 }
      - { series: 'kvnode_store_last_repair_timestamp_seconds{instance="ill"}', values: 60x30 }
      - { series: 'kvnode_log_last_cut_timestamp_seconds{instance="well"}', values: 0x30 }
      - { series: 'kvnode_log_last_cut_timestamp_seconds{instance="ill"}', values: 60x30 }
      # The test's clock begins in 1970, so a pass of two days ago has a negative time.
      - { series: 'kvnode_uptime_seconds{instance="well"}', values: 200000x30 }
      - { series: 'kvnode_uptime_seconds{instance="ill"}', values: 200000x30 }
      - { series: 'kvnode_scrub_last_pass_timestamp_seconds{instance="well"}', values: -171000x30 }
      - { series: 'kvnode_scrub_last_pass_timestamp_seconds{instance="ill"}', values: -171001x30 }
      - { series: 'kvnode_writes_refused{instance="well"}', values: 0x30 }
      - { series: 'kvnode_writes_refused{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_raft_member_answers{instance="well", member="a:1"}', values: 1x29 0 }
      - { series: 'kvnode_raft_member_answers{instance="ill", member="a:1"}', values: 0x30 }
      - { series: 'kvnode_raft_member_lag_entries{instance="well", member="a:1"}', values: 10000x30 }
      - { series: 'kvnode_raft_member_lag_entries{instance="ill", member="a:1"}', values: 10001x30 }
      - { series: 'kvnode_raft_term{instance="well"}', values: 1x27 2 3 4 }
      - { series: 'kvnode_raft_term{instance="ill"}', values: 1x26 2 3 4 5 }
      - { series: 'kvnode_store_write_stall_seconds_total{instance="well"}', values: 0+5x30 }
      - { series: 'kvnode_store_write_stall_seconds_total{instance="ill"}', values: 0+7x30 }
      # Of 1000 writes in a minute, 5 or 20 wait 600 ms.
      - { series: 'kvnode_request_duration_seconds_bucket{instance="well", kind="write", le="0.25"}', values: 0+995x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="well", kind="write", le="1"}', values: 0+1000x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="well", kind="write", le="+Inf"}', values: 0+1000x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="ill", kind="write", le="0.25"}', values: 0+980x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="ill", kind="write", le="1"}', values: 0+1000x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="ill", kind="write", le="+Inf"}', values: 0+1000x30 }
      # Nobody reads.
      - { series: 'kvnode_request_duration_seconds_bucket{instance="well", kind="read", le="1"}', values: 0x30 }
      - { series: 'kvnode_request_duration_seconds_bucket{instance="well", kind="read", le="+Inf"}', values: 0x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="well", kind="write", stage="log-sync", le="0.1"}', values: 0+995x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="well", kind="write", stage="log-sync", le="1"}', values: 0+1000x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="well", kind="write", stage="log-sync", le="+Inf"}', values: 0+1000x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="ill", kind="write", stage="log-sync", le="0.1"}', values: 0+980x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="ill", kind="write", stage="log-sync", le="1"}', values: 0+1000x30 }
      - { series: 'kvnode_request_stage_seconds_bucket{instance="ill", kind="write", stage="log-sync", le="+Inf"}', values: 0+1000x30 }
      - { series: 'kvnode_disk_size_bytes{instance="well"}', values: 1000x30 }
      - { series: 'kvnode_disk_size_bytes{instance="ill"}', values: 1000x30 }
      - { series: 'kvnode_disk_free_bytes{instance="well"}', values: 101x30 }
      - { series: 'kvnode_disk_free_bytes{instance="ill"}', values: 99x30 }
      - { series: 'kvnode_rdb_export_failed{instance="well"}', values: 0x28 1 1 }
      - { series: 'kvnode_rdb_export_failed{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_archive_failed{instance="well"}', values: 0x28 1 1 }
      - { series: 'kvnode_archive_failed{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_archive_age_seconds{instance="well"}', values: 60x30 }
      - { series: 'kvnode_archive_age_seconds{instance="ill"}', values: 61x30 }
      - { series: 'kvnode_backup_age_seconds{instance="well"}', values: 172800x30 }
      - { series: 'kvnode_backup_age_seconds{instance="ill"}', values: 172801x30 }
      - { series: 'kvnode_tls_certificate_days_left{instance="well"}', values: 14x30 }
      - { series: 'kvnode_tls_certificate_days_left{instance="ill"}', values: 13.9x30 }
      - { series: 'kvnode_tls_certificate_days_left{instance="short-lived"}', values: 2x30 }
      - { series: 'kvnode_tls_certificate_lifetime_seconds{instance="short-lived"}', values: 518400x30 }
      - { series: 'kvnode_tls_renewal_failed{instance="well"}', values: 0x26 1x3 }
      - { series: 'kvnode_tls_renewal_failed{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_shard_up{instance="well", shard="s"}', values: 1x29 0 }
      - { series: 'kvnode_shard_up{instance="ill", shard="s"}', values: 0x30 }
      - { series: 'kvnode_slots_without_owner{instance="well"}', values: 0x29 5 }
      - { series: 'kvnode_slots_without_owner{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_search_last_failure{instance="ill", key="k"}', values: 1x30 }
      - { series: 'kvnode_mirror_last_set_aside_timestamp_seconds{instance="well"}', values: -86400x30 }
      - { series: 'kvnode_mirror_last_set_aside_timestamp_seconds{instance="ill"}', values: 60x30 }
      - { series: 'kvnode_mirror_has_problem{instance="well"}', values: 0x25 1x4 }
      - { series: 'kvnode_mirror_has_problem{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_shards_differing{instance="well"}', values: 0x25 1x4 }
      - { series: 'kvnode_shards_differing{instance="ill"}', values: 1x30 }
      - { series: 'kvnode_move_sealed_slots{instance="well"}', values: 0x29 100 }
      - { series: 'kvnode_move_sealed_slots{instance="ill"}', values: 100x30 }
      - { series: 'kvnode_move_last_failed{instance="well"}', values: 1x30 }
      - { series: 'kvnode_move_last_failed{instance="ill"}', values: 0x20 1x9 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="KvNodeDown", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeHasNoLeader", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeRefusesWrites", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMemberDoesNotAnswer", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMemberIsBehind", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeElectsOften", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMemberWasCopied", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeStoreIsBad", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeStoreWasRepaired", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeIndexLeavesOutKeys", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMirrorSkippedAKey", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMirrorIsStopped", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeLogWasCut", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeScrubIsLate", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeIsSlow", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeLogSyncIsSlow", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeDiskLimitsWrites", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeDiskIsNearlyFull", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeRdbExportFails", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeArchiveFails", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeArchiveIsLate", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeBackupIsOld", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeCertificateExpires", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeCertificateIsRefused", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeShardIsDown", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeSlotsHaveNoShard", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeShardsDiffer", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeSlotsStaySealed", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeMoveHasFailed", instance="ill"}', value: 1 }
    alert_rule_test:
      - alertname: KvNodeIsSlow
        eval_time: 30m
        exp_alerts:
          - exp_labels: { instance: ill, kind: write, severity: warning }
            exp_annotations: { summary: The p99 of writes at ill is above 250 ms. LATENCY DOCTOR names the cause. }

  # A restart is no news, and neither is a single node.
  - interval: 1m
    input_series:
      - { series: 'kvnode_raft_failure_tolerance{instance="well"}', values: 1x6 0 0 0 -1 }
      - { series: 'kvnode_raft_voters{instance="well"}', values: 3x10 }
      - { series: 'kvnode_raft_failure_tolerance{instance="single"}', values: 0x10 }
      - { series: 'kvnode_raft_voters{instance="single"}', values: 1x10 }
      - { series: 'kvnode_raft_failure_tolerance{instance="ill"}', values: 0x10 }
      - { series: 'kvnode_raft_voters{instance="ill"}', values: 5x10 }
      - { series: 'kvnode_raft_failure_tolerance{instance="outside"}', values: -1x10 }
      - { series: 'kvnode_raft_voters{instance="outside"}', values: 0x10 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="KvNodeCannotLoseAVoter", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeReachesNoMajority", instance="outside"}', value: 1 }

  # A full cache is no news, and neither are old refusals or a node without a limit.
  - interval: 1m
    input_series:
      - { series: 'kvnode_maxmemory_bytes{instance="well"}', values: 1000x20 }
      - { series: 'kvnode_maxmemory_unevictable_bytes{instance="well"}', values: 900x20 }
      - { series: 'kvnode_maxmemory_reached{instance="well"}', values: 0x20 }
      - { series: 'kvnode_maxmemory_refusals_total{instance="well"}', values: 0x5 7x14 }
      - { series: 'kvnode_maxmemory_bytes{instance="unlimited"}', values: 0x20 }
      - { series: 'kvnode_maxmemory_unevictable_bytes{instance="unlimited"}', values: 0x20 }
      - { series: 'kvnode_maxmemory_bytes{instance="near"}', values: 1000x20 }
      - { series: 'kvnode_maxmemory_unevictable_bytes{instance="near"}', values: 901x20 }
      - { series: 'kvnode_maxmemory_reached{instance="ill"}', values: 1x20 }
      - { series: 'kvnode_maxmemory_reached{instance="queue"}', values: 0x20 }
      - { series: 'kvnode_maxmemory_refusals_total{instance="queue"}', values: 0+3x20 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvNodeNearsMaxmemory", instance="near"}', value: 1 }
          - { labels: '{alertname="KvNodeHasReachedMaxmemory", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeHasReachedMaxmemory", instance="queue"}', value: 1 }

  # Each namespace has its own threshold. One that only counts has none.
  - interval: 1m
    input_series:
      - { series: 'kvnode_namespace_maxmemory_bytes{instance="one", namespace="well"}', values: 1000x20 }
      - { series: 'kvnode_namespace_unevictable_bytes{instance="one", namespace="well"}', values: 900x20 }
      - { series: 'kvnode_namespace_maxmemory_bytes{instance="one", namespace="counted"}', values: 0x20 }
      - { series: 'kvnode_namespace_unevictable_bytes{instance="one", namespace="counted"}', values: 0x20 }
      - { series: 'kvnode_namespace_maxmemory_bytes{instance="one", namespace="near"}', values: 1000x20 }
      - { series: 'kvnode_namespace_unevictable_bytes{instance="one", namespace="near"}', values: 901x20 }
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="KvNodeNamespaceNearsMaxmemory", namespace="near"}', value: 1 }

  # An upgrade may take a day. A spare node has no cluster, whose level could rise.
  - interval: 1m
    input_series:
      - { series: 'kvnode_raft_cluster_level{instance="well"}', values: 7x20 6x1430 }
      - { series: 'kvnode_raft_program_level{instance="well"}', values: 7x1450 }
      - { series: 'kvnode_raft_voters{instance="well"}', values: 3x1450 }
      - { series: 'kvnode_raft_cluster_level{instance="ill"}', values: 6x1450 }
      - { series: 'kvnode_raft_program_level{instance="ill"}', values: 7x1450 }
      - { series: 'kvnode_raft_voters{instance="ill"}', values: 3x1450 }
      - { series: 'kvnode_raft_cluster_level{instance="spare"}', values: 1x1450 }
      - { series: 'kvnode_raft_program_level{instance="spare"}', values: 7x1450 }
      - { series: 'kvnode_raft_voters{instance="spare"}', values: 0x1450 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 1450m
        exp_samples:
          - { labels: '{alertname="KvNodeUpgradeIsUnfinished", instance="ill"}', value: 1 }

  # An offset that stays is no news.
  - interval: 1m
    input_series:
      - { series: 'kvnode_clock_offset_seconds{instance="well"}', values: 0x5 28800x70 }
      - { series: 'kvnode_clock_offset_seconds{instance="ill"}', values: 0x60 28800x15 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="KvNodeClocksHaveStepped", instance="ill"}', value: 1 }

  # A loss is news for an hour, also if the node has found it before its first scrape.
  - interval: 1m
    input_series:
      - { series: 'kvnode_archive_losses_total{instance="well"}', values: 0x30 1x70 }
      - { series: 'kvnode_uptime_seconds{instance="well"}', values: 0+60x100 }
      - { series: 'kvnode_archive_losses_total{instance="ill"}', values: 0x50 1x50 }
      - { series: 'kvnode_uptime_seconds{instance="ill"}', values: 0+60x100 }
      - { series: 'kvnode_archive_losses_total{instance="restarted"}', values: 1x100 }
      - { series: 'kvnode_uptime_seconds{instance="restarted"}', values: 0+60x89 0+60x10 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="KvNodeArchiveHasLostObjects", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeArchiveHasLostObjects", instance="restarted"}', value: 1 }

  # A node that is down has not lost its flag.
  - interval: 1m
    input_series:
      - { series: 'kvnode_archive_failed{instance="well"}', values: 0x70 }
      - { series: 'kvnode_uptime_seconds{instance="well"}', values: 0+60x70 }
      - { series: 'kvnode_archive_failed{instance="ill"}', values: 0x70 }
      - { series: 'kvnode_uptime_seconds{instance="ill"}', values: 0+60x70 0+60x30 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 100m
        exp_samples:
          - { labels: '{alertname="KvNodeArchiveWasSwitchedOff", instance="ill"}', value: 1 }

  # An archive that has never had a full backup has no age. A spare node has nothing to back up.
  - interval: 1m
    input_series:
      - { series: 'kvnode_archive_failed{instance="well"}', values: 0x400 }
      - { series: 'kvnode_archive_failed{instance="ill"}', values: 0x400 }
      - { series: 'kvnode_backup_age_seconds{instance="well"}', values: _x300 0+60x100 }
      - { series: 'kvnode_archive_failed{instance="spare"}', values: 0x400 }
      - { series: 'kvnode_archive_postponed{instance="spare"}', values: 1x400 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 400m
        exp_samples:
          - { labels: '{alertname="KvNodeBackupIsMissing", instance="ill"}', value: 1 }

  # Each node has 5000 free on the fourth day. "ill" loses 1200 a day, and "well" 960. The log of "sawtooth" takes and frees 4400 twice a day.
  # "import" has loaded much within four hours, "compaction" has needed space twice, and the disk of "enlarged" has just grown.
  - interval: 5m
    input_series:
      - { series: 'kvnode_disk_free_bytes{instance="ill"}', values: 9800-4.1667x1152 }
      - { series: 'kvnode_disk_free_bytes{instance="well"}', values: 8840-3.3333x1152 }
      - { series: 'kvnode_disk_free_bytes{instance="sawtooth"}', values: 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400-30.77x143 9400 }
      - { series: 'kvnode_disk_free_bytes{instance="ill-sawtooth"}', values: 10400-8.39x143 9800-8.39x143 9200-8.39x143 8600-8.39x143 8000-8.39x143 7400-8.39x143 6800-8.39x143 6200-8.39x143 5600 }
      - { series: 'kvnode_disk_free_bytes{instance="import"}', values: 53000x830 53000-1000x47 5000x274 }
      - { series: 'kvnode_disk_free_bytes{instance="compaction"}', values: 5000x700 1000x5 5000x300 1000x5 5000x140 }
      - { series: 'kvnode_disk_free_bytes{instance="enlarged"}', values: 9800-4.1667x1149 50000x2 }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 4d
        exp_samples:
          - { labels: '{alertname="KvNodeDiskWillFill", instance="ill"}', value: 1 }
          - { labels: '{alertname="KvNodeDiskWillFill", instance="ill-sawtooth"}', value: 1 }
      - expr: count by (instance) (count_over_time(ALERTS{alertstate="firing", instance=~"well|sawtooth|import|compaction"}[4d]))
        eval_time: 4d
        exp_samples: []
