#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/push/push_request.hpp"
#include "metrics/queue_events.hpp"

#include <atomic>
#include <functional>
#include <mutex>
#include <stop_token>
#include <unordered_map>

namespace queen::broker {

class WorkProbe;

/// Enforces the queue option maxPending.
///
/// The broker polls which queues have a limit. It counts the pending messages only of those that it
/// has pushed to recently. The first push after a pause waits for a count; others use the last one.
/// If the database cannot be asked, the last result stands.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class PendingLimits {
public:
    /// Half of the documented lag, which leaves time for the count.
    static constexpr std::chrono::milliseconds kInterval{500};
    /// How long after its last push a queue is still counted. A guess.
    static constexpr std::chrono::seconds kActiveFor{5};

    struct Name {
        std::string tenant, queue;
    };

    using Warn = std::function<void(const std::string&)>;

    /// @param warn called by run(), at most once a minute
    PendingLimits(store::Database& database, metrics::QueueEvents& events, const Clock& clock,
                  Warn warn)
        : database_(database), events_(events), clock_(clock), warn_(std::move(warn)) {}

    /// Calls refresh() at the interval until a stop is requested. While no queue has a limit, it
    /// waits for the probe.
    Task<> run(Ticker& ticker, Workers& workers, WorkProbe& probe, std::stop_token stop);
    Task<Result<void>> refresh();

    /// Whether any queue has a limit. If not, there is no need to call admit().
    bool any() const { return any_.load(std::memory_order_relaxed); }
    /// @errors overloaded: a queue of the request has reached its limit
    Task<Result<void>> admit(const PushRequest& request);

private:
    struct Queue {
        Name name;
        SteadyTime active_until = SteadyTime::min();
        bool full = false;
    };

    Task<SteadyTime> run_round(WorkProbe& probe, std::stop_token stop);
    void report(const std::string& error);
    std::vector<Name> replace_queues(std::vector<Name> limited);
    std::vector<Name> activate(const PushRequest& request, std::vector<std::string>& keys);
    Task<Result<void>> count(std::vector<Name> names);

    store::Database& database_;
    metrics::QueueEvents& events_;
    const Clock& clock_;
    const Warn warn_;
    SteadyTime next_warning_{}; ///< used only by run()
    std::atomic<bool> any_{false};
    std::mutex mutex_;
    std::unordered_map<std::string, Queue> queues_; ///< those with a limit, by queue_key()
};

} // namespace queen::broker
