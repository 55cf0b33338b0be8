// minPopWaitTime: pops that wait for a fuller batch.
#include "core/broker/pop/pop_fixture.hpp"

namespace queen::broker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class FullerBatches : public PopFixture {
protected:
    FullerBatches() {
        configure(R"({"minPopWaitTime":5000,"namespace":")" + queue_ + "\"}");
        pops_.configured(kDefaultTenant, queue_, {{0s, 0s, clock_.now()}, 5s});
        source_->offers = [](std::uint32_t) { return Names{"p"}; };
    }
    void arrive(int messages) {
        push("p", messages);
        source_->readiness.state = plugin::ReadyState::ready;
        source_->readiness.partitions = 1;
        source_->readiness.messages += static_cast<std::uint64_t>(messages);
        wake();
    }
    /// @return the results that came exactly after this time
    Names results_after(Nanoseconds time) {
        pass(time - 1ms);
        EXPECT_THAT(results_, IsEmpty());
        pass(1ms);
        return results_;
    }
};

TEST_F(FullerBatches, APartialBatchWaitsForTheQueuesTime) {
    pop(waiting(10));
    pass(1s);
    arrive(3);
    EXPECT_THAT(results_after(5s), ElementsAre("p*3"));
    EXPECT_EQ(claims(), 1u);
    EXPECT_EQ(activity_->pop.fill_waits.value(), 1u);
    EXPECT_EQ(activity_->pop.fill_wait_micros.value(), 5'000'000u);
}

TEST_F(FullerBatches, TheWaitEndsWhenTheBatchIsFull) {
    pop(waiting(10));
    arrive(9);
    EXPECT_EQ(claims(), 0u);
    arrive(1);
    EXPECT_THAT(results_, ElementsAre("p*10"));
}

TEST_F(FullerBatches, TheTimeoutDeliversAPartialBatch) {
    pop(waiting(10, 2s));
    arrive(3);
    EXPECT_THAT(results_after(2s), ElementsAre("p*3"));
}

TEST_F(FullerBatches, APopThatDoesNotWaitTakesWhatThereIs) {
    arrive(1);
    EXPECT_EQ(pop(request(10)), "p*1");
}

TEST_F(FullerBatches, ADiscoveryTakesWhatThereIs) {
    arrive(1);
    EXPECT_EQ(pop(discovery(waiting(10))), "p*1");
}

TEST_F(FullerBatches, HeldPopsDoNotStarveASmallerOne) {
    pop(waiting(10));
    pop(waiting(10));
    pop(waiting(1));
    arrive(1);
    EXPECT_THAT(results_, ElementsAre("p*1"));
}

TEST_F(FullerBatches, TheWaitStartsAgainAfterAnotherBrokerTookTheMessages) {
    pop(waiting(10));
    arrive(3);
    source_->readiness = {};
    pass(20s);
    EXPECT_EQ(claims(), 0u);
    arrive(3);
    EXPECT_THAT(results_after(5s), ElementsAre("p*6"));
}

TEST_F(FullerBatches, ANewSettingAppliesToPopsThatAlreadyWait) {
    pop(waiting(10));
    arrive(3);
    pops_.configured(kDefaultTenant, queue_, {{0s, 0s, clock_.now()}, 0s});
    wake();
    EXPECT_THAT(results_, ElementsAre("p*3"));
}

TEST_F(FullerBatches, WithoutAnEstimateOneProbeStartsTheFullWait) {
    source_->readiness.state = plugin::ReadyState::ask_store;
    push("p");
    push("named");
    pop(waiting(10));
    pop(pinned(waiting(10), "named"));
    wake();
    EXPECT_THAT(results_after(5s), testing::UnorderedElementsAre("p*1", "named*1"));
    EXPECT_EQ(probes(), 2u);
}

TEST_F(FullerBatches, AConflatingGroupCountsPartitions) {
    auto wanted = waiting(2);
    wanted.group = "newest";
    wanted.conflation = true;
    pop(wanted);
    arrive(100);
    EXPECT_THAT(results_after(5s), ElementsAre("p*1"));
}

} // namespace
} // namespace queen::broker
