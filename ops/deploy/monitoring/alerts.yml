# Alert rules for Prometheus. The name of the job that scrapes the nodes has "holdfast" in it; several clusters have a job each.
# `manual` names the section that says what to do. alerts.test.yml shows when each rule fires.
groups:
  - name: holdfast-cluster
    rules:
      - alert: HoldfastUnavailable
        expr: group by (job) (up{job=~".*holdfast.*"}) unless max by (job) (holdfast_ready) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of {{ $labels.job }} answers requests"
          manual: operate/alerts.md#no-node-answers-requests
      - alert: HoldfastNodeDown
        expr: up{job=~".*holdfast.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          manual: operate/alerts.md#a-node-is-down
      # A pod that is pending or deleted is not a target, so it has no `up` series at all.
      - alert: HoldfastNodeMissing
        expr: max by (job) (holdfast_members) > count by (job) (up{job=~".*holdfast.*"})
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} members, and Prometheus finds fewer"
          manual: operate/alerts.md#a-node-is-down
      - alert: HoldfastClusterMissing
        expr: |
          (group by (job) (last_over_time(up{job=~".*holdfast.*"}[1d])) unless group by (job) (up{job=~".*holdfast.*"}))
            or (absent(up{job=~".*holdfast.*"}) unless on () last_over_time(up{job=~".*holdfast.*"}[1d]))
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Prometheus finds no node of {{ or $labels.job \"Holdfast\" }}"
          manual: operate/alerts.md#no-node-answers-requests
      - alert: HoldfastNodeNotReady
        expr: holdfast_ready == 0 unless on (job, instance) holdfast_indicator_status{indicator="keys"} == 2
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is running but not ready to answer requests"
          manual: operate/alerts.md#a-node-is-not-ready
      - alert: HoldfastNodeSealed
        expr: holdfast_indicator_status{indicator="keys"} == 2
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is sealed"
          manual: operate/alerts.md#a-node-or-an-environment-is-sealed
      - alert: HoldfastEnvironmentSealed
        expr: max by (job) (holdfast_indicator_status{indicator="keys"} == 1)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "An environment of {{ $labels.job }} is sealed"
          manual: operate/alerts.md#a-node-or-an-environment-is-sealed
      - alert: HoldfastElections
        expr: max by (job) (changes(holdfast_term[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} had {{ $value }} elections within 15 minutes"
          manual: operate/alerts.md#frequent-leader-elections
      - alert: HoldfastStandbyOutOfSync
        expr: (max by (job) (holdfast_standbys_in_sync) > 0) < max by (job) (holdfast_standbys)
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "A standby of {{ $labels.job }} is unreachable or behind"
          manual: operate/alerts.md#a-standby-is-out-of-sync
      - alert: HoldfastNoStandbyInSync
        expr: max by (job) (holdfast_standbys_in_sync) == 0 and max by (job) (holdfast_standbys) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "No standby of {{ $labels.job }} is in sync"
          manual: operate/alerts.md#a-standby-is-out-of-sync
      - alert: HoldfastLagging
        expr: holdfast_indicator_status{indicator="lag"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} or one of its followers is far behind in replication"
          manual: operate/alerts.md#a-node-lags
      - alert: HoldfastZones
        expr: max by (job) (holdfast_indicator_status{indicator="zones"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Losing one zone would stop {{ $labels.job }}"
          manual: operate/alerts.md#one-zone-holds-the-majority

  - name: holdfast-requests
    rules:
      - alert: HoldfastRequestsLost
        expr: >-
          sum by (job) (rate(holdfast_operations_lost_total[5m]))
          / (sum by (job) (rate(holdfast_operations_total[5m])) + sum by (job) (rate(holdfast_operations_lost_total[5m]))) > 0.01
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail for lack of a leader or time out"
          manual: operate/alerts.md#requests-are-slow-or-lost
      - alert: HoldfastErrorBudget
        expr: >-
          sum by (job) (increase(holdfast_operations_lost_total[1d]))
          / (sum by (job) (increase(holdfast_operations_total[1d])) + sum by (job) (increase(holdfast_operations_lost_total[1d]))) > 0.001
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "Less than 99.9 % of a day's requests to {{ $labels.job }} were completed: {{ $value | humanizePercentage }} were lost"
          manual: operate/alerts.md#requests-are-slow-or-lost
      - alert: HoldfastSlow
        expr: histogram_quantile(0.99, sum by (job, le) (rate(holdfast_operation_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 request latency of {{ $labels.job }} is {{ $value | humanizeDuration }}"
          manual: operate/alerts.md#requests-are-slow-or-lost
      - alert: HoldfastThrottled
        expr: sum by (job) (rate(holdfast_throttled_total[5m])) > 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} denies {{ $value | humanize }} requests a second because of rate limits"
          manual: operate/alerts.md#a-caller-exceeds-a-rate-limit
      - alert: HoldfastConnectionsRefused
        expr: increase(holdfast_connections_refused_total[10m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is refusing connections at its connection limit"
          manual: operate/alerts.md#connection-limit-reached

  - name: holdfast-disk
    rules:
      - alert: HoldfastDiskFailed
        expr: max by (job, instance) (holdfast_indicator_status{indicator=~"disk|journal"}) == 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot write its log or journal"
          manual: operate/alerts.md#a-disk-hangs-or-fails
      - alert: HoldfastDiskSlow
        expr: min_over_time(holdfast_log_slowest_write_seconds[10m]) > 0.1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Writes to the Raft log of {{ $labels.instance }} repeatedly take {{ $value | humanizeDuration }}"
          manual: operate/alerts.md#a-disk-hangs-or-fails
      - alert: HoldfastDiskFillsUp
        expr: holdfast_indicator_status{indicator="storage"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling up"
          manual: operate/alerts.md#a-disk-fills-up
      - alert: HoldfastDiskFull
        expr: holdfast_indicator_status{indicator="storage"} == 2
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full or unresponsive"
          manual: operate/alerts.md#a-disk-fills-up
      - alert: HoldfastRecordsStay
        expr: holdfast_indicator_status{indicator="archive"} > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "Old audit records of {{ $labels.instance }} are not being archived, or archived files are missing"
          manual: operate/alerts.md#old-records-stay-on-the-nodes
      - alert: HoldfastDamage
        expr: holdfast_indicator_status{indicator="damage"} == 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} found damage on its disk that it could not repair"
          manual: operate/alerts.md#damage-on-a-disk

  - name: holdfast-care
    rules:
      - alert: HoldfastClockWrong
        expr: holdfast_indicator_status{indicator="clock"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong, or the timestamps in the Raft log are"
          manual: operate/alerts.md#a-wrong-clock
      - alert: HoldfastCertificateExpires
        # One that is made for days is never good for two weeks: its node knows when it should have been replaced.
        expr: |-
          min by (job, instance) (
            holdfast_indicator_value{indicator=~"certificate-.*"} < 14
            and on (job, instance, indicator) holdfast_indicator_status > 0
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires in {{ $value | humanize }} days"
          manual: operate/alerts.md#certificates-expire
      - alert: HoldfastCertificatesRefused
        expr: max by (job, instance) (holdfast_indicator_status{indicator=~"certificates|client-revocations"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its new certificates, or has an outdated revocation list"
          manual: operate/alerts.md#new-certificates-are-not-used
      - alert: HoldfastSnapshotsLate
        expr: max by (job) (holdfast_indicator_status{indicator="backup"}) > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "Backup snapshots of {{ $labels.job }} are missing or overdue"
          manual: operate/alerts.md#snapshots-fail-or-are-late
      - alert: HoldfastDrillDue
        expr: max by (job) (holdfast_indicator_status{indicator="drill"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "No recent restore drill has passed for {{ $labels.job }}"
          manual: operate/alerts.md#a-drill-is-due-or-failed
      - alert: HoldfastRotationLate
        expr: max by (job) (holdfast_indicator_status{indicator="rotation"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Secrets of {{ $labels.job }} are overdue for rotation"
          manual: operate/alerts.md#a-secret-does-not-change

  - name: holdfast-security
    rules:
      - alert: HoldfastAlertOpen
        expr: max by (job, kind) (holdfast_open_alerts{severity="critical"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has a critical alert of the kind {{ $labels.kind }} that nobody has acknowledged"
          manual: operate/alerts.md#a-critical-alert-is-unacknowledged
      - alert: HoldfastAlertsUndelivered
        expr: increase(holdfast_alert_deliveries_total{outcome="failed"}[30m]) > 3
        labels: { severity: warning }
        annotations:
          summary: "Alerts of {{ $labels.job }} cannot be delivered to a sink"
          manual: operate/alerts.md#alerts-do-not-arrive
      - alert: HoldfastRefusals
        expr: sum by (job) (rate(holdfast_denials_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} denies {{ $value | humanize }} requests a second"
          manual: operate/alerts.md#many-denied-requests
      - alert: HoldfastStrangers
        expr: sum by (job) (rate(holdfast_refusals_unrecorded_total[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Unauthenticated clients send {{ $labels.job }} {{ $value | humanize }} requests a second"
          manual: operate/alerts.md#many-denied-requests
      - alert: HoldfastAuditStreamBehind
        expr: max by (job, kind) (holdfast_audit_stream_lag_seconds > 300 or holdfast_audit_streams_failing > 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} audit stream of {{ $labels.job }} fails or is more than 5 minutes behind"
          manual: operate/alerts.md#an-audit-stream-is-behind
      - alert: HoldfastAuditBackupFailing
        expr: max by (job) (holdfast_indicator_status{indicator="audit-backup"} > 0 or holdfast_audit_backup_lag_seconds > 900)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Audit records of {{ $labels.job }} are not copied to the backup store, or cannot be read from it"
          manual: operate/alerts.md#audit-records-are-not-backed-up
      - alert: HoldfastStoreDown
        expr: max by (job, environment, store) (holdfast_store_breaker_open) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Store {{ $labels.store }} of {{ $labels.environment }} is down"
          manual: operate/alerts.md#an-external-store-needs-attention
      - alert: HoldfastStoreDrift
        expr: max by (job, environment, store) (holdfast_store_secrets{state="drift"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} secrets of {{ $labels.environment }} have drifted in store {{ $labels.store }}"
          manual: operate/alerts.md#an-external-store-needs-attention
      - alert: HoldfastStoreSecretsFailing
        expr: max by (job, environment, store) (holdfast_store_secrets{state="failed"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} secrets of {{ $labels.environment }} cannot be synced with store {{ $labels.store }}"
          manual: operate/alerts.md#an-external-store-needs-attention
      - alert: HoldfastStoreBehind
        expr: max by (job, environment, store) (holdfast_store_lag_seconds) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Store {{ $labels.store }} of {{ $labels.environment }} is more than 15 minutes behind"
          manual: operate/alerts.md#an-external-store-needs-attention
      - alert: HoldfastStoresUnhealthy
        expr: max by (job) (holdfast_indicator_status{indicator="stores"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The sync of {{ $labels.job }} with an external store needs attention"
          manual: operate/alerts.md#an-external-store-needs-attention
      - alert: HoldfastBreakGlassReviewOverdue
        expr: max by (job) (holdfast_break_glass_reviews_overdue) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A break-glass review of {{ $labels.job }} is overdue"
          manual: operate/alerts.md#break-glass-needs-attention
      - alert: HoldfastBreakGlassExposuresOpen
        expr: max by (job) (holdfast_break_glass_exposures_open) > 0
        for: 1d
        labels: { severity: warning }
        annotations:
          summary: "Secrets of {{ $labels.job }} that were read under break-glass are not replaced"
          manual: operate/alerts.md#break-glass-needs-attention
      - alert: HoldfastBreakGlassUnhealthy
        expr: max by (job) (holdfast_indicator_status{indicator="break-glass"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "Break-glass in {{ $labels.job }} needs attention, such as a profile that lacks approvers"
          manual: operate/alerts.md#break-glass-needs-attention
      - alert: HoldfastSecretsOverdue
        expr: max by (job) (holdfast_indicator_status{indicator="expiry"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "Secrets in {{ $labels.job }} are overdue for rotation"
          manual: operate/alerts.md#secrets-are-overdue
      - alert: HoldfastRootTokenLeft
        expr: max by (job) (holdfast_indicator_status{indicator="root-token"}) > 0
        for: 6h
        labels: { severity: warning }
        annotations:
          summary: "A root token of {{ $labels.job }} that never expires is still active"
          manual: operate/alerts.md#a-root-token-is-left-over
      - alert: HoldfastFilesExposed
        expr: holdfast_indicator_status{indicator="files"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Every user of {{ $labels.instance }} may read keys or data of the node"
          manual: operate/alerts.md#files-are-world-readable
      # Every indicator that has no rule above, so that a new one is never silent. A drained node and a test copy are intended.
      - alert: HoldfastNeedsAttention
        expr: |
          max by (job, indicator) (holdfast_indicator_status{
            indicator!~"archive|audit-backup|audit-streams|backup|break-glass|certificate.*|client-revocations|clock|damage|disk|drill",
            indicator!~"expiry|files|journal|keys|lag|maintenance|quorum|root-token|rotation|standby|storage|stores|timeline|zones"
          }) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The health indicator {{ $labels.indicator }} of {{ $labels.job }} needs attention"
          manual: operate/alerts.md#something-else-needs-attention
