#include "broker/analytics/recorder.hpp"

namespace queen::broker {
namespace {

/// A sample writes one row for each queue. Above this many, only one sample per minute is taken,
/// so that no row is written twice.
constexpr std::size_t kManyQueues = 1'000;

} // namespace

AnalyticsRecorder::AnalyticsRecorder(AnalyticsStore& store, metrics::TrafficTable& traffic,
                                     Ticker& ticker, Workers& workers, const Clock& clock,
                                     Options options)
    : store_(store), traffic_(traffic), ticker_(ticker), workers_(workers), clock_(clock),
      options_(std::move(options)) {}

void AnalyticsRecorder::start() {
    traffic_.enable();
    const std::lock_guard lock(mutex_);
    running_ = true;
    last_ = options_.read();
    last_at_ = clock_.now();
    schedule();
}

void AnalyticsRecorder::stop(std::function<void()> done) {
    std::unique_lock lock(mutex_);
    if (std::exchange(running_, false)) {
        take_sample();
    }
    stopped_ = std::move(done);
    send_next(std::move(lock));
}

/// Samples are aligned to the wall clock, so that none spans two minutes and all brokers' sums
/// cover the same time.
void AnalyticsRecorder::schedule() {
    constexpr std::chrono::minutes kMinute{1};
    const auto elapsed = last_.at.time_since_epoch() % kMinute;
    const auto interval = sampled_queues_ > kManyQueues ? kMinute : options_.interval;
    const auto delay = std::min(interval - elapsed % interval, kMinute - elapsed);
    ticker_.at(last_at_ + delay, [this] { workers_.post([this] { tick(); }); });
}

void AnalyticsRecorder::tick() {
    std::unique_lock lock(mutex_);
    if (running_) {
        take_sample();
        schedule();
        send_next(std::move(lock));
    }
}

void AnalyticsRecorder::take_sample() {
    const auto before = std::exchange(last_, options_.read());
    const auto began = std::exchange(last_at_, clock_.now());
    auto traffic = traffic_.take();
    sampled_queues_ = std::max(traffic.size(), last_.parked.size());
    unsent_.push_back(encode_sample({.broker = options_.broker,
                                     .process = options_.process,
                                     .number = ++samples_,
                                     .length = last_at_ - began,
                                     .before = before,
                                     .after = last_,
                                     .traffic = std::move(traffic)}));
    unsent_bytes_ += unsent_.back().size();
    while (unsent_bytes_ > options_.max_unsent_bytes && unsent_.size() > 2) {
        const auto oldest = unsent_.begin() + (sending_ ? 1 : 0);
        unsent_bytes_ -= oldest->size();
        unsent_.erase(oldest);
    }
}

void AnalyticsRecorder::send_next(std::unique_lock<std::mutex> lock) {
    if (unsent_.empty()) {
        report_stopped(std::move(lock));
    } else if (!std::exchange(sending_, true)) {
        auto sample = unsent_.front();
        lock.unlock();
        store_.record(std::move(sample),
                      [this](const Result<void>& stored) { sent(stored.has_value()); });
    }
}

void AnalyticsRecorder::sent(bool stored) {
    std::unique_lock lock(mutex_);
    sending_ = false;
    if (!stored) { // the next tick tries again
        report_stopped(std::move(lock));
        return;
    }
    unsent_bytes_ -= unsent_.front().size();
    unsent_.pop_front();
    send_next(std::move(lock));
}

void AnalyticsRecorder::report_stopped(std::unique_lock<std::mutex> lock) {
    const auto stopped = std::exchange(stopped_, nullptr);
    lock.unlock();
    if (stopped) {
        stopped();
    }
}

} // namespace queen::broker
