# Unit tests of the hub's alerts: `promtool test rules test/repository/hub-rules.test.yaml`. Each check lists all alerts that
# fire at its time, so it also fails on an alert that should be silent.
rule_files:
  - ../../charts/concord-hub/files/rules.yaml
evaluation_interval: 1m
tests:
  - name: a rolling upgrade and ordinary failures fire no alerts
    input_series:
      - { series: 'concord_hub_registered{instance="1"}', values: 1x10 0 stale }
      - { series: 'concord_hub_registered{instance="2"}', values: _x9 0 1x30 }
      - { series: 'concord_hub_unowned_partitions{instance="2"}', values: 0x9 8 8 0x28 }
      - { series: 'concord_hub_unreachable_hubs{instance="2"}', values: 0x9 1 1 0x28 }
      - { series: 'concord_hub_failed_partitions{instance="2"}', values: 0x9 1 0x29 }
      - { series: 'concord_hub_flush_failing{instance="2"}', values: 0x3 1x8 0x28 }
      - { series: 'concord_hub_requests_total{operation="send",status="202"}', values: 0+1000x40 }
      - { series: 'concord_hub_requests_total{operation="send",status="503"}', values: 0+5x40 }
      - { series: 'concord_hub_requests_total{operation="readyz",status="503"}', values: 0+30x40 }
      - { series: 'concord_hub_requests_total{operation="send",status="401"}', values: 0+30x40 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="send",le="0.25"}', values: 0+1000x40 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="send",le="+Inf"}', values: 0+1005x40 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="sql",le="0.25"}', values: 0x40 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="sql",le="+Inf"}', values: 0+1000x40 }
      - { series: 'concord_hub_delivery_steps_total{step="send",target="bot",result="ok"}', values: 0+100x40 }
      - { series: 'concord_hub_delivery_steps_total{step="send",target="bot",result="failed"}', values: 0+5x40 }
      - { series: 'concord_hub_account_state{target="bot",state="active"}', values: 1x40 }
      - { series: 'concord_hub_account_state{target="bot",state="attention"}', values: 0x40 }
      - { series: 'concord_hub_endpoint_state{target="app",state="active"}', values: 1x40 }
      - { series: 'concord_hub_endpoint_state{target="app",state="paused"}', values: 0x8 1x3 0x28 }
      - { series: 'concord_hub_account_api_end_timestamp_seconds{target="shop"}', values: 8640000x40 }
      - { series: 'concord_audit_dropped_total{instance="member"}', values: 0+1x40 }
    promql_expr_test:
      - expr: &firing count by (alertname, namespace, instance, target) (ALERTS{alertstate="firing"})
        eval_time: 11m
      - { expr: *firing, eval_time: 12m }
      - { expr: *firing, eval_time: 40m }
  - name: one installation loses its pods, one its store, and one a single hub
    input_series:
      - { series: 'concord_hub_registered{namespace="gone",instance="1"}', values: 1x4 stale }
      - { series: 'concord_hub_registered{namespace="store",instance="1"}', values: 1x4 0x20 }
      - { series: 'concord_hub_registered{namespace="one",instance="1"}', values: 1x4 0x20 }
      - { series: 'concord_hub_registered{namespace="one",instance="2"}', values: 1x25 }
      - { series: 'concord_hub_unowned_partitions{namespace="store",instance="1"}', values: 0x4 16x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 6m }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="ConcordHubDown",namespace="gone"}', value: 1 }
          - { labels: '{alertname="ConcordHubDown",namespace="store"}', value: 1 }
          - { labels: '{alertname="ConcordHubNotRegistered",namespace="store",instance="1"}', value: 1 }
          - { labels: '{alertname="ConcordHubNotRegistered",namespace="one",instance="1"}', value: 1 }
  - name: hubs cannot reach each other, and partitions remain unowned
    input_series:
      - { series: 'concord_hub_registered{instance="1"}', values: 1x10 }
      - { series: 'concord_hub_registered{instance="2"}', values: 1x10 }
      - { series: 'concord_hub_unowned_partitions{instance="1"}', values: 4x10 }
      - { series: 'concord_hub_unowned_partitions{instance="2"}', values: 4x10 }
      - { series: 'concord_hub_unreachable_hubs{instance="1"}', values: 1x10 }
      - { series: 'concord_hub_unreachable_hubs{instance="2"}', values: 0x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 1m }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ConcordHubPartitionsUnowned"}', value: 1 }
          - { labels: '{alertname="ConcordHubPeersUnreachable",instance="1"}', value: 1 }
    alert_rule_test:
      - eval_time: 2m
        alertname: ConcordHubPartitionsUnowned
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: 4 partitions have no owner
              runbook_url: https://github.com/concord-kv/concord/blob/main/docs/hub/runbooks.md#concordhubpartitionsunowned
  - name: the storage fails
    input_series:
      - { series: 'concord_hub_partitions{instance="1"}', values: 16x20 }
      - { series: 'concord_hub_failed_partitions{instance="1"}', values: 2x5 0x15 }
      - { series: 'concord_hub_delivery_failing{instance="1"}', values: 1x5 0x15 }
      - { series: 'concord_hub_flush_failing{instance="1"}', values: 1x20 }
      - { series: 'concord_hub_damaged_files{instance="1"}', values: 0x9 1x10 }
      - { series: 'concord_audit_dropped_total{instance="1"}', values: 0x9 3x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 0m }
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="ConcordHubPartitionFailed",instance="1"}', value: 1 }
          - { labels: '{alertname="ConcordHubDeliveryFailing",instance="1"}', value: 1 }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="ConcordHubFlushFailing",instance="1"}', value: 1 }
          - { labels: '{alertname="ConcordHubFilesDamaged",instance="1"}', value: 1 }
          - { labels: '{alertname="ConcordHubAuditDropped",instance="1"}', value: 1 }
  - name: requests fail and are slow, and probes do not hide it
    input_series:
      - { series: 'concord_hub_requests_total{operation="send",status="202"}', values: 0+90x20 }
      - { series: 'concord_hub_requests_total{operation="send",status="503"}', values: 0+5x20 }
      - { series: 'concord_hub_requests_total{operation="readyz",status="200"}', values: 0+1000x20 }
      - { series: 'concord_hub_requests_total{operation="receiveHook",status="401"}', values: 0+5x20 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="send",le="1"}', values: 0+90x20 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="send",le="2.5"}', values: 0+95x20 }
      - { series: 'concord_hub_request_duration_seconds_bucket{operation="send",le="+Inf"}', values: 0+95x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="ConcordHubRequestsFailing"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ConcordHubRequestsFailing"}', value: 1 }
          - { labels: '{alertname="ConcordHubRequestsSlow"}', value: 1 }
          - { labels: '{alertname="ConcordHubHooksRejected"}', value: 1 }
  - name: an account has one alert, however many hubs report it
    input_series:
      - { series: 'concord_hub_account_state{instance="1",target="bot",state="attention"}', values: 1x20 }
      - { series: 'concord_hub_account_state{instance="2",target="bot",state="attention"}', values: 1x20 }
      - { series: 'concord_hub_account_state{target="sms",state="paused"}', values: 1x20 }
      - { series: 'concord_hub_delivery_steps_total{step="send",target="shop",result="ok"}', values: 0+100x20 }
      - { series: 'concord_hub_delivery_steps_total{step="receipt",target="shop",result="failed"}', values: 0+20x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="ConcordHubAccountNeedsAttention",target="bot"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ConcordHubAccountNeedsAttention",target="bot"}', value: 1 }
          - { labels: '{alertname="ConcordHubAccountPaused",target="sms"}', value: 1 }
          - { labels: '{alertname="ConcordHubMessagesFailing",target="shop"}', value: 1 }
  - name: an endpoint is down, and an API version is about to expire
    input_series:
      - { series: 'concord_hub_endpoint_state{target="app",state="disabled"}', values: 1x10 }
      - { series: 'concord_hub_endpoint_failed_events{target="crm"}', values: 0x4 2x5 }
      - { series: 'concord_hub_account_api_end_timestamp_seconds{target="shop"}', values: 7776250x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m }
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="ConcordHubEndpointDown",target="app"}', value: 1 }
          - { labels: '{alertname="ConcordHubEventsSetAside",target="crm"}', value: 1 }
          - { labels: '{alertname="ConcordHubApiVersionEnding",target="shop"}', value: 1 }
