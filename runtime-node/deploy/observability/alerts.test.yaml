# promtool test rules alerts.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1m
tests:
  - name: of three members one is lost
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "1x20" }
      - { series: 'up{job="quorate",instance="c"}', values: "1x5 0x14" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "3x20" }
    alert_rule_test:
      - { eval_time: 5m, alertname: QuorateMajorityAtRisk, exp_alerts: [] }
      - { eval_time: 10m, alertname: QuorateMajorityDown, exp_alerts: [] }
      - eval_time: 10m
        alertname: QuorateMemberDown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: c }
            exp_annotations:
              summary: c does not answer
              description: The others keep working as long as they are a majority.
              runbook: A member is lost
      - eval_time: 10m
        alertname: QuorateMajorityAtRisk
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate }
            exp_annotations:
              summary: Quorum would be lost with one more member
              description: 2 members answer, which is just a majority.
              runbook: A member is lost
  - name: of three members two are lost, then all
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x10 0x20" }
      - { series: 'up{job="quorate",instance="b"}', values: "0x30" }
      - { series: 'up{job="quorate",instance="c"}', values: "0x30" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "3x10 stale" }
    alert_rule_test:
      - { eval_time: 5m, alertname: QuorateMajorityAtRisk, exp_alerts: [] }
      - eval_time: 5m
        alertname: QuorateMajorityDown
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate }
            exp_annotations:
              summary: "Quorum lost: nothing can be written"
              description: "2 members do not answer, and the others are not a majority."
              runbook: Quorum lost
      - eval_time: 20m
        alertname: QuorateMajorityDown
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate }
            exp_annotations:
              summary: "Quorum lost: nothing can be written"
              description: "3 members do not answer, and the others are not a majority."
              runbook: Quorum lost
  - name: a member alone is no majority at risk
    interval: 1m
    input_series:
      - { series: 'up{job="quorate",instance="a"}', values: "1x20" }
      - { series: 'quorate_members{job="quorate",instance="a",kind="voter"}', values: "1x20" }
    alert_rule_test:
      - { eval_time: 10m, alertname: QuorateMajorityAtRisk, exp_alerts: [] }
  - name: no leader, for as long as an election takes and longer
    interval: 15s
    input_series:
      - { series: 'etcd_server_has_leader{job="quorate",instance="a"}', values: "1x4 0x2 1x10 0x40" }
    alert_rule_test:
      - { eval_time: 2m, alertname: QuorateNoLeader, exp_alerts: [] }
      - eval_time: 8m
        alertname: QuorateNoLeader
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a }
            exp_annotations:
              summary: a knows no leader
              description: Its leader election does not succeed, so it accepts no writes. If all members report this, quorum is lost; if the others have a leader, it is a network partition.
              runbook: Quorum lost
  - name: disks
    interval: 1m
    input_series:
      - { series: 'quorate_disk_free_bytes{job="quorate",name="a",directory="/small"}', values: "104857600x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="a",directory="/small"}', values: "1e9x20" }
      - { series: 'quorate_disk_free_bytes{job="quorate",name="b",directory="/large"}', values: "2147483648x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="b",directory="/large"}', values: "1e11x20" }
      - { series: 'quorate_disk_free_bytes{job="quorate",name="c",directory="/empty"}', values: "9e8x20" }
      - { series: 'quorate_disk_size_bytes{job="quorate",name="c",directory="/empty"}', values: "1e9x20" }
      - { series: 'quorate_member_stalled{job="quorate",name="a",directory="/small"}', values: "1x20" }
      - { series: 'quorate_member_stalled{job="quorate",name="b",directory="/large"}', values: "0x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateDiskLow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: a, directory: /small }
            exp_annotations:
              summary: The disk of member a has 100MiB left for /small
              description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
              runbook: A member is out of disk space or memory
          - exp_labels: { severity: warning, job: quorate, name: b, directory: /large }
            exp_annotations:
              summary: The disk of member b has 2GiB left for /large
              description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
              runbook: A member is out of disk space or memory
      - eval_time: 10m
        alertname: QuorateMemberStalled
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, name: a, directory: /small }
            exp_annotations:
              summary: Member a applies no writes
              description: The disk of /small is full or hangs, or its memory is used up. Run quorate doctor for the cause.
              runbook: A member is out of disk space or memory
  - name: space and alarms
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="quorate",instance="a"}', values: "90x20" }
      - { series: 'etcd_server_quota_backend_bytes{job="quorate",instance="a"}', values: "100x20" }
      - { series: 'quorate_alarm{job="quorate",instance="a",alarm="nospace",member="2a"}', values: "1x20" }
      - { series: 'quorate_alarm{job="quorate",instance="b",alarm="nospace",member="2a"}', values: "1x20" }
    alert_rule_test:
      - eval_time: 10m
        alertname: QuorateSpaceLow
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations:
              summary: a has used 90% of its quota
              description: When the quota is reached, writes are refused. Compact the history, delete keys, or raise --quota-backend-bytes.
              runbook: The store is full
      - eval_time: 10m
        alertname: QuorateAlarm
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, alarm: nospace, member: 2a }
            exp_annotations:
              summary: Alarm nospace of member 2a
              description: Writes are refused until it is disarmed.
              runbook: The store is full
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
          - exp_labels: { severity: warning, job: quorate, instance: a }
            exp_annotations:
              summary: Idempotency keys have used 90% of their share of the quota
              description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
              runbook: New idempotency keys are refused
          - exp_labels: { severity: warning, job: quorate, instance: a, namespace: shop }
            exp_annotations:
              summary: Idempotency keys have used 100% of their share of the quota
              description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
              runbook: New idempotency keys are refused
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
              runbook: The store is full
      - eval_time: 10m
        alertname: QuorateNamespaceAlarm
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: prod, exported_namespace: shop, alarm: nospace }
            exp_annotations:
              summary: Alarm nospace in namespace shop
              description: Writes to this namespace are refused until it is disarmed.
              runbook: The store is full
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
              runbook: Requests are slow or fail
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
              runbook: Requests are slow or fail
          - exp_labels: { severity: warning, job: quorate, instance: b }
            exp_annotations:
              summary: 20% of the requests to b fail
              description: The errors come from the member, not from its clients. Clients that know other members use those.
              runbook: Requests are slow or fail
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
              runbook: Requests are slow or fail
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
              runbook: Requests are slow or fail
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
              runbook: A job has stopped or keeps failing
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
              runbook: A job has stopped or keeps failing
      - eval_time: 16m
        alertname: QuorateJobProblem
        exp_alerts:
          - *nightly
          - exp_labels: { severity: warning, job: quorate, kind: schedule, name: hourly, namespace: shop }
            exp_annotations:
              summary: The schedule hourly in shop has stopped or keeps failing
              description: Run quorate doctor for the cause.
              runbook: A job has stopped or keeps failing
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
              runbook: A job has stopped or keeps failing
          - exp_labels: { severity: warning, job: quorate, name: bills, namespace: shop }
            exp_annotations:
              summary: "Dead letters of the queue bills in shop: 1"
              description: They are not delivered again until you retry them. The console's overview leads to their errors.
              runbook: A job has stopped or keeps failing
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
              description: Callers keep asking for it, and it has no usable instance. Run quorate doctor for the cause.
              runbook: A service is down
      - eval_time: 7m
        alertname: QuorateServiceDown
        exp_alerts:
          - *prices
          - exp_labels: { severity: critical, job: quorate, name: orders, namespace: prod, exported_namespace: shop }
            exp_annotations:
              summary: The service orders in shop is down
              description: Callers keep asking for it, and it has no usable instance. Run quorate doctor for the cause.
              runbook: A service is down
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
              runbook: A service is down
      - eval_time: 6m
        alertname: QuorateServiceOutOfTraffic
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, name: reports, namespace: shop }
            exp_annotations:
              summary: The service reports in shop is out of traffic
              description: All its instances are draining, in maintenance or have weight 0. No caller is known to ask for it.
              runbook: A service is down
  - name: requests for names without a known instance are one warning
    interval: 1m
    input_series:
      - { series: 'quorate_services_unknown{job="quorate",instance="a",namespace="shop"}', values: "1 2 3x8" }
    alert_rule_test:
      - { eval_time: 4m, alertname: QuorateServiceUnknown, exp_alerts: [] }
      - eval_time: 6m
        alertname: QuorateServiceUnknown
        exp_alerts:
          - exp_labels: { severity: warning, job: quorate, namespace: shop }
            exp_annotations:
              summary: Callers in shop keep asking for a service of which no instance is known
              description: Its name may be wrong, or its last instance is older than the history. Run quorate doctor for the name.
              runbook: A service is down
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
              runbook: The token of an app expires
      - { eval_time: 2h, alertname: QuorateAppTokenExpiring, exp_alerts: [] }
      - eval_time: 3h
        alertname: QuorateAppTokenExpiring
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: shop, user: app }
            exp_annotations:
              summary: A token that app in shop is still sending ends in 4h 0m 0s
              description: The store refuses its requests from then on. Run quorate doctor for the remedy.
              runbook: The token of an app expires
      - { eval_time: 7h, alertname: QuorateAppTokenRefused, exp_alerts: [] }
      - eval_time: 7h1m
        alertname: QuorateAppTokenRefused
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, namespace: shop, user: app }
            exp_annotations:
              summary: app in shop keeps sending a token that has ended
              description: The store refuses these requests. Run quorate doctor for the remedy.
              runbook: The token of an app expires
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
  - name: a partition differs from a member that is down
    interval: 1m
    input_series:
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="b2"}', values: "1x5 0x15" }
      - { series: 'quorate_peer_connected{job="quorate",instance="a",To="c3"}', values: "1x5 0x15" }
      - { series: 'etcd_server_id{job="quorate",instance="b",server_id="b2"}', values: "1x5 stale" }
      - { series: 'etcd_server_id{job="quorate",instance="c",server_id="c3"}', values: "1x20" }
    alert_rule_test:
      - { eval_time: 5m, alertname: QuorateNetworkPartition, exp_alerts: [] }
      - eval_time: 8m
        alertname: QuorateNetworkPartition
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a, To: c3 }
            exp_annotations:
              summary: "Network partition: a cannot reach member c3"
              description: Both members are running. Repair the network between them, and do not use --force-new-cluster.
              runbook: Network partition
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
              runbook: A certificate expires
      - eval_time: 3m
        alertname: QuorateCertificateExpiring
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, instance: a, setting: peer-cert-file }
            exp_annotations:
              summary: A certificate in --peer-cert-file of a has expired, or expires within a day
              description: New connections that depend on it are refused from then on. Replace the file.
              runbook: A certificate expires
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
              runbook: Monitor backups
      - eval_time: 140m
        alertname: QuorateBackupTooOld
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate }
            exp_annotations:
              summary: No backup has succeeded for two intervals
              description: Search the log of the leader for "backup failed".
              runbook: Monitor backups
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
    alert_rule_test:
      - eval_time: 140m
        alertname: QuorateBackupTooOld
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, release: production }
            exp_annotations:
              summary: No backup has succeeded for two intervals
              description: Search the log of the leader for "backup failed".
              runbook: Monitor backups
      - eval_time: 10m
        alertname: QuorateMajorityDown
        exp_alerts:
          - exp_labels: { severity: critical, job: quorate, release: production }
            exp_annotations:
              summary: "Quorum lost: nothing can be written"
              description: "1 members do not answer, and the others are not a majority."
              runbook: Quorum lost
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
              runbook: No pod is running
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
