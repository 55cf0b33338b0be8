#include "broker/maintenance/lease_purge.hpp"
#include "broker/retention/retention.hpp"
#include "core/broker/system/system_fixture.hpp"

namespace queen::broker {
namespace {

/// The tests supply the results of the statements. Partitions are numbered by their last byte.
class RetentionTaskTest : public SystemFixture {
protected:
    using Run = Started<Result<void>>;

    void make(std::size_t parallel = 1, std::size_t cap = 0) {
        retention_.emplace(database_, clock_,
                           Retention::Options{7, parallel, cap, true, 720h, 24h});
    }
    static std::string id(const std::string& number) {
        return "('01000000-0000-0000-0000-00000000000' || " + number + ")::uuid";
    }
    /// Returns a page with the partitions `first` to `last`.
    void list(int first, int last, bool has_work = true) {
        database_.substitute("retention_due",
                             "select " + id("9") + ", to_timestamp(100), " + id("n") +
                                 ", to_timestamp(200), to_timestamp(300), " +
                                 (has_work ? "true" : "false") + " from generate_series(" +
                                 std::to_string(first) + ", " + std::to_string(last) + ") n");
    }
    /// The same for partitions that are too young for the rule of age.
    void list_consumed(int first, int last) {
        database_.substitute(
            "retention_due",
            "select " + id("9") + ", to_timestamp(250), " + id("n") +
                ", to_timestamp(200), to_timestamp(300), true from generate_series(" +
                std::to_string(first) + ", " + std::to_string(last) + ") n");
    }
    /// An array of the partitions `first` to `last`.
    static std::string ids(int first, int last) {
        return "array(select " + id("n") + " from generate_series(" + std::to_string(first) + ", " +
               std::to_string(last) + ") n)";
    }
    /// Ends the oldest step. @return its partition
    int deletes(int segments, bool done = true) {
        const int partition = argument("retention_step", 0);
        database_.substitute("retention_step", "select " + std::to_string(segments) + ", 0, 0, " +
                                                   (done ? "true" : "false") + ", 0, 0, 0");
        return partition;
    }
    bool steps() const { return database_.waiting().at(0) == "retention_step"; }
    static bool interrupted(const Run& run) {
        return !run.result() && run.result().error().code == Errc::shutting_down;
    }

    const TaskLease lease_{clock_, SteadyTime::max(), stop_.get_token()};
    std::optional<Retention> retention_;
};

TEST_F(RetentionTaskTest, RunsEachPhaseToItsEndAndCountsWhatItDeleted) {
    make();
    const Run task(retention_->run(lease_));
    list(1, 1);
    EXPECT_EQ(argument("retention_step", 3), 7);
    database_.substitute("retention_step", "select 3, 25, 250, true, 1, 5, 50");
    list(5, 5);
    database_.substitute("retention_purge_step", "select 3, true");
    list(6, 6);
    database_.substitute("retention_max_wait_step", "select 4, 40, 400, true");
    database_.substitute("retention_cleanup_step", "select 2, false, now(), " + id("8"));
    EXPECT_EQ(argument("retention_cleanup_step", 3), 8);
    database_.substitute("retention_cleanup_step", "select 2, true, now(), null::uuid");
    database_.substitute("retention_keys_step", "select 0, true, null::uuid, null::uuid");
    database_.substitute("retention_history_step", "select 5, false");
    database_.substitute("retention_history_step", "select 5, true");
    EXPECT_TRUE(task.result());
    const auto stats = retention_->stats();
    EXPECT_EQ(stats.removed[0].segments, 2);
    EXPECT_EQ(stats.removed[1].messages, 5);
    EXPECT_EQ(stats.removed[2].bytes, 400);
    EXPECT_EQ(stats.hash_rows, 3);
    EXPECT_EQ(stats.partitions, 4);
    EXPECT_EQ(stats.records, 10);
    EXPECT_EQ(stats.steps, 8u);
    EXPECT_THAT(stats.due, ElementsAre(1u, 1u, 1u));
}

TEST_F(RetentionTaskTest, CleanupsAreAMinuteApart) {
    make();
    for (const auto& [wait, cleanups] : {std::pair{0s, 1u}, {59s, 1u}, {1s, 2u}}) {
        pass(wait);
        const Run task(retention_->run(lease_));
        run();
        EXPECT_TRUE(task.result());
        EXPECT_EQ(database_.submitted("retention_cleanup_step"), cleanups);
    }
}

TEST_F(RetentionTaskTest, StepsAreLimitedAndAnUnfinishedPartitionGoesLast) {
    make(2);
    const Run task(retention_->run(lease_));
    list(1, 4);
    EXPECT_EQ(database_.waiting().size(), 2u);
    EXPECT_THAT((std::vector{deletes(7, false), deletes(1), deletes(1), deletes(1), deletes(1)}),
                ElementsAre(1, 2, 3, 4, 1));
    run();
    EXPECT_TRUE(task.result());
}

TEST_F(RetentionTaskTest, ConsumedPartitionsShareStepsAndTheUnfinishedGetTheirOwn) {
    make();
    const Run task(retention_->run(lease_));
    list_consumed(1, 9); // a step has no more partitions than the batch of seven
    database_.substitute("retention_shared_step", "select 6, 60, 600, " + ids(1, 6));
    database_.substitute("retention_shared_step", "select 1, 10, 100, " + ids(9, 9));
    EXPECT_THAT((std::vector{deletes(7, false), deletes(1), deletes(1)}), ElementsAre(7, 8, 7));
    list(1, 3);
    database_.substitute("retention_shared_purge_step", "select 4, " + ids(1, 2));
    EXPECT_EQ(argument("retention_purge_step", 0), 3);
    database_.substitute("retention_purge_step", "select 1, true");
    run();
    EXPECT_TRUE(task.result());
    EXPECT_EQ(retention_->stats().removed[1].messages, 70);
    EXPECT_EQ(retention_->stats().hash_rows, 5);
}

TEST_F(RetentionTaskTest, APartitionWithNothingToDeleteGetsAStepAsSoonAsThatChanges) {
    make();
    for (const bool has_work : {false, false, true}) {
        const Run task(retention_->run(lease_));
        list(1, 1, has_work);
        ASSERT_EQ(steps(), has_work);
        run();
    }
    EXPECT_EQ(retention_->stats().backed_off, 2u);
}

TEST_F(RetentionTaskTest, TheNextRunContinuesAfterTheCap) {
    make(1, 1);
    for (const int deleted : {0, 1}) {
        const Run task(retention_->run(lease_));
        EXPECT_EQ(argument("retention_due", 3), deleted == 0 ? -1 : 4);
        list(4, 4);
        deletes(deleted);
        run();
        EXPECT_EQ(interrupted(task), deleted > 0) << "if it is behind, it is due again at once";
    }
    for (const int after : {4, -1}) { // the end of the list resets the position
        const Run task(retention_->run(lease_));
        EXPECT_EQ(argument("retention_due", 3), after);
        run();
    }
}

TEST_F(RetentionTaskTest, ALockedPartitionIsSkippedAndAnotherErrorEndsTheRun) {
    make();
    const Run task(retention_->run(lease_));
    list(1, 3);
    database_.fail("retention_step", {Errc::transient, "locked", "55P03"});
    database_.fail("retention_step", outage_);
    EXPECT_EQ(task.result().error().message, "down");
    EXPECT_EQ(retention_->stats().failed_steps, 2u);
}

TEST_F(RetentionTaskTest, AStopEndsARunBetweenSteps) {
    make();
    const Run task(retention_->run(lease_));
    list(1, 3);
    stop_.request_stop();
    deletes(1);
    EXPECT_TRUE(interrupted(task));
}

TEST_F(RetentionTaskTest, WatermarksAreRepairedPageByPageUntilAStop) {
    make();
    const Run task(retention_->repair_watermarks(lease_));
    database_.substitute("retention_walk_step", "select 100, 3, " + id("4") + ", false");
    EXPECT_EQ(argument("retention_walk_step", 0), 4);
    stop_.request_stop();
    database_.substitute("retention_walk_step", "select 100, 3, " + id("5") + ", false");
    EXPECT_TRUE(interrupted(task));
    EXPECT_EQ(retention_->stats().repaired, 6u);
}

TEST_F(RetentionTaskTest, AnInterruptedLeasePurgeContinuesWhereItStopped) {
    const BatchStep step = lease_purge_step(database_);
    stop_.request_stop();
    for (const auto& [at_start, more] : {std::pair{true, true}, {false, false}, {true, false}}) {
        const Run task(run_batches(step, lease_));
        EXPECT_EQ(argument("lease_purge_step", 0) == 0, at_start);
        database_.substitute("lease_purge_step", more ? "select true" : "select false");
        EXPECT_EQ(interrupted(task), more);
    }
}

} // namespace
} // namespace queen::broker
