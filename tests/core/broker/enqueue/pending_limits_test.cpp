#include "base/await.hpp"
#include "broker/push/pending_limits.hpp"
#include "broker/work_probe.hpp"
#include "model/names.hpp"
#include "support/append_call.hpp"
#include "support/manual_clock.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/started.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

class PendingLimitsTest : public testing::Test {
protected:
    PendingLimitsTest() {
        database.sql("select queen.delete_queue_v1(tenant_id, name) from queen.queues");
    }

    void set_limit(int limit) {
        database.sql(R"(select queen.configure_queue_v1('q', '{"maxPending":)" +
                     std::to_string(limit) + "}')");
        refresh();
    }
    void store(const std::string& partition) {
        database.sql("select " + test::append_call("'q'", "'" + partition + "'",
                                                   "uuid_send(gen_random_uuid())", "'frame'"));
    }
    void refresh() {
        const test::Started started(limits.refresh());
        database.complete_all();
        EXPECT_TRUE(started.result());
    }
    static PushRequest request_for(std::string queue, std::string_view tenant = kDefaultTenant) {
        return {
            std::string(tenant), {{"other", "p", "", "1"}, {std::move(queue), "p", "", "1"}}, {}};
    }
    bool admits(const PushRequest& request = request_for("q")) {
        const test::Started started(limits.admit(request));
        database.complete_all();
        return started.result().has_value();
    }

    test::ManualClock clock;
    test::ManualDatabase database;
    std::vector<std::string> warnings;
    metrics::QueueEvents events;
    PendingLimits limits{database, events, clock,
                         [this](const std::string& line) { warnings.push_back(line); }};
};

TEST_F(PendingLimitsTest, AFailedRefreshIsLoggedOnceAMinuteAndRepeated) {
    test::ManualTicker ticker(clock);
    test::ManualWorkers workers;
    const std::stop_source stop;
    WorkProbe probe(database, ticker, workers, clock);
    const auto ended = start(limits.run(ticker, workers, probe, stop.get_token()));
    for (int round = 0; round < 3; ++round) {
        database.fail("limited_queues", {Errc::store_failed, "permission denied", "42501"});
        ticker.advance(PendingLimits::kInterval);
        workers.run_all();
    }
    ASSERT_EQ(warnings.size(), 1U);
    EXPECT_TRUE(warnings.front().ends_with("permission denied")) << warnings.front();
    stop.request_stop();
    database.complete_all();
    workers.run_all();
    EXPECT_EQ(ended.wait_for(std::chrono::seconds(0)), std::future_status::ready);
}

TEST_F(PendingLimitsTest, APushDoesNotWaitBehindReports) {
    set_limit(1);
    const PushRequest request = request_for("q");
    const test::Started started(limits.admit(request));
    EXPECT_EQ(database.invocation("queues_full").lane, store::Lane::push);
    database.complete_all();
}

TEST_F(PendingLimitsTest, RejectsWhileThePartitionsTogetherHaveReachedTheLimit) {
    set_limit(2);
    store("a");
    EXPECT_TRUE(admits());
    store("b");
    refresh();
    EXPECT_FALSE(admits());
    EXPECT_TRUE(admits(request_for("unlimited")));
    EXPECT_TRUE(admits(request_for("q", "00000000-0000-0000-0000-000000000002")));
    set_limit(3);
    EXPECT_TRUE(admits());
    set_limit(0);
    EXPECT_FALSE(limits.any());
}

TEST_F(PendingLimitsTest, CountsOnlyWhilePushesArriveAndAtTheFirstOne) {
    set_limit(1);
    store("a");
    refresh();
    EXPECT_EQ(database.submitted("queues_full"), 0U);
    EXPECT_FALSE(admits());
    EXPECT_FALSE(admits());
    EXPECT_EQ(database.submitted("queues_full"), 1U);
    clock.advance(PendingLimits::kActiveFor);
    set_limit(5);
    EXPECT_EQ(database.submitted("queues_full"), 1U);
    EXPECT_TRUE(admits());
}

TEST_F(PendingLimitsTest, AFailedCountDoesNotFailThePush) {
    set_limit(1);
    const PushRequest request = request_for("q");
    const test::Started started(limits.admit(request));
    database.fail("queues_full", {Errc::unavailable, "no connection", ""});
    EXPECT_TRUE(started.result());
}

} // namespace
} // namespace queen::broker
