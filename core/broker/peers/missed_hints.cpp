#include "broker/peers/missed_hints.hpp"

#include "base/await.hpp"
#include "base/on_exit.hpp"

#include <algorithm>

namespace queen::broker {

void MissedHints::missed() {
    if (auto request = pending_.request()) {
        spawn(resync_when_allowed(std::move(request)));
    }
}

Task<> MissedHints::resync_when_allowed(PendingJob::Request request) {
    const auto turn = co_await turn_.lock();
    const SteadyTime when = std::max(clock_.now(), not_before_);
    const bool due = co_await sleep_until(ticker_, workers_, when, stop_.get_token());
    if (!due) {
        co_return;
    }
    request.reset();
    const OnExit charge([this]() noexcept {
        const SteadyTime now = clock_.now();
        paid_until_ = std::max(paid_until_, now) + kSustainedInterval;
        not_before_ = std::max<SteadyTime>(now + kMinInterval,
                                           paid_until_ - (kBurst - 1) * kSustainedInterval);
    });
    resync_();
}

} // namespace queen::broker
