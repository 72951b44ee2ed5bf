# Alert rules for Prometheus. The members are scraped as job="quorate", each at /metrics (of --listen-metrics-urls where that is set).
# The label `release` keeps clusters apart. The Helm chart sets it; otherwise add it to the targets if you have more than one cluster.
# What to do about each is in a page of docs/operations, under the heading that `runbook` names. Most are in troubleshooting.md.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoLeader
        expr: etcd_server_has_leader{job="quorate"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader"
          description: Its leader election does not succeed, so it accepts no writes. If all members report this, quorum is lost; if the others have a leader, it is a network partition.
          runbook: Quorum lost
      - alert: QuorateMemberDown
        expr: up{job="quorate"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The others keep working as long as they are a majority.
          runbook: A member is lost
      - alert: QuorateMajorityDown
        expr: count by (job, release) (up{job="quorate"} == 0) >= on (job, release) count by (job, release) (up{job="quorate"}) / 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Quorum lost: nothing can be written"
          description: "{{ $value }} members do not answer, and the others are not a majority."
          runbook: Quorum lost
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
          runbook: No pod is running
      - alert: QuorateMajorityAtRisk
        expr: |
          sum by (job, release) (up{job="quorate"})
            == on (job, release) floor(max by (job, release) (quorate_members{job="quorate", kind="voter"}) / 2) + 1
          and on (job, release) max by (job, release) (quorate_members{job="quorate", kind="voter"}) >= 3
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Quorum would be lost with one more member
          description: "{{ $value }} members answer, which is just a majority."
          runbook: A member is lost
      - alert: QuorateLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total{job="quorate"}[15m]) >= 4
        labels: { severity: warning }
        annotations:
          summary: Frequent leader elections
          description: "{{ $labels.instance }} saw {{ $value }} leader changes in 15 minutes: a slow disk, a starved processor or a bad network."
          runbook: Frequent leader elections
      - alert: QuorateRequestsFail
        expr: |
          sum by (job, release, instance) (rate(quorate_http_replies_total{job="quorate", status=~"5..", route!~"/health|/livez|/readyz"}[5m]))
            / sum by (job, release, instance) (rate(quorate_http_replies_total{job="quorate", route!~"/health|/livez|/readyz"}[5m])) > 0.05
          or
          sum by (job, release, instance) (rate(grpc_server_handled_total{job="quorate", grpc_type="unary", grpc_code=~"Unavailable|Internal|DataLoss"}[5m]))
            / sum by (job, release, instance) (rate(grpc_server_handled_total{job="quorate", grpc_type="unary"}[5m])) > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.instance }} fail"
          description: The errors come from the member, not from its clients. Clients that know other members use those.
          runbook: Requests are slow or fail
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
          runbook: Requests are slow or fail
      - alert: QuorateProposalsFail
        expr: rate(etcd_server_proposals_failed_total{job="quorate"}[5m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot commit writes"
          description: "{{ $value }} writes per second fail before they are committed."
          runbook: Requests are slow or fail
      - alert: QuoratePeerNotConnected
        expr: quorate_peer_connected{job="quorate"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot reach member {{ $labels.To }}"
          description: That member is down, or there is a network partition. The log of this member gives the reason.
          runbook: Network partition
      # Both ends of the connection answer Prometheus: `To` is the ID that the other member reports as `server_id`.
      - alert: QuorateNetworkPartition
        expr: |
          quorate_peer_connected{job="quorate"} == 0
            and on (job, release, To) label_replace(etcd_server_id{job="quorate"}, "To", "$1", "server_id", "(.+)")
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Network partition: {{ $labels.instance }} cannot reach member {{ $labels.To }}"
          description: Both members are running. Repair the network between them, and do not use --force-new-cluster.
          runbook: Network partition
      - alert: QuoratePeerLags
        expr: quorate_peer_lag_entries{job="quorate"} > 10000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Member {{ $labels.To }} is {{ $value }} entries behind"
          description: Its disk or network is too slow for the current rate of writes.
          runbook: Requests are slow or fail
      - alert: QuorateSlowDisk
        expr: |
          histogram_quantile(0.99, sum by (job, release, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="quorate"}[5m]))) > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow"
          description: "One disk sync in a hundred takes {{ $value }} s. Every write waits for a sync."
          runbook: Requests are slow or fail
      - alert: QuorateDiskLow
        expr: |
          quorate_disk_free_bytes{job="quorate"} < 512 * 1024 * 1024
          or quorate_disk_free_bytes{job="quorate"} < quorate_disk_size_bytes{job="quorate"} / 10
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The disk of member {{ $labels.name }} has {{ $value | humanize1024 }}B left for {{ $labels.directory }}"
          description: Free space there, or enlarge the disk. A member whose disk is full applies no writes.
          runbook: A member is out of disk space or memory
      - alert: QuorateMemberStalled
        expr: quorate_member_stalled{job="quorate"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Member {{ $labels.name }} applies no writes"
          description: "The disk of {{ $labels.directory }} is full or hangs, or its memory is used up. Run quorate doctor for the cause."
          runbook: A member is out of disk space or memory
      - alert: QuorateSpaceLow
        expr: etcd_mvcc_db_total_size_in_bytes{job="quorate"} / etcd_server_quota_backend_bytes{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: When the quota is reached, writes are refused. Compact the history, delete keys, or raise --quota-backend-bytes.
          runbook: The store is full
      - alert: QuorateAlarm
        expr: max by (job, release, alarm, member) (quorate_alarm{job="quorate"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Alarm {{ $labels.alarm }} of member {{ $labels.member }}"
          description: Writes are refused until it is disarmed.
          runbook: The store is full
      # Prometheus renames the label to exported_namespace if the target has a namespace label, as is usual in Kubernetes.
      - alert: QuorateNamespaceSpaceLow
        expr: quorate_namespace_size_in_use_bytes{job="quorate"} / quorate_namespace_quota_bytes{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Namespace {{ or $labels.exported_namespace $labels.namespace }} has used {{ $value | humanizePercentage }} of its quota"
          description: Compact its history, delete keys, or raise --namespace-quota-bytes.
          runbook: The store is full
      # They may take half of the quota.
      - alert: QuorateIdempotencyKeysHigh
        expr: |
          2 * quorate_idempotency_bytes{job="quorate"} / etcd_server_quota_backend_bytes{job="quorate"} > 0.8
          or 2 * quorate_namespace_idempotency_bytes{job="quorate"} / quorate_namespace_quota_bytes{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Idempotency keys have used {{ $value | humanizePercentage }} of their share of the quota"
          description: At the limit, calls with a new key are refused. quorate doctor names the store. Raise its quota, or use fewer keys.
          runbook: New idempotency keys are refused
      - alert: QuorateNamespaceAlarm
        expr: max by (job, release, namespace, exported_namespace, alarm) (quorate_namespace_alarm{job="quorate"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "Alarm {{ $labels.alarm }} in namespace {{ or $labels.exported_namespace $labels.namespace }}"
          description: Writes to this namespace are refused until it is disarmed.
          runbook: The store is full
      - alert: QuorateAmnesia
        expr: increase(quorate_raft_amnesia_total{job="quorate"}[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: A member returned without data that it had acknowledged
          description: "{{ $labels.instance }} refuses it. Remove the member and add it again as a new one."
          runbook: Replace a disk or a machine
      - alert: QuorateEventLoopBusy
        expr: quorate_event_loop_delay_seconds{job="quorate", quantile="0.99"} > 0.25
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is overloaded"
          description: "Its event loop is delayed by {{ $value }} s, because of too little CPU or too many requests."
          runbook: Requests are slow or fail
      - alert: QuorateNearLimit
        expr: quorate_limit_used{job="quorate",of!="kept_reply_bytes"} / quorate_limit{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of {{ $labels.of }}"
          description: Beyond it, clients are refused. Find the client that uses so much, or give the member more memory.
          runbook: Requests are slow or fail
      - alert: QuoratePushFailing
        expr: sum by (job, release) (rate(quorate_push_attempts_total{job="quorate", outcome!="delivered"}[10m])) / sum by (job, release) (rate(quorate_push_attempts_total{job="quorate"}[10m])) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Most attempts to push messages fail
          description: Messages wait for their retries. GET /v1/targets shows the last error of each target.
          runbook: A job has stopped or keeps failing
      # The following rules keep the name of the job, queue, service or user, so that each notifies by itself and can be silenced alone.
      - alert: QuorateJobProblem
        expr: max by (job, release, namespace, exported_namespace, kind, name) (quorate_job_failing{job="quorate"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.kind }} {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} has stopped or keeps failing"
          description: Run quorate doctor for the cause.
          runbook: A job has stopped or keeps failing
      - alert: QuorateDeadLetters
        expr: max by (job, release, namespace, exported_namespace, name) (quorate_queue_dead_letters{job="quorate"}) > 0
        labels: { severity: warning }
        annotations:
          summary: "Dead letters of the queue {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }}: {{ $value }}"
          description: They are not delivered again until you retry them. The console's overview leads to their errors.
          runbook: A job has stopped or keeps failing
      - alert: QuorateServiceDown
        expr: max by (job, release, namespace, exported_namespace, name) (quorate_service_outage{job="quorate"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} is down"
          description: Callers keep asking for it, and it has no usable instance. Run quorate doctor for the cause.
          runbook: A service is down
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
          runbook: A service is down
      - alert: QuorateServiceOutOfTraffic
        expr: |
          max by (job, release, namespace, exported_namespace, name) (quorate_service_unusable{job="quorate", cause="draining"}) > 0
            unless on (job, release, namespace, exported_namespace, name) quorate_service_outage{job="quorate"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The service {{ $labels.name }} in {{ or $labels.exported_namespace $labels.namespace }} is out of traffic"
          description: All its instances are draining, in maintenance or have weight 0. No caller is known to ask for it.
          runbook: A service is down
      - alert: QuorateServiceUnknown
        expr: max by (job, release, namespace, exported_namespace) (quorate_services_unknown{job="quorate"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Callers in {{ or $labels.exported_namespace $labels.namespace }} keep asking for a service of which no instance is known"
          description: Its name may be wrong, or its last instance is older than the history. Run quorate doctor for the name.
          runbook: A service is down
      # `for` leaves time to deploy the new token after a rotation.
      - alert: QuorateAppTokenExpiresSoon
        expr: min by (job, release, namespace, exported_namespace, user) (quorate_app_token_end_timestamp_seconds{job="quorate", use!="failing"})
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A token that {{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} may need ends soon, or has ended"
          description: Run quorate doctor for the time and the remedy.
          runbook: The token of an app expires
      - alert: QuorateAppTokenExpiring
        expr: |
          min by (job, release, namespace, exported_namespace, user) (quorate_app_token_end_timestamp_seconds{job="quorate", use="sent"}) - time()
            < 6 * 3600
        for: 1h
        labels: { severity: critical }
        annotations:
          summary: "A token that {{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} is still sending ends in {{ $value | humanizeDuration }}"
          description: The store refuses its requests from then on. Run quorate doctor for the remedy.
          runbook: The token of an app expires
      - alert: QuorateAppTokenRefused
        expr: group by (job, release, namespace, exported_namespace, user) (quorate_app_token_end_timestamp_seconds{job="quorate", use="failing"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.user }} in {{ or $labels.exported_namespace $labels.namespace }} keeps sending a token that has ended"
          description: The store refuses these requests. Run quorate doctor for the remedy.
          runbook: The token of an app expires
      - alert: QuorateCertificateExpiresSoon
        expr: quorate_certificate_expiry_timestamp_seconds{job="quorate"} - time() < 14 * 86400 >= 86400
        labels: { severity: warning }
        annotations:
          summary: "A certificate in --{{ $labels.setting }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace the file. The member reloads it without a restart.
          runbook: A certificate expires
      - alert: QuorateCertificateExpiring
        expr: quorate_certificate_expiry_timestamp_seconds{job="quorate"} - time() < 86400
        labels: { severity: critical }
        annotations:
          summary: "A certificate in --{{ $labels.setting }} of {{ $labels.instance }} has expired, or expires within a day"
          description: New connections that depend on it are refused from then on. Replace the file.
          runbook: A certificate expires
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
          runbook: Monitor backups
      - alert: QuorateBackupFailing
        expr: sum by (job, release) (increase(quorate_backup_failures_total{job="quorate"}[30m])) >= 3
        labels: { severity: warning }
        annotations:
          summary: Backups fail repeatedly
          description: Search the log of the leader for "backup failed".
          runbook: Monitor backups
      - alert: QuorateFilesLow
        expr: process_open_fds{job="quorate"} / process_max_fds{job="quorate"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is close to its limit of open files"
          description: Each client and each peer needs one. Raise the limit of the process.
          runbook: Requests are slow or fail
