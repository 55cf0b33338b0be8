// The comments that start with ## are part of the generated reference; see families.hpp.
#include "metrics/plugin_metrics.hpp"

namespace queen::metrics {
namespace {

struct PluginMetric {
    std::string_view name, help;
};

constexpr PluginMetric kPluginMetrics[] = {
    // ## Reported by candidate sources
    // A plugin can add up to 64 metrics, with names of 1 to 64 characters from `a-z0-9_`. Names
    // that end in `_total` are counters. All plugins of a kind share their names, so use one from
    // this page only with the meaning given here. The metrics of a candidate source have the label
    // `source`.
    {"queen_candidates_queues", "Queues that the source tracks."},
    {"queen_candidates_groups", "Consumer groups that the source tracks, summed over its queues."},
    {"queen_candidates_scopes", "Pairs of queue and consumer group that the source tracks."},
    {"queen_candidates_rings",
     "Rings in memory. There is one for each queue and consumer group in use."},
    {"queen_candidates_partitions", "Partitions that the source tracks."},
    {"queen_candidates_ready", "Slots that wait to be offered as candidates."},
    {"queen_candidates_wheel",
     "Slots that wait for a later time, such as the end of a delay or a lease."},
    {"queen_candidates_in_flight", "Slots that were offered and await their verdict."},
    {"queen_candidates_ready_age_p50_seconds",
     "Median wait of the last 4,096 candidates. Add consumers if it grows."},
    {"queen_candidates_ready_age_p50_milliseconds", "Median wait of the last 4,096 candidates."},
    {"queen_candidates_ready_age_p95_seconds",
     "95th percentile of the wait of the last 4,096 candidates."},
    {"queen_candidates_ready_age_p95_milliseconds",
     "95th percentile of the wait of the last 4,096 candidates."},
    {"queen_candidates_oldest_ready_seconds",
     "How long the oldest ready slot has waited. Above 1,000 rings, it is sampled."},
    {"queen_candidates_oldest_ready_milliseconds", "How long the oldest ready slot has waited."},
    {"queen_candidates_marks_local_total", "Marks from this broker."},
    {"queen_candidates_marks_remote_total", "Marks from peers."},
    {"queen_candidates_marks_refused_total",
     "Marks that exceeded the limit on names reported by peers."},
    {"queen_candidates_names_offered_total", "Candidates that the source offered."},
    {"queen_candidates_claims_took_total", "Candidates that had messages."},
    {"queen_candidates_claims_empty_total", "Candidates that were empty."},
    {"queen_candidates_claims_leased_total",
     "Candidates that were already leased. Many of them mean that consumers compete for few "
     "partitions."},
    {"queen_candidates_claims_requeue_total", "Candidates that the claim did not evaluate."},
    {"queen_candidates_scans_total",
     "Claims for which the source let the database choose the partitions, for example while a "
     "ring was cold."},
    {"queen_candidates_reseeds_total", "Reseed scans that the source requested."},
    {"queen_candidates_reseeds_full_total", "Reseed scans of all partitions."},
    {"queen_candidates_reseeds_window_total", "Reseed scans of the recently written partitions."},
    {"queen_candidates_reseeds_failed_total", "Reseed scans that failed."},
    {"queen_candidates_reseeds_dropped_total", "Reseed scans that outlived their ring."},
    {"queen_candidates_reseed_rows_total",
     "Slots that a reseed scan made ready. Growth without marks suggests lost hints, or a broker "
     "outside the mesh."},
    {"queen_candidates_renewals_total",
     "Queues rebuilt because most names were unused, or peers reported nonexistent ones."},
    {"queen_candidates_trims_total", "Unused rings that were dropped."},
    {"queen_candidates_sweeps_total", "Unused queues that were dropped."},
    {"queen_candidates_hints", "Recently written partitions that the source remembers."},
    {"queen_candidates_names_to_offer_again",
     "Partitions that will be offered again, because they may have more messages."},
    {"queen_candidates_queues_evicted_total",
     "Queues that the source forgot to make room for others."},
    {"queen_candidates_overdue_total",
     "Partitions offered because they had waited for `max_wait`."},
    {"queen_candidates_rank_errors_total",
     "Times that a strategy threw an exception or returned NaN."},
    {"queen_candidates_throttled_total",
     "Times that a limit withheld partitions. Only a source that withholds reports it."},
    {"queen_candidates_chooses_workers", "1 once the source has named a worker for a partition."},
    {"queen_candidates_ignores_priorities",
     "1 if the source does not offer the highest waiting priority first, and otherwise absent."},
    {"queen_candidates_assignments", "Partitions that are assigned to a consumer."},
    {"queen_candidates_kept_total",
     "Batches that went to the consumer that already had their partition."},
    {"queen_candidates_moved_total", "Batches that moved their partition to another consumer."},

    // ## Reported by meshes
    // These have the label `plugin`.
    {"queen_mesh_servers_alive", "Peers that are active."},
    {"queen_mesh_servers_dead", "Peers that are silent. They are listed for an hour."},
    {"queen_mesh_hints_sent_total", "Hints sent to peers."},
    {"queen_mesh_hints_received_total", "Hints received from peers."},
    {"queen_mesh_items_skipped_total", "Received items that were invalid."},
    {"queen_mesh_reconnects_total", "Connections that were restored after a loss."},
    {"queen_mesh_faults_total", "Exceptions that reset all connections."},
    {"queen_mesh_listening", "1 while the mesh port is open."},
    {"queen_mesh_listen_failures_total", "Failures to open the mesh port."},
    {"queen_mesh_peers", "Configured peers."},
    {"queen_mesh_peers_connected", "Outgoing connections to peers."},
    {"queen_mesh_connections", "Incoming connections from peers."},
    {"queen_mesh_send_queue_frames", "Mesh frames that wait to be sent."},
    {"queen_mesh_dirty", "Coalesced hints that wait to be sent."},
    {"queen_mesh_frames_sent_total", "Mesh frames sent to peers."},
    {"queen_mesh_frames_received_total", "Mesh frames received from peers."},
    {"queen_mesh_bytes_sent_total", "Bytes sent to peers."},
    {"queen_mesh_bytes_received_total", "Bytes received from peers."},
    {"queen_mesh_dials_total", "Attempts to connect to a peer."},
    {"queen_mesh_dials_failed_total", "Failed attempts to connect to a peer."},
    {"queen_mesh_frames_dropped_full_total", "Mesh frames dropped because a peer was slow."},
    {"queen_mesh_frames_dropped_stale_total",
     "Mesh frames dropped because their connection was lost."},
    {"queen_mesh_dirty_dropped_total", "Hints dropped because too many were pending."},
    {"queen_mesh_frames_bad_total", "Received mesh frames that were malformed."},
    {"queen_mesh_frames_early_total", "Mesh frames received before the handshake."},
    {"queen_mesh_frames_unknown_total", "Received mesh frames of an unknown type."},
    {"queen_mesh_handshake_failures_total", "Handshakes that failed for any reason."},
    {"queen_mesh_handshakes_without_hello_total",
     "Handshakes that did not start with a valid hello."},
    {"queen_mesh_handshakes_wrong_mac_total",
     "Handshakes in which the peer did not prove that it has the secret."},
    {"queen_mesh_handshakes_too_late_total", "Handshakes that timed out."},
    {"queen_mesh_connections_refused_total", "Connections closed because there were too many."},
    {"queen_mesh_connections_silent_total", "Connections closed because they were half-open."},
    {"queen_mesh_connections_stalled_total", "Connections closed because the peer did not read."},
    {"queen_mesh_connections_crowded_total", "Connections closed because of the memory limit."},
    {"queen_mesh_throttled_total", "Times that a peer reached its rate limit."},
    {"queen_mesh_connected", "1 while the plugin listens for database notifications."},
    {"queen_mesh_pending", "Hints that wait to be sent."},
    {"queen_mesh_notifications_sent_total", "Database notifications sent."},
    {"queen_mesh_notifications_received_total", "Database notifications received."},
    {"queen_mesh_notifications_bad_total", "Received database notifications that were invalid."},
    {"queen_mesh_connects_total", "Attempts to connect to the database."},
    {"queen_mesh_connects_failed_total", "Failed attempts to connect to the database."},
    {"queen_mesh_hints_dropped_full_total", "Hints dropped because the send queue was full."},
    {"queen_mesh_hints_dropped_stale_total",
     "Hints dropped because the connection or the peer was lost."},
    {"queen_mesh_hints_dropped_flood_total", "Hints dropped because of the rate limit."},

    // ## Reported by the timer driver
    // These have the label `kind`, which is always `timers`. [The timer
    // driver](../internals/timer-driver.md) explains cycles and failures.
    {"queen_sweeper_enabled", "1 if the driver is configured to fire timers."},
    {"queen_sweeper_due", "Timers that were due at the last poll, counted up to a limit."},
    {"queen_sweeper_due_capped", "1 if more timers were due than `queen_sweeper_due` reports."},
    {"queen_sweeper_oldest_late_seconds",
     "Time by which the oldest due timer was overdue at the last poll."},
    {"queen_sweeper_cycles_total", "Cycles of polling, claiming and firing."},
    {"queen_sweeper_cycle_seconds", "Duration of the last cycle."},
    {"queen_sweeper_cycle_milliseconds", "Duration of the last cycle."},
    {"queen_sweeper_sleep_seconds", "Planned sleep after the last cycle."},
    {"queen_sweeper_sleep_milliseconds", "Planned sleep after the last cycle."},
    {"queen_sweeper_pulled_forward_total",
     "Sleeps that were shortened because a timer was due earlier."},
    {"queen_sweeper_rows_total", "Timers that the driver claimed."},
    {"queen_sweeper_empty_claims_total", "Cycles that found due timers but could claim none."},
    {"queen_sweeper_fired_total", "Timers whose message was stored."},
    {"queen_sweeper_duplicate_total", "Timers whose message had already been stored."},
    {"queen_sweeper_stale_total", "Timers that changed between their claim and their firing."},
    {"queen_sweeper_failures_transient_total", "Calls that failed temporarily."},
    {"queen_sweeper_failures_contended_total", "Calls that failed because of a lock conflict."},
    {"queen_sweeper_failures_permanent_total", "Calls that failed permanently."},
    {"queen_sweeper_failures_config_total",
     "Calls that failed because of the schema or the configuration."},
    {"queen_sweeper_isolations_total",
     "Failed batches that were split to find the timer that caused the failure."},
    {"queen_sweeper_poisoned_total", "Failed attempts attributed to an individual timer."},
    {"queen_sweeper_handed_back_total",
     "Claimed timers that were released without counting an attempt."},
    {"queen_sweeper_dlq_total", "Timers that became dead letters."},
    {"queen_sweeper_given_up_total", "Cycles that were abandoned."},
    {"queen_sweeper_unknown_answers_total",
     "Results that arrived for a call that the driver no longer awaited."},
};

} // namespace

std::optional<std::string_view> plugin_metric_help(std::string_view name) {
    for (const PluginMetric& metric : kPluginMetrics) {
        if (metric.name == name) {
            return metric.help;
        }
    }
    return std::nullopt;
}

} // namespace queen::metrics
