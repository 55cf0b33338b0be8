// The counters of the pop path that only unusual results change.
#include "broker/candidates/counted_source.hpp"
#include "core/broker/pop/pop_fixture.hpp"

namespace queen::broker {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

using CountingTest = PopFixture;

TEST_F(CountingTest, PopsAreCountedByTheirResult) {
    const auto& counted = activity_->pop;
    const auto empty = counted.empty.value();
    push("p", 5);
    offer({"p"}, 1);
    start(request());
    workers_.run_all();
    database_.fail("pop_list", {Errc::store_failed, "rejected", {}});
    run();
    EXPECT_EQ(counted.failed.value(), 1u);
    EXPECT_EQ(pop(pinned(request(), "p")), "p*5");
    EXPECT_EQ(counted.taken.value(), 1u);
    EXPECT_EQ(counted.messages.value(), 5u);
    EXPECT_EQ(counted.lag.snapshot().count(), 5u);
    EXPECT_EQ(counted.empty.value(), empty);
    EXPECT_EQ(pop(pinned(request(), "p")), "");
    EXPECT_EQ(counted.empty.value(), empty + 1);
    deliveries_.clear();
    run();
    EXPECT_EQ(counted.given_back.value(), 1u);
}

TEST_F(CountingTest, WakeUpsAreCountedByTheirCause) {
    start(waiting());
    start(waiting());
    run();
    EXPECT_THAT(parking_.parked_by_queue(), ElementsAre(Pair(queue_, 2)));
    wake();
    EXPECT_EQ(parking_.statistics().woken, 1u);
    const auto place = parking_.enter({.gate = key_, .group = "g", .partition = {}, .labels = {}});
    parking_.pass_on(*place);
    EXPECT_EQ(parking_.statistics().passed_on, 1u);
}

TEST_F(CountingTest, ParkedPopsAreCountedByQueueWhateverHappensToThem) {
    std::vector<std::unique_ptr<Parking::Place>> places;
    struct Deaf final : Waiter {
        void resume() override {}
    };
    const auto park = [&](const std::string& gate) {
        places.push_back(
            parking_.enter({.gate = gate, .group = "g", .partition = {}, .labels = {}}));
        parking_.ticket(*places.back());
        EXPECT_TRUE(parking_.park(*places.back(), std::make_shared<Deaf>(), SteadyTime::max()));
    };
    for (int i = 0; i < 5000; ++i) { // more than one lock's share of a shard
        park(queue_key("t", "q" + std::to_string(i)));
    }
    park(queue_key("t", "many"));
    park(queue_key("t", "many"));
    park(queue_key("u", "many"));
    park(discovery_gate("t"));
    auto all = parking_.parked_by_queue();
    EXPECT_EQ(all.size(), 5002u) << "one a gate, discoveries left out";
    std::sort(all.begin(), all.end());
    EXPECT_THAT(std::vector(all.begin(), all.begin() + 2),
                ElementsAre(Pair("many", 1), Pair("many", 2)));
    places.erase(places.begin() + 5000); // one of two of a queue goes without a wake
    all = parking_.parked_by_queue();
    std::sort(all.begin(), all.end());
    EXPECT_THAT(std::vector(all.begin(), all.begin() + 2),
                ElementsAre(Pair("many", 1), Pair("many", 1)));
    EXPECT_TRUE(parking_.leave(*places[0]));
    places.pop_back();
    EXPECT_EQ(parking_.parked_by_queue().size(), 5001u);
    parking_.close();
    EXPECT_THAT(parking_.parked_by_queue(), IsEmpty());
    EXPECT_EQ(parking_.parked(), 0u);
}

TEST_F(CountingTest, ACountedSourceForwardsItsCalls) {
    CountedSource counted(source_);
    const std::array<plugin::Mark, 2> marks{{{"a", {}, 3}, {"b", {}, 1}}};
    counted.mark({"t\x1fq", "t", "q"}, {}, plugin::Origin::push, marks);
    EXPECT_EQ(counted.counters().marks.value(), 2u) << "partitions, not messages";
    EXPECT_THAT(source_->marks, ElementsAre("q/a*3", "q/b*1"));
    counted.released({"t\x1fq", "t", "q"}, "g", {}, true);
    counted.forget("t", "q", {});
    EXPECT_THAT(source_->releases, ElementsAre("q g covered"));
    EXPECT_THAT(source_->forgotten, ElementsAre("q"));
}

} // namespace
} // namespace queen::broker
