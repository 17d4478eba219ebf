# Alerts on every cluster that the operator runs. `promtool test rules test/repository/rules.test.yaml` tries them.
# Where a Prometheus puts its own `namespace` over that of the operator's metrics, it keeps theirs as `exported_namespace`.
groups:
  - name: concord
    rules:
      - alert: ConcordNoLeader
        expr: max by (namespace, concord_cluster) (concord_raft_has_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.concord_cluster }} has no leader"
          description: No member knows a leader, so nothing can be written. Look at the members that are not ready.
      - alert: ConcordMemberMissing
        expr: >-
          max by (namespace, concord_cluster) (concord_cluster_voters)
          - count by (namespace, concord_cluster) (concord_raft_has_leader == 1) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.concord_cluster }} lacks {{ $value }} of its voters"
          description: Fewer members may fail than the size is meant for. The status of the ConcordCluster says which and why.
      - alert: ConcordLeaderChangesOften
        expr: max by (namespace, concord_cluster) (increase(etcd_server_leader_changes_seen_total[15m])) > 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.concord_cluster }} changes its leader often"
          description: The disks or the network are too slow for the election timeout, or a member restarts over and over.
      - alert: ConcordDiskSlow
        expr: >-
          histogram_quantile(0.99, sum by (namespace, concord_cluster, pod, le)
          (rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.namespace }}/{{ $labels.pod }} takes {{ $value | humanizeDuration }} for a write"
          description: Every write of the cluster waits for the disks of a majority.
      - alert: ConcordStoreFillsUp
        expr: max by (namespace, concord_cluster) (concord_store_bytes / concord_store_quota_bytes) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.concord_cluster }} has used {{ $value | humanizePercentage }} of its quota"
          description: Beyond the quota writes are refused. Compact more often, delete keys, or raise quotaBackendBytes.
      - alert: ConcordNoSpace
        expr: max by (namespace, concord_cluster) (concord_alarms_active) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.concord_cluster }} refuses writes: its quota is used up"
          description: Delete keys and compact, or raise the quota. The alarm ends by itself once there is room.
      - alert: ConcordCertificateEnds
        expr: min by (namespace, exported_namespace, name) (concord_operator_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "Certificates in {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.name }} end in {{ $value | humanizeDuration }}"
          description: The operator renews them long before. Look at its log.
      # Only an operator that works has this metric: those that stand by do not count.
      - alert: ConcordOperatorAway
        expr: >-
          group by (namespace) (max_over_time(controller_runtime_max_concurrent_reconciles{controller="concordcluster"}[1d]))
          unless group by (namespace) (controller_runtime_max_concurrent_reconciles{controller="concordcluster"})
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The Concord operator in {{ $labels.namespace }} is away"
          description: Clusters go on serving, but nobody replaces members, renews certificates or makes backups. Look at its pod.
      - alert: ConcordClusterStalled
        expr: concord_operator_cluster_condition{condition="Stalled"} == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.name }} waits for a person"
          description: The condition Stalled of the ConcordCluster says what for.
      - alert: ConcordBackupMissing
        expr: time() - (concord_operator_backup_due_timestamp_seconds > 0) > 3600
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.name }} has had no successful backup for {{ $value | humanizeDuration }}"
          description: The ConcordBackups of the schedule say why they failed.
      - alert: ConcordContinuousBackupBehind
        expr: concord_operator_cluster_condition{condition="ContinuousBackup"} == 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "The continuous backup of {{ or $labels.exported_namespace $labels.namespace }}/{{ $labels.name }} does not keep up"
          description: What is written now would be lost with the cluster. The condition ContinuousBackup of the ConcordCluster says why.
      - alert: ConcordConfigurationRejected
        expr: max by (namespace, concord_cluster, pod) (concord_config_rejected) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.pod }} in {{ $labels.namespace }} does not take its new settings"
          description: It goes on with the old ones. Its log says what is wrong with config in the ConcordCluster.
