// Many long leases: rechecks stay cheap and do not delay new messages.
#include "hotlist_fixture.hpp"

#include <algorithm>

namespace queen::hotlist {
namespace {

using plugin::VerdictKind;

class ManyLeases : public HotListFixture {
protected:
    void lease(int count, Nanoseconds length = 1h) {
        remake({});
        warm();
        partitions.clear();
        for (int i = 0; i < count; ++i) {
            partitions.push_back("p" + std::to_string(i));
        }
        mark(partitions);
        lease_end = clock.now() + length;
        claim_all(VerdictKind::took_leased);
    }
    /// Gives every candidate the same verdict. @return the candidates, in order
    Names claim_all(VerdictKind verdict = VerdictKind::leased) {
        Names all;
        while (state() == plugin::ReadyState::ready) {
            auto taken = take();
            all.insert(all.end(), taken.names.begin(), taken.names.end());
            settle(std::move(taken), verdict, true, lease_end - clock.now());
        }
        return all;
    }
    /// Runs an idle consumer. @return the number of rechecks
    std::size_t idle(std::chrono::seconds length) {
        std::size_t rechecks = 0;
        for (; length > 0s; --length) {
            clock.advance(1s);
            rechecks += claim_all().size();
        }
        return rechecks;
    }
    /// How many candidates are offered before this partition, which must be among them.
    std::ptrdiff_t ahead_of(const std::string& partition) {
        const Names all = claim_all();
        const auto found = std::find(all.begin(), all.end(), partition);
        EXPECT_NE(found, all.end()) << partition;
        return found - all.begin();
    }

    Names partitions;
    SteadyTime lease_end;
};

TEST_F(ManyLeases, ThirtyTimesTheLeasesCostLessThanTwiceTheRechecks) {
    lease(1'000);
    EXPECT_EQ(idle(60s), 60'000u) << "each of them every second";
    lease(30'000);
    idle(30s);
    const auto rechecks = idle(60s);
    EXPECT_GE(rechecks, 60'000u) << "each of them at least every 30 s";
    EXPECT_LT(rechecks, 120'000u);
}

TEST_F(ManyLeases, ANewMessageWaitsBehindOneClaimOfRechecksAtMost) {
    lease(30'000);
    run_until(clock.now() + 5s); // all are due and nobody pops
    for (int i = 0; i < 100; ++i) {
        settle(take()); // a recheck that was not evaluated stays a recheck
    }
    mark({"new"});
    EXPECT_LE(ahead_of("new"), 16);
}

TEST_F(ManyLeases, AReseedDoesNotPutThemInLine) {
    lease(30'000);
    idle(46s);
    tick();
    page(partitions);
    done();
    mark({"new"});
    EXPECT_EQ(ahead_of("new"), 0);
}

TEST_F(ManyLeases, AReleaseThatRacesWithARecheckCostsASecond) {
    lease(30'000);
    idle(20s);
    clock.advance(30s);
    auto taken = take(kA, 1, 1);
    const auto partition = taken.names.at(0);
    list->learn(kOrders, partition, id_of(1));
    list->released(kOrders, "a", id_of(1), false);
    settle(std::move(taken), VerdictKind::leased);
    claim_all();
    clock.advance(1s);
    EXPECT_EQ(ahead_of(partition), 0);
}

TEST_F(ManyLeases, APushCancelsTheBackoff) {
    lease(30'000);
    idle(20s);
    mark({"p7"});
    clock.advance(1s);
    EXPECT_EQ(ahead_of("p7"), 0);
}

TEST_F(ManyLeases, TheBackoffDoesNotOutlastTheLease) {
    lease(30'000, 20s);
    idle(20s);
    clock.advance(Options{}.pad);
    EXPECT_EQ(claim_all(VerdictKind::empty).size(), 30'000u);
}

} // namespace
} // namespace queen::hotlist
