// The shipped timer driver on a real database.
#include "core/broker/timers/sweeper_fixture.hpp"
namespace queen::broker {
namespace {

using namespace std::chrono_literals;

TEST_F(SweeperOnDatabase, FiresOnlyWhatIsDue) {
    schedule_many(250, 2);
    TimerOp later = timer("later");
    later.delay = 1h;
    schedule({later});
    run_cycles(2);
    EXPECT_EQ(stored(), "250");
    EXPECT_EQ(waiting(), "later");
    EXPECT_EQ(metrics_.fired.value(), 250U);
}

TEST_F(SweeperOnDatabase, InterleavedBrokersFireEachTimerOnce) {
    schedule_many(2000, 20);
    Firer other(services(), {.parallelism = 2});
    for (int i = 0; i < 100 && !waiting().empty(); ++i) {
        other.start_cycle();
        run_cycles(1);
    }
    EXPECT_EQ(stored(), "2000");
    EXPECT_EQ(metrics_.fired.value(), 2000U);
}

TEST_F(SweeperOnDatabase, AnInvalidDestinationDelaysNoOther) {
    schedule_many(199, 49);
    schedule({timer("poison", "p", "bad")});
    fail_appends("22023", "bad");
    run_cycles(1);
    EXPECT_EQ(stored(), "199");
    EXPECT_EQ(waiting("attempts = 1"), "poison");
    run_cycles(4);
    EXPECT_EQ(waiting(), "");
    EXPECT_EQ(
        database_.sql("select timer_key from queen.log_dlq where consumer_group = '__timer__'"),
        "poison");
    EXPECT_EQ(metrics_.dead_letters.value(), 1U);
    EXPECT_EQ(metrics_.poisoned.value(), 5U);
}

TEST_F(SweeperOnDatabase, AFullDiskUsesNoAttempts) {
    schedule_many(100, 2);
    fail_appends("53100");
    run_cycles(10);
    EXPECT_EQ(stored(), "0");
    EXPECT_EQ(waiting("attempts > 0"), "");
    EXPECT_GE(metrics_.transient_failures.value(), 10U);
    fail_appends("");
    run_cycles(2);
    EXPECT_EQ(stored(), "100");
}

TEST_F(SweeperOnDatabase, ACorruptPayloadBecomesADeadLetterAndDelaysNoOther) {
    schedule_many(10, 1);
    database_.sql("update queen.log_timers set payload_zstd = true where timer_key = 'k3'");
    run_cycles(1);
    EXPECT_EQ(stored(), "9");
    EXPECT_EQ(waiting("last_error like 'timer ''k3'' of queue%'"), "k3");
    run_cycles(4);
    EXPECT_EQ(waiting(), "");
    EXPECT_EQ(metrics_.dead_letters.value(), 1U);
}

} // namespace
} // namespace queen::broker
