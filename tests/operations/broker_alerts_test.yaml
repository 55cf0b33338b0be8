# Tests of the alert rules about a broker, its database and its spool. alerts_test.yaml has those about queues.
rule_files: [../../packaging/monitoring/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: Each fault raises its alert, and a brief, small or past one does not
    interval: 1m
    input_series:
      - {series: 'queen_uptime_seconds{job="faulty"}', values: 0+60x20 0+60x5 0+60x5 0+60x10}
      - {series: 'queen_uptime_seconds{job="healthy"}', values: 0+60x20 0+60x20}
      - {series: 'queen_db_outage{job="faulty"}', values: 1x40}
      - {series: 'queen_db_outage{job="healthy"}', values: 0x39 1}
      - {series: 'queen_db_disk_full{job="faulty"}', values: 0x37 1 0 0}
      - {series: 'queen_db_disk_full{job="healthy"}', values: 0x40}
      - {series: 'queen_db_disk_free_bytes{job="faulty"}', values: 1000-3x40}
      - {series: 'queen_db_disk_free_bytes{job="healthy"}', values: 1000-1x40}
      - {series: 'queen_db_disk_reserve_bytes{job="faulty"}', values: 100x40}
      - {series: 'queen_db_disk_reserve_bytes{job="healthy"}', values: 100x40}
      - {series: 'queen_log_dropped_lines_total{job="faulty"}', values: 0x35 1x5}
      - {series: 'queen_log_dropped_lines_total{job="healthy"}', values: 1x40}
      - {series: 'queen_db_timeouts_total{job="faulty"}', values: 0+1x40}
      - {series: 'queen_db_timeouts_total{job="healthy"}', values: 0x38 1 1}
      - {series: 'queen_admission_wait_seconds_bucket{job="faulty", le="0.5"}', values: 0+900x40}
      - {series: 'queen_admission_wait_seconds_bucket{job="healthy", le="0.5"}', values: 0+999x40}
      - {series: 'queen_admission_wait_seconds_bucket{job="faulty", le="1"}', values: 0+1000x40}
      - {series: 'queen_admission_wait_seconds_bucket{job="healthy", le="1"}', values: 0+1000x40}
      - {series: 'queen_admission_wait_seconds_bucket{job="faulty", le="+Inf"}', values: 0+1000x40}
      - {series: 'queen_admission_wait_seconds_bucket{job="healthy", le="+Inf"}', values: 0+1000x40}
      - {series: 'queen_http_responses_total{job="faulty", code="200"}', values: 0+100x40}
      - {series: 'queen_http_responses_total{job="healthy", code="200"}', values: 0+100x40}
      - {series: 'queen_http_responses_total{job="faulty", code="503"}', values: 0+10x40}
      - {series: 'queen_http_responses_total{job="healthy", code="503"}', values: 0+1x40}
      - {series: 'queen_process_push_failed_total{job="faulty"}', values: 0+1x40}
      - {series: 'queen_process_push_failed_total{job="healthy"}', values: 0x38 1 1}
      - {series: 'queen_connections_total{job="faulty", event="refused"}', values: 0x38 1 1}
      - {series: 'queen_connections_total{job="healthy", event="refused"}', values: 1x40}
      - {series: 'queen_cluster_dlq_total{job="faulty"}', values: 0x35 1x5}
      - {series: 'queen_cluster_dlq_total{job="healthy"}', values: 1x40}
      - {series: 'queen_process_ack_dropped_total{job="faulty"}', values: 0x35 1x5}
      - {series: 'queen_process_ack_dropped_total{job="healthy"}', values: 1x40}
      - {series: 'queen_file_buffer_pending{job="faulty"}', values: 1x40}
      - {series: 'queen_file_buffer_pending{job="healthy"}', values: 0x30 1x10}
      - {series: 'queen_file_buffer_write_failures_total{job="faulty"}', values: 0x38 1 1}
      - {series: 'queen_file_buffer_write_failures_total{job="healthy"}', values: 1x40}
      - {series: 'queen_file_buffer_failed{job="faulty"}', values: 0x40}
      - {series: 'queen_file_buffer_failed{job="healthy"}', values: 0x40}
      - {series: 'queen_file_buffer_damaged_files{job="faulty"}', values: 1x40}
      - {series: 'queen_file_buffer_damaged_files{job="healthy"}', values: 0x40}
      - {series: 'queen_maintenance_turns_total{job="faulty", result="failed"}', values: 0+1x40}
      - {series: 'queen_maintenance_turns_total{job="healthy", result="failed"}', values: 0x38 1 1}
      - {series: 'queen_plugin_faults_total{job="faulty", kind="paused"}', values: 0x35 1x5}
      - {series: 'queen_plugin_faults_total{job="healthy", kind="paused"}', values: 0x40}
      - {series: 'queen_plugin_faults_total{job="faulty", kind="slow_call"}', values: 0+1x40}
      - {series: 'queen_plugin_faults_total{job="healthy", kind="slow_call"}', values: 0+1x40}
    promql_expr_test:
      - eval_time: 40m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="QueenBrokerRestarting", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenDatabaseUnreachable", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenDatabaseDiskFull", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenDatabaseDiskFilling", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenLogLinesDropped", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenStatementTimeouts", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenPoolSaturated", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenServerErrors", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenPushesFailing", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenConnectionsRejected", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenDeadLettersGrowing", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenMessagesDropped", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenSpoolNotDraining", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenSpoolRejectingPushes", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenSpoolNeedsRepair", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenMaintenanceFailing", job="faulty"}', value: 1}
          - {labels: '{alertname="QueenPluginViolations", job="faulty"}', value: 1}
