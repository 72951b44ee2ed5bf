# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: three members are lost one after the other, and then their targets
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x19 0x4 stale" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x19 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x9 0x9 stale" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x9 0x14 stale" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b1"}', values: "1x9 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="b"}', values: "1x9 stale" }
      - { series: 'up{job="quorate",instance="c"}', values: "1x4 0x19 stale" }
      - { series: 'etcd_server_id{job="quorate",instance="c",server_id="c1"}', values: "1x4 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="c"}', values: "1x4 stale" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x19 stale" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="b",server_id="b1"}', values: "1x19 stale" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="c",server_id="c1"}', values: "1x19 stale" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "3x19 stale" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="b1"}', values: "1x9 0x9 stale" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="c1"}', values: "1x4 0x14 stale" }
      - { series: 'quorate_peer_lag_entries{job="quorate",instance="a",To="c1"}', values: "0x4 20000x14 stale" }
      - { series: 'etcd_server_proposals_failed_total{job="quorate",instance="a"}', values: "0x9 60+60x9 stale" }
    alert_rule_test:
      - eval_time: 7m
        alertname: QuorateMajorityAtRisk
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, name: c }
            exp_annotations:
              summary: Member c is down
              description: Without it, the cluster has no member to spare. Start it again, or replace it.
              runbook: docs/operations/troubleshooting.md#a-member-is-lost
    promql_expr_test:
      - expr: &firing 'group by (alertname, name) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateMajorityAtRisk",name="c"}', value: 1 }
      - expr: *firing
        eval_time: 19m
        exp_samples:
          - { labels: '{alertname="QuorateMajorityAtRisk",name="c"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityDown"}', value: 1 }
      - expr: *firing
        eval_time: 27m
        exp_samples:
          - { labels: '{alertname="QuorateMajorityAtRisk",name="c"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityDown"}', value: 1 }
      - expr: *firing
        eval_time: 28m
        exp_samples:
          - { labels: '{alertname="QuorateMajorityAtRisk",name="c"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityDown"}', value: 1 }
          - { labels: '{alertname="QuorateNoMembers"}', value: 1 }
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="QuorateNoMembers"}', value: 1 }
  - name: of five members one is lost, then another whose pod is pending, and then the first returns
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x30" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b1"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="b"}', values: "1x30" }
      - { series: 'up{job="quorate",instance="c"}', values: "1x30" }
      - { series: 'etcd_server_id{job="quorate",instance="c",server_id="c1"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="c"}', values: "1x30" }
      - { series: 'up{job="quorate",instance="d"}', values: "1x4 0x19 1x5" }
      - { series: 'etcd_server_id{job="quorate",instance="d",server_id="d1"}', values: "1x4 stale _x19 1x5" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="d"}', values: "1x4 stale _x19 1x5" }
      - { series: 'up{job="quorate",instance="e"}', values: "1x9 stale" }
      - { series: 'etcd_server_id{job="quorate",instance="e",server_id="e1"}', values: "1x9 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="e"}', values: "1x9 stale" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x30" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="b",server_id="b1"}', values: "1x30" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="c",server_id="c1"}', values: "1x30" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="d",server_id="d1"}', values: "1x30" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="e",server_id="e1"}', values: "1x30" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "5x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="QuorateMemberDown",name="d"}', value: 1 }
      - expr: *firing
        eval_time: 24m
        exp_samples:
          - { labels: '{alertname="QuorateMemberDown",name="d"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityAtRisk",name="e"}', value: 1 }
      - expr: *firing
        eval_time: 28m
        exp_samples:
          - { labels: '{alertname="QuorateMemberDown",name="e"}', value: 1 }
  - name: a member that only Prometheus does not reach is not lost, and targets of removed members do not count
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "0x20" }
      - { series: 'up{job="quorate",instance="removed"}', values: "0x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="b",server_id="b1"}', values: "1x20" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "2x20" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="b1"}', values: "1x20" }
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="QuorateMemberNotScraped",name="b"}', value: 1 }
  - name: the members of one cluster are scraped without credentials, until that is corrected
    interval: 1m
    input_series:
      - { series: 'quorate_metrics_names_hidden{job="quorate",release="shop",instance="a"}', values: "1x19 stale" }
      - { series: 'quorate_metrics_names_hidden{job="quorate",release="shop",instance="b"}', values: "1x19 stale" }
      - { series: 'quorate_metrics_names_hidden{job="quorate",release="blog",instance="c"}', values: "1x4 stale" }
    alert_rule_test:
      - { eval_time: 14m, alertname: QuorateMetricsIncomplete, exp_alerts: [] }
      - eval_time: 15m
        alertname: QuorateMetricsIncomplete
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, release: shop }
            exp_annotations:
              summary: Prometheus gets no metrics of services, jobs, tokens and namespaces
              description: Their alerts cannot fire. Scrape an address in --listen-metrics-urls, or send an administrator's credentials.
              runbook: docs/operations/monitoring.md#metrics-are-incomplete
      - { eval_time: 20m, alertname: QuorateMetricsIncomplete, exp_alerts: [] }
  - name: no leader at one member, briefly and then for longer
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1 0 0 1x3 0x13" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="b"}', values: "1x20" }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples: []
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateNoLeader"}', value: 1 }
  - name: elections during a rolling restart, and elections that continue
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x99" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x99" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x99" }
      - { series: 'etcd_server_leader_changes_seen_total{job="quorate",instance="a"}', values: "1 1 2 2 1 1 2 2 3 3 4x29 5+1x29 35x30" }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 22m
        exp_samples: []
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="QuorateLeaderChanges"}', value: 1 }
      - expr: *firing
        eval_time: 81m
        exp_samples: []
  - name: a member that does not vote briefly, and then for longer
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x20" }
      - { series: 'quorate_raft_amnesiac{job="quorate",instance="a"}', values: "0 1 0x3 1x4 0x9" }
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="QuorateAmnesia",name="a"}', value: 1 }
      - expr: *firing
        eval_time: 11m
        exp_samples: []
  - name: a member that is connected falls behind
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="b",server_id="b1"}', values: "1x20" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="b1"}', values: "1x20" }
      - { series: 'quorate_peer_lag_entries{job="quorate",instance="a",To="b1"}', values: "20000x20" }
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="QuoratePeerLags",name="b"}', value: 1 }
  - name: requests and writes fail for a minute
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_proposals_failed_total{job="quorate",instance="a"}', values: "0x3 500 1000x15" }
      - { series: 'quorate_http_replies_total{job="quorate",instance="a",route="/v1/kv",status="503"}', values: "0x3 500 1000x15" }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
  - name: disks
    interval: 1m
    input_series:
      - { series: 'quorate_disk_free_bytes{job="quorate",name="a",directory="/small"}', values: "104857600x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="a",directory="/small"}', values: "1e9x20" }
      - { series: 'quorate_disk_free_bytes{job="quorate",name="b",directory="/large"}', values: "2147483648x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="b",directory="/large"}', values: "1e11x20" }
      - { series: 'quorate_disk_free_bytes{job="quorate",name="c",directory="/empty"}', values: "9e8x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="c",directory="/empty"}', values: "1e9x20" }
      - { series: 'up{job="quorate"}', values: "1x8 0x12" }
      - { series: 'quorate_member_stalled{job="quorate",name="a",directory="/small"}', values: "1x8 stale" }
      - { series: 'quorate_member_stalled{job="quorate",name="b",directory="/large"}', values: "0x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateDiskLow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: a, directory: /small }
            exp_annotations:
              summary: The disk of member a has 100MiB left for /small
              description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
              runbook: docs/operations/troubleshooting.md#a-member-is-out-of-disk-space-or-memory
          - exp_labels: { severity: warning, job: quorate, name: b, directory: /large }
            exp_annotations:
              summary: The disk of member b has 2GiB left for /large
              description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
              runbook: docs/operations/troubleshooting.md#a-member-is-out-of-disk-space-or-memory
      - eval_time: 10m
        alertname: QuorateMemberStalled
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, name: a, directory: /small }
            exp_annotations:
              summary: Member a applies no writes
              description: The disk of /small is full or hangs, or its memory is used up. Run quorate doctor for the cause.
              runbook: docs/operations/troubleshooting.md#a-member-is-out-of-disk-space-or-memory
  - name: space and alarms
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate",instance="a"}', values: "90x20" }
      - { series: 'etcd_server_quota_backend_bytes{job="quorate",instance="a"}', values: "100x20" }
      - { series: 'quorate_alarm{job="quorate",instance="a",alarm="nospace",member="2a"}', values: "1x20" }
      - { series: 'quorate_alarm{job="quorate",instance="b",alarm="nospace",member="2a"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="b",name="a",server_id="2a"}', values: "1x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateSpaceLow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations:
              summary: The store has used 90% of its quota
              description: When the quota is reached, writes are refused. Compact the history, delete keys, or raise --quota-backend-bytes.
              runbook: docs/operations/troubleshooting.md#the-store-is-full
      - eval_time: 10m
        alertname: QuorateAlarm
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, alarm: nospace, member: 2a }
            exp_annotations:
              summary: Alarm nospace of member a
              description: Writes are refused until it is disarmed.
              runbook: docs/operations/troubleshooting.md#the-store-is-full
  - name: idempotency keys
    interval: 1m
    input_series:
      - { series: 'quorate_idempotency_bytes{job="quorate",instance="a"}', values: "45x20" }
      - { series: 'etcd_server_quota_backend_bytes{job="quorate",instance="a"}', values: "100x20" }
      - { series: 'quorate_namespace_idempotency_bytes{job="quorate",instance="a",namespace="shop"}', values: "50x20" }
      - { series: 'quorate_namespace_quota_bytes{job="quorate",instance="a",namespace="shop"}', values: "100x20" }
      - { series: 'quorate_namespace_idempotency_bytes{job="quorate",instance="a",namespace="blog"}', values: "39x20" }
      - { series: 'quorate_namespace_quota_bytes{job="quorate",instance="a",namespace="blog"}', values: "100x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateIdempotencyKeysHigh
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations:
              summary: Idempotency keys have used 90% of their share of the quota
              description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
              runbook: docs/operations/troubleshooting.md#new-idempotency-keys-are-refused
          - exp_labels: { severity: warning, job: quorate, namespace: shop }
            exp_annotations:
              summary: Idempotency keys have used 100% of their share of the quota
              description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
              runbook: docs/operations/troubleshooting.md#new-idempotency-keys-are-refused
  - name: space and alarms of namespaces
    interval: 1m
    input_series:
      - { series: 'quorate_namespace_size_in_use_bytes{job="quorate",namespace="shop"}', values: "90x20" }
      - { series: 'quorate_namespace_quota_bytes{job="quorate",namespace="shop"}', values: "100x20" }
      - { series: 'quorate_namespace_alarm{job="quorate",namespace="prod",exported_namespace="shop",alarm="nospace"}', values: "1x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateNamespaceSpaceLow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, namespace: shop }
            exp_annotations:
              summary: Namespace shop has used 90% of its quota
              description: Compact its history, delete keys, or raise --namespace-quota-bytes.
              runbook: docs/operations/troubleshooting.md#the-store-is-full
      - eval_time: 10m
        alertname: QuorateNamespaceAlarm
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: prod, exported_namespace: shop, alarm: nospace }
            exp_annotations:
              summary: Alarm nospace in namespace shop
              description: Writes to this namespace are refused until it is disarmed.
              runbook: docs/operations/troubleshooting.md#the-store-is-full
  - name: a slow disk
    interval: 1m
    input_series:
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate",instance="a",le="0.512"}', values: "0x30" }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate",instance="a",le="1.024"}', values: "0+10x30" }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate",instance="a",le="+Inf"}', values: "0+10x30" }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateSlowDisk
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations:
              summary: The disk of a is slow
              description: "One disk sync in a hundred takes 1.01888 s. Every write waits for a sync."
              runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
  - name: one member fails its requests over HTTP, another one those over gRPC; being asked for its health is no request
    interval: 1m
    input_series:
      - { series: 'quorate_http_replies_total{job="quorate",instance="a",route="/v3/kv/put",status="200"}', values: "0+90x30" }
      - { series: 'quorate_http_replies_total{job="quorate",instance="a",route="/v3/kv/put",status="503"}', values: "0+10x30" }
      - {
          series: 'grpc_server_handled_total{job="quorate",instance="b",grpc_type="unary",grpc_method="Put",grpc_code="OK"}',
          values: "0+80x30",
        }
      - {
          series: 'grpc_server_handled_total{job="quorate",instance="b",grpc_type="unary",grpc_method="Put",grpc_code="Unavailable"}',
          values: "0+20x30",
        }
      - { series: 'quorate_http_replies_total{job="quorate",instance="c",route="/v3/kv/put",status="404"}', values: "0+90x30" }
      - { series: 'quorate_http_replies_total{job="quorate",instance="c",route="/health",status="503"}', values: "0+10x30" }
    alert_rule_test:
      - eval_time: 20m
        alertname: QuorateRequestsFail
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations:
              summary: 10% of the requests to a fail
              description: The errors come from the member, not from its clients. Clients that know other members use those.
              runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
          - exp_labels: { severity: warning, job: quorate, instance: b }
            exp_annotations:
              summary: 20% of the requests to b fail
              description: The errors come from the member, not from its clients. Clients that know other members use those.
              runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
  - name: slow requests
    interval: 1m
    input_series:
      - { series: 'grpc_server_handling_seconds_bucket{job="quorate",instance="a",grpc_method="Put",le="1.024"}', values: "0x40" }
      - { series: 'grpc_server_handling_seconds_bucket{job="quorate",instance="a",grpc_method="Put",le="2.048"}', values: "0+10x40" }
      - { series: 'grpc_server_handling_seconds_bucket{job="quorate",instance="a",grpc_method="Put",le="+Inf"}', values: "0+10x40" }
    alert_rule_test:
      - eval_time: 30m
        alertname: QuorateSlowRequests
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations:
              summary: a is slow
              description: One request in a hundred takes 2.038s or longer.
              runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
  - name: near a limit
    interval: 1m
    input_series:
      - { series: 'quorate_limit{job="quorate",instance="a",of="watches"}', values: "100x10" }
      - { series: 'quorate_limit_used{job="quorate",instance="a",of="watches"}', values: "81x10" }
      - { series: 'quorate_limit{job="quorate",instance="a",of="leases"}', values: "100x10" }
      - { series: 'quorate_limit_used{job="quorate",instance="a",of="leases"}', values: "80x10" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateNearLimit
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a, of: watches }
            exp_annotations:
              summary: a is close to its limit of watches
              description: Beyond it, clients are refused. Find the client that uses so much, or give the member more memory.
              runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
  - name: a target that rejects most messages
    interval: 1m
    input_series:
      - { series: 'quorate_push_attempts_total{job="quorate",instance="a",outcome="delivered"}', values: "0+1x30" }
      - { series: 'quorate_push_attempts_total{job="quorate",instance="a",outcome="rejected"}', values: "0+9x30" }
    alert_rule_test:
      - eval_time: 25m
        alertname: QuoratePushFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations:
              summary: Most attempts to push messages fail
              description: Messages wait for their retries. GET /v1/targets shows the last error of each target.
              runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
  - name: each stopped schedule raises one alert, however many members report it
    interval: 1m
    input_series:
      - { series: 'quorate_job_failing{job="quorate",instance="a",kind="schedule",name="nightly",namespace="shop"}', values: "1x20" }
      - { series: 'quorate_job_failing{job="quorate",instance="b",kind="schedule",name="nightly",namespace="shop"}', values: "1x20" }
      - { series: 'quorate_job_failing{job="quorate",instance="a",kind="schedule",name="hourly",namespace="shop"}', values: "_x10 1x10" }
    alert_rule_test:
      - eval_time: 6m
        alertname: QuorateJobProblem
        exp_alerts:
          - &nightly
            exp_labels: { severity: warning, job: quorate, kind: schedule, name: nightly, namespace: shop }
            exp_annotations:
              summary: The schedule nightly in shop has stopped or keeps failing
              description: Run quorate doctor for the cause.
              runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
      - eval_time: 16m
        alertname: QuorateJobProblem
        exp_alerts:
          - *nightly
          - exp_labels: { severity: warning, job: quorate, kind: schedule, name: hourly, namespace: shop }
            exp_annotations:
              summary: The schedule hourly in shop has stopped or keeps failing
              description: Run quorate doctor for the cause.
              runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
  - name: the problem of a job that only the leader knows is not resolved by the loss of that member, and then of quorum
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x9 0x5 1x4" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x10 0x4 1x4" }
      - { series: 'quorate_job_failing{job="quorate",instance="b",kind="target",name="mail",namespace="shop"}', values: "1x9 stale" }
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - { labels: '{alertname="QuorateJobProblem",name="mail"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityDown"}', value: 1 }
      - { expr: *firing, eval_time: 16m, exp_samples: [] }
  - name: the dead letters of each queue raise one alert at once, until they are gone
    interval: 1m
    input_series:
      - { series: 'quorate_queue_dead_letters{job="quorate",instance="a",name="mail",namespace="shop"}', values: "_ 5 5 stale" }
      - { series: 'quorate_queue_dead_letters{job="quorate",instance="b",name="mail",namespace="shop"}', values: "_ 5 5 stale" }
      - { series: 'quorate_queue_dead_letters{job="quorate",instance="a",name="bills",namespace="shop"}', values: "_ 1 1 stale" }
    alert_rule_test:
      - eval_time: 1m
        alertname: QuorateDeadLetters
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: mail, namespace: shop }
            exp_annotations:
              summary: "Dead letters of the queue mail in shop: 5"
              description: They are not delivered again until you retry them. The console's overview leads to their errors.
              runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
          - exp_labels: { severity: warning, job: quorate, name: bills, namespace: shop }
            exp_annotations:
              summary: "Dead letters of the queue bills in shop: 1"
              description: They are not delivered again until you retry them. The console's overview leads to their errors.
              runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
      - { eval_time: 4m, alertname: QuorateDeadLetters, exp_alerts: [] }
  - name: each service that is down raises one alert after a minute, also if its callers move to another member
    interval: 1m
    input_series:
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="prices",namespace="shop"}', values: "_ 1 1 stale" }
      - { series: 'quorate_service_outage{job="quorate",instance="b",name="prices",namespace="shop"}', values: "_x3 1x6 stale" }
      - {
          series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="prod",exported_namespace="shop"}',
          values: "_x6 1x3 stale",
        }
    alert_rule_test:
      - { eval_time: 1m, alertname: QuorateServiceDown, exp_alerts: [] }
      - eval_time: 3m
        alertname: QuorateServiceDown
        exp_alerts:
          - &prices
            exp_labels: { severity: critical, job: quorate, name: prices, namespace: shop }
            exp_annotations:
              summary: The service prices in shop is down
              description: It has no usable instance, although it is required or callers keep asking for it. Run quorate doctor for the cause.
              runbook: docs/operations/troubleshooting.md#a-service-is-down
      - eval_time: 7m
        alertname: QuorateServiceDown
        exp_alerts:
          - *prices
          - exp_labels: { severity: critical, job: quorate, name: orders, namespace: prod, exported_namespace: shop }
            exp_annotations:
              summary: The service orders in shop is down
              description: It has no usable instance, although it is required or callers keep asking for it. Run quorate doctor for the cause.
              runbook: docs/operations/troubleshooting.md#a-service-is-down
      - { eval_time: 11m, alertname: QuorateServiceDown, exp_alerts: [] }
  - name: a service without a usable instance is a warning, unless a member has callers for it
    interval: 1m
    input_series:
      - {
          series: 'quorate_service_unusable{job="quorate",instance="a",cause="critical",name="import",namespace="shop"}',
          values: "1x2 stale",
        }
      - { series: 'quorate_service_unusable{job="quorate",instance="a",cause="expired",name="import",namespace="shop"}', values: "_x3 1x7" }
      - { series: 'quorate_service_unusable{job="quorate",instance="a",cause="draining",name="reports",namespace="shop"}', values: "1x10" }
      - { series: 'quorate_service_unusable{job="quorate",instance="a",cause="expired",name="orders",namespace="shop"}', values: "1x10" }
      - { series: 'quorate_service_unusable{job="quorate",instance="a",cause="draining",name="prices",namespace="shop"}', values: "1x10" }
      - { series: 'quorate_service_outage{job="quorate",instance="b",name="orders",namespace="shop"}', values: "1x10" }
      - { series: 'quorate_service_outage{job="quorate",instance="b",name="prices",namespace="shop"}', values: "1x10" }
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateServiceUnusable, exp_alerts: [] }
      - eval_time: 6m
        alertname: QuorateServiceUnusable
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: import, namespace: shop }
            exp_annotations:
              summary: All instances of the service import in shop have expired or are critical
              description: No caller is known to ask for it. If they have expired, this warning ends after an hour.
              runbook: docs/operations/troubleshooting.md#a-service-is-down
      - eval_time: 6m
        alertname: QuorateServiceOutOfTraffic
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: reports, namespace: shop }
            exp_annotations:
              summary: The service reports in shop is out of traffic
              description: All its instances are draining, in maintenance or have weight 0. No caller is known to ask for it.
              runbook: docs/operations/troubleshooting.md#a-service-is-down
  - name: a required service has too few instances, then none, and then enough
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'quorate_service_instances_missing{job="quorate",instance="a",name="orders",namespace="shop"}', values: "1x9 stale" }
      - { series: 'quorate_service_instances_missing{job="quorate",instance="b",name="orders",namespace="shop"}', values: "1x9 stale" }
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="shop"}', values: "_x10 1x4 stale" }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="QuorateServiceBelowMinimum",name="orders"}', value: 1 }
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateServiceBelowMinimum",name="orders"}', value: 1 }
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - { labels: '{alertname="QuorateServiceBelowMinimum",name="orders"}', value: 1 }
          - { labels: '{alertname="QuorateServiceDown",name="orders"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples: []
  - name: a required service that loses all its instances raises one alert, which the loss of the store does not resolve
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x14 0x9" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x14 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x14 stale" }
      - { series: 'quorate_service_instances_missing{job="quorate",instance="a",name="orders",namespace="shop"}', values: "2 stale" }
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="shop"}', values: "_ 1x13 stale" }
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - { labels: '{alertname="QuorateServiceDown",name="orders"}', value: 1 }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="QuorateServiceDown",name="orders"}', value: 1 }
          - { labels: '{alertname="QuorateMajorityDown"}', value: 1 }
  - name: a restart between two scrapes, which forgets the callers of a service, does not resolve its outage
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'process_start_time_seconds{job="quorate",instance="a"}', values: "0x9 590x10" }
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="shop"}', values: "1x9 stale 1x3 stale" }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="QuorateServiceDown",name="orders"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples: []
  - name: a member that keeps restarting does not keep the alerts of problems that are over
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x13 0 1 0 1 0 1 0 1 0 1" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x30" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x30" }
      - { series: 'process_start_time_seconds{job="quorate",instance="b"}', values: "0+60x30" }
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="shop"}', values: "1x9 stale" }
      - { series: 'quorate_service_outage{job="quorate",instance="a",name="orders",namespace="test"}', values: "1x30" }
      - { series: 'quorate_job_failing{job="quorate",instance="a",kind="target",name="mail",namespace="shop"}', values: "1x9 stale" }
    promql_expr_test:
      - expr: group by (name, namespace) (ALERTS{alertname=~"QuorateServiceDown|QuorateJobProblem"})
        eval_time: 15m
        exp_samples:
          - { labels: '{name="orders",namespace="test"}', value: 1 }
  - name: a name without a known instance is one warning, however many members report it
    interval: 1m
    input_series:
      - { series: 'quorate_service_unknown{job="quorate",instance="a",name="ordres",namespace="shop"}', values: "1x10" }
      - { series: 'quorate_service_unknown{job="quorate",instance="b",name="ordres",namespace="shop"}', values: "1x10" }
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateServiceUnknown, exp_alerts: [] }
      - eval_time: 6m
        alertname: QuorateServiceUnknown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: ordres, namespace: shop }
            exp_annotations:
              summary: Callers keep asking for the unknown service ordres in shop
              description: The name or the namespace may be wrong, or its last instance is older than the history.
              runbook: docs/operations/troubleshooting.md#a-service-is-down
  - name: a replaced token that ends after 7 hours is still sent, and then refused
    interval: 1m
    input_series:
      - {
          series: 'quorate_app_token_end_timestamp_seconds{job="quorate",namespace="shop",use="sent",user="app"}',
          values: "25200x419 stale",
        }
      - {
          series: 'quorate_app_token_end_timestamp_seconds{job="quorate",namespace="shop",use="failing",user="app"}',
          values: "_x420 25200x10",
        }
    alert_rule_test:
      - { eval_time: 59m, alertname: QuorateAppTokenExpiresSoon, exp_alerts: [] }
      - eval_time: 1h
        alertname: QuorateAppTokenExpiresSoon
        exp_alerts: &app-ends
          - exp_labels: { severity: warning, job: quorate, namespace: shop, user: app }
            exp_annotations:
              summary: A token that app in shop may need ends soon, or has ended
              description: Run quorate doctor for the time and the remedy.
              runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - { eval_time: 2h, alertname: QuorateAppTokenExpiring, exp_alerts: [] }
      - eval_time: 3h
        alertname: QuorateAppTokenExpiring
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: shop, user: app }
            exp_annotations:
              summary: A token that app in shop is still sending ends in 4h 0m 0s
              description: The store refuses its requests from then on. Run quorate doctor for the remedy.
              runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - { eval_time: 7h, alertname: QuorateAppTokenRefused, exp_alerts: [] }
      - eval_time: 7h1m
        alertname: QuorateAppTokenRefused
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: shop, user: app }
            exp_annotations:
              summary: app in shop keeps sending a token that has ended
              description: The store refuses these requests. Run quorate doctor for the remedy.
              runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - { eval_time: 7h1m, alertname: QuorateAppTokenExpiring, exp_alerts: [] }
  - name: a rotation that is deployed within half an hour is quiet, and a last token that is not known to be sent is only a warning
    interval: 1m
    input_series:
      - { series: 'quorate_app_token_end_timestamp_seconds{job="quorate",namespace="blog",use="sent",user="app"}', values: "7200x45 stale" }
      - { series: 'quorate_app_token_end_timestamp_seconds{job="quorate",namespace="shop",use="unknown",user="app"}', values: "7200x90" }
    alert_rule_test:
      - { eval_time: 44m, alertname: QuorateAppTokenExpiring, exp_alerts: [] }
      - { eval_time: 61m, alertname: QuorateAppTokenExpiring, exp_alerts: [] }
      - { eval_time: 61m, alertname: QuorateAppTokenRefused, exp_alerts: [] }
      - { eval_time: 61m, alertname: QuorateAppTokenExpiresSoon, exp_alerts: *app-ends }
  - name: a member that is cut off raises one alert, and one that is down is no partition
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b1"}', values: "1x20" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="c"}', values: "1x9 0x10" }
      - { series: 'etcd_server_id{job="quorate",instance="c",server_id="c1"}', values: "1x9 stale" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="c"}', values: "1x2 0x6 stale" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="a",server_id="a1"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="b",server_id="b1"}', values: "1x20" }
      - { series: 'quorate_member_info{job="quorate",instance="a",kind="voter",name="c",server_id="c1"}', values: "1x20" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "3x20" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="c1"}', values: "1x2 0x17" }
      - { series: 'quorate_peer_connected{job="quorate",instance="b",To="c1"}', values: "1x2 0x17" }
      - { series: 'quorate_peer_connected{job="quorate",instance="c",To="a1"}', values: "1x2 0x6 stale" }
      - { series: 'quorate_peer_connected{job="quorate",instance="c",To="b1"}', values: "1x2 0x6 stale" }
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: []
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="QuorateNetworkPartition"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="QuorateMajorityAtRisk",name="c"}', value: 1 }
  - name: certificates that expire in 30 days, in 3 days and in an hour, of which the last is renewed
    interval: 1m
    input_series:
      - {
          series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate",instance="a",setting="trusted-ca-file"}',
          values: "2592000x20",
        }
      - { series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate",instance="a",setting="cert-file"}', values: "259200x20" }
      - {
          series: 'quorate_certificate_expiry_timestamp_seconds{job="quorate",instance="a",setting="peer-cert-file"}',
          values: "3600x5 2592000x15",
        }
    alert_rule_test:
      - eval_time: 0m
        alertname: QuorateCertificateExpiresSoon
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a, setting: cert-file }
            exp_annotations:
              summary: A certificate in --cert-file of a expires in 3d 0h 0m 0s
              description: Replace the file. The member reloads it without a restart.
              runbook: docs/operations/troubleshooting.md#a-certificate-expires
      - eval_time: 3m
        alertname: QuorateCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a, setting: peer-cert-file }
            exp_annotations:
              summary: A certificate in --peer-cert-file of a has expired, or expires within a day
              description: New connections that depend on it are refused from then on. Replace the file.
              runbook: docs/operations/troubleshooting.md#a-certificate-expires
      - { eval_time: 10m, alertname: QuorateCertificateExpiring, exp_alerts: [] }
  - name: hourly backups fail from the second one on
    interval: 5m
    input_series:
      - { series: 'quorate_backup_interval_seconds{job="quorate",instance="a"}', values: "3600x40" }
      - { series: 'quorate_backup_last_success_timestamp_seconds{job="quorate",instance="a"}', values: "60x40" }
      - { series: 'quorate_backup_last_success_timestamp_seconds{job="quorate",instance="b"}', values: "0x40" }
      - { series: 'quorate_backup_failures_total{job="quorate",instance="a"}', values: "0x12 1+1x28" }
    alert_rule_test:
      - { eval_time: 60m, alertname: QuorateBackupFailing, exp_alerts: [] }
      - { eval_time: 130m, alertname: QuorateBackupTooOld, exp_alerts: [] }
      - eval_time: 90m
        alertname: QuorateBackupFailing
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate }
            exp_annotations:
              summary: Backups fail repeatedly
              description: Search the log of the leader for "backup failed".
              runbook: docs/operations/backup-and-restore.md#monitor-backups
      - eval_time: 140m
        alertname: QuorateBackupTooOld
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate }
            exp_annotations:
              summary: No backup has succeeded for two intervals
              description: Search the log of the leader for "backup failed".
              runbook: docs/operations/backup-and-restore.md#monitor-backups
  - name: backups fail for ten minutes, and then succeed
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x99" }
      - { series: 'etcd_server_id{job="quorate",instance="a",server_id="a1"}', values: "1x99" }
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x99" }
      - { series: 'quorate_backup_interval_seconds{job="quorate",instance="a"}', values: "3600x99" }
      - { series: 'quorate_backup_last_success_timestamp_seconds{job="quorate",instance="a"}', values: "1x70 4260x20" }
      - { series: 'quorate_backup_failures_total{job="quorate",instance="a"}', values: "0x60 1+1x9 10x20" }
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples: []
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="QuorateBackupFailing"}', value: 1 }
      - expr: *firing
        eval_time: 71m
        exp_samples: []
  - name: a healthy release hides neither the overdue backup nor the lost quorum of another
    interval: 5m
    input_series:
      - { series: 'quorate_backup_interval_seconds{job="quorate",release="production"}', values: "3600x40" }
      - { series: 'quorate_backup_interval_seconds{job="quorate",release="staging"}', values: "3600x40" }
      - { series: 'quorate_backup_last_success_timestamp_seconds{job="quorate",release="production"}', values: "60x40" }
      - { series: 'quorate_backup_last_success_timestamp_seconds{job="quorate",release="staging"}', values: "0+300x40" }
      - { series: 'up{job="quorate",release="production",instance="a"}', values: "0x40" }
      - { series: 'up{job="quorate",release="staging",instance="b"}', values: "1x40" }
      - { series: 'up{job="quorate",release="staging",instance="c"}', values: "1x40" }
      - { series: 'etcd_server_has_leader{job="quorate",release="staging",instance="b"}', values: "1x40" }
    alert_rule_test:
      - eval_time: 140m
        alertname: QuorateBackupTooOld
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, release: production }
            exp_annotations:
              summary: No backup has succeeded for two intervals
              description: Search the log of the leader for "backup failed".
              runbook: docs/operations/backup-and-restore.md#monitor-backups
      - eval_time: 10m
        alertname: QuorateMajorityDown
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, release: production }
            exp_annotations:
              summary: "Quorum lost: nothing can be written"
              description: No member that answers has a leader. Run quorate doctor for the members that are down or cut off.
              runbook: docs/operations/troubleshooting.md#quorum-lost
  - name: all pods of one cluster are pending, briefly and then for hours
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",release="shop",instance="a"}', values: "1x4 stale" }
      - { series: 'up{job="quorate",release="shop",instance="new-a"}', values: "_x7 1x3 stale _x180 1x10" }
      - { series: 'up{job="quorate",release="blog",instance="b"}', values: "1x200" }
    alert_rule_test:
      - { eval_time: 6m, alertname: QuorateNoMembers, exp_alerts: [] }
      - { eval_time: 10m, alertname: QuorateNoMembers, exp_alerts: [] }
      - eval_time: 15m
        alertname: QuorateNoMembers
        exp_alerts: &shop-is-missing
          - exp_labels: { severity: critical, job: quorate, release: shop }
            exp_annotations: &no-members
              summary: Prometheus finds no member of the cluster
              description: All pods are pending or deleted, or the members are not scraped. If you have removed the cluster, silence this alert for a day.
              runbook: docs/operations/helm.md#no-pod-is-running
      - { eval_time: 3h, alertname: QuorateNoMembers, exp_alerts: *shop-is-missing }
      - { eval_time: 195m, alertname: QuorateNoMembers, exp_alerts: [] }
  - name: the only cluster has never had a pod, then has one and loses it
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",release="shop",instance="a"}', values: "_x10 1x5 stale" }
    alert_rule_test:
      - eval_time: 5m
        alertname: QuorateNoMembers
        exp_alerts:
          - { exp_labels: { severity: critical, job: quorate }, exp_annotations: *no-members }
      - { eval_time: 12m, alertname: QuorateNoMembers, exp_alerts: [] }
      - { eval_time: 25m, alertname: QuorateNoMembers, exp_alerts: *shop-is-missing }
