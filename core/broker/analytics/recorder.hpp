#pragma once
#include "base/async_mutex.hpp"
#include "broker/analytics/sample.hpp"
#include "broker/engine.hpp"

#include <stop_token>

namespace queen::broker {

/// Samples this broker's counters and adds them to the per-minute series in the database.
/// Samples wait in memory during an outage, and still count for the minute in which they were
/// taken.
///
/// Invariant: samples are sent in order and one at a time, which lets the database ignore repeats.
/// Locks: `mutex_` is a leaf.
class AnalyticsRecorder {
public:
    struct Options {
        std::string broker;
        Uuid process; ///< never used before
        std::chrono::milliseconds interval{0};
        std::function<BrokerReading()> read;
        std::size_t max_unsent_bytes = std::size_t{16} << 20; ///< a guess; the oldest go first
    };

    AnalyticsRecorder(store::Database& database, metrics::TrafficTable& traffic, Ticker& ticker,
                      Workers& workers, const Clock& clock, Options options)
        : database_(database), traffic_(traffic), ticker_(ticker), workers_(workers), clock_(clock),
          options_(std::move(options)), sender_(workers) {}

    /// After a stop it takes a last sample, and ends when all are stored or one has failed.
    Task<> run(std::stop_token stop);

private:
    void keep(std::string sample);
    Task<> send(PendingJob::Request request = {});

    store::Database& database_;
    metrics::TrafficTable& traffic_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    const Options options_;

    std::mutex mutex_;
    std::deque<std::string> unsent_;
    std::size_t unsent_bytes_ = 0;
    PendingJob pending_send_;
    AsyncMutex sender_;
};

} // namespace queen::broker
