# Alert rules for Prometheus. Name this file under rule_files. KvNodeDown expects the job "kvnode".
groups:
  - name: kvnode
    rules:
      - alert: KvNodeDown
        expr: up{job="kvnode"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot reach {{ $labels.instance }}."

      - alert: KvNodeHasNoLeader
        expr: kvnode_raft_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader, so it serves no writes."

      - alert: KvNodeRefusesWrites
        expr: kvnode_writes_refused == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses writes. INFO persistence has the reason."

      # The second part is for a queue that reaches the limit only between two scrapes.
      - alert: KvNodeHasReachedMaxmemory
        expr: kvnode_maxmemory_reached == 1 or increase(kvnode_maxmemory_refusals_total[5m]) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Writes at {{ $labels.instance }} get -OOM. Raise maxmemory, or delete keys."

      # A cache that can evict stays at its limit, and is no news.
      - alert: KvNodeNearsMaxmemory
        expr: kvnode_maxmemory_unevictable_bytes / (kvnode_maxmemory_bytes > 0) > 0.9
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Data that cannot be evicted fills more than 90 % of maxmemory at {{ $labels.instance }}. At 100 %, writes get -OOM."

      # Kubernetes has a label "namespace" too, so a Prometheus there may rename ours to "exported_namespace".
      - alert: KvNodeNamespaceNearsMaxmemory
        expr: kvnode_namespace_unevictable_bytes / (kvnode_namespace_maxmemory_bytes > 0) > 0.9
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Data that cannot be evicted fills more than 90 % of namespace {{ or $labels.exported_namespace $labels.namespace }} at {{ $labels.instance }}."

      - alert: KvNodeMemberDoesNotAnswer
        expr: kvnode_raft_member_answers == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} does not answer {{ $labels.instance }}."

      # A single node never has a voter to spare.
      - alert: KvNodeCannotLoseAVoter
        expr: kvnode_raft_failure_tolerance < 1 and kvnode_raft_voters > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The cluster of {{ $labels.instance }} has no voter to spare. Do not restart a member."

      - alert: KvNodeReachesNoMajority
        expr: kvnode_raft_failure_tolerance < 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} reaches no majority of the voters, or is in no cluster."

      - alert: KvNodeMemberIsBehind
        expr: kvnode_raft_member_lag_entries > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} is more than 10,000 entries behind its leader."

      - alert: KvNodeElectsOften
        expr: changes(kvnode_raft_term[15m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has seen more than three elections in 15 minutes."

      - alert: KvNodeClocksHaveStepped
        expr: changes(kvnode_clock_offset_seconds[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "The clocks of most members have stepped in the last hour, as {{ $labels.instance }} sees it. Check their time synchronization."

      - alert: KvNodeMemberWasCopied
        expr: increase(kvnode_raft_copies_seen_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: "A copy of a member has called {{ $labels.instance }} with the cluster's secret. The node's log has its address."

      - alert: KvNodeStoreIsBad
        expr: kvnode_store_health > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The store of {{ $labels.instance }} is damaged, differs from another member's, or is still being repaired. Its log has the finding."

      - alert: KvNodeStoreWasRepaired
        expr: kvnode_store_last_repair_timestamp_seconds > 0 and time() - kvnode_store_last_repair_timestamp_seconds < 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had to repair its store in the last day. Test its disk and its memory."

      - alert: KvNodeLogWasCut
        expr: kvnode_log_last_cut_timestamp_seconds > 0 and time() - kvnode_log_last_cut_timestamp_seconds < 86400
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has cut its damaged Raft log in the last day. Test its disk."

      # A node that waits to be added has no cluster, and so no voters.
      - alert: KvNodeUpgradeIsUnfinished
        expr: kvnode_raft_cluster_level < kvnode_raft_program_level and kvnode_raft_voters > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "The cluster of {{ $labels.instance }} has stayed at level {{ $value }} for a day. Upgrade all members, and release the hold."

      - alert: KvNodeScrubIsLate
        expr: kvnode_uptime_seconds > 172800 and time() - kvnode_scrub_last_pass_timestamp_seconds > 172800
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has finished no pass of the scrub for two days."

      - alert: KvNodeIsSlow
        expr: histogram_quantile(0.99, rate(kvnode_request_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 of {{ $labels.kind }}s at {{ $labels.instance }} is above 250 ms. LATENCY DOCTOR names the cause."

      - alert: KvNodeLogSyncIsSlow
        expr: histogram_quantile(0.99, rate(kvnode_request_stage_seconds_bucket{kind="write", stage="log-sync"}[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 of the wait for the log's disk at {{ $labels.instance }} is above 100 ms."

      - alert: KvNodeDiskLimitsWrites
        expr: rate(kvnode_store_write_stall_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Writes at {{ $labels.instance }} wait for flushes more than a tenth of the time. The disk is the limit, unless the CPUs are saturated."

      - alert: KvNodeDiskIsNearlyFull
        expr: kvnode_disk_free_bytes / kvnode_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Less than a tenth of the disk of {{ $labels.instance }} is free."

      # The Raft log, backups and compactions take space and give it back, so the rule compares the lowest free space of whole days.
      # The disk must have filled at this pace on both of the last two days, because one large import is no trend.
      - alert: KvNodeDiskWillFill
        expr: >-
          max_over_time(kvnode_disk_free_bytes[1h]) < 5 * (min_over_time(kvnode_disk_free_bytes[1d] offset 1d) - min_over_time(kvnode_disk_free_bytes[1d]))
          and max_over_time(kvnode_disk_free_bytes[1h]) < 5 * (min_over_time(kvnode_disk_free_bytes[1d] offset 2d) - min_over_time(kvnode_disk_free_bytes[1d] offset 1d))
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "At the pace of the last two days, the disk of {{ $labels.instance }} is full within five days. MEMORY PREFIXES shows what takes the space."

      - alert: KvNodeRdbExportFails
        expr: kvnode_rdb_export_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot write its RDB file, so backup jobs copy an old one. rdb_export_error in INFO persistence has the reason."

      - alert: KvNodeArchiveFails
        expr: kvnode_archive_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.instance }} fails, is damaged, or is not the cluster's. archive_error in INFO persistence has the reason."

      # The second part is for a node that finds the loss before its first scrape.
      - alert: KvNodeArchiveHasLostObjects
        expr: increase(kvnode_archive_losses_total[1h]) > 0 or (kvnode_archive_losses_total > 0 and kvnode_uptime_seconds < 3600)
        labels: { severity: critical }
        annotations:
          summary: "A part of the archive of {{ $labels.instance }} is damaged or gone. See archive_last_loss in INFO persistence, and run kvnode check."

      - alert: KvNodeArchiveWasSwitchedOff
        expr: (kvnode_archive_failed offset 1h unless kvnode_archive_failed) and kvnode_uptime_seconds
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} had --backup-to an hour ago, and runs without it."

      - alert: KvNodeArchiveIsLate
        expr: kvnode_archive_age_seconds > 60
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.instance }} lacks the writes of more than a minute."

      - alert: KvNodeBackupIsOld
        expr: kvnode_backup_age_seconds > 2 * 86400
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The last full backup of {{ $labels.instance }} is older than two days."

      - alert: KvNodeBackupIsMissing
        expr: kvnode_archive_failed unless kvnode_backup_age_seconds unless kvnode_archive_postponed == 1
        for: 6h
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has --backup-to, and knows no full backup."

      - alert: KvNodeCertificateExpires
        expr: kvnode_tls_certificate_days_left < 14 unless kvnode_tls_certificate_days_left > kvnode_tls_certificate_lifetime_seconds / 86400 / 4
        labels: { severity: warning }
        annotations:
          summary: "The certificate of {{ $labels.instance }}, or a CA above it, expires in less than 14 days. The node's log names it."

      - alert: KvNodeCertificateIsRefused
        expr: kvnode_tls_renewal_failed == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The TLS files of {{ $labels.instance }} fail its check, and its log says why. Fix them before it restarts."

      - alert: KvNodeIndexLeavesOutKeys
        expr: kvnode_search_last_failure > 0
        labels: { severity: warning }
        annotations:
          summary: "Queries of the index {{ $labels.index }} miss {{ $value }} keys. It left out {{ $labels.key }} last, and FT.INFO says why."

      - alert: KvNodeMirrorSkippedAKey
        expr: time() - kvnode_mirror_last_set_aside_timestamp_seconds < 86400
        labels: { severity: warning }
        annotations:
          summary: "The sites of the mirror {{ $labels.prefix }} differ in {{ $labels.key }}, whose value one of them cannot store. The log of {{ $labels.instance }} names more keys."

      - alert: KvNodeMirrorIsStopped
        expr: kvnode_mirror_has_problem == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The mirror {{ $labels.prefix }} of {{ $labels.instance }} exchanges no changes. RAFT MIRROR LIST has the problem."

      - alert: KvNodeShardIsDown
        expr: kvnode_shard_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Shard {{ $labels.shard }} serves no keys, as {{ $labels.instance }} sees it."

      - alert: KvNodeSlotsHaveNoShard
        expr: kvnode_slots_without_owner > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows slots that no shard serves."

      - alert: KvNodeShardsDiffer
        expr: kvnode_shards_differing > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A shard has other users or functions than that of {{ $labels.instance }}."

      - alert: KvNodeSlotsStaySealed
        expr: kvnode_move_sealed_slots > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "A hand-over of slots at {{ $labels.instance }} does not end, and their clients wait. CLUSTER GETSLOTMIGRATIONS has the reason."

      - alert: KvNodeMoveHasFailed
        expr: kvnode_move_last_failed > min_over_time(kvnode_move_last_failed[1h])
        labels: { severity: warning }
        annotations:
          summary: "A move of slots at {{ $labels.instance }} has failed in the last hour. CLUSTER GETSLOTMIGRATIONS has the reason."
