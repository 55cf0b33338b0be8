#pragma once
#include "base/shared_probe.hpp"
#include "broker/engine.hpp"

#include <map>
#include <string>

namespace queen::broker {

/// The metrics that cover all brokers and all queues.
struct ClusterMetrics {
    using Seconds = std::chrono::duration<double>;
    struct Queue {
        std::string queue;
        std::int64_t dead_letters = 0;
    };
    struct Group {
        std::string queue, group;
        std::int64_t behind = 0; ///< messages
        Seconds age{0};          ///< of the oldest of them
    };
    struct Condition {
        std::string queue, reason;
        std::string task{}, error_type{}; ///< if the condition is about one task
        std::string tenant{};             ///< empty for the default one
        std::string level{};              ///< only if it is not the usual one
    };
    struct Loss {
        std::string queue, group;
        std::int64_t messages = 0;
    };
    struct Suspended {
        std::string queue, task, kind;
        std::int64_t jobs = 0;
        Seconds age{0}; ///< of the oldest wait
    };

    std::map<std::string, std::int64_t, std::less<>> counts; ///< the totals of all brokers
    std::int64_t dead_letters = 0;
    std::vector<Queue> queues;  ///< those with the most dead letters
    std::vector<Group> groups;  ///< those that are furthest behind
    std::optional<Seconds> age; ///< of everything but `counts`; empty before the first refresh
    std::vector<Condition> conditions;
    Seconds oldest_snapshot{0};
    std::map<std::string, std::int64_t> workers{}; ///< by state
    std::vector<Suspended> suspended{};            ///< the largest waits
    std::vector<Loss> losses{};                    ///< the groups with the latest ones
};

/// Reads the cluster's metrics for scrapes. Concurrent scrapes share one statement, its result is
/// cached, and no scrape waits long for a database that does not respond.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class ClusterMetricsCache {
public:
    using Snapshot = std::shared_ptr<const ClusterMetrics>;

    static constexpr std::chrono::seconds kLifetime{5}; ///< of a result or a failure
    static constexpr std::chrono::seconds kTimeout{1};

    ClusterMetricsCache(store::Database& database, Ticker& ticker, Workers& workers,
                        const Clock& clock);

    /// @return null if the database failed or did not respond in time
    Task<Snapshot> get();

private:
    Task<Result<Snapshot>> load(SteadyTime deadline);

    store::Database& database_;
    Workers& workers_;
    const Clock& clock_;
    std::mutex mutex_;
    Snapshot cached_;
    SteadyTime expires_ = SteadyTime::min();
    SharedProbe<Snapshot> probe_;
};

} // namespace queen::broker
