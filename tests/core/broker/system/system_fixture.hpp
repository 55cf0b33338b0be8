#pragma once
#include "base/await.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>

namespace queen::broker {

using namespace std::chrono_literals;
using test::Started;
using testing::ElementsAre;
using testing::IsEmpty;

/// Background jobs on one thread, with a real database.
class SystemFixture : public testing::Test {
protected:
    /// Ends the tasks while the objects that they use still exist.
    void TearDown() override {
        stop_.request_stop();
        do {
            database_.abandon();
        } while (workers_.run_all() > 0);
    }

    /// Runs everything that is due, including statements.
    void run() {
        while (ticker_.run_due() + workers_.run_all() + database_.complete_all() > 0) {
        }
    }
    /// Advances the clock. Statements stay waiting.
    void pass(Nanoseconds time) {
        ticker_.advance(time);
        workers_.run_all();
    }
    /// Spawns a job that sets `ended_` when it returns.
    void start(Task<> job) { spawn(note_end(std::move(job), ended_)); }

    /// The last byte of an argument of a waiting statement, which identifies a boolean or a small
    /// number; -1 for NULL.
    int argument(std::string_view statement, int index) {
        const auto& parameters = database_.invocation(statement).parameters;
        const char* value = parameters.values()[index];
        return value == nullptr ? -1 : value[parameters.lengths()[index] - 1];
    }

    const Error outage_{Errc::unavailable, "down", {}};
    bool ended_ = false;
    std::stop_source stop_;
    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;

private:
    static Task<> note_end(Task<> job, bool& ended) {
        co_await job;
        ended = true;
    }
};

} // namespace queen::broker
