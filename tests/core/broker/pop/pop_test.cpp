// Polls, waits and deliveries.
#include "core/broker/pop/pop_fixture.hpp"

namespace queen::broker {
namespace {

using plugin::ReadyState;
using testing::ElementsAre;
using testing::IsEmpty;

class Pops : public PopFixture {};

TEST_F(Pops, AQuietSourceCostsAWaitingPopNoStatement) {
    EXPECT_EQ(pop(waiting()), "waits");
    pass(30s);
    EXPECT_THAT(results_, ElementsAre(""));
    EXPECT_EQ(probes() + claims(), 0u);
}

TEST_F(Pops, PopsThatDoNotWaitCheckAQuietSourceOncePerInterval) {
    pop(request());
    pop(request());
    EXPECT_EQ(probes(), 1u);
    clock_.advance(1s);
    pop(request());
    EXPECT_EQ(probes(), 2u);
}

TEST_F(Pops, TheCheckRepeatsAtOnceWhileItFindsMessages) {
    push("a");
    push("b");
    EXPECT_NE(pop(request()), "");
    EXPECT_NE(pop(request()), "");
    EXPECT_EQ(pop(request()), "");
    EXPECT_EQ(pop(request()), "");
    EXPECT_EQ(probes(), 3u);
}

TEST_F(Pops, TheSourceGetsAVerdictForEachCandidate) {
    for (const char* name : {"a", "b", "c"}) {
        push(name);
    }
    EXPECT_EQ(pop(pinned(request(), "a")), "a*1");
    offer({"absent", "a", "b", "c"});
    source_->learnt.clear();
    EXPECT_EQ(pop(request()), "b*1");
    EXPECT_THAT(source_->settles,
                ElementsAre("g absent#100=empty a#101=leased b#102=leased-by-us c#103=requeue"));
    EXPECT_THAT(source_->learnt, ElementsAre("b"));
    EXPECT_EQ(source_->live_cookies, 0);
}

TEST_F(Pops, AnEmptyRoundAsksAgainAndMayEndInAScan) {
    push("z");
    offer({"absent"}, 1);
    source_->empty_pick = plugin::Pick::scan;
    EXPECT_EQ(pop(request()), "z*1");
    EXPECT_THAT(source_->takes, ElementsAre(0u, 1u));
    EXPECT_EQ(source_->live_cookies, 0);
}

TEST_F(Pops, StaleCandidatesDoNotHideWhatAnotherBrokerStored) {
    push("z");
    offer({"absent"});
    EXPECT_EQ(pop(waiting()), "waits");
    EXPECT_EQ(probes(), 0u);
    EXPECT_EQ(pop(request()), "z*1");
}

TEST_F(Pops, ASourceIsAskedFourTimesAndForMoreNamesAfterTheFirst) {
    offer({"absent"});
    EXPECT_EQ(pop(request()), "");
    EXPECT_THAT(source_->limits, ElementsAre(16u, 256u, 256u, 256u));
}

TEST_F(Pops, TheFirstRoundAsksForEightNamesPerPartition) {
    offer({});
    for (const auto partitions : {1, 4, 1000}) {
        auto wanted = request();
        wanted.partitions = partitions;
        pop(wanted);
    }
    EXPECT_THAT(source_->limits, ElementsAre(16u, 32u, 256u));
}

TEST_F(Pops, AWaitingPopWithOnlyStaleCandidatesPollsAgainSoon) {
    offer({"absent"});
    pop(waiting());
    pass(10ms);
    EXPECT_EQ(claims(), 8u);
    source_->readiness.state = ReadyState::nothing;
    pass(10ms);
    EXPECT_EQ(claims(), 8u);
}

TEST_F(Pops, AFailedClaimRequeuesItsCandidates) {
    offer({"a"});
    start(request());
    database_.fail("pop_list", {Errc::timeout, "late", {}});
    EXPECT_THAT(results_, ElementsAre("error: late"));
    EXPECT_THAT(source_->settles, ElementsAre("g a#100=requeue"));
    EXPECT_EQ(source_->live_cookies, 0);
}

TEST_F(Pops, AWaitingPopOutlastsAFailedClaim) {
    push("a");
    offer({"a"});
    start(waiting());
    database_.fail("pop_list", {Errc::unavailable, "pool", {}});
    EXPECT_THAT(results_, IsEmpty());
    EXPECT_EQ(warnings_.size(), 1u);
    pass(100ms);
    EXPECT_THAT(results_, ElementsAre("a*1"));
}

TEST_F(Pops, AClaimThatOutlastsItsPopIsReleased) {
    push("a");
    offer({"a"});
    start(waiting(1, 1s));
    ticker_.advance(3s);
    workers_.run_all();
    EXPECT_THAT(results_, ElementsAre(testing::HasSubstr("did not respond")));
    run();
    EXPECT_THAT(source_->releases, ElementsAre(queue_ + " g"));
    EXPECT_EQ(pop(request()), "a*1");
}

TEST_F(Pops, ConcurrentPopsShareAProbeThatStartsAfterThem) {
    source_->readiness.state = ReadyState::ask_store;
    for (int i = 0; i < 5; ++i) {
        start(waiting());
    }
    EXPECT_EQ(probes(), 1u);
    run();
    EXPECT_EQ(probes(), 2u);
    EXPECT_EQ(parking_.parked(), 5u);
}

TEST_F(Pops, AScanThatFillsItsBatchWakesTheNextPop) {
    source_->readiness.state = ReadyState::ask_store;
    source_->empty_pick = plugin::Pick::scan;
    auto wanted = waiting(1);
    wanted.partitions = 2;
    pop(wanted);
    pop(wanted);
    push("a");
    push("b");
    wake();
    EXPECT_THAT(results_, testing::UnorderedElementsAre("a*1", "b*1"));
}

TEST_F(Pops, AGroupThatWasDeletedElsewhereIsRegisteredAgain) {
    push("a");
    offer({"absent"}, 1);
    database_.sql("select queen.log_delete_consumer_group_v1(p_group => 'g', p_queue => '" +
                  queue_ + "')");
    source_->readiness.state = ReadyState::ready;
    pop(waiting(1, 1ms));
    pop(request());
    EXPECT_EQ(activity_->pop.first_contacts.value(), 2u);
}

TEST_F(Pops, APushWakesThePopsOfItsQueuePartitionAndLabels) {
    for (const auto& wanted :
         {waiting(), pinned(waiting(), "a"), pinned(waiting(), "b"), discovery(waiting())}) {
        pop(wanted);
    }
    ASSERT_EQ(parking_.parked(), 4u);
    const Arrival arrival{"a", test::uuid_of(7), 1};
    announcer_.arrived(kDefaultTenant, queue_, plugin::Origin::push, {&arrival, 1});
    EXPECT_EQ(parking_.parked(), 1u);
}

TEST_F(Pops, ASourceWakesOnlyTheWildcardPopsOfItsGroup) {
    auto other = waiting();
    other.group = "h";
    for (const auto& wanted : {waiting(), other, pinned(waiting(), "a")}) {
        pop(wanted);
    }
    parking_.wake_wildcards(key_, "g", 5);
    EXPECT_EQ(parking_.parked(), 2u);
}

// A probe leaves out live leases, so this is how an expired one is found.
TEST_F(Pops, AParkedScopeIsPolledEverySecondAndNotMuchMore) {
    source_->readiness.state = ReadyState::ask_store;
    pop(waiting());
    for (int second = 1; second <= 20; ++second) {
        const auto before = probes();
        pass(1s);
        EXPECT_GT(probes(), before) << "second " << second;
    }
    EXPECT_LE(probes(), 40u);
}

TEST_F(Pops, ALongWaitEndsOnAGridAndNeverEarly) {
    using Times = std::pair<std::chrono::milliseconds, std::chrono::milliseconds>;
    for (const auto& [timeout, ends_after] : {Times{10s, 10s}, {20s, 20'150ms}, {30s, 30'900ms}}) {
        pass(std::chrono::ceil<std::chrono::seconds>(clock_.now()) + 100ms - clock_.now());
        results_.clear();
        pop(waiting(1, timeout));
        ticker_.advance(ends_after - 1ms);
        EXPECT_THAT(results_, IsEmpty()) << timeout.count();
        pass(1ms);
        EXPECT_THAT(results_, ElementsAre("")) << timeout.count();
    }
}

TEST_F(Pops, APopWhoseClientLeavesEndsWithoutBeingCounted) {
    const std::stop_source client;
    start(waiting(), client.get_token());
    const auto empty = activity_->pop.empty.value();
    client.request_stop();
    run();
    EXPECT_EQ(parking_.parked(), 0u);
    EXPECT_THAT(results_, ElementsAre(""));
    EXPECT_EQ(activity_->pop.empty.value(), empty);
}

TEST_F(Pops, ClosingEndsEveryWait) {
    pop(waiting());
    pops_.close();
    run();
    EXPECT_THAT(results_, ElementsAre(""));
}

TEST_F(Pops, ADeliveryReleasesWhatItDoesNotConfirmInOneStatement) {
    auto wanted = request();
    wanted.partitions = 3;
    for (const char* name : {"a", "b", "c"}) {
        push(name);
    }
    offer({"a", "b", "c"});
    EXPECT_EQ(pop(wanted), "a*1 b*1 c*1");
    deliveries_.back().confirm(1);
    deliveries_.clear();
    run();
    EXPECT_EQ(database_.submitted("release_undelivered"), 1u);
    EXPECT_EQ(source_->releases.size(), 2u);
    EXPECT_EQ(pop(wanted), "b*1 c*1");
    deliveries_.clear();
    run();
    EXPECT_EQ(pop(wanted), "b*1 c*1");
}

TEST_F(Pops, WhatAutoAckConsumedIsNotReleased) {
    push("a");
    auto wanted = pinned(request(), "a");
    wanted.auto_ack = true;
    EXPECT_EQ(pop(wanted), "a*1");
    deliveries_.clear();
    EXPECT_THAT(database_.waiting(), IsEmpty());
}

TEST_F(Pops, SourcesGetTheSettingsBeforeTheVerdicts) {
    configure(R"({"delayedProcessing":9,"windowBuffer":5})");
    offer({"a"}, 1);
    source_->configs.clear();
    pop(waiting());
    ASSERT_EQ(source_->configs.size(), 1u);
    EXPECT_TRUE(source_->configured_before_settle);
    EXPECT_EQ(source_->configs[0].delay, 9s);
    EXPECT_EQ(source_->configs[0].window, 5s);
    EXPECT_EQ(source_->configs[0].read_at, clock_.now());
}

TEST_F(Pops, TheDatabaseSkipsOnlyAWindowThatTheSourceHasJustWaitedFor) {
    configure(R"({"windowBuffer":500})");
    push("a");
    offer({"a"}, 1);
    EXPECT_EQ(pop(request()), "") << "the source holds no window";
    source_->held_window = 400s;
    EXPECT_EQ(pop(request()), "") << "it is not the queue's window";
    source_->held_window = 500s;
    clock_.advance(30s + 1ms);
    EXPECT_EQ(pop(request()), "") << "the setting was read too long ago";
    EXPECT_EQ(pop(request()), "a*1");
}

TEST_F(Pops, ConflationIsReportedWithoutAStatement) {
    const auto flags = [this](std::optional<bool> conflation) {
        auto wanted = waiting(1, 1ms);
        wanted.group = "newest";
        wanted.conflation = conflation;
        pop(wanted);
        pass(1ms);
        return std::pair(deliveries_.back().info().conflates, deliveries_.back().info().conflict);
    };
    EXPECT_EQ(flags(true), std::pair(true, false));
    EXPECT_EQ(flags(std::nullopt), std::pair(true, false));
    EXPECT_EQ(flags(false), std::pair(true, true));
    EXPECT_EQ(database_.submitted("pop_wildcard"), 2u) << "one for each group";
}

TEST_F(Pops, WithoutTheDatabaseTheRequestedConflationIsReported) {
    auto wanted = waiting(1, 1ms);
    wanted.group = "newest";
    wanted.conflation = true;
    start(wanted);
    database_.fail("pop_wildcard", {Errc::unavailable, "away", {}});
    pass(1ms);
    EXPECT_TRUE(deliveries_.back().info().conflates);
}

TEST_F(Pops, AutopilotChoosesFromWhatTheSourceReports) {
    auto wanted = request();
    const auto chosen = [&](std::optional<Autopilot> autopilot) {
        wanted.autopilot = autopilot;
        pop(wanted);
        return deliveries_.back().info().chosen;
    };
    source_->readiness = {.state = ReadyState::ready, .partitions = 100, .messages = 200};
    EXPECT_EQ(chosen(Autopilot{true, true}), (PopSize{100, 50}));
    EXPECT_EQ(chosen(Autopilot{}), (PopSize{200, 1}));
    EXPECT_EQ(chosen(std::nullopt), std::nullopt);
    wanted.group = "new";
    EXPECT_EQ(chosen(Autopilot{true, true}), (PopSize{100, 8}));
}

} // namespace
} // namespace queen::broker
