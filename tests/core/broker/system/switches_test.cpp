#include "broker/peers/switches.hpp"
#include "core/broker/system/system_fixture.hpp"

#include <random>

namespace queen::broker {
namespace {

class SwitchesTest : public SystemFixture {
protected:
    SwitchesTest() { database_.sql("delete from queen.system_state"); }

    void set_elsewhere(bool paused) {
        database_.sql(std::string("select queen.set_switch_v1('pop_maintenance_mode', ") +
                      (paused ? "true)" : "false)"));
    }
    SwitchStates stored() {
        Switches other(database_, ticker_, workers_, clock_, {});
        other.request_reload();
        run();
        return other.known();
    }

    std::vector<std::string> log_;
    Switches switches_{
        database_,
        ticker_,
        workers_,
        clock_,
        {.log = [this](const std::string& line) { log_.push_back(line); },
         .changed = [this](SwitchKey, bool) { log_.emplace_back("changed"); },
         .stored = [this](SwitchKey key, bool) { log_.emplace_back(subject_of(key)); }}};
};

TEST_F(SwitchesTest, AreReloadedSoonAfterTheStartAndThenAtEachInterval) {
    start(switches_.run(stop_.get_token()));
    for (const auto& [wait, paused] : {std::pair{5s, true}, {60s, false}, {60s, true}}) {
        set_elsewhere(paused);
        pass(wait - 1ms);
        EXPECT_THAT(database_.waiting(), IsEmpty());
        pass(1ms);
        run();
        EXPECT_EQ(switches_.pops_paused(), paused);
    }
    stop_.request_stop();
    run();
    EXPECT_TRUE(ended_);
}

TEST_F(SwitchesTest, AnOutageKeepsTheCachedValuesAndIsLoggedOnce) {
    const Started set(switches_.set(SwitchKey::pop_maintenance, true));
    run();
    for (int i = 0; i < 2; ++i) {
        switches_.request_reload();
        database_.fail("read_switches", outage_);
    }
    EXPECT_TRUE(switches_.pops_paused());
    EXPECT_THAT(log_, ElementsAre("pop maintenance on", "changed", "pop_maintenance",
                                  "cannot reload the switches, keeping pop_maintenance=on "
                                  "reason=\"down\""));
}

TEST_F(SwitchesTest, RequestsDuringAReloadShareOneMore) {
    switches_.request_reload();
    database_.commit("read_switches");
    set_elsewhere(true);
    for (int i = 0; i < 10; ++i) {
        switches_.request_reload();
    }
    run();
    EXPECT_TRUE(switches_.pops_paused());
    EXPECT_EQ(database_.submitted("read_switches"), 2u);
}

TEST_F(SwitchesTest, AnOlderReadDoesNotUndoAChange) {
    switches_.request_reload();
    database_.commit("read_switches");
    const Started set(switches_.set(SwitchKey::kv, false));
    while (!database_.waiting().empty()) { // the newest statement returns first
        database_.complete(database_.waiting().back());
        workers_.run_all();
    }
    EXPECT_TRUE(set.result());
    EXPECT_FALSE(switches_.kv());
}

TEST_F(SwitchesTest, TheCacheMatchesTheDatabaseAfterAnyOrderOfChangesAndErrors) {
    std::minstd_rand random(1);
    for (int round = 0; round < 60; ++round) {
        for (int action = 0; action < 12; ++action) {
            const auto waiting = database_.waiting();
            const auto choice = random() % (waiting.empty() ? 3 : 6);
            const auto name = waiting.empty() ? "" : waiting[random() % waiting.size()];
            if (choice == 0) {
                const auto key = static_cast<SwitchKey>(random() % 5);
                spawn(switches_.set(key, random() % 2 == 0), [](const Result<void>&) {});
            } else if (choice == 1) {
                set_elsewhere(random() % 2 == 0);
                switches_.request_reload();
            } else if (choice == 2) {
                workers_.run_one();
            } else if (choice == 3) {
                database_.commit(name);
            } else if (choice == 4 && name == "set_switch") {
                database_.fail(name, outage_); // a lost response, if it was committed
            } else {
                database_.complete(name);
            }
        }
        run();
        ASSERT_EQ(switches_.known(), stored()) << "round " << round;
    }
}

} // namespace
} // namespace queen::broker
