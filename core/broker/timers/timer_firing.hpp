#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/timers/firing_metrics.hpp"
#include "broker/timers/timer_packing.hpp"
#include "metrics/activity.hpp"

#include <queen/plugin/timers.hpp>

#include <stop_token>
#include <unordered_map>

namespace queen::broker {

/// Classifies a database error for a timer driver.
plugin::TimerOutcome timer_outcome(const Error& error) noexcept;

/// Runs the database calls of one timer driver. Claimed timers are packed into segments and kept
/// here until the driver releases their batch, so the driver refers to segments only by index. The
/// plugin host has already checked those indexes.
///
/// Timers that a driver releases without having fired or failed them are requeued, so that they do
/// not wait for the end of their lease. So are those that exceed kBatchBytes once decompressed.
///
/// Invariant: a batch has one segment with a blob for each tenant, queue and partition.
/// Locks: `mutex_` is a leaf.
/// @thread any
class TimerFiring final : public plugin::TimerHost {
public:
    static constexpr std::size_t kBatchBytes = std::size_t{32} << 20;

    struct Services {
        store::Database& database;
        Announcer& announcer;
        metrics::Activity& activity;
        FiringMetrics& metrics;
        Ticker& ticker;
        Workers& workers;
        const Clock& clock;
        int zstd_level;
        std::function<bool()> enabled;  ///< whether timers may be fired now
        const Cipher* cipher = nullptr; ///< null: no key
    };

    TimerFiring(Services services, std::shared_ptr<plugin::TimerDriver> driver)
        : services_(std::move(services)), driver_(std::move(driver)) {}

    /// Rejects further calls and requeues every claimed timer. Ends when the calls in progress have
    /// been answered. A timer that cannot be requeued by then waits for the end of its lease.
    Task<> stop();

    bool due(plugin::TimerCall call, plugin::TimerShards shards, std::uint32_t cap) override;
    bool claim(plugin::TimerCall call, plugin::TimerShards shards, Nanoseconds lease,
               std::uint32_t rows, std::uint32_t rows_per_tenant) override;
    bool fire(plugin::TimerCall call, plugin::TimerBatch id,
              std::span<const std::uint32_t> segments) override;
    bool fail(plugin::TimerCall call, plugin::TimerBatch id,
              std::span<const std::uint32_t> segments, Nanoseconds backoff, std::string_view error,
              bool counted, std::int32_t most) override;
    bool dead_letter(plugin::TimerCall call, plugin::TimerBatch id, std::int32_t most) override;
    void release(plugin::TimerBatch id) override;
    void tick_at(SteadyTime /*when*/) override {} ///< the plugin host schedules ticks

    /// The last arguments of log_timers_fail_v1.
    struct Failure {
        std::chrono::milliseconds backoff;
        std::string error;
        bool counted; ///< each timer uses one of its attempts
        std::int32_t max_attempts;
    };

private:
    enum class State : std::uint8_t { claimed, fire_failed, finished };
    struct Batch {
        SteadyTime claimed_at, lease_end;
        std::vector<PackedTimers> segments;
        // Guarded by mutex_.
        std::vector<State> states{};
        std::vector<TimerKey> exhausted{};
        std::uint32_t users = 1; ///< the driver, and each call in progress
    };
    using BatchPtr = std::shared_ptr<Batch>;
    using Indexes = std::vector<std::uint32_t>;
    /// Answers the driver's call, or returns the error with which to answer it.
    using Operation = Task<Result<void>>;

    Operation run_due(plugin::TimerCall call, plugin::TimerShards shards, std::uint32_t cap);
    Operation run_claim(plugin::TimerCall call, plugin::TimerShards shards, Nanoseconds lease,
                        std::uint32_t max_rows, std::uint32_t rows_per_tenant);
    Operation run_fire(plugin::TimerCall call, Batch& batch, Indexes indexes);
    Operation run_fail(plugin::TimerCall call, Batch& batch, Indexes indexes, Failure failure);
    Operation run_dead_letter(plugin::TimerCall call, Batch& batch, std::int32_t max_attempts);

    bool begin_task();
    BatchPtr begin_task(plugin::TimerBatch id);
    void end_task(Batch* batch = nullptr);
    Task<> serve(plugin::TimerCall call, Operation operation, BatchPtr batch = {});
    void answer_failure(plugin::TimerCall call, plugin::TimerOutcome outcome,
                        std::string_view error = {});

    void set_state(Batch& batch, std::span<const std::uint32_t> indexes, State state);
    void requeue_unfinished(const Batch& batch);
    Task<> requeue(std::vector<TimerClaim> claims, std::chrono::milliseconds backoff,
                   SteadyTime lease_end);

    const Services services_;
    const std::shared_ptr<plugin::TimerDriver> driver_;
    std::stop_source stop_;
    std::atomic<std::uint32_t> row_limit_ = UINT32_MAX; ///< how many rows recently fitted a batch
    std::atomic<std::size_t> retrying_ = 0;             ///< timers that wait to be requeued again

    std::mutex mutex_;
    std::unordered_map<plugin::TimerBatch, BatchPtr> batches_;
    plugin::TimerBatch last_batch_ = 0;
    bool stopped_ = false;
    std::size_t tasks_ = 1; ///< calls and requeues in progress, and one more until stop()
    std::optional<Resume<void>> drained_;
};

} // namespace queen::broker
