#pragma once
#include "base/result.hpp"

#include <queen/plugin/types.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace queen::bench {

/// How a queue delivers: the defaults, `ackMode: individual` or `ordering: none`.
enum class DeliveryMode { cumulative, individual, unordered };

/// One entry of a workload file. bench/workloads.yaml documents the fields.
struct Workload {
    std::string name;
    std::string description;
    Nanoseconds duration = std::chrono::seconds(8);
    double target = 0;

    std::int64_t partitions = 1;
    std::int64_t active_partitions = 0;
    std::int64_t recent_percent = 0;
    double zipf = 0;
    std::string queue_options; ///< a JSON object, or empty for the defaults
    bool hold_snapshot = false;

    std::int64_t producers = 0;
    bool kv_put = false;
    std::int64_t push_batch = 1;
    bool scatter = false;
    std::int64_t rate = 0;
    std::int64_t max_backlog = 0;
    std::int64_t noisy_partitions = 0;
    std::int64_t backlog_per_second = 0;
    std::int64_t backlog_segment = 100;

    std::int64_t consumers = 0;
    std::int64_t pop_batch = 1;
    std::int64_t pop_partitions = 1;
    Nanoseconds gather{};
    Nanoseconds poll_interval{};
    Nanoseconds work_time{}, noisy_work_time{};
    bool ack_last_only = false;
    bool ack_each = false;
    bool ack_next = false;
    std::int64_t groups = 1;
    std::int64_t stages = 1;
    bool transact = false;
    /// Consumers send each ack again, and forward in transactions to queues without deduplication.
    bool resend = false;
    /// The mode of each stage's queue, if any is not cumulative. Only the last may be unordered.
    std::vector<DeliveryMode> modes{};
    bool sqs = false;
    std::int64_t priorities = 1;
    std::int64_t tracked_every = 0;

    /// The number of partitions that the producers write to.
    std::int64_t active() const { return active_partitions > 0 ? active_partitions : partitions; }
};

/// @param file the name to show in error messages
/// @errors invalid_argument, as `file:line:column: reason`
Result<std::vector<Workload>> read_workloads(const std::string& file, const std::string& text);

/// Sets one field from its YAML spelling. @errors invalid_argument
Result<void> set_option(Workload& workload, std::string_view key, const std::string& value);

/// Checks the rules that involve several fields. @errors invalid_argument
Result<void> validate(const Workload& workload);

/// The text of bench/workloads.yaml.
std::string_view built_in_workloads();

} // namespace queen::bench
