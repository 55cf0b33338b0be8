#include "broker/analytics/recorder.hpp"

#include "base/await.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

/// A sample writes one row for each queue. Above this many, only one sample per minute is taken,
/// so that no row is written twice.
constexpr std::size_t kManyQueues = 1'000;
constexpr std::chrono::minutes kMinute{1};

const Query<void(Jsonb sample)> kAnalyticsRecord{"analytics_record",
                                                 "select queen.analytics_record_v1($1)",
                                                 {.repeat = Repeat::once, .growth = Growth::data}};

/// Samples are aligned to the wall clock, so that none spans two minutes and all brokers' sums
/// cover the same time.
Nanoseconds time_to_next_sample(WallTime last, std::chrono::milliseconds interval) {
    const auto elapsed = last.time_since_epoch() % kMinute;
    return std::min(interval - elapsed % interval, kMinute - elapsed);
}

} // namespace

Task<> AnalyticsRecorder::run(std::stop_token stop) {
    traffic_.enable();
    BrokerReading last = options_.read();
    SteadyTime last_at = clock_.now();
    std::chrono::milliseconds interval = options_.interval;
    for (std::int64_t number = 1;; ++number) {
        const SteadyTime due = last_at + time_to_next_sample(last.at, interval);
        const bool running = co_await sleep_until(ticker_, workers_, due, stop);
        const BrokerReading before = std::exchange(last, options_.read());
        const SteadyTime began = std::exchange(last_at, clock_.now());
        auto traffic = traffic_.take();
        interval = std::max(traffic.size(), last.parked.size()) > kManyQueues ? kMinute
                                                                              : options_.interval;
        keep(encode_sample({.broker = options_.broker,
                            .process = options_.process,
                            .number = number,
                            .length = last_at - began,
                            .before = before,
                            .after = last,
                            .traffic = std::move(traffic)}));
        if (!running) {
            break;
        }
        if (auto request = pending_send_.request()) { // a slow database must not delay sampling
            spawn(send(std::move(request)));
        }
    }
    co_await send();
}

void AnalyticsRecorder::keep(std::string sample) {
    const std::lock_guard lock(mutex_);
    unsent_bytes_ += unsent_.emplace_back(std::move(sample)).size();
    while (unsent_bytes_ > options_.max_unsent_bytes && unsent_.size() > 2) {
        unsent_bytes_ -= unsent_.front().size();
        unsent_.pop_front();
    }
}

/// Stops at the first error. The next call sends that sample again.
Task<> AnalyticsRecorder::send(PendingJob::Request request) {
    const auto turn = co_await sender_.lock();
    request.reset();
    for (;;) {
        std::string sample;
        {
            const std::lock_guard lock(mutex_);
            if (unsent_.empty()) {
                co_return;
            }
            sample = std::move(unsent_.front());
            unsent_.pop_front();
            unsent_bytes_ -= sample.size();
        }
        const auto stored = co_await database_.run(kAnalyticsRecord(sample));
        if (!stored) {
            const std::lock_guard lock(mutex_);
            unsent_bytes_ += sample.size();
            unsent_.push_front(std::move(sample));
            co_return;
        }
    }
}

} // namespace queen::broker
