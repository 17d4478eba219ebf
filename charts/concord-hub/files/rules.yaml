# Alerts for hubs, with or without Kubernetes. Hubs with the same `namespace` and `job` count as one installation.
# Run the unit tests with `promtool test rules test/repository/hub-rules.test.yaml`.
groups:
  - name: concord-hub
    rules:
      - alert: ConcordHubDown
        expr: >-
          group by (namespace, job) (max_over_time(concord_hub_registered[1d]))
          unless group by (namespace, job) (concord_hub_registered == 1)
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No hub is serving
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubdown
      - alert: ConcordHubNotRegistered
        expr: concord_hub_registered == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A hub has no lease in the store
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubnotregistered
      - alert: ConcordHubPartitionsUnowned
        expr: min by (namespace, job) (concord_hub_unowned_partitions and concord_hub_registered == 1) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no owner"
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubpartitionsunowned
      - alert: ConcordHubPeersUnreachable
        expr: concord_hub_unreachable_hubs > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A hub cannot reach {{ $value }} other hubs
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubpeersunreachable
      - alert: ConcordHubPartitionFailed
        expr: concord_hub_failed_partitions > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: A hub cannot write {{ $value }} partitions of the journal
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubpartitionfailed
      - alert: ConcordHubFlushFailing
        expr: concord_hub_flush_failing > 0
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: A hub cannot write to the history's bucket or folder
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubflushfailing
      - alert: ConcordHubFilesDamaged
        expr: concord_hub_damaged_files > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} history files are corrupted"
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubfilesdamaged
      - alert: ConcordHubRequestsFailing
        expr: >-
          sum by (namespace, job) (rate(concord_hub_requests_total{status=~"5..",operation!~"writez|readyz|ready"}[5m]))
          / sum by (namespace, job) (rate(concord_hub_requests_total{operation!~"livez|writez|readyz|health|ready|metrics"}[5m]))
          > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of requests are failing"
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubrequestsfailing
      - alert: ConcordHubRequestsSlow
        expr: >-
          histogram_quantile(0.99, sum by (namespace, job, le)
          (rate(concord_hub_request_duration_seconds_bucket{operation=~"send|receiveHook"}[5m]))) > 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Accepting a message takes up to {{ $value | humanizeDuration }}
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubrequestsslow
      - alert: ConcordHubAuditDropped
        expr: increase(concord_audit_dropped_total[15m]) > 0 and concord_hub_partitions
        labels: { severity: warning }
        annotations:
          summary: A hub is dropping audit log entries
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubauditdropped
      - alert: ConcordHubDeliveryFailing
        expr: concord_hub_delivery_failing > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: A hub cannot read or save its queues
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubdeliveryfailing
      - alert: ConcordHubAccountNeedsAttention
        expr: max by (namespace, job, target) (concord_hub_account_state{state="attention"}) == 1
        labels: { severity: critical }
        annotations:
          summary: The account {{ $labels.target }} needs attention
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubaccountneedsattention
      - alert: ConcordHubAccountPaused
        expr: max by (namespace, job, target) (concord_hub_account_state{state="paused"}) == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The channel of {{ $labels.target }} keeps failing
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubaccountpaused
      - alert: ConcordHubMessagesFailing
        expr: >-
          sum by (namespace, job, target) (rate(concord_hub_delivery_steps_total{step=~"send|receipt",result="failed"}[15m]))
          / sum by (namespace, job, target) (rate(concord_hub_delivery_steps_total{step="send"}[15m])) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of messages for {{ $labels.target }} are failing"
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubmessagesfailing
      - alert: ConcordHubHooksRejected
        expr: sum by (namespace, job) (rate(concord_hub_requests_total{operation="receiveHook",status="401"}[5m])) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Webhooks are being rejected because of invalid signatures
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubhooksrejected
      - alert: ConcordHubEndpointDown
        expr: max by (namespace, job, target) (concord_hub_endpoint_state{state!="active"}) == 1
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: The endpoint {{ $labels.target }} is not receiving events
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubendpointdown
      - alert: ConcordHubEventsSetAside
        expr: max by (namespace, job, target) (concord_hub_endpoint_failed_events) > 0
        labels: { severity: warning }
        annotations:
          summary: Events for {{ $labels.target }} were set aside
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubeventssetaside
      - alert: ConcordHubApiVersionEnding
        expr: min by (namespace, job, target) (concord_hub_account_api_end_timestamp_seconds) - time() < 90 * 86400
        labels: { severity: warning }
        annotations:
          summary: The Graph API version of {{ $labels.target }} expires within 90 days
          runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubapiversionending
