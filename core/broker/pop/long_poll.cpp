#include "broker/pop/long_poll.hpp"

#include "base/await.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

/// Long waits end on a grid. The pops of idle consumers then expire in groups and share their
/// thread switches, which cost more than the responses. Clients allow 5 s beyond the timeout.
SteadyTime expiry_time(SteadyTime now, SteadyTime deadline) {
    using Quarters = std::chrono::duration<std::int64_t, std::ratio<1, 4>>;
    const auto wait = deadline - now;
    if (wait > std::chrono::seconds(20)) {
        return std::chrono::ceil<std::chrono::seconds>(deadline);
    }
    return wait > std::chrono::seconds(10) ? std::chrono::ceil<Quarters>(deadline) : deadline;
}

/// Ends the sleep of a parked pop. Only resume() is worth waking a thread for.
class Sleeper final : public Waiter, public Workers {
public:
    Sleeper(Workers& urgent, Workers& burst) : urgent_(urgent), workers_(&burst) {}

    void resume() override {
        workers_ = &urgent_;
        resume_soon();
    }
    void resume_soon() override { woken_.request_stop(); }
    void post(std::function<void()> task) override { workers_.load()->post(std::move(task)); }
    std::stop_token woken() const { return woken_.get_token(); }

private:
    Workers& urgent_;
    std::atomic<Workers*> workers_;
    std::stop_source woken_;
};

/// Parks or holds the pop. @return whether it was woken, rather than timed out or abandoned
Task<bool> park(const LongPoll& waits, Parking::Place& place, const PollOutcome& outcome,
                SteadyTime until, const std::stop_token& client_gone) {
    const auto sleeper = std::make_shared<Sleeper>(waits.workers, waits.burst);
    const bool parked = outcome.hold_until ? waits.parking.hold(place, sleeper, outcome.need)
                                           : waits.parking.park(place, sleeper, outcome.next_due,
                                                                outcome.source_idle);
    if (!parked) { // a wake-up came during the poll
        co_await switch_to(waits.workers);
        co_return true;
    }
    const std::stop_callback<std::function<void()>> on_gone(client_gone,
                                                            [sleeper] { sleeper->resume(); });
    co_await sleep_until(waits.ticker, *sleeper, until, sleeper->woken());
    co_return !waits.parking.leave(place);
}

} // namespace

Task<Result<LongPoll::End>> LongPoll::run(WaitScope scope, std::optional<SteadyTime> deadline,
                                          std::stop_token client_gone, Poll poll) const {
    const auto place = parking.enter(scope);
    const auto expiry = deadline ? expiry_time(clock.now(), *deadline) : SteadyTime::max();
    bool held = false;
    for (bool again = false; !client_gone.stop_requested(); again = true) {
        parking.ticket(*place); // before the poll, so that no wake-up is missed
        const auto polled = co_await poll(again);
        // A waiting pop outlasts a failed poll, because a server error ends a client's consumer.
        const PollOutcome outcome = polled.value_or(PollOutcome());
        if (outcome.took || outcome.over) {
            if (outcome.more || outcome.over) {
                parking.pass_on(*place);
            }
            co_return outcome.took ? End::taken : End::empty;
        }
        if (client_gone.stop_requested()) {
            break;
        }
        if (!deadline && !outcome.hold_until) {
            co_return polled.transform([](const PollOutcome&) { return End::empty; });
        }
        if (parking.closed() || (deadline && clock.now() >= *deadline)) {
            if (!polled) {
                parking.pass_on(*place); // messages may be ready
            }
            co_return End::empty;
        }
        if (deadline && max_parked != 0 && parking.parked() >= max_parked) {
            parking.pass_on(*place);
            co_return fail(Errc::overloaded,
                           "too many pops are waiting: the limit is " + std::to_string(max_parked));
        }
        if (!std::exchange(held, outcome.hold_until.has_value()) && held) {
            parking.pass_on(*place); // what is ready may be enough for another pop
        }
        const auto until = std::min(expiry, outcome.hold_until.value_or(expiry));
        const bool woken = co_await park(*this, *place, outcome, until, client_gone);
        if (!woken && client_gone.stop_requested()) {
            co_return End::abandoned;
        }
        if (!woken && !held) {
            co_return End::empty;
        }
    }
    parking.pass_on(*place); // the wake-up is for another pop
    co_return End::abandoned;
}

} // namespace queen::broker
