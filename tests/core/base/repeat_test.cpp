#include "base/await.hpp"
#include "base/repeat.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"

#include <gtest/gtest.h>

#include <stdexcept>

namespace queen {
namespace {

using namespace std::chrono_literals;

Task<SteadyTime> throw_in_second_round(int round, SteadyTime next) {
    if (round == 2) {
        throw std::runtime_error("second round");
    }
    co_return next;
}

TEST(Repeat, AnExceptionIsReportedAndEndsOnlyItsRound) {
    test::ManualClock clock;
    test::ManualTicker ticker(clock);
    test::ManualWorkers workers;
    const std::stop_source stop;
    int rounds = 0;
    std::string reported;
    const auto ended = start(
        repeat_until_stopped(ticker, workers, clock,
                             {[&] { return throw_in_second_round(++rounds, clock.now() + 1s); },
                              [&](const std::string& error) { reported += error; }, 10s},
                             stop.get_token()));
    const auto rounds_after = [&](Nanoseconds time) {
        ticker.advance(time);
        workers.run_all();
        return rounds;
    };
    EXPECT_EQ(rounds_after(1s), 2);
    EXPECT_EQ(reported, "second round");
    EXPECT_EQ(rounds_after(9s), 2);
    EXPECT_EQ(rounds_after(1s), 3);
    stop.request_stop();
    EXPECT_EQ(rounds_after(1s), 3);
    EXPECT_EQ(ended.wait_for(0s), std::future_status::ready);
}

} // namespace
} // namespace queen
