// The broker's own metrics. plugin_metrics.cpp describes those that plugins report.
//
// tools/update-reference generates docs/reference/metrics.md from both files. A comment that starts
// with ## is the heading and the introduction of a section, with links relative to that page.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>

namespace queen::metrics {

enum class Kind : std::uint8_t { counter, gauge, histogram };

struct Family {
    std::string_view name;
    Kind kind = Kind::gauge;
    std::string_view labels; ///< their names; one that ends with `?` is left out if empty
    std::string_view help;   ///< one line, ASCII without backslash
};

// clang-format off

// ## Process
// The broker never waits for its log. Up to 1 MiB of lines wait for standard error; further lines
// are dropped and counted.
inline constexpr Family kUptime{"queen_uptime_seconds", Kind::gauge, "",
    "Seconds since this broker started."};
inline constexpr Family kResidentMemory{"queen_process_resident_memory_bytes", Kind::gauge, "",
    "Resident memory of the broker process, excluding the embedded database."};
inline constexpr Family kCpu{"queen_process_cpu_seconds_total", Kind::counter, "mode",
    "CPU time of the broker process, excluding the embedded database. `mode` is `user` or "
    "`system`."};
inline constexpr Family kLogDropped{"queen_log_dropped_lines_total", Kind::counter, "",
    "Log lines that were dropped because standard error did not accept them."};

// ## Requests and messages
inline constexpr Family kPushRequests{"queen_process_push_requests_total", Kind::counter, "",
    "Push requests with at least one item."};
inline constexpr Family kPushMessages{"queen_process_push_messages_total", Kind::counter, "",
    "Messages stored by pushes."};
inline constexpr Family kPushDuplicates{"queen_process_push_duplicates_total", Kind::counter, "",
    "Pushed items dropped as duplicates."};
inline constexpr Family kPushFailed{"queen_process_push_failed_total", Kind::counter, "",
    "Pushed items that failed."};
inline constexpr Family kPopRequests{"queen_process_pop_requests_total", Kind::counter, "",
    "Pop requests received."};
inline constexpr Family kPopMessages{"queen_process_pop_messages_total", Kind::counter, "",
    "Messages delivered by pops."};
inline constexpr Family kPopEmpty{"queen_process_pop_empty_total", Kind::counter, "",
    "Pops that returned no messages."};
inline constexpr Family kPopFailed{"queen_process_pop_failed_total", Kind::counter, "",
    "Pops that returned an error."};
inline constexpr Family kPopLag{"queen_process_pop_lag_seconds", Kind::histogram, "",
    "Time from storing a message to delivering it, including redeliveries."};
inline constexpr Family kAckRequests{"queen_process_ack_requests_total", Kind::counter, "",
    "Ack requests with at least one item."};
inline constexpr Family kAckMessages{"queen_process_ack_messages_total", Kind::counter, "",
    "Messages acknowledged with any status."};
inline constexpr Family kAckRefused{"queen_process_ack_refused_total", Kind::counter, "",
    "Ack items that were rejected."};
inline constexpr Family kAckDeadLetters{"queen_process_ack_dead_letters_total", Kind::counter, "",
    "Ack items that became dead letters."};
inline constexpr Family kAckDropped{"queen_process_ack_dropped_total", Kind::counter, "",
    "Ack items dropped after their last retry because the queue has no DLQ."};
inline constexpr Family kTimersRefused{"queen_timers_schedule_rejected_total", Kind::counter, "reason",
    "Rejected requests to schedule timers. `reason` is `shape`, `payload_too_large`, `horizon`, "
    "`unavailable` or `disabled`."};
inline constexpr Family kTransactions{"queen_process_transactions_total", Kind::counter, "result",
    "Transactions. Their messages also count in the push and ack metrics. `result` is "
    "`committed`, `duplicate`, `rejected` or `failed`."};

// ## Queues
// These cover the last full minute since startup, summed over tenants. Idle queues have no series.
// Queues beyond the first 500 are summed as `__other__`. An empty discovery pop belongs to no
// queue.
inline constexpr Family kQueuePushRequests{"queen_queue_push_requests_per_minute", Kind::gauge, "queue",
    "Push requests to the queue in the last full minute."};
inline constexpr Family kQueuePushMessages{"queen_queue_push_messages_per_minute", Kind::gauge, "queue",
    "Messages stored in the last full minute."};
inline constexpr Family kQueuePopMessages{"queen_queue_pop_messages_per_minute", Kind::gauge, "queue",
    "Messages delivered in the last full minute."};
inline constexpr Family kQueuePopEmpty{"queen_queue_pop_empty_per_minute", Kind::gauge, "queue",
    "Pops that returned no messages in the last full minute."};
inline constexpr Family kQueueAcks{"queen_queue_ack_per_minute", Kind::gauge, "queue result",
    "Messages acknowledged in the last full minute. `result` is `completed`, `failed`, `retry`, "
    "`dlq` or `refused`."};
inline constexpr Family kQueuePopLagSeconds{"queen_queue_pop_lag_seconds", Kind::gauge, "queue stat",
    "Time from storage to delivery for messages delivered in the last full minute. `stat` is "
    "`avg` or `max`."};
inline constexpr Family kQueuePopLag{"queen_queue_pop_lag_milliseconds", Kind::gauge, "queue stat",
    "The same as `queen_queue_pop_lag_seconds`, in milliseconds."};
inline constexpr Family kQueueParked{"queen_queue_parked_consumers", Kind::gauge, "queue",
    "Pops parked on the queue at the end of the last full minute."};
inline constexpr Family kQueueMetricsAge{"queen_queue_metrics_age_seconds", Kind::gauge, "",
    "Seconds since the last full minute ended."};
inline constexpr Family kQueuesTracked{"queen_queue_metrics_tracked", Kind::gauge, "",
    "Queues that have their own per-minute series. The rest are summed as `__other__`."};

// ## Tasks
// These count the acks that name a [task](../api/tasks.md), summed over tenants. Divide each total
// of seconds by the count above it for a mean.
inline constexpr Family kTaskAttempts{"queen_task_attempts_total", Kind::counter, "queue task result",
    "Attempts of a task that this broker saw end. `result` is `completed` or `failed`."};
inline constexpr Family kTaskDeadLetters{"queen_task_dead_letters_total", Kind::counter, "queue task",
    "Failed attempts of a task that made a dead letter."};
inline constexpr Family kTaskRuns{"queen_task_runs_total", Kind::counter, "queue task",
    "Attempts of a task that reported their duration."};
inline constexpr Family kTaskRunSeconds{"queen_task_run_seconds_total", Kind::counter, "queue task",
    "Total duration of the attempts in `queen_task_runs_total`."};
inline constexpr Family kTaskStarts{"queen_task_starts_total", Kind::counter, "queue task",
    "First attempts of a task that reported how long the job had waited."};
inline constexpr Family kTaskWaitSeconds{"queen_task_wait_seconds_total", Kind::counter, "queue task",
    "Total time that the jobs in `queen_task_starts_total` waited in their queue."};
inline constexpr Family kTaskDurations{"queen_task_run_duration_seconds", Kind::histogram, "queue task",
    "How long the attempts of a task ran, in 13 buckets from 10 ms to about 8 hours."};
inline constexpr Family kTaskWaits{"queen_task_wait_duration_seconds", Kind::histogram, "queue task",
    "How long the jobs of a task waited for their first attempt, in 13 buckets from 10 ms to "
    "about 8 hours."};

// ## All brokers
// These come from the database, so do not sum them. A broker reads them at most every 5 s and omits
// them if that takes over 1 s. Counters survive restarts; each broker adds to them every
// `metrics.flush` (60 s) and at shutdown. Gauges come from the cached statistics and cover the 500
// largest queues and groups. `scope` is always `cluster`. The statistics of large queues [can be
// older](../api/admin.md#statistics) than the last refresh. See also
// [conditions](../api/conditions.md), [suspended jobs](../api/conditions.md#suspended-jobs) and
// [workers](http/workers.md#get-apiv1workers).
inline constexpr Family kClusterPushRequests{"queen_cluster_push_requests_total", Kind::counter, "scope",
    "Push requests received by all brokers."};
inline constexpr Family kClusterPushMessages{"queen_cluster_push_messages_total", Kind::counter, "scope",
    "Messages stored by pushes to all brokers."};
inline constexpr Family kClusterPopRequests{"queen_cluster_pop_requests_total", Kind::counter, "scope",
    "Pop requests received by all brokers."};
inline constexpr Family kClusterPopMessages{"queen_cluster_pop_messages_total", Kind::counter, "scope",
    "Messages delivered by all brokers."};
inline constexpr Family kClusterAckRequests{"queen_cluster_ack_requests_total", Kind::counter, "scope",
    "Ack requests received by all brokers."};
inline constexpr Family kClusterAckMessages{"queen_cluster_ack_messages_total", Kind::counter, "scope",
    "Messages acknowledged on all brokers."};
inline constexpr Family kClusterAcks{"queen_cluster_ack_total", Kind::counter, "scope result",
    "Completed messages, nacks and rejected acks on all brokers, by result."};
inline constexpr Family kClusterTransactions{"queen_cluster_transactions_total", Kind::counter, "scope",
    "Transactions committed by all brokers."};
inline constexpr Family kClusterDeadLetters{"queen_cluster_dlq_total", Kind::counter, "scope",
    "Messages dead-lettered by acks and transactions on all brokers."};
inline constexpr Family kClusterDbErrors{"queen_cluster_db_errors_total", Kind::counter, "scope",
    "Failed SQL statements on all brokers."};
inline constexpr Family kDeadLetters{"queen_dlq_depth", Kind::gauge, "scope",
    "Dead letters of all queues."};
inline constexpr Family kDeadLettersByQueue{"queen_dlq_depth_by_queue", Kind::gauge, "queue",
    "Dead letters of the queue."};
inline constexpr Family kGroupLag{"queen_group_lag_messages", Kind::gauge, "queue group",
    "Messages that the consumer group has not acknowledged, including leased messages."};
inline constexpr Family kGroupAge{"queen_group_lag_seconds", Kind::gauge, "queue group",
    "How long the oldest message that the consumer group could run has waited. Running jobs, "
    "back-off and `delayedProcessing` do not count. Limits count only while the group is "
    "stalled or falling behind."};
inline constexpr Family kGroupLosses{"queen_group_lost_messages_total", Kind::counter, "queue group",
    "Messages that retention removed before the consumer group had finished them, over all "
    "brokers. At most 500 series, latest first."};
inline constexpr Family kQueueCondition{"queen_queue_condition", Kind::gauge,
    "queue reason tenant? task? level?",
    "1 while messages of the queue wait, are rejected or are lost for this reason. The default "
    "tenant has no label, and `task` names the task, if the reason concerns one. At most "
    "2,000 series; critical ones come first. `level` is present if it is not the "
    "reason's usual one."};
inline constexpr Family kSuspendedJobs{"queen_suspended_jobs", Kind::gauge, "queue task kind",
    "Suspended jobs that wait for a `signal`, a `sleep`, `children` or a step's `retry`. At most "
    "500 series, largest first."};
inline constexpr Family kSuspendedAge{"queen_suspended_oldest_seconds", Kind::gauge, "queue task kind",
    "How long the oldest of the suspended jobs has waited."};
inline constexpr Family kWorkers{"queen_workers", Kind::gauge, "state",
    "Workers that are `live`, `lost` or `stopped`."};
inline constexpr Family kTaskFailing{"queen_task_failing", Kind::gauge, "queue task error_type",
    "1 for the task that gives its queue the condition `failing`, with its most common error "
    "type."};
inline constexpr Family kStatisticsAge{"queen_statistics_age_seconds", Kind::gauge, "",
    "Age of the statistics behind the dead letter and consumer group lag metrics."};
inline constexpr Family kOldestSnapshot{"queen_db_oldest_snapshot_seconds", Kind::gauge, "",
    "Age of the oldest transaction or standby snapshot that holds back vacuum. Other roles' "
    "transactions count only if the broker's role has pg_monitor."};
inline constexpr Family kPopMaintenance{"queen_pop_maintenance_mode_enabled", Kind::gauge, "",
    "1 while pop maintenance is on and pops return no messages."};

// ## Disk spool
// The push counters include a [spooled](../operations/spool.md) message when it is replayed. Push
// maintenance is a [switch](../api/admin.md#switches).
inline constexpr Family kPushMaintenance{"queen_maintenance_mode_enabled", Kind::gauge, "",
    "1 while push maintenance is on."};
inline constexpr Family kSpoolPending{"queen_file_buffer_pending", Kind::gauge, "",
    "Spooled messages that await replay."};
inline constexpr Family kSpoolBytes{"queen_file_buffer_bytes", Kind::gauge, "",
    "Size of the spool files that await replay."};
inline constexpr Family kSpoolFailed{"queen_file_buffer_failed", Kind::gauge, "",
    "Spooled messages that the database rejected."};
inline constexpr Family kSpoolDamaged{"queen_file_buffer_damaged_files", Kind::gauge, "",
    "Spool files that failed a checksum."};
inline constexpr Family kSpoolHealthy{"queen_file_buffer_db_healthy", Kind::gauge, "",
    "0 while the replay of the spool is failing, and otherwise 1."};
inline constexpr Family kSpoolWritten{"queen_file_buffer_written_total", Kind::counter, "",
    "Messages accepted into the spool."};
inline constexpr Family kSpoolWriteFailures{"queen_file_buffer_write_failures_total", Kind::counter, "",
    "Messages rejected because the spool was full or not writable."};

// ## Enqueueing in SQL
// Every broker that relays reports the same [staging table](../api/sql.md#the-relay), measured
// every 5 s. Relayed messages also count as pushed messages.
inline constexpr Family kEnqueueStaged{"queen_enqueue_staged", Kind::gauge, "",
    "Messages from queen.enqueue that wait for a relay, counted up to 100,000."};
inline constexpr Family kEnqueueOldest{"queen_enqueue_oldest_seconds", Kind::gauge, "",
    "Age of the oldest message from queen.enqueue that waits for a relay."};
inline constexpr Family kEnqueueRelayed{"queen_enqueue_relayed_total", Kind::counter, "",
    "Messages from queen.enqueue that this broker stored."};
inline constexpr Family kEnqueueFailures{"queen_enqueue_failures_total", Kind::counter, "",
    "Failed attempts to relay a batch or a partition."};

// ## Waiting pops
// Up to 500 queues have their own series.
inline constexpr Family kParkedByQueue{"queen_parked_long_polls", Kind::gauge, "queue",
    "Pops currently parked on the queue, excluding pops by namespace or task."};
inline constexpr Family kParked{"queen_parked_pops", Kind::gauge, "",
    "Pops currently parked."};
inline constexpr Family kWakes{"queen_wakes_total", Kind::counter, "cause",
    "Parked pops that were woken: by new or freed messages (`event`), by another pop "
    "(`passed_on`), or for their periodic poll (`floor`)."};
inline constexpr Family kParkRefused{"queen_park_refused_total", Kind::counter, "",
    "Pops that did not park because a wake-up arrived during their attempt."};

// ## Segment cache
// If small pops cause many misses, raise `segments.cache_size`.
inline constexpr Family kSegmentCacheBytes{"queen_segment_cache_bytes", Kind::gauge, "",
    "Memory used by the segment cache."};
inline constexpr Family kSegmentCacheHits{"queen_segment_cache_hits_total", Kind::counter, "",
    "Segments that a claim did not have to read from the database."};
inline constexpr Family kSegmentCacheMisses{"queen_segment_cache_misses_total", Kind::counter, "",
    "Segments of a size worth caching that a claim read from the database."};

// ## Ack registry
// The registry remembers the offsets of the batches that this broker has delivered, so that their
// acks need no search. Raise `ack.registry_size` if evictions grow. These metrics are absent if
// `ack.registry` is off.
inline constexpr Family kAckRegistryEntries{"queen_ack_registry_entries", Kind::gauge, "",
    "Leased batches in the ack registry."};
inline constexpr Family kAckRegistryBytes{"queen_ack_registry_bytes", Kind::gauge, "",
    "Memory used by the ack registry."};
inline constexpr Family kAckRegistryHits{"queen_ack_registry_hits_total", Kind::counter, "",
    "Whole-batch acks that matched a registry entry."};
inline constexpr Family kAckRegistryMisses{"queen_ack_registry_misses_total", Kind::counter, "",
    "Acks of completed, leased messages that did not match a registry entry."};
inline constexpr Family kAckRegistryRefused{"queen_ack_registry_refused_total", Kind::counter, "",
    "Whole-batch acks by offset that the database rejected."};
inline constexpr Family kAckRegistryEvictions{"queen_ack_registry_evictions_total", Kind::counter, "",
    "Batches evicted because the ack registry was full."};

// ## Dedup cache
// Absent if `dedup.cache` is off. If suppressions or evictions grow, a larger `dedup.cache_size`
// makes pushes cheaper.
inline constexpr Family kDedupBytes{"queen_dedup_bytes", Kind::gauge, "",
    "Memory used by the dedup cache."};
inline constexpr Family kDedupPartitions{"queen_dedup_partitions", Kind::gauge, "",
    "Partitions in the dedup cache."};
inline constexpr Family kDedupHashes{"queen_dedup_hashes", Kind::gauge, "",
    "Transaction id hashes in the dedup cache."};
inline constexpr Family kDedupVouched{"queen_dedup_vouched_total", Kind::counter, "",
    "Segments that the dedup cache verified without finding a match."};
inline constexpr Family kDedupSuspects{"queen_dedup_suspects_total", Kind::counter, "",
    "Segments with a possible duplicate, which the database then checked."};
inline constexpr Family kDedupDisbelieved{"queen_dedup_disbelieved_total", Kind::counter, "",
    "Verified dedup ranges that the database rejected, checking the whole window instead."};
inline constexpr Family kDedupHydrations{"queen_dedup_hydrations_total", Kind::counter, "",
    "Partitions added to the dedup cache."};
inline constexpr Family kDedupTopups{"queen_dedup_topups_total", Kind::counter, "",
    "Updates of the dedup cache with messages that other writers had stored."};
inline constexpr Family kDedupSuppressed{"queen_dedup_suppressed_total", Kind::counter, "",
    "Updates that the dedup cache had no room for."};
inline constexpr Family kDedupEvictions{"queen_dedup_evictions_total", Kind::counter, "",
    "Partitions evicted because the dedup cache was full."};
inline constexpr Family kDedupSurprises{"queen_dedup_surprises_total", Kind::counter, "",
    "Partitions dropped from the dedup cache because their cached state was inconsistent."};

// ## Pop path
inline constexpr Family kPopTargeted{"queen_pop_targeted_total", Kind::counter, "",
    "Claims on explicitly listed partitions."};
inline constexpr Family kPopWildcard{"queen_pop_wildcard_total", Kind::counter, "",
    "Claims for which the database selected the partitions."};
inline constexpr Family kProbes{"queen_pop_probes_total", Kind::counter, "pending",
    "Database checks for pending messages. `pending` is `yes`, `no` or `unknown`."};
inline constexpr Family kFirstContacts{"queen_pop_first_contacts_total", Kind::counter, "",
    "Pop attempts by a consumer group whose registration was not cached on this broker."};
inline constexpr Family kFillWaits{"queen_pop_fill_wait_total", Kind::counter, "",
    "Times a pop waited for a fuller batch, because of `minPopWaitTime` or `gather`."};
inline constexpr Family kFillWaitSeconds{"queen_pop_fill_wait_seconds_total", Kind::counter, "",
    "Total time that pops waited for a fuller batch."};
inline constexpr Family kFillWaitMicros{"queen_pop_fill_wait_microseconds_total", Kind::counter, "",
    "The same as `queen_pop_fill_wait_seconds_total`, in microseconds."};
inline constexpr Family kGivenBack{"queen_pop_given_back_total", Kind::counter, "",
    "Partition leases released because the pop response was not delivered."};
inline constexpr Family kRedeliveries{"queen_redeliveries_total", Kind::counter, "",
    "Messages delivered again after a nack or an expired lease."};
inline constexpr Family kExhausted{"queen_max_deliveries_reached_total", Kind::counter, "",
    "Messages dead-lettered or redriven by a pop because they reached `maxDeliveries`."};

// ## Candidate sources and plugins
// [Cost](../strategies/routing.md#cost) explains `queen_source_*`, and the plugin guide lists the
// [contract violations](../strategies/plugins.md#contract-violations). Plugins also [report metrics
// of their own](#reported-by-candidate-sources).
inline constexpr Family kPeeks{"queen_candidates_peeks_total", Kind::counter, "source state",
    "Times that the broker asked a source whether anything is pending. `state` is `nothing`, "
    "`ready`, `cold` (the source has no state yet) or `ask_store` (it left the check to the "
    "database)."};
inline constexpr Family kTakes{"queen_candidates_takes_total", Kind::counter, "source pick",
    "Times that the broker asked a source for candidates. It offered `none`, offered the `names` "
    "of partitions, or requested a database `scan`."};
inline constexpr Family kNames{"queen_candidates_names_total", Kind::counter, "source",
    "Partitions that a candidate source offered."};
inline constexpr Family kStarved{"queen_candidates_starved_total", Kind::counter, "source",
    "Partitions that the broker served because their candidate source kept them waiting."};
inline constexpr Family kClaims{"queen_candidates_claims_total", Kind::counter, "source verdict",
    "Verdicts reported to a source. The candidate had messages (`took`), was `empty`, was "
    "already `leased`, or was not evaluated (`requeue`)."};
inline constexpr Family kMarks{"queen_candidates_marks_total", Kind::counter, "source",
    "Notifications to a candidate source that a partition received messages."};
inline constexpr Family kSourcePolls{"queen_source_polls_total", Kind::counter, "source split arm",
    "Pop attempts, by candidate source."};
inline constexpr Family kSourceProbes{"queen_source_probes_total", Kind::counter, "source split arm",
    "Checks for pending messages in the database, by candidate source."};
inline constexpr Family kSourceClaims{"queen_source_claims_total", Kind::counter, "source split arm",
    "Claim calls to the database, by candidate source."};
inline constexpr Family kSourceScans{"queen_source_scans_total", Kind::counter, "source split arm",
    "Claims in which the database chose the partitions, by candidate source."};
inline constexpr Family kSourceEmptyClaims{"queen_source_empty_claims_total", Kind::counter, "source split arm",
    "Claims that returned no message, by candidate source."};
inline constexpr Family kSourceMessages{"queen_source_messages_total", Kind::counter, "source split arm",
    "Messages claimed, by candidate source."};
inline constexpr Family kSourceClaimSeconds{"queen_source_claim_seconds_total", Kind::counter, "source split arm",
    "Total duration of claims, by candidate source."};
inline constexpr Family kSourceLagSeconds{"queen_source_lag_seconds_total", Kind::counter, "source split arm",
    "Total age of messages when they were claimed, by candidate source."};
inline constexpr Family kFiguresDropped{"queen_candidates_figures_dropped", Kind::gauge, "source",
    "Candidate source metrics that could not be exported."};
inline constexpr Family kWalks{"queen_reseed_walks_total", Kind::counter, "end",
    "Reseed scans that have ended. They covered all partitions (`full`), covered the recently "
    "written ones (`window`), or stopped early (`incomplete`)."};
inline constexpr Family kWalksNow{"queen_reseed_walks", Kind::gauge, "state",
    "Reseed scans that are running (`walking`) or queued (`waiting`)."};
inline constexpr Family kWalkPages{"queen_reseed_pages_total", Kind::counter, "",
    "Pages read from the database by reseed scans."};
inline constexpr Family kWalkPartitions{"queen_reseed_partitions_total", Kind::counter, "",
    "Partitions reported to candidate sources by reseed scans."};
inline constexpr Family kForgotten{"queen_reseed_forgotten_total", Kind::counter, "",
    "Queues reset in a candidate source because many of their partitions were deleted."};
inline constexpr Family kDifferingRoutes{"queen_differing_routes", Kind::gauge, "",
    "Routes in which the live brokers, or their sources, have differed for two minutes."};
inline constexpr Family kFaults{"queen_plugin_faults_total", Kind::counter, "plugin kind",
    "Contract violations of a plugin, by kind."};
inline constexpr Family kPluginSeconds{"queen_plugin_call_seconds_total", Kind::counter, "plugin",
    "Time spent in calls into a plugin."};
inline constexpr Family kPaused{"queen_plugin_paused", Kind::gauge, "plugin",
    "1 while a plugin is paused because its calls were slow."};

// ## Other brokers
inline constexpr Family kHintsPublished{"queen_peer_hints_published_total", Kind::counter, "kind",
    "Hints passed to a mesh plugin for delivery to peers. `kind` is `stored`, `moved`, "
    "`configured`, `deleted` or `switched`."};
inline constexpr Family kHintsHeard{"queen_peer_hints_heard_total", Kind::counter, "kind",
    "Hints received from peers, with the same kinds as the published ones."};
inline constexpr Family kHintsRefused{"queen_peer_hints_refused_total", Kind::counter, "reason",
    "Hints from peers that were rejected. `reason` is `malformed`, `other_tenant`, `no_tenant` "
    "or `overflow`."};
inline constexpr Family kHintsFannedOut{"queen_peer_hints_fanned_out_total", Kind::counter, "",
    "Hints without a tenant that were applied to every tenant that has the queue."};
inline constexpr Family kHintsMissed{"queen_peer_hints_missed_total", Kind::counter, "",
    "Times that a mesh plugin reported possible hint loss after a new connection or a drop."};
inline constexpr Family kHintsWaiting{"queen_peer_hints_waiting", Kind::gauge, "",
    "Hints from peers that are waiting for one of the broker's worker threads."};
inline constexpr Family kHintConfigReads{"queen_peer_hints_settings_read_total", Kind::counter, "result",
    "Queue configuration reloads caused by a change on another broker. `result` is `done` or "
    "`failed`."};
inline constexpr Family kMeshFiguresDropped{"queen_mesh_figures_dropped", Kind::gauge, "plugin",
    "Mesh plugin metrics that could not be exported."};

// ## Maintenance
// One broker at a time runs each task, and these metrics cover this broker's runs. If
// `queen_retention_due` stays at its cap, raise `maintenance.retention_parallelism`.
inline constexpr Family kTurns{"queen_maintenance_turns_total", Kind::counter, "task result",
    "Runs of cluster-wide maintenance tasks on this broker. `result` is `done` or `failed`."};
inline constexpr Family kTurnDuration{"queen_maintenance_turn_duration_seconds", Kind::histogram, "task",
    "Duration of maintenance task runs."};
inline constexpr Family kTurnLate{"queen_maintenance_late_seconds", Kind::gauge, "task",
    "Time by which the task was overdue when this broker last ran it."};
inline constexpr Family kTurnHeld{"queen_maintenance_held", Kind::gauge, "task",
    "1 while this broker is running the task."};
inline constexpr Family kRemovedSegments{"queen_retention_segments_total", Kind::counter, "type",
    "Stored segments that retention removed. `type` is `retention`, `completed_retention` or "
    "`max_wait_time_eviction`."};
inline constexpr Family kRemovedMessages{"queen_retention_messages_total", Kind::counter, "type",
    "Messages that retention removed."};
inline constexpr Family kRemovedBytes{"queen_retention_bytes_total", Kind::counter, "type",
    "Stored bytes that retention removed."};
inline constexpr Family kRemovedHashRows{"queen_retention_hash_rows_total", Kind::counter, "",
    "Rows of message hashes that retention removed."};
inline constexpr Family kRemovedPartitions{"queen_retention_partitions_total", Kind::counter, "",
    "Unused partitions that were removed."};
inline constexpr Family kRemovedRecords{"queen_retention_records_total", Kind::counter, "",
    "Expired retention history records that were removed."};
inline constexpr Family kRetentionSteps{"queen_retention_steps_total", Kind::counter, "result",
    "Retention steps. Each step is one transaction. `result` is `done` or `failed`."};
inline constexpr Family kRetentionStepDuration{"queen_retention_step_duration_seconds", Kind::histogram, "",
    "Duration of retention steps, including the wait for a database connection."};
inline constexpr Family kRetentionDue{"queen_retention_due", Kind::gauge, "work",
    "Partitions due for retention in the last run, up to the per-run limit. `work` is "
    "`retention`, `max_wait` or `hashes`."};
inline constexpr Family kRetentionBackedOff{"queen_retention_backed_off_total", Kind::counter, "",
    "Due partitions skipped because a recent step removed nothing from them."};
inline constexpr Family kRetentionRepaired{"queen_retention_repaired_total", Kind::counter, "",
    "Partitions whose retention watermarks were corrected."};

// ## Timers
// Present if a timer driver is loaded. The quantiles 0.5, 0.95 and 0.99 are bucket upper bounds
// since startup, for up to 1,024 tenants.
inline constexpr Family kTimersDue{"queen_timers_due", Kind::gauge, "",
    "Timers that were due at the last poll, counted up to a limit."};
inline constexpr Family kTimersDueCapped{"queen_timers_due_capped", Kind::gauge, "",
    "1 if more timers were due than `queen_timers_due` reports."};
inline constexpr Family kTimersOldestLate{"queen_timers_oldest_late_seconds", Kind::gauge, "",
    "Time by which the oldest due timer was overdue at the last poll."};
inline constexpr Family kTimersFired{"queen_timers_fired_total", Kind::counter, "result",
    "Timers that were `fired`, were already stored (`duplicate`), or changed concurrently "
    "(`stale`)."};
inline constexpr Family kTimersFireFailures{"queen_timers_fire_failures_total", Kind::counter, "class",
    "Failed calls to fire timers. `class` is `transient`, `permanent` or `config`."};
inline constexpr Family kTimersDeadLetters{"queen_timers_dlq_total", Kind::counter, "",
    "Timers that became dead letters."};
inline constexpr Family kTimersPoisoned{"queen_timers_poisoned_total", Kind::counter, "",
    "Failed attempts attributed to an individual timer."};
inline constexpr Family kTimersFireLag{"queen_timers_fire_lag_seconds", Kind::gauge, "tenant quantile",
    "Time from a timer being due to its message being stored, since startup. Reports the upper "
    "bound of the quantile's bucket."};
inline constexpr Family kTimersLagDropped{"queen_timers_fire_lag_tenants_dropped_total", Kind::counter, "",
    "Fired timers omitted from the lag metric because its tenant limit was reached."};
inline constexpr Family kSweeperFiguresDropped{"queen_sweeper_figures_dropped", Kind::gauge, "",
    "Timer driver metrics that could not be exported."};

// ## Database
// `lane` is the priority class: `ack`, `push`, `pop` or `maint`.
inline constexpr Family kPoolSize{"queen_db_pool_size", Kind::gauge, "",
    "Database connections in the pool."};
inline constexpr Family kPoolIdle{"queen_db_pool_idle", Kind::gauge, "",
    "Idle database connections."};
inline constexpr Family kPoolActive{"queen_db_pool_active", Kind::gauge, "",
    "Database connections that are running a statement."};
inline constexpr Family kOutage{"queen_db_outage", Kind::gauge, "",
    "1 from a failed database connection attempt until the next successful one."};
inline constexpr Family kDiskFull{"queen_db_disk_full", Kind::gauge, "",
    "1 while the database's disk is below its reserve or PostgreSQL reports that it is full."};
inline constexpr Family kDiskFree{"queen_db_disk_free_bytes", Kind::gauge, "",
    "Free space on the volume of the embedded database, excluding the ballast file."};
inline constexpr Family kDiskReserve{"queen_db_disk_reserve_bytes", Kind::gauge, "",
    "Free space below which the embedded database rejects new data."};
inline constexpr Family kDiskRejected{"queen_db_disk_rejected_total", Kind::counter, "",
    "Statements that were rejected to protect the reserve."};
inline constexpr Family kConnects{"queen_db_connects_total", Kind::counter, "kind",
    "Database connections opened for the `first` time, or `again` after a loss."};
inline constexpr Family kTimeouts{"queen_db_timeouts_total", Kind::counter, "",
    "Statements cancelled because they timed out."};
inline constexpr Family kInflight{"queen_admission_inflight", Kind::gauge, "lane",
    "Statements currently running."};
inline constexpr Family kWaiting{"queen_admission_waiting", Kind::gauge, "lane",
    "Statements currently waiting for a database connection."};
inline constexpr Family kWait{"queen_admission_wait_seconds", Kind::histogram, "lane",
    "Time that statements waited for a database connection, excluding those that never ran."};
inline constexpr Family kBatchLimit{"queen_admission_batch_limit", Kind::gauge, "statement",
    "Adaptive limit on batches that run at the same time."};
inline constexpr Family kBatchesRunning{"queen_admission_batches_running", Kind::gauge, "statement",
    "Batches that hold a permit."};
inline constexpr Family kBatchLatest{"queen_admission_batch_latest_seconds", Kind::gauge, "statement",
    "Duration of the latest batch."};
inline constexpr Family kBatchBaseline{"queen_admission_batch_baseline_seconds", Kind::gauge, "statement",
    "Duration of the fastest recent batch of the same size as the latest one."};
inline constexpr Family kUnrun{"queen_admission_unrun_total", Kind::counter, "lane reason",
    "Statements not run because no connection became free in time (`no_session`) or the database "
    "was unavailable (`no_database`)."};
inline constexpr Family kTasks{"queen_worker_tasks_waiting", Kind::gauge, "",
    "Pieces of work that are waiting for one of the broker's worker threads. They are unrelated "
    "to an application's tasks and workers."};
inline constexpr Family kStatements{"queen_store_statements_total", Kind::counter, "statement",
    "SQL statements sent."};
inline constexpr Family kStatementSeconds{"queen_store_statement_seconds_total", Kind::counter, "statement",
    "Total time from sending statements to receiving their complete results."};
inline constexpr Family kStatementDuration{"queen_store_statement_duration_seconds", Kind::histogram, "statement",
    "Time from sending a statement to receiving its complete result."};
inline constexpr Family kStoreErrors{"queen_store_errors_total", Kind::counter, "class",
    "Failed statements by SQLSTATE class. The class is `none` if the database did not respond."};

// ## Network
inline constexpr Family kConnections{"queen_connections", Kind::gauge, "state",
    "Open client connections. The broker is waiting for or `reading` a request, processing it "
    "(`in_flight`), sending the response (`answering`), or waiting for the client to close "
    "(`lingering`)."};
inline constexpr Family kConnectionEvents{"queen_connections_total", Kind::counter, "event",
    "Client connections that were `accepted`, rejected at the limit (`refused`) or `timed_out`."};
inline constexpr Family kHttpRequests{"queen_http_requests_total", Kind::counter, "",
    "Complete HTTP requests passed to the router."};
inline constexpr Family kHttpRefused{"queen_http_bad_requests_total", Kind::counter, "",
    "HTTP requests rejected before routing."};
inline constexpr Family kHttpResponses{"queen_http_responses_total", Kind::counter, "code",
    "HTTP responses by status code."};
inline constexpr Family kBodies{"queen_http_bodies_in_flight_bytes", Kind::gauge, "",
    "Size of the request bodies being received or processed."};
inline constexpr Family kResponseBytes{"queen_http_responses_in_flight_bytes", Kind::gauge, "",
    "Size of the responses over 64 KiB that are being sent."};
inline constexpr Family kLoopLagAverageSeconds{"queen_event_loop_lag_avg_seconds", Kind::gauge, "",
    "Mean time that responses waited for the network thread over the last 10 seconds."};
inline constexpr Family kLoopLagAverage{"queen_event_loop_lag_avg_milliseconds", Kind::gauge, "",
    "The same as `queen_event_loop_lag_avg_seconds`, in milliseconds."};
inline constexpr Family kLoopLag{"queen_event_loop_lag_seconds", Kind::histogram, "",
    "Time that the first response of each batch waited for the network thread."};
// clang-format on

std::span<const Family* const> all_families();

} // namespace queen::metrics
