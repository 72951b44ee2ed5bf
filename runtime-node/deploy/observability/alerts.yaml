# Alert rules for Prometheus. The members are scraped as job="quorate", each at /metrics (of --listen-metrics-urls where that is set).
# The label `release` keeps clusters apart. The Helm chart sets it; otherwise add it to the targets if you have more than one cluster.
# `runbook` is the page and section of the manual, in Quorate's repository, that says what to do.
#
# One cause sends one notification, and an alert is not resolved because things have become worse. For that, rules read the series ALERTS
# of the rules above them, so keep them in one group and in this order.
groups:
  - name: quorate
    rules:
      # The members say who belongs to the cluster, because Prometheus may have a target for one that was removed, or none for a pending pod.
      - record: quorate:member_scraped
        expr: |
          group by (job, release, name, server_id) (
            quorate_member_info{job="quorate"} and on (job, release, server_id) etcd_server_id{job="quorate"}
          )
      # Neither Prometheus nor another member reaches it.
      - record: quorate:member_lost
        expr: |
          group by (job, release, name, kind) (
            quorate_member_info{job="quorate"}
              unless on (job, release, server_id) quorate:member_scraped
              unless on (job, release, server_id) label_replace(quorate_peer_connected{job="quorate"} == 1, "server_id", "$1", "To", "(.+)")
          )
      # If all targets disappear, this lasts until QuorateNoMembers has fired.
      - record: quorate:cluster_leaderless
        expr: group by (job, release) (last_over_time(up{job="quorate"}[5m])) unless on (job, release) etcd_server_has_leader{job="quorate"} == 1
      # It has just stopped, or has just started and has to meet its callers again.
      - record: quorate:member_restarting
        expr: |
          group by (job, release) (
            (up{job="quorate"} == 0 and max_over_time(up{job="quorate"}[2m]) == 1)
              or abs(time() - process_start_time_seconds{job="quorate"}) < 120
          )
      # A member that stops takes its metrics with it, which does not mean that the problems that it has reported are over. Restarts hold
      # an alert only for five minutes after the last report or the last outage of the cluster, because a member may restart forever.
      - record: quorate:alert_held
        expr: |
          ALERTS{job="quorate", alertstate="firing"} and on (job, release) (
            quorate:cluster_leaderless or (quorate:member_restarting and max_over_time(quorate:cluster_leaderless[5m]))
          )
          or
          ALERTS{job="quorate", alertstate="firing"} and on (job, release) quorate:member_restarting
            and on (job, release, namespace, exported_namespace, name, alarm, user) (
              group by (job, release, alarm) (max_over_time(quorate_alarm{job="quorate"}[5m]) > 0)
                or max_over_time(quorate_namespace_alarm{job="quorate"}[5m]) > 0
                or max_over_time(quorate_job_failing{job="quorate"}[5m]) > 0
                or max_over_time(quorate_service_outage{job="quorate"}[5m]) > 0
                or max_over_time(quorate_service_unknown{job="quorate"}[5m])
                or max_over_time(quorate_app_token_end_timestamp_seconds{job="quorate", use="failing"}[5m])
            )
      # A pending pod has no address, so Prometheus drops its target instead of reporting `up` as 0.
      # The first part finds a cluster that has disappeared within a day. The second has no time limit, but only applies if none is left.
      - alert: QuorateNoMembers
        expr: |
          (group by (job, release) (max_over_time(up{job="quorate"}[1d])) unless on (job, release) up{job="quorate"})
          or on (job)
          absent(up{job="quorate"})
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: Prometheus finds no member of the cluster
          description: All pods are pending or deleted, or the members are not scraped. If you have removed the cluster, silence this alert for a day.
          runbook: docs/operations/helm.md#no-pod-is-running
      - alert: QuorateMajorityDown
        expr: |
          quorate:cluster_leaderless
            and on (job, release) (up{job="quorate"} or ALERTS{alertname="QuorateMajorityDown", alertstate="firing"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Quorum lost: nothing can be written"
          description: No member that answers has a leader. Run quorate doctor for the members that are down or cut off.
          runbook: docs/operations/troubleshooting.md#quorum-lost
      # A lost member raises one of the next two alerts. Without a leader no further one begins, and those that fire stay until it answers.
      - alert: QuorateMajorityAtRisk
        expr: |
          (
            group by (job, release, name) (quorate:member_lost{kind="voter"})
              and on (job, release) count by (job, release) (quorate:member_lost{kind="voter"})
                >= ceil(max by (job, release) (quorate_members{job="quorate", kind="voter"}) / 2) - 1
              unless on (job, release, name) ALERTS{alertname="QuorateMemberDown", alertstate="firing"}
              unless on (job, release) ALERTS{alertname="QuorateMajorityDown", alertstate="firing"}
          )
          or (
            group by (job, release, name) (ALERTS{alertname="QuorateMajorityAtRisk", alertstate="firing"})
              and on (job, release) quorate:cluster_leaderless
              unless on (job, release, name) quorate:member_scraped
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.name }} is down"
          description: Without it, the cluster has no member to spare. Start it again, or replace it.
          runbook: docs/operations/troubleshooting.md#a-member-is-lost
      - alert: QuorateMemberDown
        expr: |
          (
            group by (job, release, name) (quorate:member_lost)
              unless on (job, release, name) ALERTS{alertname="QuorateMajorityAtRisk"}
              unless on (job, release) ALERTS{alertname="QuorateMajorityDown", alertstate="firing"}
          )
          or (
            group by (job, release, name) (ALERTS{alertname="QuorateMemberDown", alertstate="firing"})
              and on (job, release) quorate:cluster_leaderless
              unless on (job, release, name) quorate:member_scraped
          )
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.name }} is down"
          description: The others keep working as long as they are a majority. Start it again, or replace it.
          runbook: docs/operations/troubleshooting.md#a-member-is-lost
      - alert: QuorateMemberNotScraped
        expr: |
          group by (job, release, name) (quorate_member_info{job="quorate"})
            unless on (job, release, name) quorate:member_scraped
            unless on (job, release, name) ALERTS{alertname=~"QuorateMajorityAtRisk|QuorateMemberDown", alertstate="firing"}
            unless on (job, release) ALERTS{alertname="QuorateMajorityDown", alertstate="firing"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus gets no metrics from member {{ $labels.name }}"
          description: The other members reach it. Add it to the targets, or read the error of its target.
          runbook: docs/operations/monitoring.md#a-member-is-not-scraped
      - alert: QuorateMetricsIncomplete
        expr: group by (job, release) (quorate_metrics_names_hidden{job="quorate"})
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Prometheus gets no metrics of services, jobs, tokens and namespaces
          description: Their alerts cannot fire. Scrape an address in --listen-metrics-urls, or send an administrator's credentials.
          runbook: docs/operations/monitoring.md#metrics-are-incomplete
      # Both ends of the connection answer Prometheus. `for` exceeds the time until a scrape finds that one of them has stopped.
      - alert: QuorateNetworkPartition
        expr: |
          group by (job, release) (
            quorate_peer_connected{job="quorate"} == 0
              and on (job, release, To) label_replace(etcd_server_id{job="quorate"}, "To", "$1", "server_id", "(.+)")
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Network partition: running members cannot reach each other"
          description: Run quorate doctor for the members that are cut off. Repair the network, and do not use --force-new-cluster.
          runbook: docs/operations/troubleshooting.md#network-partition
      - alert: QuorateNoLeader
        expr: |
          etcd_server_has_leader{job="quorate"} == 0
            unless on (job, release) ALERTS{alertname=~"QuorateMajorityDown|QuorateNetworkPartition", alertstate="firing"}
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader, although others have one"
          description: It accepts no writes. Its log says why it cannot reach them.
          runbook: docs/operations/troubleshooting.md#network-partition
      # `for` exceeds the window of each rate here and below, so that one event, such as a rolling restart, raises no alert.
      - alert: QuorateLeaderChanges
        expr: max by (job, release) (increase(etcd_server_leader_changes_seen_total{job="quorate"}[10m])) >= 2
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: Frequent leader elections
          description: "The leader keeps changing, because of a slow disk, a starved processor or a bad network."
          runbook: docs/operations/troubleshooting.md#frequent-leader-elections
      - alert: QuorateRequestsFail
        expr: |
          (
            sum by (job, release, instance) (rate(quorate_http_replies_total{job="quorate", status=~"5..", route!~"/health|/livez|/readyz"}[3m]))
              / sum by (job, release, instance) (rate(quorate_http_replies_total{job="quorate", route!~"/health|/livez|/readyz"}[3m])) > 0.05
            or
            sum by (job, release, instance) (rate(grpc_server_handled_total{job="quorate", grpc_type="unary", grpc_code=~"Unavailable|Internal|DataLoss"}[3m]))
              / sum by (job, release, instance) (rate(grpc_server_handled_total{job="quorate", grpc_type="unary"}[3m])) > 0.05
          )
          unless on (job, release) ALERTS{alertname=~"QuorateMajorityDown|QuorateNetworkPartition", alertstate="firing"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          description: The errors come from the member, not from its clients. Clients that know other members use those.
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      - alert: QuorateSlowRequests
        expr: |
          histogram_quantile(0.99, sum by (job, release, instance, le) (rate(quorate_http_request_duration_seconds_bucket{job="quorate", route!="/metrics"}[5m]))) > 1
          or
          histogram_quantile(0.99, sum by (job, release, instance, le) (rate(grpc_server_handling_seconds_bucket{job="quorate"}[5m]))) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is slow"
          description: "One request in a hundred takes {{ $value | humanizeDuration }} or longer."
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      - alert: QuorateProposalsFail
        expr: |
          rate(etcd_server_proposals_failed_total{job="quorate"}[3m]) > 0.1
            unless on (job, release) ALERTS{alertname=~"QuorateMajorityDown|QuorateNetworkPartition", alertstate="firing"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot commit writes"
          description: "{{ $value }} writes per second fail before they are committed."
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      # A member that is down or cut off falls behind too, but has its own alert.
      - alert: QuoratePeerLags
        expr: |
          max by (job, release, name) (
            label_replace(quorate_peer_lag_entries{job="quorate"} and quorate_peer_connected{job="quorate"} == 1, "server_id", "$1", "To", "(.+)")
              * on (job, release, instance, server_id) group_left (name) quorate_member_info{job="quorate"}
          ) > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.name }} is {{ $value }} entries behind"
          description: Its disk or network is too slow for the current rate of writes.
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, release, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate"}[3m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "One disk sync in a hundred takes {{ $value }} s. Every write waits for a sync."
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      # With last_over_time, the alert of a member is not resolved by its restart, or by its loss before that has raised an alert.
      - alert: QuorateDiskLow
        expr: |
          last_over_time(quorate_disk_free_bytes{job="quorate"}[5m]) < 512 * 1024 * 1024
          or last_over_time(quorate_disk_free_bytes{job="quorate"}[5m]) < last_over_time(quorate_disk_size_bytes{job="quorate"}[5m]) / 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of member {{ $labels.name }} has {{ $value | humanize1024 }}B left for {{ $labels.directory }}"
          description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
          runbook: docs/operations/troubleshooting.md#a-member-is-out-of-disk-space-or-memory
      - alert: QuorateMemberStalled
        expr: |
          last_over_time(quorate_member_stalled{job="quorate"}[5m]) == 1
            and on (job, release, instance) (up{job="quorate"} == 1 or ALERTS{alertname="QuorateMemberStalled", alertstate="firing"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.name }} applies no writes"
          description: "The disk of {{ $labels.directory }} is full or hangs, or its memory is used up. Run quorate doctor for the cause."
          runbook: docs/operations/troubleshooting.md#a-member-is-out-of-disk-space-or-memory
      - alert: QuorateSpaceLow
        expr: max by (job, release) (etcd_mvcc_db_total_size_in_bytes{job="quorate"} / etcd_server_quota_backend_bytes{job="quorate"}) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The store has used {{ $value | humanizePercentage }} of its quota"
          description: When the quota is reached, writes are refused. Compact the history, delete keys, or raise --quota-backend-bytes.
          runbook: docs/operations/troubleshooting.md#the-store-is-full
      - alert: QuorateAlarm
        expr: |
          max by (job, release, alarm, member) (
            quorate_alarm{job="quorate"} or quorate:alert_held{alertname="QuorateAlarm"}
          ) > 0
        labels: { severity: critical }
        annotations:
          # The name is no label, because the alarm outlasts a member that is replaced.
          summary: >-
            Alarm {{ $labels.alarm }} of member
            {{ with printf "quorate_member_info{server_id=%q}" $labels.member | query }}{{ first . | label "name" }}{{ else }}{{ $labels.member }}{{ end }}
          description: Writes are refused until it is disarmed.
          runbook: docs/operations/troubleshooting.md#the-store-is-full
      # Prometheus renames the label to exported_namespace if the target has a namespace label, as is usual in Kubernetes.
      - alert: QuorateNamespaceSpaceLow
        expr: |
          max by (job, release, namespace, exported_namespace) (
            quorate_namespace_size_in_use_bytes{job="quorate"} / quorate_namespace_quota_bytes{job="quorate"}
          ) > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Namespace {{ or $labels.exported_namespace $labels.namespace }} has used {{ $value | humanizePercentage }} of its quota"
          description: Compact its history, delete keys, or raise --namespace-quota-bytes.
          runbook: docs/operations/troubleshooting.md#the-store-is-full
      # They may take half of the quota.
      - alert: QuorateIdempotencyKeysHigh
        expr: |
          max by (job, release, namespace, exported_namespace) (
            2 * quorate_idempotency_bytes{job="quorate"} / etcd_server_quota_backend_bytes{job="quorate"} > 0.8
            or 2 * quorate_namespace_idempotency_bytes{job="quorate"} / quorate_namespace_quota_bytes{job="quorate"} > 0.8
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Idempotency keys have used {{ $value | humanizePercentage }} of their share of the quota"
          description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
          runbook: docs/operations/troubleshooting.md#new-idempotency-keys-are-refused
      - alert: QuorateNamespaceAlarm
        expr: |
          max by (job, release, namespace, exported_namespace, alarm) (
            quorate_namespace_alarm{job="quorate"} or quorate:alert_held{alertname="QuorateNamespaceAlarm"}
          ) > 0
        labels: { severity: critical }
        annotations:
          summary: "Alarm {{ $labels.alarm }} in namespace {{ or $labels.exported_namespace $labels.namespace }}"
          description: Writes to this namespace are refused until it is disarmed.
          runbook: docs/operations/troubleshooting.md#the-store-is-full
      # A member that starts from a copy of its data directory votes again within seconds.
      - alert: QuorateAmnesia
        expr: |
          group by (job, release, name) (
            quorate_member_info{job="quorate"}
              and on (job, release, instance, server_id) etcd_server_id{job="quorate"}
              and on (job, release, instance) quorate_raft_amnesiac{job="quorate"} == 1
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.name }} does not vote, because it may lack data that it had acknowledged"
          description: Its data directory is a copy, or has lost data. Its log says what it waits for.
          runbook: docs/operations/cluster.md#copied-data-directories
      - alert: QuorateEventLoopBusy
        expr: quorate_event_loop_delay_seconds{job="quorate", quantile="0.99"} > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded"
          description: "Its event loop is delayed by {{ $value }} s, because of too little CPU or too many requests."
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      - alert: QuorateNearLimit
        expr: quorate_limit_used{job="quorate",of!="kept_reply_bytes"} / quorate_limit{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of {{ $labels.of }}"
          description: Beyond it, clients are refused. Find the client that uses so much, or give the member more memory.
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
      - alert: QuoratePushFailing
        expr: sum by (job, release) (rate(quorate_push_attempts_total{job="quorate", outcome!="delivered"}[10m])) / sum by (job, release) (rate(quorate_push_attempts_total{job="quorate"}[10m])) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Most attempts to push messages fail
          description: Messages wait for their retries. GET /v1/targets shows the last error of each target.
          runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
      # The following rules keep the name of the job, queue, service or user, so that each notifies by itself and can be silenced alone.
      - alert: QuorateJobProblem
        expr: |
          max by (job, release, namespace, exported_namespace, kind, name) (
            quorate_job_failing{job="quorate"} or quorate:alert_held{alertname="QuorateJobProblem"}
          ) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} has stopped or keeps failing"
          description: Run quorate doctor for the cause.
          runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
      - alert: QuorateDeadLetters
        expr: max by (job, release, namespace, exported_namespace, name) (quorate_queue_dead_letters{job="quorate"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "Dead letters of the queue {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }}: {{ $value }}"
          description: They are not delivered again until you retry them. The console's overview leads to their errors.
          runbook: docs/operations/troubleshooting.md#a-job-has-stopped-or-keeps-failing
      - alert: QuorateServiceDown
        expr: |
          max by (job, release, namespace, exported_namespace, name) (
            quorate_service_outage{job="quorate"} or quorate:alert_held{alertname="QuorateServiceDown"}
          ) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} is down"
          description: It has no usable instance, although it is required or callers keep asking for it. Run quorate doctor for the cause.
          runbook: docs/operations/troubleshooting.md#a-service-is-down
      # The metric disappears when the service is down, which must not resolve the warning.
      - alert: QuorateServiceBelowMinimum
        expr: |
          group by (job, release, namespace, exported_namespace, name) (
            quorate_service_instances_missing{job="quorate"}
            or (
              ALERTS{alertname="QuorateServiceBelowMinimum", alertstate="firing"}
                and on (job, release, namespace, exported_namespace, name) ALERTS{alertname="QuorateServiceDown"}
            )
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} has fewer usable instances than required"
          description: Start more instances, or lower the minimum with quorate service require.
          runbook: docs/operations/troubleshooting.md#a-service-is-down
      # A member that gets no requests for a service does not know that another one does.
      - alert: QuorateServiceUnusable
        expr: |
          max by (job, release, namespace, exported_namespace, name) (quorate_service_unusable{job="quorate", cause!="draining"}) > 0
            unless on (job, release, namespace, exported_namespace, name) quorate_service_outage{job="quorate"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "All instances of the service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} have expired or are critical"
          description: No caller is known to ask for it. If they have expired, this warning ends after an hour.
          runbook: docs/operations/troubleshooting.md#a-service-is-down
      - alert: QuorateServiceOutOfTraffic
        expr: |
          max by (job, release, namespace, exported_namespace, name) (quorate_service_unusable{job="quorate", cause="draining"}) > 0
            unless on (job, release, namespace, exported_namespace, name) quorate_service_outage{job="quorate"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} is out of traffic"
          description: All its instances are draining, in maintenance or have weight 0. No caller is known to ask for it.
          runbook: docs/operations/troubleshooting.md#a-service-is-down
      - alert: QuorateServiceUnknown
        expr: |
          group by (job, release, namespace, exported_namespace, name) (
            quorate_service_unknown{job="quorate"} or quorate:alert_held{alertname="QuorateServiceUnknown"}
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Callers keep asking for the unknown service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }}"
          description: The name or the namespace may be wrong, or its last instance is older than the history.
          runbook: docs/operations/troubleshooting.md#a-service-is-down
      # `for` leaves time to deploy the new token after a rotation.
      - alert: QuorateAppTokenExpiresSoon
        expr: min by (job, release, namespace, exported_namespace, user) (quorate_app_token_end_timestamp_seconds{job="quorate", use!="failing"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A token that {{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} may need ends soon, or has ended"
          description: Run quorate doctor for the time and the remedy.
          runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - alert: QuorateAppTokenExpiring
        expr: |
          min by (job, release, namespace, exported_namespace, user) (quorate_app_token_end_timestamp_seconds{job="quorate", use="sent"}) - time()
            < 6 * 3600
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "A token that {{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} is still sending ends in {{ $value | humanizeDuration }}"
          description: The store refuses its requests from then on. Run quorate doctor for the remedy.
          runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - alert: QuorateAppTokenRefused
        expr: |
          group by (job, release, namespace, exported_namespace, user) (
            quorate_app_token_end_timestamp_seconds{job="quorate", use="failing"} or quorate:alert_held{alertname="QuorateAppTokenRefused"}
          )
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} keeps sending a token that has ended"
          description: The store refuses these requests. Run quorate doctor for the remedy.
          runbook: docs/operations/troubleshooting.md#the-token-of-an-app-expires
      - alert: QuorateCertificateExpiresSoon
        expr: last_over_time(quorate_certificate_expiry_timestamp_seconds{job="quorate"}[5m]) - time() < 14 * 86400 >= 86400
        labels: { severity: warning }
        annotations:
          summary: "A certificate in --{{ $labels.setting }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the file. The member reloads it without a restart.
          runbook: docs/operations/troubleshooting.md#a-certificate-expires
      - alert: QuorateCertificateExpiring
        expr: last_over_time(quorate_certificate_expiry_timestamp_seconds{job="quorate"}[5m]) - time() < 86400
        labels: { severity: critical }
        annotations:
          summary: "A certificate in --{{ $labels.setting }} of {{ $labels.instance }} has expired, or expires within a day"
          description: New connections that depend on it are refused from then on. Replace the file.
          runbook: docs/operations/troubleshooting.md#a-certificate-expires
      # The timestamp is 0 if no backup has ever succeeded, which fires too.
      - alert: QuorateBackupTooOld
        expr: |
          time() - max by (job, release) (quorate_backup_last_success_timestamp_seconds{job="quorate"})
            > 2 * max by (job, release) (quorate_backup_interval_seconds{job="quorate"})
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: No backup has succeeded for two intervals
          description: Search the log of the leader for "backup failed".
          runbook: docs/operations/backup-and-restore.md#monitor-backups
      # It ends with the next backup that succeeds.
      - alert: QuorateBackupFailing
        expr: |
          sum by (job, release) (increase(quorate_backup_failures_total{job="quorate"}[30m])) > 0
            and time() - max by (job, release) (quorate_backup_last_success_timestamp_seconds{job="quorate"})
              > max by (job, release) (quorate_backup_interval_seconds{job="quorate"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Backups fail repeatedly
          description: Search the log of the leader for "backup failed".
          runbook: docs/operations/backup-and-restore.md#monitor-backups
      - alert: QuorateFilesLow
        expr: process_open_fds{job="quorate"} / process_max_fds{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of open files"
          description: Each client and each peer needs one. Raise the limit of the process.
          runbook: docs/operations/troubleshooting.md#requests-are-slow-or-fail
