# Shows of each rule in alerts.yml that it fires, and that no other does then: promtool test rules alerts.test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster is quiet
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node2"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node3"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node2"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node3"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="keys"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="lag"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="disk"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="storage"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="clock"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="backup"}', values: '0x60' }
      - { series: 'holdfast_members{job="holdfast",instance="node1"}', values: '3x60' }
      - { series: 'holdfast_term{job="holdfast",instance="node1"}', values: '3x60' }
      - { series: 'holdfast_indicator_value{job="holdfast",instance="node1",indicator="certificate-peer"}', values: '300x60' }
      - { series: 'holdfast_indicator_value{job="holdfast",instance="node1",indicator="certificate-client"}', values: '0.7x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="certificate-client"}', values: '0x60' }
      - { series: 'holdfast_open_alerts{job="holdfast",instance="node1",kind="violation",severity="critical"}', values: '0x60' }
      - { series: 'holdfast_operation_seconds_bucket{job="holdfast",instance="node1",le="0.25"}', values: '0+600x60' }
      - { series: 'holdfast_operation_seconds_bucket{job="holdfast",instance="node1",le="+Inf"}', values: '0+600x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []
  - name: nobody is ready
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node2"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '0x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node2"}', values: '0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastUnavailable"}', value: 1 }]
  - name: one of two is down
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node2"}', values: '0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastNodeDown"}', value: 1 }]
  - name: one standby falls behind
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_standbys{job="holdfast",instance="node1"}', values: '0x5 3x55' }
      - { series: 'holdfast_standbys_in_sync{job="holdfast",instance="node1"}', values: '0x5 3x5 2x50' }
    promql_expr_test:
      - expr: count_over_time(ALERTS[10m])
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastStandbyOutOfSync"}', value: 1 }]
  - name: the standby region becomes unreachable
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_standbys{job="holdfast",instance="node1"}', values: '0x5 3x55' }
      - { series: 'holdfast_standbys_in_sync{job="holdfast",instance="node1"}', values: '0x5 3x5 0x50' }
    promql_expr_test:
      - expr: count_over_time(ALERTS[10m])
        eval_time: 10m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastNoStandbyInSync"}', value: 1 }]
  - name: one of two pods is pending
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_members{job="holdfast",instance="node1"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastNodeMissing"}', value: 1 }]
  - name: all pods of one of two clusters are gone
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast-a",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast-a",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast-b",instance="node1"}', values: '1 1 stale' }
      - { series: 'holdfast_ready{job="holdfast-b",instance="node1"}', values: '1 1 stale' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastClusterMissing"}', value: 1 }]
  - name: no pod has ever run
    interval: 1m
    input_series: []
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastClusterMissing"}', value: 1 }]
  - name: one of two is not ready
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node2"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node2"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node2",indicator="keys"}', values: '0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastNodeNotReady"}', value: 1 }]
  - name: one of two is sealed
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'up{job="holdfast",instance="node2"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node2"}', values: '0x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node2",indicator="keys"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastNodeSealed"}', value: 1 }]
  - name: an environment is sealed
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="keys"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastEnvironmentSealed"}', value: 1 }]
  - name: five elections
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_term{job="holdfast",instance="node1"}', values: '3 4 5 6 7 8x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastElections"}', value: 1 }]
  - name: a node lacks entries
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="lag"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="HoldfastLagging"}', value: 1 }]
  - name: one zone has the majority
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x90' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x90' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="zones"}', values: '1x90' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: [{ labels: '{alertname="HoldfastZones"}', value: 1 }]
  - name: two of a hundred requests are lost
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_operations_total{job="holdfast",instance="node1",operation="secret.read",refused="no"}', values: '0+98x60' }
      - { series: 'holdfast_operations_lost_total{job="holdfast",instance="node1",operation="secret.read"}', values: '0+2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastRequestsLost"}', value: 1 }]
  - name: two of a thousand requests are lost for hours
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x200' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x200' }
      - { series: 'holdfast_operations_total{job="holdfast",instance="node1",operation="secret.read",refused="no"}', values: '0+998x200' }
      - { series: 'holdfast_operations_lost_total{job="holdfast",instance="node1",operation="secret.read"}', values: '0+2x200' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 90m
        exp_samples: [{ labels: '{alertname="HoldfastErrorBudget"}', value: 1 }]
  - name: two of a hundred requests are slow
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_operation_seconds_bucket{job="holdfast",instance="node1",le="0.25"}', values: '0+98x60' }
      - { series: 'holdfast_operation_seconds_bucket{job="holdfast",instance="node1",le="1"}', values: '0+100x60' }
      - { series: 'holdfast_operation_seconds_bucket{job="holdfast",instance="node1",le="+Inf"}', values: '0+100x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="HoldfastSlow"}', value: 1 }]
  - name: a caller asks too much
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_throttled_total{job="holdfast",instance="node1"}', values: '0+600x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastThrottled"}', value: 1 }]
  - name: no room for connections
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_connections_refused_total{job="holdfast",instance="node1"}', values: '0+5x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastConnectionsRefused"}', value: 1 }]
  - name: the log cannot be written
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="disk"}', values: '2x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="journal"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastDiskFailed"}', value: 1 }]
  - name: each write takes long
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_log_slowest_write_seconds{job="holdfast",instance="node1"}', values: '0.3x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="HoldfastDiskSlow"}', value: 1 }]
  - name: a disk fills up
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="storage"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastDiskFillsUp"}', value: 1 }]
  - name: a disk is full
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="storage"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastDiskFull"}', value: 1 }]
  - name: old records stay
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="archive"}', values: '1x500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{ labels: '{alertname="HoldfastRecordsStay"}', value: 1 }]
  - name: damage stays
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="damage"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastDamage"}', value: 1 }]
  - name: a clock is wrong
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="clock"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastClockWrong"}', value: 1 }]
  - name: a certificate ends in ten days
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_value{job="holdfast",instance="node1",indicator="certificate-client",unit="days left"}', values: '10x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="certificate-client"}', values: '1x60' }
      - { series: 'holdfast_indicator_value{job="holdfast",instance="node1",indicator="certificate-peer"}', values: '300x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastCertificateExpires"}', value: 1 }]
  - name: half of the new certificates was copied
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="certificates"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastCertificatesRefused"}', value: 1 }]
  - name: snapshots are late
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="backup"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastSnapshotsLate"}', value: 1 }]
  - name: no drill for long
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="drill"}', values: '1x500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{ labels: '{alertname="HoldfastDrillDue"}', value: 1 }]
  - name: nobody has acknowledged a violation
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_open_alerts{job="holdfast",instance="node1",kind="violation",severity="critical"}', values: '1x60' }
      - { series: 'holdfast_open_alerts{job="holdfast",instance="node1",kind="new-address",severity="note"}', values: '9x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: [{ labels: '{alertname="HoldfastAlertOpen"}', value: 1 }]
  - name: mails do not go out
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_alert_deliveries_total{job="holdfast",instance="node1",outcome="failed"}', values: '0+1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{alertname="HoldfastAlertsUndelivered"}', value: 1 }]
  - name: many refusals
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_operations_total{job="holdfast",instance="node1",operation="secret.read",refused="yes"}', values: '0+300x60' }
      - { series: 'holdfast_denials_total{job="holdfast",instance="node1"}', values: '0x20 0+300x39' }
    promql_expr_test:
      # Until here, permitted reads have found nothing.
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastRefusals"}', value: 1 }]
  - name: many strangers
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_refusals_unrecorded_total{job="holdfast",instance="node1"}', values: '0+300x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastStrangers"}', value: 1 }]
  - name: a root token for hours
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="root-token"}', values: '1x500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{ labels: '{alertname="HoldfastRootTokenLeft"}', value: 1 }]
  - name: open files
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="files"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastFilesExposed"}', value: 1 }]
  - name: a secret does not change
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="rotation"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastRotationLate"}', value: 1 }]
  - name: an audit stream that is behind
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_audit_stream_lag_seconds{job="holdfast",instance="node1",kind="syslog"}', values: '1000x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastAuditStreamBehind"}', value: 1 }]
  - name: audit records that are not copied
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_audit_backup_lag_seconds{job="holdfast",instance="node1"}', values: '1000x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: [{ labels: '{alertname="HoldfastAuditBackupFailing"}', value: 1 }]
  - name: an external store that is down
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_store_breaker_open{job="holdfast",instance="node1",environment="production",store="aws"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastStoreDown"}', value: 1 }]
  - name: drift in an external store
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_store_secrets{job="holdfast",instance="node1",environment="production",store="aws",state="drift"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastStoreDrift"}', value: 1 }]
  - name: secrets that cannot be synced
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_store_secrets{job="holdfast",instance="node1",environment="production",store="aws",state="failed"}', values: '2x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastStoreSecretsFailing"}', value: 1 }]
  - name: an external store that is behind
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_store_lag_seconds{job="holdfast",instance="node1",environment="production",store="aws"}', values: '1000x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastStoreBehind"}', value: 1 }]
  - name: external stores that need attention
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="stores"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastStoresUnhealthy"}', value: 1 }]
  - name: an overdue break-glass review
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_break_glass_reviews_overdue{job="holdfast",instance="node1"}', values: '1x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{alertname="HoldfastBreakGlassReviewOverdue"}', value: 1 }]
  - name: secrets exposed by break-glass
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x1500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x1500' }
      - { series: 'holdfast_break_glass_exposures_open{job="holdfast",instance="node1"}', values: '1x1500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 1450m
        exp_samples: [{ labels: '{alertname="HoldfastBreakGlassExposuresOpen"}', value: 1 }]
  - name: a break-glass profile without approvers
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="break-glass"}', values: '1x500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{ labels: '{alertname="HoldfastBreakGlassUnhealthy"}', value: 1 }]
  - name: secrets are overdue for rotation
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x500' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="expiry"}', values: '1x500' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 7h
        exp_samples: [{ labels: '{alertname="HoldfastSecretsOverdue"}', value: 1 }]
  - name: an indicator without a rule of its own warns
    interval: 1m
    input_series:
      - { series: 'up{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_ready{job="holdfast",instance="node1"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="checkpoints"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="deadlines"}', values: '1x60' }
      - { series: 'holdfast_indicator_status{job="holdfast",instance="node1",indicator="exposures"}', values: '0x60' }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{alertname="HoldfastNeedsAttention"}', value: 2 }]
