# Prometheus alert rules. The thresholds are starting points; adjust them to your workload.
# Scrape each shard as one job whose name starts with "queen".
# With authentication on, the scraper needs a token with the role `metrics`.
# A scrape omits the metrics that come from the database while that is slow. The rules read those
# over a range of 2m, because a gap would restart their `for`.
# Only queen_queue_condition has the label `tenant`, and not for the default tenant.
# The suggested commands quote the queue for a shell, because a name such as docs$failures is valid.
groups:
  - name: queen
    rules:
      # Under another job name, the rule covers the brokers that were up in the last day.
      - alert: QueenBrokerDown
        expr: >-
          up{job=~"queen.*"} == 0
          or (up == 0 and on (job, instance) last_over_time(queen_uptime_seconds[1d]))
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          description: Run `systemctl status queen` and read the log. After a 401 or 403, check the scraper's token.

      - alert: QueenBrokerRestarting
        expr: resets(queen_uptime_seconds[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} restarted more than twice in 30 minutes.
          description: Read its log, and check for out-of-memory kills.

      - alert: QueenDatabaseUnreachable
        expr: queen_db_outage == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.instance }} cannot connect to PostgreSQL.
          description: Run `queenctl doctor` on that machine.

      - alert: QueenDatabaseDiskFull
        expr: max_over_time(queen_db_disk_full[5m]) == 1
        labels: {severity: critical}
        annotations:
          summary: The database disk of {{ $labels.instance }} is full, and new data is rejected.
          description: Enlarge the disk, enable retention or delete queues. See docs/operations/README.md.

      - alert: QueenDatabaseDiskFilling
        expr: predict_linear(queen_db_disk_free_bytes[1h], 6 * 3600) < queen_db_disk_reserve_bytes
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The database disk of {{ $labels.instance }} will be full within six hours.
          description: Enlarge the disk, enable retention or delete queues.

      - alert: QueenOldSnapshot
        expr: max by (job) (last_over_time(queen_db_oldest_snapshot_seconds[2m])) > 300
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: A transaction holds back vacuum, so jobs become slower.
          description: Run `queenctl doctor` to find its session, and end it.

      - alert: QueenLogLinesDropped
        expr: increase(queen_log_dropped_lines_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} cannot write its log.
          description: Check the program or file that receives its standard error.

      - alert: QueenStatementTimeouts
        expr: rate(queen_db_timeouts_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Statements of {{ $labels.instance }} keep timing out.
          description: Check for locks, a slow disk or a missing synchronous standby.

      - alert: QueenPoolSaturated
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(queen_admission_wait_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Statements of {{ $labels.instance }} wait over 0.5 s for a connection.
          description: If PostgreSQL has spare CPU and I/O, raise database.sessions.

      - alert: QueenServerErrors
        expr: >-
          sum by (job, instance) (rate(queen_http_responses_total{code=~"5.."}[5m]))
          / sum by (job, instance) (rate(queen_http_responses_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Over 5% of the responses of {{ $labels.instance }} are server errors.
          description: Read its log and run `queenctl doctor`.

      - alert: QueenPushesFailing
        expr: rate(queen_process_push_failed_total[2m]) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.instance }} keeps failing to store messages.
          description: The push responses and the log give the reason.

      - alert: QueenConnectionsRejected
        expr: increase(queen_connections_total{event="refused"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} has reached its connection limit.
          description: Raise limits.connections or the file descriptor limit, or add a broker.

      - alert: QueenQueueStalled
        expr: >-
          max by (job, tenant, queue, reason) (
          max_over_time(queen_queue_condition{reason=~"no_worker|no_consumer|jobs_unread|locked|staged", level!="warning"}[2m])
          or max_over_time(queen_queue_condition{reason="timers_overdue", level="critical"}[2m]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Messages of {{ $labels.queue }} are not being delivered ({{ $labels.reason }}).
          description: &why >-
            Run `queenctl why{{ with $labels.tenant }} --tenant {{ . }}{{ end }}
            {{ if match "^-" $labels.queue }}-- {{ end }}'{{ reReplaceAll "'" "'\\''" $labels.queue }}'`.

      # The broker has already waited for at least five minutes, or for the queue's toleratedWaitSeconds.
      - alert: QueenTaskStalled
        expr: max by (job, tenant, queue, task) (max_over_time(queen_queue_condition{reason="stalled", level!="warning"}[2m]))
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Jobs of {{ $labels.queue }} are waiting, and none finishes.
          description: *why

      # Some jobs hang, keep being postponed or wait behind a failing one or a lock, and the queue's other work goes on.
      - alert: QueenJobsStuck
        expr: max by (job, tenant, queue, task) (max_over_time(queen_queue_condition{reason=~"stalled|locked|no_worker|no_consumer|jobs_unread", level="warning"}[2m]))
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: Some jobs of {{ $labels.queue }} do not finish.
          description: *why

      # The task that has become slower can change, and must not restart `for`.
      - alert: QueenQueueFallingBehind
        expr: max by (job, tenant, queue) (max_over_time(queen_queue_condition{reason="falling_behind"}[2m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} is falling behind.
          description: *why

      - alert: QueenQueueNeedsOperator
        expr: max by (job, tenant, queue, reason) (max_over_time(queen_queue_condition{reason=~"paused|maintenance|frozen|dead_letters|messages_unread|zone_missing|declaration_failed|declaration_conflict"}[2m]))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} has needed an operator for 30 minutes ({{ $labels.reason }}).
          description: *why

      # The condition `failing` outlasts a single burst of failures by up to 15 minutes, so `for` is longer.
      # Another task or error type can take the lead at any time, and must not restart `for`. They are
      # therefore looked up for the description, and are not labels of the alert.
      - alert: QueenJobsFailing
        expr: max by (job, tenant, queue) (max_over_time(queen_queue_condition{reason="failing"}[2m]))
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: Jobs of {{ $labels.queue }} keep failing.
          description: >-
            {{ with printf "topk(1, max_over_time(queen_task_failing{job=%q, queue=%q, task!=''}[2m]))" $labels.job $labels.queue | query -}}
            The task {{ first . | label "task" }} fails most{{ with first . | label "error_type" }}, usually with {{ . }}{{ end }}.
            {{ end }}Run `queenctl failures{{ with $labels.tenant }} --tenant {{ . }}{{ end }}
            {{ if match "^-" $labels.queue }}-- {{ end }}'{{ reReplaceAll "'" "'\\''" $labels.queue }}'`.

      # During a rolling deploy, old workers postpone the jobs of a new task for a few minutes.
      - alert: QueenTaskUnknown
        expr: max by (job, tenant, queue, task) (max_over_time(queen_queue_condition{reason="unknown_task"}[2m]))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: No worker of {{ $labels.queue }} knows the task {{ $labels.task }}.
          description: >-
            Deploy a worker that has the task, or give a renamed task an alias.
            Run `queenctl workers list{{ with $labels.tenant }} --tenant {{ . }}{{ end }}` to see the workers.

      - alert: QueenTaskNeedsCorrection
        expr: max by (job, tenant, queue, task) (max_over_time(queen_queue_condition{reason="code_error"}[2m]))
        labels: {severity: warning}
        annotations:
          summary: Jobs of the task {{ $labels.task }} in {{ $labels.queue }} are postponed until its code is corrected.
          description: >-
            Their error names the correction.
            Run `queenctl jobs list --error-type CodeError{{ with $labels.tenant }} --tenant {{ . }}{{ end }}
            {{ if match "^-" $labels.queue }}-- {{ end }}'{{ reReplaceAll "'" "'\\''" $labels.queue }}'`.

      - alert: QueenTaskCrashing
        expr: max by (job, tenant, queue, task) (max_over_time(queen_queue_condition{reason="crashing"}[2m]))
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The leases of the task {{ $labels.task | reReplaceAll "^$" "without a name" }}
            keep expiring in {{ $labels.queue }}.
          description: >-
            Its jobs crash or block their workers. Read the workers' logs, and check for out-of-memory kills.
            Run `queenctl why{{ with $labels.tenant }} --tenant {{ . }}{{ end }}
            {{ if match "^-" $labels.queue }}-- {{ end }}'{{ reReplaceAll "'" "'\\''" $labels.queue }}'`.

      # These conditions outlast their events by at least five minutes, so the next three rules have no `for`.
      - alert: QueenWorkLost
        expr: max by (job, tenant, queue, reason, task) (max_over_time(queen_queue_condition{reason=~"jobs_lost|expired|hook_dead", level="critical"}[2m]))
        labels: {severity: critical}
        annotations:
          summary: Queue {{ $labels.queue }} is losing work ({{ $labels.reason }}).
          description: *why

      - alert: QueenQueueLosingMessages
        expr: max by (job, tenant, queue, reason) (max_over_time(queen_queue_condition{reason=~"rejected|dropped|expired"}[2m]))
        labels: {severity: warning}
        annotations:
          summary: Queue {{ $labels.queue }} has rejected or discarded messages ({{ $labels.reason }}).
          description: *why

      - alert: QueenQueueUnreadable
        expr: max by (job, tenant, queue, reason) (max_over_time(queen_queue_condition{reason=~"undecryptable|corrupt"}[2m]))
        labels: {severity: critical}
        annotations:
          summary: Queue {{ $labels.queue }} has messages that cannot be read ({{ $labels.reason }}).
          description: *why

      # Jobs that run, sleep or are wait for a working limit are not lag. Task queues are left to the conditions
      # stalled and falling_behind, which stay quiet for long jobs and for a batch that drains.
      - alert: QueenConsumerLag
        expr: >-
          max by (job, queue, group) (last_over_time(queen_group_lag_seconds[2m])) > 300
          unless on (job, queue, group)
          label_replace(increase(queen_task_attempts_total[2d]), "group", "__QUEUE_MODE__", "", "")
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Consumers are {{ $value | humanizeDuration }} behind on {{ $labels.queue }}.
          description: >-
            {{ if ne $labels.group "__QUEUE_MODE__" }}Their group is {{ $labels.group }}. {{ end -}}
            Run `queenctl why {{ if match "^-" $labels.queue }}-- {{ end }}'{{ reReplaceAll "'" "'\\''" $labels.queue }}'`.
            If nothing holds the messages back, add consumers.

      - alert: QueenDeadLettersGrowing
        expr: max by (job) (increase(queen_cluster_dlq_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Messages were dead-lettered in the last 15 minutes.
          description: Run `queenctl dlq list`, fix the cause, and replay them.

      # The minimum of 100 keeps the retries of a few jobs on a quiet broker from raising the alert.
      - alert: QueenMessagesRedelivered
        expr: >-
          sum by (job) (increase(queen_redeliveries_total[15m])) > 100
          > 0.1 * sum by (job) (increase(queen_process_pop_messages_total[15m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Over a tenth of the deliveries are redeliveries.
          description: Consumers fail or their leases expire. The message browser shows each message's deliveries; set maxDeliveries to limit them.

      - alert: QueenMessagesDropped
        expr: increase(queen_process_ack_dropped_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Broker {{ $labels.instance }} dropped messages after their last retry.
          description: Enable the dead-letter queue to keep such messages.

      - alert: QueenTimersLate
        expr: max by (job) (last_over_time(queen_timers_oldest_late_seconds[2m])) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The oldest due timer is {{ $value | humanizeDuration }} late.
          description: Check `queenctl timers switch` and the log.

      - alert: QueenEnqueueNotDraining
        expr: max by (job) (last_over_time(queen_enqueue_oldest_seconds[2m])) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A message from queen.enqueue has waited {{ $value | humanizeDuration }} in the staging table.
          description: Check push maintenance, the disk and the log. See docs/api/sql.md.

      - alert: QueenSpoolNotDraining
        expr: queen_file_buffer_pending > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Messages exist only on the disk of {{ $labels.instance }}.
          description: Run `queenctl spool status`, and turn push maintenance off.

      - alert: QueenSpoolRejectingPushes
        expr: increase(queen_file_buffer_write_failures_total[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The spool of {{ $labels.instance }} is full or not writable.
          description: Free disk space or raise spool.max_size.

      - alert: QueenSpoolNeedsRepair
        expr: queen_file_buffer_failed + queen_file_buffer_damaged_files > 0
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.instance }} could not replay confirmed messages.
          description: They are in the failed/ directory of its spool. See docs/operations/spool.md.

      - alert: QueenMaintenanceFailing
        expr: rate(queen_maintenance_turns_total{result="failed"}[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Task {{ $labels.task }} keeps failing on {{ $labels.instance }}.
          description: Read the log. The database grows while retention fails.

      - alert: QueenStatisticsStale
        expr: min by (job) (last_over_time(queen_statistics_age_seconds[2m])) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Queue statistics are stale, so the lag alert is unreliable.
          description: Run `queenctl stats refresh` and check statistics.interval.

      - alert: QueenSourceFailing
        expr: >-
          max by (job, tenant, queue, reason) (
            max_over_time(queen_queue_condition{reason=~"source_crashed|source_late|source_stuck"}[2m]))
        labels: {severity: warning}
        annotations:
          summary: The candidate source of {{ $labels.queue }} has died, is late or offers no jobs.
          description: Its order does not apply meanwhile. Run `queenctl candidates` to see the plugin and the call.

      # A route can cover many queues, so there is one alert for all of them.
      - alert: QueenExperimentStopped
        expr: count by (job) (max_over_time(queen_queue_condition{reason="experiment_stopped"}[2m]))
        labels: {severity: warning}
        annotations:
          summary: The guard has stopped arm b of a split.
          description: Arm a serves alone. Run `queenctl candidates` to see the route and the reason.

      # The broker has already waited for two minutes.
      - alert: QueenBrokersDiffer
        expr: max by (job) (queen_differing_routes) > 0
        labels: {severity: warning}
        annotations:
          summary: The brokers have different routes or candidate sources.
          description: Run `queenctl candidates` to see which, and reload those that are out of date.

      # A busy machine can cause a single slow call. Repeated ones count under the kind "paused".
      - alert: QueenPluginViolations
        expr: increase(queen_plugin_faults_total{kind!="slow_call"}[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Plugin {{ $labels.plugin }} violated its contract on {{ $labels.instance }}.
          description: Read the log, and fix or replace the plugin.
