#include "broker/pop/pop_turn.hpp"

#include <utility>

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

} // namespace

PopTurn::PopTurn(Parking& parking, Workers& workers, Workers& burst, Ticker& ticker,
                 const Clock& clock, const WaitScope& scope, Waiting waiting, Look look,
                 Answer answer)
    : parking_(parking), workers_(workers), burst_(burst), ticker_(ticker), clock_(clock),
      waiting_(waiting), look_(std::move(look)), answer_(std::move(answer)),
      place_(parking.enter(scope)) {}

PopTurn::~PopTurn() = default;

void PopTurn::start() {
    if (waiting_.wait) {
        deadline_timer_ =
            ticker_.at(expiry_time(clock_.now(), waiting_.deadline), [weak = weak_from_this()] {
                if (const auto self = weak.lock()) {
                    self->expire();
                }
            });
    }
    begin_look(false);
}

void PopTurn::begin_look(bool again) {
    // Before the look: a wake that comes during it must not be lost (LP-3).
    parking_.ticket(*place_);
    look_(again,
          [self = shared_from_this()](const LookOutcome& outcome) { self->looked(outcome); });
}

void PopTurn::looked(const LookOutcome& outcome) {
    if (outcome.took) {
        if (outcome.more) {
            parking_.pass_on(*place_); // chained wake
        }
        finish(End::taken);
        return;
    }
    if (gone_.load()) {
        parking_.pass_on(*place_); // whatever woke this turn is for someone else
        finish(End::abandoned);
        return;
    }
    if (outcome.over) {
        parking_.pass_on(*place_); // whoever waits has to hear it, or may have what woke this turn
        finish(End::empty);
        return;
    }
    if (!waiting_.wait && !outcome.hold_until) {
        finish(outcome.error ? End::failed : End::empty, outcome.error);
        return;
    }
    // A failed look of a waiting pop is not an answer (a 5xx ends the client's consumer): it stays.
    if (parking_.closed() || (waiting_.wait && clock_.now() >= waiting_.deadline)) {
        if (outcome.error) {
            parking_.pass_on(*place_); // it could not tell whether something is ready
        }
        finish(End::empty);
        return;
    }
    if (waiting_.wait && waiting_.most_parked != 0 && parking_.parked() >= waiting_.most_parked) {
        parking_.pass_on(*place_);
        finish(End::crowded);
        return;
    }
    if (outcome.hold_until) {
        hold(*outcome.hold_until, outcome.need);
    } else {
        park(outcome.next_due, outcome.source_idle);
    }
}

void PopTurn::park(SteadyTime next_due, bool source_idle) {
    held_.store(false);
    if (!parking_.park(*place_, shared_from_this(), next_due, source_idle)) {
        resume(); // something happened during the look; through the queue, so that stacks stay flat
        return;
    }
    // Both came too early to find it parked when they happened since the checks before.
    if (gone_.load()) {
        abandon();
    } else if (clock_.now() >= waiting_.deadline) {
        expire();
    }
}

void PopTurn::hold(SteadyTime until, std::uint64_t need) {
    if (!held_.exchange(true)) {
        parking_.pass_on(*place_); // what is there may be enough for another
    }
    if (hold_timer_ != 0) {
        ticker_.cancel(hold_timer_);
    }
    hold_timer_ = ticker_.at(until, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->hold_over();
        }
    });
    if (!parking_.hold(*place_, shared_from_this(), need)) {
        resume();
        return;
    }
    if (gone_.load()) { // as in park()
        abandon();
    } else if (clock_.now() >= until) {
        hold_over();
    }
}

void PopTurn::hold_over() {
    if (parking_.leave(*place_)) {
        resume();
    }
}

void PopTurn::resume() {
    workers_.post([self = shared_from_this()] { self->look(); });
}

void PopTurn::resume_soon() {
    burst_.post([self = shared_from_this()] { self->look(); });
}

void PopTurn::look() {
    if (gone_.load()) {
        parking_.pass_on(*place_);
        finish(End::abandoned);
        return;
    }
    begin_look(true);
}

void PopTurn::expire() {
    // Not parked: a look is under way and ends with the deadline in view.
    if (!parking_.leave(*place_)) {
        return;
    }
    if (held_.load()) {
        resume(); // what was held back is delivered now
    } else {
        burst_.post([self = shared_from_this()] { self->finish(End::empty); });
    }
}

void PopTurn::abandon() {
    gone_.store(true);
    if (parking_.leave(*place_)) {
        finish(End::abandoned);
    }
}

void PopTurn::finish(End end, std::optional<Error> error) {
    if (ended_.exchange(true)) {
        return;
    }
    for (const auto timer : {deadline_timer_, hold_timer_}) {
        if (timer != 0) {
            ticker_.cancel(timer);
        }
    }
    const auto answer = std::exchange(answer_, nullptr);
    answer(end, std::move(error));
}

} // namespace queen::broker
