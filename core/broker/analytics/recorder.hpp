#pragma once
#include "base/workers.hpp"
#include "broker/analytics/sample.hpp"
#include "ports/analytics_store.hpp"

#include <deque>

namespace queen::broker {

/// Samples this broker's counters and adds them to the per-minute series in the database.
/// Samples wait in memory during an outage, and still count for the minute in which they were
/// taken.
///
/// Invariant: samples are sent in order and one at a time, which lets the store ignore repeats.
/// Locks: `mutex_` is held while the counters are read, but not while the store is called.
/// @thread any. Stop the ticker and the workers before destroying the recorder.
class AnalyticsRecorder {
public:
    struct Options {
        std::string broker;
        Uuid process; ///< never used before
        std::chrono::milliseconds interval{0};
        std::function<BrokerReading()> read;
        std::size_t max_unsent_bytes = std::size_t{16} << 20; ///< a guess; the oldest go first
    };

    AnalyticsRecorder(AnalyticsStore& store, metrics::TrafficTable& traffic, Ticker& ticker,
                      Workers& workers, const Clock& clock, Options options);

    void start();
    /// Takes a last sample. Calls `done` when all samples are stored or one has failed.
    void stop(std::function<void()> done);

private:
    void schedule();    // Requires mutex_.
    void take_sample(); // Requires mutex_.
    void tick();
    void send_next(std::unique_lock<std::mutex> lock);
    void sent(bool stored);
    void report_stopped(std::unique_lock<std::mutex> lock);

    AnalyticsStore& store_;
    metrics::TrafficTable& traffic_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    const Options options_;

    std::mutex mutex_;
    bool running_ = false;
    bool sending_ = false; ///< the front of `unsent_`
    BrokerReading last_;
    SteadyTime last_at_{};
    std::int64_t samples_ = 0;
    std::size_t sampled_queues_ = 0; ///< in the last sample
    std::deque<std::string> unsent_;
    std::size_t unsent_bytes_ = 0;
    std::function<void()> stopped_;
};

} // namespace queen::broker
