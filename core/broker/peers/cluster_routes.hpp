#pragma once
#include "base/async_mutex.hpp"
#include "base/log_throttle.hpp"
#include "base/result.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/engine.hpp"
#include "broker/peers/route_differences.hpp"
#include "broker/peers/split_exchange.hpp"

#include <functional>
#include <map>
#include <mutex>

namespace queen::broker {

/// Tells the other brokers which routes this one has, warns if theirs stay different, and runs the
/// rounds of the splits.
/// Locks: `mutex_` is a leaf.
/// @thread the tasks on a worker; the rest any
class ClusterRoutes {
public:
    struct Dependencies {
        store::Database& database;
        const Sources& sources;
        Ticker& ticker;
        Workers& workers;
        const Clock& clock;
        Uuid process; ///< as in the broker's heartbeat
        std::string server_id;
        std::string address; ///< the name of its host, and its port
        std::function<void(const std::string&)> warn;
        SplitExchange::StopChanged stop_changed;
    };
    /// How the other live brokers compare with this one.
    struct Others {
        std::size_t count = 0;
        std::vector<std::string> differing;
    };
    struct Warning {
        RouteDifference difference;
        WallTime since;
    };

    explicit ClusterRoutes(Dependencies dependencies);

    Task<> run(std::stop_token stop);
    /// One round at once, for routes that have just been loaded.
    Task<Result<Others>> announce();
    /// Stores the last counts. The other brokers then no longer compare their routes with these.
    Task<Result<void>> leave();
    /// See lift_stop(). This broker's splits have followed when it returns.
    Task<Result<bool>> lift(std::string stop);

    /// The differences that have lasted for two minutes.
    std::vector<Warning> warnings() const;

private:
    Task<SteadyTime> run_round();
    Task<Result<Others>> report(std::shared_ptr<const Sources::Table> table);
    void note(std::vector<RouteDifference> differences, WallTime now);

    const Dependencies with_;
    AsyncMutex turn_; ///< guards the next four
    SplitExchange splits_;
    SteadyTime next_report_ = SteadyTime::min();
    std::map<std::string, WallTime> differing_since_; ///< by route
    bool has_left_ = false;
    LogThrottle errors_{std::chrono::minutes{1}};

    mutable std::mutex mutex_;
    std::vector<Warning> warnings_;
};

} // namespace queen::broker
