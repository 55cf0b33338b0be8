#include "timers_conformance.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <thread>
#include <utility>

namespace queen::conformance {

using namespace std::chrono_literals;
using plugin::TimerOutcome;

// ---- the fixture -------------------------------------------------------------------------------

void TimersConformance::load() {
    clock_ = std::make_shared<plugin::ManualClock>();
    store_ = std::make_shared<ScriptedTimers>(*clock_);
    loaded_ = GetParam().load(store_, clock_);
    require(loaded_.driver != nullptr, "the plugin could not be loaded");
    store_->attach(loaded_.driver.get());
    next_tick_ = clock_->now();
}

void TimersConformance::finish() {
    if (loaded_.driver == nullptr) {
        return;
    }
    loaded_.driver->stop();
    store_->no_more_calls();
    while (store_->answer_one()) {
    }
    (void)loaded_.driver->tick(clock_->now());
    QUEEN_EXPECT(store_->violations().empty(), store_->violations());
    if (loaded_.faults) {
        QUEEN_EXPECT(loaded_.faults().empty(), "contract violations: " + loaded_.faults());
    }
    loaded_ = {};
}

void TimersConformance::add_overdue(int count,
                                    const std::function<void(int, ScriptedTimers::Row&)>& change) {
    for (int i = 0; i < count; ++i) {
        ScriptedTimers::Row row;
        row.tenant = "t";
        row.queue = "q" + std::to_string(i);
        row.due = clock_->now() - 1s;
        change(i, row);
        store().add(std::move(row));
    }
}

void TimersConformance::step() {
    if (store_->answer_one()) {
        return;
    }
    next_tick_ = std::min(next_tick_, store_->wanted_tick());
    const SteadyTime now = clock_->now();
    if (next_tick_ > now) { // a driver that wants never has the time go on all the same
        clock_->advance(std::min<Nanoseconds>(next_tick_ - now, 1s));
    }
    if (next_tick_ <= clock_->now()) {
        next_tick_ = driver().tick(clock_->now());
    }
}

bool TimersConformance::run(const std::function<bool()>& until, Nanoseconds most) {
    const SteadyTime end = clock_->now() + most;
    for (int steps = 0; steps < 1'000'000 && clock_->now() <= end; ++steps) {
        if (until()) {
            return true;
        }
        step();
    }
    return until();
}

void TimersConformance::run_for(Nanoseconds time) {
    (void)run([] { return false; }, time);
    while (store_->answer_one()) { // what it learns later, it learns from somebody else
    }
}

// ---- the suite ---------------------------------------------------------------------------------

using State = ScriptedTimers::State;

QUEEN_CHECK(TimersConformance, DueTimersFireAndBatchesAreReleased) {
    for (int i = 0; i < 20; ++i) {
        store().add("t" + std::to_string(i % 3), "q" + std::to_string(i % 7), -1s);
    }
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 60s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
}

QUEEN_CHECK(TimersConformance, ResultsMayArriveDuringTheCall) {
    store().answer_inside(true);
    for (int i = 0; i < 20; ++i) {
        store().add("t", "q" + std::to_string(i), -1s);
    }
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 60s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
}

QUEEN_CHECK(TimersConformance, AScheduledTimerFiresOnTime) {
    for (const Nanoseconds after : {Nanoseconds(200ms), Nanoseconds(5s)}) {
        run_for(10s); // idle
        store().add("t", "q", after);
        const SteadyTime due = clock_->now() + after;
        driver().scheduled(due);
        require(run([&] { return store().all(State::fired); }, 60s), "due timers did not fire");
        QUEEN_EXPECT(clock_->now() >= due, "the timer fired early");
        QUEEN_EXPECT(clock_->now() <= due + 500ms, "the timer fired over 500 ms late");
    }
}

QUEEN_CHECK(TimersConformance, AnUnannouncedTimerFiresWithinAMinute) {
    run_for(100s); // idle for long
    store().add("t", "q", 0s);
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 60s), "due timers did not fire");
}

QUEEN_CHECK(TimersConformance, ABacklogOfManyTenantsIsDrained) {
    for (int i = 0; i < 2'000; ++i) {
        store().add("t" + std::to_string(i % 40), "q" + std::to_string(i % 5), -1s);
    }
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 300s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
}

QUEEN_CHECK(TimersConformance, APauseCostsNoAttempts) {
    store().outcome(TimerOutcome::paused);
    for (int i = 0; i < 10; ++i) {
        store().add("t", "q" + std::to_string(i), -1s);
    }
    run_for(300s);
    QUEEN_EXPECT(store().all(State::waiting), "a timer fired during the pause");
    store().outcome(TimerOutcome::ok);
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 120s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
    for (const auto& row : store().rows()) {
        QUEEN_EXPECT(row.attempts == 0, "an attempt was counted without a permanent error");
    }
}

QUEEN_CHECK(TimersConformance, AnOutageCostsNoAttempts) {
    for (int i = 0; i < 10; ++i) {
        store().add("t", "q" + std::to_string(i), -1s);
    }
    for (int turn = 0; turn < 40; ++turn) { // away at every place of the cycle, for a minute
        store().outcome(TimerOutcome::ok);
        for (int i = 0; i < turn % 6; ++i) {
            step();
        }
        store().outcome(TimerOutcome::transient);
        run_for(60s);
    }
    store().outcome(TimerOutcome::ok);
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 300s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
    for (const auto& row : store().rows()) {
        QUEEN_EXPECT(row.attempts == 0, "an attempt was counted without a permanent error");
    }
}

QUEEN_CHECK(TimersConformance, AFailingTimerBecomesADeadLetter) {
    add_overdue(20, [](int i, ScriptedTimers::Row& row) { row.poison = i == 7; });
    QUEEN_EXPECT(run([&] { return store().count(State::fired) == 19; }, 300s),
                 "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().count(State::filed) == 1; }, std::chrono::hours(2)),
                 "the timer did not become a dead letter");
    QUEEN_EXPECT(store().rows()[7].state == State::filed, "the timer did not become a dead letter");
    QUEEN_EXPECT(store().rows()[7].attempts > 1, "the timer was not retried");
}

QUEEN_CHECK(TimersConformance, ALockedTimerBlocksNoOthers) {
    add_overdue(20, [](int i, ScriptedTimers::Row& row) { row.locked = i == 7; });
    QUEEN_EXPECT(run([&] { return store().count(State::fired) == 19; }, 300s),
                 "due timers did not fire");
    store().unlock();
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 300s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
    QUEEN_EXPECT(store().rows()[7].attempts == 0,
                 "an attempt was counted without a permanent error");
}

QUEEN_CHECK(TimersConformance, StaleAndDuplicateTimersAreFinished) {
    add_overdue(9, [](int i, ScriptedTimers::Row& row) {
        row.cancelled = i % 3 == 0;
        row.duplicate = i % 3 == 1;
    });
    QUEEN_EXPECT(run([&] { return store().all(State::fired); }, 60s), "due timers did not fire");
    QUEEN_EXPECT(run([&] { return store().unreleased() == 0; }, 60s), "a batch was never released");
    for (const auto& row : store().rows()) {
        QUEEN_EXPECT(row.attempts == 0, "an attempt was counted without a permanent error");
    }
}

QUEEN_CHECK(TimersConformance, NoCallStartsAfterStop) {
    for (int steps = 0; steps < 40; ++steps) {
        if (steps > 0) {
            load();
        }
        for (int i = 0; i < 5; ++i) {
            store().add("t", "q" + std::to_string(i), -1s);
        }
        for (int i = 0; i < steps; ++i) {
            step();
        }
        finish(); // looks for calls after the stop
    }
}

QUEEN_CHECK(TimersConformance, RejectedCallsAreNotRetriedInALoop) {
    store().add("t", "q", -1s);
    for (int steps = 0; steps < 12; ++steps) {
        step();
    }
    store().refuse(true);
    store().add("t", "q2", -1s);
    run_for(60s);
    QUEEN_EXPECT(store().refused() <= 6'000u, "the driver retried more often than every 10 ms");
}

QUEEN_CHECK(TimersConformance, TicksLieInTheFuture) {
    for (int i = 0; i < 100; ++i) {
        const SteadyTime now = clock_->now();
        QUEEN_EXPECT(driver().tick(now) > now, "tick() did not return a future time");
        (void)store().answer_one();
        clock_->advance(10ms);
    }
}

QUEEN_CHECK(TimersConformance, MetricsAreValid) {
    ValidStats stats;
    store().add("t", "q", -1s);
    run_for(10s);
    driver().stats(stats);
}

// One thread ticks, two answer, two schedule, and stop() comes from a sixth. What this looks for
// is found by the sanitizers; that all is fired, once, is checked at the end.
QUEEN_CHECK(TimersConformance, CallsMayRunConcurrently) {
    constexpr int kEach = 200;
    std::atomic<bool> over{false};
    bool all = false;
    {
        std::vector<std::jthread> threads;
        threads.emplace_back([&] {
            while (!over) {
                clock_->advance(1ms);
                (void)driver().tick(clock_->now());
                std::this_thread::yield();
            }
        });
        for (int n = 0; n < 2; ++n) {
            threads.emplace_back([&] {
                while (!over) {
                    if (!store().answer_one()) {
                        std::this_thread::yield();
                    }
                }
            });
            threads.emplace_back([&, n] {
                for (int i = 0; i < kEach; ++i) {
                    store().add("t" + std::to_string(n), "q" + std::to_string(i), 1ms * (i % 5));
                    driver().scheduled(clock_->now() + 1ms * (i % 5));
                }
            });
        }
        all = plugin::eventually([&] { return store().count(State::fired) == 2 * kEach; });
        driver().stop();
        store().no_more_calls();
        over = true;
    }
    QUEEN_EXPECT(all, "due timers did not fire");
}

} // namespace queen::conformance
