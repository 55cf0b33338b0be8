#pragma once
#include "core/broker/timers/timers_fixture.hpp"
#include "sweeper.hpp"

namespace queen::broker {

/// A driver and its host, each of which needs the other's address.
struct Firer final : plugin::TimerDriver {
    explicit Firer(const TimerFiring::Services& services, timers::Options options = {})
        : firing(services, std::shared_ptr<TimerDriver>(std::shared_ptr<void>(), this)),
          sweeper(options, clock, firing, [](plugin::LogLevel, std::string_view) {}) {}

    void start_cycle() {
        clock.advance(std::chrono::hours(1));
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
        database_.sql(
            "set client_min_messages = error; drop function if exists fail_append cascade");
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

} // namespace queen::broker
