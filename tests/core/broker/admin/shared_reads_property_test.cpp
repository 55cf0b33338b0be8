// For any order of calls, results and passing time: every caller gets one result, from a run that
// started after the call, and the limits on concurrent runs hold.
#include "broker/shared_reads.hpp"
#include "support/manual_clock.hpp"
#include "support/started.hpp"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

constexpr auto kWait = 30s;

/// A read returns the number of calls that had been made when it started.
struct World {
    struct Run {
        std::string key;
        std::size_t calls;
        Resume<Report> resume;
    };
    struct Caller {
        SteadyTime deadline;
        test::Started<Report> report;
    };

    void call(const std::string& key) {
        ++calls;
        auto read = suspend<Report>(
            [this, key](const Resume<Report>& resume) { running.push_back({key, calls, resume}); });
        callers.push_back({clock.now() + kWait, test::Started(reads.share(key, std::move(read)))});
    }

    void finish(std::size_t pick, bool succeeds = true) {
        const auto at = running.begin() + static_cast<std::ptrdiff_t>(pick % running.size());
        const Run run = *at;
        running.erase(at);
        run.resume(succeeds ? Report(std::to_string(run.calls)) : fail(Errc::timeout, "too slow"));
    }

    void check() const {
        RC_ASSERT(running.size() <= SharedReads::kAtOnce);
        if (running.size() == 2) {
            RC_ASSERT(running[0].key != running[1].key);
        }
        for (std::size_t i = 0; i < callers.size(); ++i) {
            if (!callers[i].report.done()) {
                RC_ASSERT(!running.empty());
            } else if (const Report& report = callers[i].report.result(); report && *report) {
                RC_ASSERT(std::stoul(**report) > i);
            } else {
                RC_ASSERT(!report.has_value());
                RC_ASSERT(report.error().code == Errc::unavailable);
                RC_ASSERT(clock.now() >= callers[i].deadline);
            }
        }
    }

    test::ManualClock clock;
    SharedReads reads{clock, kWait};
    std::size_t calls = 0;
    std::vector<Caller> callers;
    std::vector<Run> running;
};

RC_GTEST_PROP(SharedReads, EveryCallerGetsAResultThatIsNotOlderThanTheCall, ()) {
    const auto steps = *rc::gen::container<std::vector<std::size_t>>(
        rc::gen::resize(100, rc::gen::inRange<std::size_t>(0, 40)));
    World world;
    for (const std::size_t step : steps) {
        const std::size_t kind = step / 4;
        if (kind < 5) {
            world.call(std::to_string(step % 4));
        } else if (kind == 9) {
            world.clock.advance(kWait / 2);
        } else if (!world.running.empty()) {
            world.finish(step);
        }
        world.check();
    }
    for (std::size_t runs = 0; !world.running.empty(); ++runs) {
        RC_ASSERT(runs < world.calls);
        world.finish(0);
        world.check();
    }
}

TEST(SharedReads, ManyEqualCallsCostTwoRunsAndShareAFailure) {
    World world;
    for (int i = 0; i < 200; ++i) {
        world.call("depth");
    }
    world.finish(0);
    EXPECT_TRUE(world.callers[0].report.result());
    EXPECT_FALSE(world.callers[1].report.done());
    world.finish(0, false);
    EXPECT_TRUE(world.running.empty());
    for (std::size_t i = 1; i < world.callers.size(); ++i) {
        EXPECT_EQ(world.callers[i].report.result().error().code, Errc::timeout);
    }
    world.call("depth");
    ASSERT_EQ(world.running.size(), 1U);
    world.finish(0);
}

} // namespace
} // namespace queen::broker
