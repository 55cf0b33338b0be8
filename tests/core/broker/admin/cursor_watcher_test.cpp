#include "broker/groups/cursor_changes.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"

#include <gmock/gmock.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;

class CursorChanges : public testing::Test {
protected:
    CursorChanges() {
        database_.sql("delete from queen.hotlist_repairs");
        spawn(watcher_.run(stop_.get_token()));
    }
    ~CursorChanges() override {
        stop_.request_stop();
        database_.complete_all();
        workers_.run_all();
    }

    /// @param partition an SQL expression
    void record(const std::string& group, int second, const std::string& partition = "null") {
        database_.sql("delete from queen.hotlist_repairs where consumer_group = '" + group + "'");
        database_.sql(
            "insert into queen.hotlist_repairs (queue_name, consumer_group, partition_name, "
            "repair_at, reason) values ('q', '" +
            group + "', " + partition + ", to_timestamp(" + std::to_string(second) + "), 'seek')");
    }
    void wait() {
        ticker_.advance(5s);
        workers_.run_all();
    }
    /// Completes the running poll and starts the next one. Returns what was applied.
    std::vector<std::string> poll() {
        database_.complete();
        wait();
        return std::exchange(applied_, {});
    }
    void apply(const CursorChange& change) {
        if (change.group == failing_) {
            throw std::bad_alloc();
        }
        applied_.push_back(change.group + "/" + change.partition.value_or("*"));
    }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;
    std::vector<std::string> applied_;
    std::string failing_;
    std::stop_source stop_;
    CursorWatcher watcher_{
        database_, ticker_, workers_, clock_, {.interval = 4s, .apply = [this](const auto& change) {
                                                   apply(change);
                                               }}};
};

TEST_F(CursorChanges, EachChangeIsAppliedOnceEvenIfItCommitsLate) {
    record("g", 10);
    EXPECT_THAT(poll(), ElementsAre("g/*"));
    EXPECT_THAT(poll(), IsEmpty());
    record("g", 11, "'p'");
    record("late", 1);
    EXPECT_THAT(poll(), UnorderedElementsAre("g/p", "late/*"));
    record("g", 11);
    EXPECT_THAT(poll(), ElementsAre("g/*")) << "the same time, but another partition";
}

TEST_F(CursorChanges, PartitionsAreAppliedOneByOneUntilThereAreTooMany) {
    const auto note = [&](const std::string& range) {
        database_.sql("select queen._note_repair('00000000-0000-0000-0000-000000000001', 'q', 'g', "
                      "'p' || n, 'resumed') from generate_series(" +
                      range + ") n");
    };
    note("1, 1");
    EXPECT_THAT(poll(), ElementsAre("g/p1"));
    note("2, 3");
    EXPECT_THAT(poll(), UnorderedElementsAre("g/p2", "g/p3"));
    note("4, 65");
    EXPECT_THAT(poll(), ElementsAre("g/*"));
    note("1, 1");
    EXPECT_THAT(poll(), ElementsAre("g/p1"));
}

TEST_F(CursorChanges, AFailedPollNeitherLosesNorRepeatsAChange) {
    record("g", 10);
    EXPECT_THAT(poll(), ElementsAre("g/*"));
    record("h", 10);
    database_.fail("repairs", {Errc::unavailable, "no database", {}});
    wait();
    EXPECT_THAT(poll(), ElementsAre("h/*"));
}

TEST_F(CursorChanges, AChangeThatThrowsIsRetriedAndHoldsNoOtherBack) {
    for (const char* group : {"a", "b", "c"}) {
        record(group, 10);
    }
    failing_ = "b";
    EXPECT_THAT(poll(), UnorderedElementsAre("a/*", "c/*"));
    failing_.clear();
    EXPECT_THAT(poll(), ElementsAre("b/*"));
}

TEST_F(CursorChanges, HintsDuringAPollCauseOneMorePoll) {
    database_.commit();
    record("g", 10);
    watcher_.poll_soon();
    watcher_.poll_soon();
    workers_.run_all();
    ASSERT_EQ(database_.waiting().size(), 1U);
    database_.complete();
    workers_.run_all();
    database_.complete();
    workers_.run_all();
    EXPECT_THAT(applied_, ElementsAre("g/*"));
    EXPECT_THAT(database_.waiting(), IsEmpty());
}

TEST_F(CursorChanges, AHintEndsThePauseAndAStopEndsTheLoop) {
    database_.complete();
    const auto pause = ticker_.next().value_or(SteadyTime{}) - clock_.now();
    EXPECT_TRUE(pause >= 3s && pause <= 5s);
    watcher_.poll_soon();
    workers_.run_all();
    database_.complete();
    EXPECT_EQ(ticker_.pending(), 1U);
    stop_.request_stop();
    wait();
    EXPECT_EQ(database_.submitted("repairs"), 2U);
    EXPECT_EQ(ticker_.pending(), 0U);
}

} // namespace
} // namespace queen::broker
