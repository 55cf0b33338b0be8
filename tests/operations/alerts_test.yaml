# Tests of the shipped alert rules: promtool test rules tests/operations/alerts_test.yaml
rule_files: [../../packaging/monitoring/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: A stalled queue raises one alert for all brokers, despite a scrape without conditions
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="no_consumer"}
        values: 1 1 stale 1x4 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="locked"}
        values: 1 1 stale 1x4 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="staged"}
        values: 1 1 stale 1x4 stale
      - series: queen_queue_condition{job="queen", instance="b", queue="mail", reason="no_consumer"}
        values: 1x7 stale
    alert_rule_test:
      - {eval_time: 4m, alertname: QueenQueueStalled, exp_alerts: []}
      - eval_time: 5m
        alertname: QueenQueueStalled
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, reason: no_consumer, severity: critical}
            exp_annotations:
              summary: Messages of mail are not being delivered (no_consumer).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: locked, severity: critical}
            exp_annotations:
              summary: Messages of mail are not being delivered (locked).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: staged, severity: critical}
            exp_annotations:
              summary: Messages of mail are not being delivered (staged).
              description: Run `queenctl why 'mail'`.
    promql_expr_test:
      - {eval_time: 15m, expr: 'ALERTS', exp_samples: []}

  - name: A pause, maintenance or dead letters raise an alert after 30 minutes
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="paused"}
        values: 1x30 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="maintenance"}
        values: 1x30 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="dead_letters"}
        values: 1x30 stale
    alert_rule_test:
      - {eval_time: 29m, alertname: QueenQueueNeedsOperator, exp_alerts: []}
      - eval_time: 30m
        alertname: QueenQueueNeedsOperator
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, reason: paused, severity: warning}
            exp_annotations:
              summary: Queue mail has needed an operator for 30 minutes (paused).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: maintenance, severity: warning}
            exp_annotations:
              summary: Queue mail has needed an operator for 30 minutes (maintenance).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: dead_letters, severity: warning}
            exp_annotations:
              summary: Queue mail has needed an operator for 30 minutes (dead_letters).
              description: Run `queenctl why 'mail'`.
    promql_expr_test:
      - {eval_time: 40m, expr: 'ALERTS', exp_samples: []}

  - name: One lost message raises an alert at once
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="rejected"}
        values: 1x4 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="dropped"}
        values: 1x4 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="expired"}
        values: 1x4 stale
    alert_rule_test:
      - eval_time: 0m
        alertname: QueenQueueLosingMessages
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, reason: rejected, severity: warning}
            exp_annotations:
              summary: Queue mail has rejected or discarded messages (rejected).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: dropped, severity: warning}
            exp_annotations:
              summary: Queue mail has rejected or discarded messages (dropped).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: expired, severity: warning}
            exp_annotations:
              summary: Queue mail has rejected or discarded messages (expired).
              description: Run `queenctl why 'mail'`.
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS', exp_samples: []}

  - name: One unreadable message raises an alert at once
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="undecryptable"}
        values: 1x4 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="corrupt"}
        values: 1x4 stale
    alert_rule_test:
      - eval_time: 0m
        alertname: QueenQueueUnreadable
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, reason: undecryptable, severity: critical}
            exp_annotations:
              summary: Queue mail has messages that cannot be read (undecryptable).
              description: Run `queenctl why 'mail'`.
          - exp_labels: {job: queen, queue: mail, reason: corrupt, severity: critical}
            exp_annotations:
              summary: Queue mail has messages that cannot be read (corrupt).
              description: Run `queenctl why 'mail'`.
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS', exp_samples: []}

  - name: Jobs that keep failing raise one alert, which names the task that fails most now
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="failing"}
        values: 1x14 stale 1x9 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="untyped", reason="failing"}
        values: 1x25 stale
      - series: queen_queue_condition{job="queen", instance="a", queue='no "names"', reason="failing"}
        values: 1x25 stale
      - series: queen_task_failing{job="queen", instance="a", queue="mail", task="digest", error_type="KeyError"}
        values: 1x9 stale
      - series: queen_task_failing{job="queen", instance="a", queue="mail", task="invoice", error_type="SMTPError"}
        values: _x10 1x4 stale 1x9 stale
      - series: queen_task_failing{job="queen", instance="b", queue="mail", task="invoice", error_type="SMTPError"}
        values: _x10 1x4 stale 1x9 stale
      - series: queen_task_failing{job="queen", instance="a", queue="untyped", task="resize"}
        values: 1x25 stale
      - series: queen_task_failing{job="queen", instance="a", queue='no "names"'}
        values: 1x25 stale
    alert_rule_test:
      - {eval_time: 19m, alertname: QueenJobsFailing, exp_alerts: []}
      - eval_time: 20m
        alertname: QueenJobsFailing
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, severity: warning}
            exp_annotations:
              summary: Jobs of mail keep failing.
              description: The task invoice fails most, usually with SMTPError. Run `queenctl failures 'mail'`.
          - exp_labels: {job: queen, queue: untyped, severity: warning}
            exp_annotations:
              summary: Jobs of untyped keep failing.
              description: The task resize fails most. Run `queenctl failures 'untyped'`.
          - exp_labels: {job: queen, queue: 'no "names"', severity: warning}
            exp_annotations:
              summary: Jobs of no "names" keep failing.
              description: Run `queenctl failures 'no "names"'`.
      - {eval_time: 30m, alertname: QueenJobsFailing, exp_alerts: []}

  - name: A single burst of failures raises no alert
    interval: 1m
    input_series:
      - series: queen_task_failing{job="queen", instance="a", queue="mail", task="invoice", error_type="SMTPError"}
        values: 1x15 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="failing"}
        values: 1x15 stale
    promql_expr_test:
      - {eval_time: 15m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - {eval_time: 20m, expr: 'ALERTS', exp_samples: []}

  - name: Unread jobs count as a stall, and a freeze has 30 minutes for its move
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="reports", reason="jobs_unread"}
        values: 1x10 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="frozen"}
        values: 1x30
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="QueenQueueStalled", reason="jobs_unread"}', value: 1}]
      - {eval_time: 29m, expr: 'ALERTS{alertstate="firing"}', exp_samples: []}
      - eval_time: 30m
        expr: count by (alertname, reason) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="QueenQueueNeedsOperator", reason="frozen"}', value: 1}]

  # The job is the only traffic. It is delivered again after 1, 2, 4, 8, 16 and 32 minutes.
  - name: A healthy queue with a job in back-off raises no alert
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="leased"}
        values: 1x70
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="backing_off"}
        values: 1x70
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="in_flight_limit"}
        values: 1x70
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="throttled"}
        values: 1x70
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="delayed"}
        values: 1x70
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="scheduled"}
        values: 1x70
      - series: up{job="queen", instance="a"}
        values: 1x70
      - series: queen_uptime_seconds{job="queen", instance="a"}
        values: 60+60x70
      - series: queen_statistics_age_seconds{job="queen", instance="a"}
        values: 10x70
      - series: queen_process_pop_messages_total{job="queen", instance="a"}
        values: 1 2x1 3x3 4x7 5x15 6x31 7x7
      - series: queen_redeliveries_total{job="queen", instance="a"}
        values: 0 1x1 2x3 3x7 4x15 5x31 6x7
      - series: queen_group_lag_messages{job="queen", instance="a", queue="mail", group="workers"}
        values: 1x70
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="mail", group="workers"}
        values: 0x70
      - series: queen_cluster_dlq_total{job="queen", instance="a", scope="cluster"}
        values: 0x70
      - series: queen_process_ack_dropped_total{job="queen", instance="a"}
        values: 0x70
      - series: queen_http_responses_total{job="queen", instance="a", code="200"}
        values: 0+10x70
      - series: queen_timers_oldest_late_seconds{job="queen", instance="a"}
        values: 0x70
      - series: queen_enqueue_oldest_seconds{job="queen", instance="a"}
        values: 0x70
    promql_expr_test:
      - {eval_time: 70m, expr: 'count_over_time(ALERTS[70m])', exp_samples: []}

  # One job runs for 20 minutes. The other 3,000 wait for a limit, so the broker reports no lag.
  - name: A long job and a limited backlog raise no alert, and neither does a deploy
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="video", reason="leased"}
        values: 1x20 stale
      - series: queen_group_lag_messages{job="queen", instance="a", queue="video", group="__QUEUE_MODE__"}
        values: 1x20 0x20
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="video", group="__QUEUE_MODE__"}
        values: 0x40
      - series: queen_queue_condition{job="queen", instance="a", queue="sync", reason="limited"}
        values: 1x40
      - series: queen_group_lag_messages{job="queen", instance="a", queue="sync", group="__QUEUE_MODE__"}
        values: 3000-60x40
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="sync", group="__QUEUE_MODE__"}
        values: 0x40
      - series: queen_queue_condition{job="queen", instance="a", queue="sync", reason="unknown_task", task="new"}
        values: _x25 1x6 stale
      - series: queen_workers{job="queen", instance="a", state="live"}
        values: 2x40
      - series: queen_workers{job="queen", instance="a", state="stopped"}
        values: 0x25 2x5 0x9
    promql_expr_test:
      - {eval_time: 24m, expr: 'count_over_time(ALERTS[24m])', exp_samples: []}
      - {eval_time: 40m, expr: 'count_over_time(ALERTS{alertstate="firing"}[40m])', exp_samples: []}

  - name: The alerts about workers name the task and the tenant
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="unknown_task", task="digest"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", tenant="acme", queue="video", reason="crashing", task="encode"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", tenant="acme", queue="mail", reason="no_worker"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", tenant="acme", queue="mail", reason="failing"}
        values: 1x20
      - series: queen_queue_condition{job="queen", instance="a", queue="orders", reason="code_error", task="order"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", queue="orders", reason="source_crashed"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", queue="orders", reason="experiment_stopped"}
        values: 1x10
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="experiment_stopped"}
        values: 1x10
      - series: queen_differing_routes{job="queen", instance="a"}
        values: 0 1x10
      - series: queen_task_failing{job="queen", instance="a", queue="mail", task="invoice"}
        values: 1x20
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="mail", group="__QUEUE_MODE__"}
        values: 600x10
    alert_rule_test:
      - eval_time: 10m
        alertname: QueenTaskUnknown
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, task: digest, severity: warning}
            exp_annotations:
              summary: No worker of mail knows the task digest.
              description: >-
                Deploy a worker that has the task, or give a renamed task an alias.
                Run `queenctl workers list` to see the workers.
      - eval_time: 1m
        alertname: QueenSourceFailing
        exp_alerts:
          - exp_labels: {job: queen, queue: orders, reason: source_crashed, severity: warning}
            exp_annotations:
              summary: The candidate source of orders has died, is late or offers no jobs.
              description: Its order does not apply meanwhile. Run `queenctl candidates` to see the plugin and the call.
      - eval_time: 1m
        alertname: QueenExperimentStopped
        exp_alerts:
          - exp_labels: {job: queen, severity: warning}
            exp_annotations:
              summary: The guard has stopped arm b of a split.
              description: Arm a serves alone. Run `queenctl candidates` to see the route and the reason.
      - eval_time: 0m
        alertname: QueenBrokersDiffer
      - eval_time: 1m
        alertname: QueenBrokersDiffer
        exp_alerts:
          - exp_labels: {job: queen, severity: warning}
            exp_annotations:
              summary: The brokers have different routes or candidate sources.
              description: Run `queenctl candidates` to see which, and reload those that are out of date.
      - eval_time: 1m
        alertname: QueenTaskNeedsCorrection
        exp_alerts:
          - exp_labels: {job: queen, queue: orders, task: order, severity: warning}
            exp_annotations:
              summary: Jobs of the task order in orders are postponed until its code is corrected.
              description: Their error names the correction. Run `queenctl jobs list --error-type CodeError 'orders'`.
      - eval_time: 5m
        alertname: QueenTaskCrashing
        exp_alerts:
          - exp_labels: {job: queen, tenant: acme, queue: video, task: encode, severity: warning}
            exp_annotations:
              summary: The leases of the task encode keep expiring in video.
              description: >-
                Its jobs crash or block their workers. Read the workers' logs, and check for out-of-memory kills.
                Run `queenctl why --tenant acme 'video'`.
      - eval_time: 5m
        alertname: QueenQueueStalled
        exp_alerts:
          - exp_labels: {job: queen, tenant: acme, queue: mail, reason: no_worker, severity: critical}
            exp_annotations:
              summary: Messages of mail are not being delivered (no_worker).
              description: Run `queenctl why --tenant acme 'mail'`.
      - eval_time: 20m
        alertname: QueenJobsFailing
        exp_alerts:
          - exp_labels: {job: queen, tenant: acme, queue: mail, severity: warning}
            exp_annotations:
              summary: Jobs of mail keep failing.
              description: The task invoice fails most. Run `queenctl failures --tenant acme 'mail'`.
      - eval_time: 10m
        alertname: QueenConsumerLag
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, group: __QUEUE_MODE__, severity: warning}
            exp_annotations:
              summary: Consumers are 10m 0s behind on mail.
              description: Run `queenctl why 'mail'`. If nothing holds the messages back, add consumers.

  - name: A back-off does not hide the lag of other messages
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="orders", reason="backing_off"}
        values: 1x70
      - series: queen_group_lag_messages{job="queen", instance="a", queue="orders", group="workers"}
        values: 50x70
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="orders", group="workers"}
        values: 0+60x70
    promql_expr_test:
      - eval_time: 20m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="QueenConsumerLag"}', value: 1}]

  - name: Many redeliveries raise an alert
    interval: 1m
    input_series:
      - series: queen_process_pop_messages_total{job="queen", instance="a"}
        values: 0+100x30
      - series: queen_redeliveries_total{job="queen", instance="a"}
        values: 0+20x30
    promql_expr_test:
      - eval_time: 30m
        expr: count by (alertname) (ALERTS{alertstate="firing"})
        exp_samples: [{labels: '{alertname="QueenMessagesRedelivered"}', value: 1}]

  - name: A small share of redeliveries on a busy broker raises no alert
    interval: 1m
    input_series:
      - series: queen_process_pop_messages_total{job="queen", instance="a"}
        values: 0+1000x30
      - series: queen_redeliveries_total{job="queen", instance="a"}
        values: 0+20x30
    promql_expr_test:
      - {eval_time: 30m, expr: 'count_over_time(ALERTS[30m])', exp_samples: []}

  - name: A broker that is down raises an alert in every shard, and other targets raise none
    interval: 1m
    input_series:
      - series: up{job="queen", instance="a"}
        values: 1x10
      - series: up{job="queen-b", instance="never-started"}
        values: 0x10
      - series: up{job="shard-c", instance="died"}
        values: 1 1 0x8
      - series: queen_uptime_seconds{job="shard-c", instance="died"}
        values: 60 120 stale
      - series: up{job="node", instance="machine"}
        values: 1 1 0x8
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, job, instance) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="QueenBrokerDown", job="queen-b", instance="never-started"}', value: 1}
          - {labels: '{alertname="QueenBrokerDown", job="shard-c", instance="died"}', value: 1}

  - name: Scrapes that lack the database's metrics delay no alert, and each shard has its own
    interval: 1m
    input_series:
      - series: queen_group_lag_seconds{job="queen-b", instance="a", queue="orders", group="workers"}
        values: &gaps 900x2 stale 900x2 stale 900x2 stale 900x2 stale
      - series: queen_timers_oldest_late_seconds{job="queen-b", instance="a"}
        values: *gaps
      - series: queen_enqueue_oldest_seconds{job="queen-b", instance="a"}
        values: *gaps
      - series: queen_statistics_age_seconds{job="queen-b", instance="a"}
        values: *gaps
    promql_expr_test:
      - eval_time: 10m
        expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        exp_samples:
          - {labels: '{alertname="QueenConsumerLag", job="queen-b"}', value: 1}
          - {labels: '{alertname="QueenTimersLate", job="queen-b"}', value: 1}
          - {labels: '{alertname="QueenEnqueueNotDraining", job="queen-b"}', value: 1}
          - {labels: '{alertname="QueenStatisticsStale", job="queen-b"}', value: 1}
      - {eval_time: 20m, expr: 'ALERTS', exp_samples: []}

  - name: A stalled task raises an alert, whose command quotes the queue
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="docs$failures", reason="stalled"}
        values: 1 stale 1x3 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="-bob's", reason="stalled", task="sync", tenant="acme"}
        values: 1x5 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="brief", reason="stalled"}
        values: 1 stale
    alert_rule_test:
      - {eval_time: 2m, alertname: QueenTaskStalled, exp_alerts: []}
      - eval_time: 3m
        alertname: QueenTaskStalled
        exp_alerts:
          - exp_labels: {job: queen, queue: docs$failures, severity: critical}
            exp_annotations:
              summary: Jobs of docs$failures are waiting, and none finishes.
              description: Run `queenctl why 'docs$failures'`.
          - exp_labels: {job: queen, queue: "-bob's", task: sync, tenant: acme, severity: critical}
            exp_annotations:
              summary: Jobs of -bob's are waiting, and none finishes.
              description: Run `queenctl why --tenant acme -- '-bob'\''s'`.
    promql_expr_test:
      - {eval_time: 10m, expr: 'ALERTS', exp_samples: []}

  - name: A queue that falls behind raises one alert, whichever task is named
    interval: 1m
    input_series:
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="falling_behind"}
        values: 1 1 stale
      - series: queen_queue_condition{job="queen", instance="a", queue="mail", reason="falling_behind", task="invoice"}
        values: _ _ 1x4 stale
    alert_rule_test:
      - {eval_time: 4m, alertname: QueenQueueFallingBehind, exp_alerts: []}
      - eval_time: 5m
        alertname: QueenQueueFallingBehind
        exp_alerts:
          - exp_labels: {job: queen, queue: mail, severity: warning}
            exp_annotations:
              summary: Queue mail is falling behind.
              description: Run `queenctl why 'mail'`.

  - name: A batch of tasks that drains is not lag, except for a named group
    interval: 1m
    input_series:
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="nightly", group="__QUEUE_MODE__"}
        values: 0+60x30
      - series: queen_group_lag_seconds{job="queen", instance="a", queue="nightly", group="audit"}
        values: 0+60x30
      - series: queen_task_attempts_total{job="queen", instance="a", queue="nightly", task="report", result="completed"}
        values: 0+100x30
    promql_expr_test:
      - eval_time: 30m
        expr: count by (alertname, group) (ALERTS)
        exp_samples: [{labels: '{alertname="QueenConsumerLag", group="audit"}', value: 1}]

  - name: an old snapshot and a stall beside other work are warnings
    interval: 1m
    input_series:
      - series: queen_db_oldest_snapshot_seconds{job="queen", instance="a"}
        values: 0+60x10
      - series: queen_queue_condition{job="queen", instance="a", queue="q", reason="stalled", level="warning"}
        values: 1x10
    alert_rule_test:
      - {eval_time: 10m, alertname: QueenTaskStalled, exp_alerts: []}
      - {eval_time: 5m, alertname: QueenOldSnapshot, exp_alerts: []}
      - eval_time: 10m
        alertname: QueenJobsStuck
        exp_alerts:
          - exp_labels: {job: queen, queue: q, severity: warning}
            exp_annotations:
              summary: Some jobs of q do not finish.
              description: Run `queenctl why 'q'`.
      - eval_time: 10m
        alertname: QueenOldSnapshot
        exp_alerts:
          - exp_labels: {job: queen, severity: warning}
            exp_annotations:
              summary: A transaction holds back vacuum, so jobs become slower.
              description: Run `queenctl doctor` to find its session, and end it.

  - name: the severity follows the level
    interval: 1m
    input_series:
      - {series: 'queen_queue_condition{job="queen", queue="q", reason="expired", level="critical"}', values: 1x10}
      - {series: 'queen_queue_condition{job="queen", queue="q", reason="jobs_lost", level="critical"}', values: 1x10}
      - {series: 'queen_queue_condition{job="queen", queue="q", reason="hook_dead", level="critical"}', values: 1x10}
      - {series: 'queen_queue_condition{job="queen", queue="q", reason="timers_overdue", level="critical"}', values: 1x10}
      - {series: 'queen_queue_condition{job="queen", queue="a", reason="locked", level="warning"}', values: 1x10}
      - {series: 'queen_queue_condition{job="queen", queue="b", reason="no_worker", level="warning"}', values: 1x10}
    promql_expr_test:
      - expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QueenWorkLost", severity="critical"}', value: 3}
          - {labels: '{alertname="QueenQueueLosingMessages", severity="warning"}', value: 1}
          - {labels: '{alertname="QueenQueueStalled", severity="critical"}', value: 1}
          - {labels: '{alertname="QueenJobsStuck", severity="warning"}', value: 2}
