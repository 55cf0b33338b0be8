// The shipped timer driver on a real database.
#include "core/broker/timers/timers_fixture.hpp"
#include "sweeper.hpp"

namespace queen::broker {
namespace {

using namespace std::chrono_literals;

/// A driver and its host, each of which needs the other's address.
struct Firer final : plugin::TimerDriver {
    explicit Firer(const TimerFiring::Services& services, timers::Options options = {})
        : firing(services, std::shared_ptr<TimerDriver>(std::shared_ptr<void>(), this)),
          sweeper(options, clock, firing, [](plugin::LogLevel, std::string_view) {}) {}

    void start_cycle() {
        clock.advance(1h);
        sweeper.tick(clock.now());
    }
    void stop() override {}
    void scheduled(SteadyTime /*earliest*/) override {}
    void answered(plugin::TimerCall call, const plugin::TimerAnswer& answer) override {
        sweeper.answered(call, answer);
    }
    SteadyTime tick(SteadyTime now) override { return now; }

    test::ManualClock clock;
    TimerFiring firing;
    timers::Sweeper sweeper;
};

class SweeperOnDatabase : public TimersFixture {
protected:
    ~SweeperOnDatabase() override { fail_appends(""); }

    void schedule_many(int count, int queues) {
        std::vector<TimerOp> ops;
        ops.reserve(static_cast<std::size_t>(count));
        for (int i = 0; i < count; ++i) {
            ops.push_back(timer("k" + std::to_string(i), "p" + std::to_string(i % 7),
                                "q" + std::to_string(i % queues)));
        }
        schedule(std::move(ops));
    }
    /// Ends every backoff before each cycle.
    void run_cycles(int count) {
        for (int i = 0; i < count; ++i) {
            database_.sql(
                "update queen.log_timers set claimed_until = null where claim_token is null");
            firer_.start_cycle();
            database_.complete_all();
        }
    }
    /// @param state the SQLSTATE of appends to these queues; "" lets them succeed again
    void fail_appends(const std::string& state, const std::string& queues = "%") {
        database_.sql("drop function if exists fail_append cascade");
        if (!state.empty()) {
            database_.sql(
                "create function fail_append() returns trigger language plpgsql as $$ begin "
                "perform from queen.log_partitions p join queen.queues q on q.id = p.queue_id "
                "where p.id = new.partition_id and q.name like '" +
                queues +
                "'; "
                "if found then raise sqlstate '" +
                state +
                "'; end if; return new; end $$; "
                "create trigger fail_append before insert on queen.log_segments "
                "for each row execute function fail_append()");
        }
    }

    Firer firer_{services()};
};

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
