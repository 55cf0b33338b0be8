#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"

#include <mutex>
#include <string>
#include <unordered_map>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// How a queue delivers. Each mode supports the job fields of those before it.
enum class QueueMode {
    cumulative, ///< also a queue that does not exist
    individual, ///< tracks jobs
    unordered   ///< has priorities
};

/// Finds out whether a queue supports the job fields that a producer sends.
/// Locks: `mutex_` is a leaf.
/// @thread any
class QueueModes {
public:
    /// The queue's mode. One that is at least `needed` may be a few seconds old. If `needed` is
    /// `individual`, a missing queue is created with that mode.
    Task<Result<QueueMode>> find(store::Database& database, std::string_view tenant,
                                 std::string_view queue, QueueMode needed, SteadyTime now);

private:
    std::mutex mutex_;
    std::unordered_map<std::string, QueueMode> known_; ///< by queue key
    SteadyTime expires_at_{};                          ///< of all entries
};

} // namespace queen::broker
