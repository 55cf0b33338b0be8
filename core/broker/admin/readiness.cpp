#include "broker/admin/readiness.hpp"

#include <utility>

namespace queen::broker {
namespace {

Result<void> timed_out() {
    return fail(Errc::timeout, "the database did not respond in time");
}

} // namespace

void Readiness::check(Done<void> done) {
    std::unique_lock lock(mutex_);
    if (state_ == State::overdue) {
        lock.unlock();
        done(timed_out());
        return;
    }
    waiting_.push_back(std::move(done));
    if (std::exchange(state_, State::probing) == State::probing) {
        return;
    }
    const std::uint64_t probe = ++probes_;
    lock.unlock();

    const SteadyTime deadline = clock_.now() + kTimeout;
    const auto timer =
        ticker_.at(deadline, [this, probe] { report(probe, State::overdue, timed_out()); });
    store_.ping(deadline, [this, probe, timer](const Result<void>& result) {
        ticker_.cancel(timer);
        report(probe, State::idle, result);
    });
}

void Readiness::report(std::uint64_t probe, State next, const Result<void>& result) {
    std::unique_lock lock(mutex_);
    if (probe != probes_ || state_ == State::idle) {
        return;
    }
    state_ = next;
    const auto waiting = std::exchange(waiting_, {});
    lock.unlock();
    for (const auto& done : waiting) {
        done(result);
    }
}

} // namespace queen::broker
