// gather: the messages of a steady load share a claim.
#include "core/broker/pop/pop_fixture.hpp"
#include "settings/settings.hpp"

#include <random>

namespace queen::broker {
namespace {

class GatheringPops : public PopFixture {
protected:
    GatheringPops() {
        configure(R"({"ordering":"none"})");
        source_->offers = [this](std::uint32_t) {
            const bool is_ready = std::exchange(source_->readiness, {}).partitions > 0;
            return is_ready ? Names{"p"} : Names{};
        };
    }
    void open_pop(std::int32_t batch = 10, std::chrono::milliseconds gather = 25ms) {
        auto wanted = waiting(batch);
        wanted.gather = gather;
        pop(wanted);
    }
    void report_ready(std::uint64_t messages) {
        source_->readiness = {plugin::ReadyState::ready, 1, messages};
    }
    void arrive(int messages = 1, std::int32_t priority = 0,
                plugin::Origin origin = plugin::Origin::peer) {
        push("p", messages);
        report_ready(source_->readiness.messages + static_cast<std::uint64_t>(messages));
        const Arrival arrival{.partition = "p", .partition_id = {}, .priority = priority};
        announcer_.arrived(kDefaultTenant, queue_, origin, {&arrival, 1});
        run();
    }
    /// Delivers messages every 50 ms, for as long as the broker needs to measure their rate.
    void load(int messages) {
        for (int i = 0; i < 6; ++i) {
            pass(i == 0 ? 1s : 50ms);
            open_pop();
            arrive(messages);
        }
        EXPECT_EQ(std::exchange(results_, {}).size(), 6U);
    }
    bool holds_the_next_message() {
        results_.clear();
        open_pop();
        arrive();
        return results_.empty();
    }
};

TEST_F(GatheringPops, TheMessagesOfABusyQueueShareOneClaim) {
    load(10);
    const auto before = claims();
    for (int worker = 0; worker < 3; ++worker) {
        open_pop();
    }
    arrive();
    pass(24ms);
    arrive(2);
    EXPECT_EQ(results_, Names{});
    pass(1ms);
    EXPECT_EQ(results_, Names{"p*3"});
    EXPECT_EQ(claims(), before + 1);
    EXPECT_TRUE(deliveries_.back().info().gathers);
}

TEST_F(GatheringPops, AQuietQueueHoldsNothing) {
    load(5);
    EXPECT_FALSE(holds_the_next_message());
    EXPECT_FALSE(deliveries_.back().info().gathers);
}

TEST_F(GatheringPops, TheFirstMessageAfterAPauseIsNotHeld) {
    load(10);
    pass(26ms);
    EXPECT_FALSE(holds_the_next_message());
}

TEST_F(GatheringPops, APopWithoutTheParameterIsNotHeld) {
    load(10);
    open_pop(10, 0ms);
    arrive();
    EXPECT_EQ(results_, Names{"p*1"});
    EXPECT_FALSE(deliveries_.back().info().gathers);
}

TEST_F(GatheringPops, APriorityEndsTheHold) {
    load(10);
    ASSERT_TRUE(holds_the_next_message());
    arrive(1, 3);
    EXPECT_EQ(results_, Names{"p*2"});
    EXPECT_TRUE(holds_the_next_message());
}

TEST_F(GatheringPops, TheNextStepOfAWorkflowEndsTheHold) {
    load(10);
    for (const auto origin : {plugin::Origin::transaction, plugin::Origin::timer}) {
        ASSERT_TRUE(holds_the_next_message());
        arrive(1, 0, origin);
        EXPECT_EQ(results_, Names{"p*2"});
    }
}

TEST_F(GatheringPops, TheRestOfABacklogIsNotHeld) {
    load(10);
    open_pop();
    arrive(12);
    report_ready(2);
    open_pop();
    EXPECT_EQ(results_, (Names{"p*10", "p*2"}));
}

TEST_F(GatheringPops, ABacklogWhoseMessagesTheSourceHasNotCountedIsNotHeld) {
    load(10);
    push("p", 10);
    source_->readiness = {plugin::ReadyState::ready, 2, 2};
    open_pop();
    pass(25ms);
    ASSERT_EQ(results_, Names{"p*10"});
    EXPECT_FALSE(deliveries_.back().info().gathers);
    EXPECT_FALSE(holds_the_next_message());
}

TEST_F(GatheringPops, AQueueWithALimitHoldsNothing) {
    configure(R"({"ordering":"none","maxRunning":1000})");
    load(10);
    EXPECT_FALSE(holds_the_next_message());
}

TEST_F(GatheringPops, ASourceThatDoesNotCountCausesNoHold) {
    load(10);
    push("p");
    report_ready(0);
    open_pop();
    EXPECT_EQ(results_, Names{"p*1"});
}

TEST_F(GatheringPops, TheQueuesOwnWaitAppliesUnchanged) {
    load(10);
    pops_.configured(kDefaultTenant, queue_, {{0s, 0s, clock_.now()}, 5s});
    ASSERT_TRUE(holds_the_next_message());
    arrive(1, 3);
    pass(5s - 1ms);
    EXPECT_EQ(results_, Names{});
    pass(1ms);
    EXPECT_EQ(results_, Names{"p*2"});
}

TEST_F(GatheringPops, AnAckEndsTheHoldsOnlyIfMessagesHaveWaitedForIt) {
    struct OrderedSource : plugin::CandidateSource {
        plugin::Readiness peek(const plugin::Scope& /*scope*/) override { return readiness; }
        plugin::Selection take(const plugin::Take& /*take*/, plugin::Names& /*out*/) override {
            return {};
        }
        void settle(const plugin::Scope& /*scope*/, std::unique_ptr<plugin::Cookie> /*cookie*/,
                    std::span<const plugin::Verdict> /*verdicts*/) override {}
        void released(const plugin::Queue& /*queue*/, std::string_view /*group*/,
                      const Uuid& /*id*/, bool /*covered*/) override {
            readiness.partitions += waiting;
        }
        plugin::Readiness readiness;
        std::uint64_t waiting = 0;
    };
    load(10);
    const auto source = std::make_shared<OrderedSource>();
    sources_.replace({{"ordered", source}}, "ordered", {});
    const auto group = announcer_.gathering().find(key_, "g");
    group->note_claim(group->view(clock_.now()), {1, true, 25ms, source});
    for (const std::uint64_t waiting : {0, 1}) {
        source->waiting = waiting;
        announcer_.released(kDefaultTenant, queue_, "p", {}, "g", true);
        EXPECT_EQ(group->view(clock_.now()).holds, waiting == 0);
    }
}

/// Feeds a trial with claims, at one rate while it holds and at another while it does not.
class HoldTrials : public testing::Test {
protected:
    /// @return the share of the time with holds
    double run(double with_holds, double without, Nanoseconds length, bool at_random = false) {
        Nanoseconds held{};
        for (const SteadyTime end = now_ + length; now_ < end; now_ += kGather) {
            if (trial_.holds()) {
                trial_.note_hold();
                held += kGather;
            }
            const double mean = (trial_.holds() ? with_holds : without) * kGather / 1s;
            arrived_ += at_random ? std::poisson_distribution(mean)(random_) : mean;
            if (const auto messages = static_cast<std::uint64_t>(arrived_); messages > 0) {
                trial_.note_claim(messages, true, kGather, now_ + kGather);
                arrived_ -= static_cast<double>(messages);
            }
        }
        return std::chrono::duration<double>(held) / length;
    }

private:
    static constexpr std::chrono::milliseconds kGather{25};
    HoldTrial trial_;
    SteadyTime now_{1h};
    double arrived_ = 0;
    std::mt19937 random_{1};
};

TEST_F(HoldTrials, IndependentArrivalsAreHeld) {
    EXPECT_GT(run(250, 250, 60s), 0.9);
    EXPECT_GT(run(250, 250, 600s, true), 0.65);
    EXPECT_GT(run(1000, 1000, 600s, true), 0.9);
}

TEST_F(HoldTrials, AFallingLoadIsNotTakenForTheirEffect) {
    double held = 0;
    for (int i = 0; i < 16; ++i) {
        const double rate = 10'000 * std::pow(0.8, i);
        held += run(rate, rate, 250ms) / 16;
    }
    EXPECT_GT(held, 0.7);
}

TEST_F(HoldTrials, SlowArrivalsAreNeverHeld) {
    EXPECT_EQ(run(150, 150, 60s), 0);
}

TEST_F(HoldTrials, ArrivalsThatWaitForTheConsumersAreHeldOnlyOnTrial) {
    EXPECT_LT(run(40, 250, 60s), 0.06);
    EXPECT_LT(run(500, 570, 60s), 0.06);
}

TEST_F(HoldTrials, TheDecisionFollowsAChangeOfTheLoad) {
    run(300, 300, 60s);
    EXPECT_LT(run(380, 570, 60s), 0.15);
    EXPECT_GT(run(300, 300, 60s), 0.65);
}

} // namespace
} // namespace queen::broker
