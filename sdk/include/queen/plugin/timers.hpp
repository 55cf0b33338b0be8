// queen/plugin/timers.hpp - the C++ interface of a timer driver, which decides when scheduled
// messages are appended to the log. The broker owns the table, SQL functions and routes. The driver
// controls polling, batching, backoff and fairness. entry.hpp exports it as the C table in abi.h,
// and the broker wraps a loaded table in the same interface.
#pragma once
#include <queen/plugin/common.hpp>
#include <queen/plugin/types.hpp>

#include <cstdint>
#include <span>
#include <string_view>

namespace queen::plugin {

inline constexpr unsigned kTimerShards = 64;  ///< fixed; shards only reduce contention
inline constexpr unsigned kTimerBatches = 16; ///< limit per driver, including claims in progress
using TimerShards = std::uint64_t;            ///< bit n: shard n
using TimerCall = std::uint64_t;  ///< driver-chosen id that matches a call to its result
using TimerBatch = std::uint64_t; ///< claimed rows; 0: none

enum class TimerOutcome {
    ok = 0,
    transient, ///< database unavailable, busy or interrupted; not an attempt
    permanent, ///< a retry would fail too; counts as an attempt
    config,    ///< permanent, caused by the schema (SQLSTATE class 42)
    paused,    ///< firing is disabled; nothing was done
    contended  ///< contention; not an attempt; other destinations can proceed
};

enum class TimerResult {
    fired = 1, ///< appended and its rows deleted in one transaction
    duplicate, ///< already in the log; its rows were deleted
    stale      ///< a row was cancelled or reclaimed; released without firing
};

/// Claimed timers that share a destination and become one log segment.
struct TimerSegment {
    std::string_view tenant;
    std::uint32_t rows = 0;
    std::int32_t attempts = 0; ///< maximum over its rows
    std::uint64_t bytes = 0;   ///< packed size; 0 if packing failed, so firing will fail
    Nanoseconds late{0};       ///< time overdue, maximum over its rows
};

/// The result of one TimerHost call. Fields that belong to other calls are empty.
struct TimerAnswer {
    TimerOutcome outcome = TimerOutcome::ok;
    std::string_view error; ///< database error message; empty on success
    // due
    Nanoseconds next_in = Nanoseconds::max(); ///< negative if overdue; max() if there are no timers
    std::uint64_t due = 0;                    ///< number of due timers, at most `cap`
    Nanoseconds late{0};                      ///< how overdue the oldest timer is
    bool capped = false;                      ///< more are due than were counted
    // claim
    TimerBatch batch = 0; ///< 0: nothing was claimed
    std::span<const TimerSegment> segments;
    // fire: one result per requested segment
    std::span<const TimerResult> results;
    // fail, dead_letter
    std::uint64_t rows = 0;      ///< rows requeued or dead-lettered
    std::uint64_t exhausted = 0; ///< fail: rows with no attempts left; see dead_letter()
};

/// Database operations for timer drivers. Each call returns immediately. A worker delivers the
/// result through one answered(call), possibly before the call returns.
///
/// A return value of false means that no result follows: the broker is shutting down, or the call
/// is invalid (an unknown batch or segment, too many batches, or a negative time). The host counts
/// invalid calls. Only the database's clock decides when a timer is due.
/// @thread any. Hold no driver lock, because the result may be delivered synchronously.
class TimerHost {
public:
    virtual ~TimerHost() = default;
    virtual bool due(TimerCall call, TimerShards shards, std::uint32_t cap) = 0;
    /// Leases due timers for `lease`, oldest first within a shard and fairly across tenants.
    virtual bool claim(TimerCall call, TimerShards shards, Nanoseconds lease, std::uint32_t rows,
                       std::uint32_t rows_per_tenant) = 0;
    /// Fires the segments at the given indexes of a batch in one transaction.
    virtual bool fire(TimerCall call, TimerBatch batch,
                      std::span<const std::uint32_t> segments) = 0;
    /// Requeues rows so that they become visible after `backoff`. With 0, they are visible
    /// immediately and keep their position. If `counted` is set, each row uses one of its `most`
    /// attempts.
    virtual bool fail(TimerCall call, TimerBatch batch, std::span<const std::uint32_t> segments,
                      Nanoseconds backoff, std::string_view error, bool counted,
                      std::int32_t most) = 0;
    /// Dead-letters the rows of this batch that fail() reported as exhausted.
    virtual bool dead_letter(TimerCall call, TimerBatch batch, std::int32_t most) = 0;
    /// Releases a batch. The broker requeues its remaining rows without a backoff and without
    /// counting an attempt.
    virtual void release(TimerBatch batch) = 0;
    /// Moves the next tick() to `when` if that is earlier.
    virtual void tick_at(SteadyTime when) = 0;
};

class TimerDriver {
public:
    virtual ~TimerDriver() = default;
    /// May run concurrently with other calls. Afterwards the driver must not start database calls,
    /// but it still receives the results of calls in progress. @thread main
    virtual void stop() = 0;
    /// Reports that this broker committed a timer that is due at `earliest`. @thread worker
    virtual void scheduled(SteadyTime earliest) = 0;
    /// Delivers the result of an accepted call, exactly once. If this function throws, the host
    /// releases any batch in the result and calls tick() within a second. @thread worker
    virtual void answered(TimerCall call, const TimerAnswer& answer) = 0;
    /// Returns the time of the next tick, or max() for none. @thread ticker
    virtual SteadyTime tick(SteadyTime now) = 0;
    virtual void stats(Stats&) {} ///< @thread any
};

} // namespace queen::plugin
