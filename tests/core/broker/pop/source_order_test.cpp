// When pops follow the candidate source, and when the broker overrides it.
#include "broker/candidates/counted_source.hpp"
#include "core/broker/pop/pop_fixture.hpp"

namespace queen::broker {
namespace {

using plugin::ReadyState;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SourceOrder : public PopFixture {
protected:
    SourceOrder() : PopFixture({.max_bytes = 15, .starvation_limit = 60s, .withhold_limit = 5min}) {
        label("");
    }

    void label(const std::string& suffix) {
        configure(R"({"namespace":")" + queue_ + "\"}", suffix);
    }
    /// Makes more queues in the namespace, each with two messages in the partition "best".
    void add_queues(int count) {
        for (int i = 0; i < count; ++i) {
            label("-" + std::to_string(i));
            push("best", 2, "-" + std::to_string(i));
        }
    }
    void load() {
        source_->readiness.state = ReadyState::cold;
        source_->loading = true;
    }
    /// One message with auto-ack, so that its partition stays claimable.
    std::string take() {
        auto wanted = request(1);
        wanted.auto_ack = true;
        return pop(wanted);
    }
    /// Lets the next audit return these partitions. Their positions are their fingerprints.
    void audit_finds(const std::string& names) {
        ticker_.advance(30s);
        workers_.run_all();
        database_.substitute(
            "audit",
            "select 1, null::uuid, n, array(select generate_subscripts(n, 1)) from cast('{" +
                names + "}' as text[]) n");
    }
    std::uint64_t starved() const {
        return sources_.table()->fallback->counted.counters().starved.value();
    }
};

TEST_F(SourceOrder, TheFirstPopOfAGroupAsksTheSourceAndScansIfItHasNothing) {
    push("other");
    push("best");
    auto wanted = waiting();
    wanted.group = "first";
    offer({"best"});
    EXPECT_EQ(pop(wanted), "best*1");
    wanted.group = "second";
    source_->readiness.state = ReadyState::nothing;
    EXPECT_NE(pop(wanted), "waits");
}

TEST_F(SourceOrder, EvenAPopThatDoesNotWaitWaitsForASourceThatIsLoading) {
    push("best");
    load();
    EXPECT_EQ(pop(request()), "waits");
    source_->loading = false;
    offer({"best"});
    wake();
    EXPECT_THAT(results_, ElementsAre("best*1"));
}

TEST_F(SourceOrder, PopsScanIfTheSourceNeverFinishesLoading) {
    push("a");
    push("b");
    load();
    pop(request());
    pop(discovery(request()));
    pass(plugin::kMaxLoadingWait);
    EXPECT_THAT(results_, testing::UnorderedElementsAre("a*1", "b*1"));
}

TEST_F(SourceOrder, ADiscoverySharesOneLeaseAndOneSetOfLimitsAmongItsQueues) {
    add_queues(8);
    offer({"best"});
    EXPECT_EQ(pop(discovery(request(3), 10)), "best*2 best*1") << "limited by messages";
    EXPECT_EQ(database_.sql("select count(*) from queen.log_consumers where worker_id = '" +
                            std::string(deliveries_.back().lease_id()) + "'"),
              "2");
    EXPECT_EQ(pop(discovery(request(), 1)), "best*2") << "limited by partitions";
    EXPECT_EQ(pop(discovery(request(), 10)), "best*2 best*2 best*2") << "limited by bytes";
}

TEST_F(SourceOrder, ADiscoveryDeliversWhatItClaimedBeforeAnError) {
    add_queues(2);
    offer({"best"});
    start(discovery(request(), 10));
    database_.complete("pop_discover");
    database_.complete("pop_wildcard"); // reads the traits of a queue that the broker has not met
    database_.complete("pop_list");
    database_.complete("pop_wildcard");
    database_.fail("pop_list", {Errc::store_failed, "rejected", {}});
    EXPECT_THAT(results_, ElementsAre("best*2"));
}

TEST_F(SourceOrder, ADiscoveryReturnsToTheQueueThatWasLoading) {
    push("best");
    load();
    pop(discovery(request()));
    source_->loading = false;
    offer({"best"});
    pass(1s);
    EXPECT_THAT(results_, ElementsAre("best*1"));
    EXPECT_EQ(database_.submitted("pop_discover"), 1u);
}

TEST_F(SourceOrder, ADiscoveryFillsItsBatchByAScanOnlyIfTheSourceIsCold) {
    for (const char* name : {"a", "b", "unknown"}) {
        push(name);
    }
    offer({"a"});
    EXPECT_EQ(pop(discovery(request(), 10)), "a*1");
    offer({"b"});
    source_->readiness.state = ReadyState::cold;
    EXPECT_EQ(pop(discovery(request(), 10)), "b*1 unknown*1");
}

TEST_F(SourceOrder, AWaitingPopGetsWhatASilentSourceHides) {
    pop(waiting(1, 1h));
    push("hidden");
    pass(59s);
    EXPECT_THAT(results_, IsEmpty());
    pass(2s);
    EXPECT_THAT(results_, ElementsAre("hidden*1"));
    EXPECT_EQ(starved(), 1u);
    EXPECT_THAT(warnings_, ElementsAre(HasSubstr(R"(plugin="recording" queue=")" + queue_)));
    push("next");
    EXPECT_EQ(pop(waiting()), "next*1") << "the rest of the backlog does not wait for an audit";
}

TEST_F(SourceOrder, ABacklogDrainsBehindASourceThatReportsWorkButOffersNone) {
    offer({});
    pop(waiting(1, 1h));
    push("hidden");
    pass(61s);
    push("next");
    pop(waiting());
    EXPECT_THAT(results_, ElementsAre("hidden*1", "next*1"));
}

TEST_F(SourceOrder, AnAuditThatTimesOutIsLoggedAndRepeatedInSmallerStatements) {
    for (int group = 0; group < 31; ++group) {
        auto wanted = waiting(1, 1h);
        wanted.group = std::to_string(group);
        pop(wanted);
    }
    ticker_.advance(30s);
    workers_.run_all();
    database_.fail("audit", {Errc::timeout, "too slow", {}});
    EXPECT_THAT(warnings_, ElementsAre(HasSubstr("too slow")));
    pass(30s);
    EXPECT_EQ(database_.submitted("audit"), 3u);
}

TEST_F(SourceOrder, OverduePartitionsAlternateWithThoseOfABusySourceLongestWaitFirst) {
    for (const char* name : {"busy", "old", "young"}) {
        push(name, 10);
    }
    offer({"busy"});
    for (const char* claimable : {"old", "old,young", "old,young"}) {
        start(waiting(1, 0ms)); // keeps the group watched
        database_.fail("pop_list", {Errc::transient, "not now", {}});
        audit_finds(claimable);
    }
    Names taken;
    for (int i = 0; i < 4; ++i) {
        taken.push_back(take());
    }
    EXPECT_THAT(taken, ElementsAre("busy*1", "old*1", "busy*1", "young*1"));
    EXPECT_EQ(starved(), 2u);
}

TEST_F(SourceOrder, OnePollTriesOnlyAFewOverduePartitions) {
    for (int audit = 0; audit < 2; ++audit) {
        take();
        audit_finds("a,b,c,d,e,f,g,h");
    }
    take();
    EXPECT_EQ(claims(), 4u);
}

TEST_F(SourceOrder, EachPageIsAuditedTwiceUntilTheGroupLeaves) {
    std::vector<bool> first_page;
    for (int audit = 0; audit < 3; ++audit) {
        take();
        deliveries_.clear();
        ticker_.advance(30s);
        workers_.run_all();
        const auto& arguments = database_.invocation("audit").parameters;
        first_page.push_back(arguments.values()[3][arguments.lengths()[3] - 1] == 0);
        database_.substitute(
            "audit",
            "select 1, '00000000-0000-0000-0000-000000000009'::uuid, null::text[], null::int8[]");
    }
    pass(300s);
    EXPECT_THAT(first_page, ElementsAre(true, true, false));
    EXPECT_EQ(database_.submitted("audit"), 3u);
}

TEST_F(SourceOrder, TheSourceSeesTheConsumerAndLimitsTheClaim) {
    push("a", 10);
    offer({"a"});
    source_->max_messages = 3;
    auto wanted = discovery(request());
    wanted.consumer_id = "worker-1";
    EXPECT_EQ(pop(wanted), "a*3");
    EXPECT_EQ(source_->consumers.back(), "worker-1");
}

TEST_F(SourceOrder, WakingAConsumerSkipsThePopsAheadOfIt) {
    auto wanted = waiting();
    for (const char* consumer : {"first", "second"}) {
        wanted.consumer_id = consumer;
        pop(wanted);
    }
    push("a");
    offer({"a"});
    source_->consumers.clear();
    parking_.wake_consumer(key_, "g", "absent");
    parking_.wake_consumer(key_, "other group", "first");
    parking_.wake_consumer(key_, "g", "second");
    run();
    EXPECT_THAT(results_, ElementsAre("a*1"));
    EXPECT_EQ(source_->consumers.at(0), "second");
}

TEST_F(SourceOrder, AConsumerThatIsWokenDuringItsPollPollsAgain) {
    offer({"a"}, 1);
    auto wanted = waiting();
    wanted.consumer_id = "worker";
    start(wanted);
    parking_.wake_consumer(key_, "g", "worker");
    run();
    EXPECT_EQ(claims(), 2u);
}

TEST_F(SourceOrder, NoPopScansPastASourceThatWithholds) {
    source_->withheld = SteadyTime::max();
    push("held");
    pass(2s);
    EXPECT_EQ(pop(request()), "");
    EXPECT_EQ(pop(discovery(request())), "");
    auto first = request();
    first.group = "new";
    EXPECT_EQ(pop(first), "");
    EXPECT_EQ(pop(pinned(request(), "held")), "held*1") << "it names its partition";
}

TEST_F(SourceOrder, WaitingPopsWakeWhenTheWithheldTimeHasComeAndNothingIsStarved) {
    const SteadyTime until = clock_.now() + 150s + 7ms;
    source_->withheld = source_->readiness.next_due = until;
    push("a");
    push("b");
    pop(waiting(1, 1h));
    pop(discovery(waiting(1, 1h)));
    pass(until - clock_.now() - 1ms);
    EXPECT_THAT(results_, IsEmpty());
    offer({"a", "b"});
    source_->readiness.next_due = SteadyTime::max();
    pass(1ms);
    EXPECT_THAT(results_, testing::UnorderedElementsAre("a*1", "b*1"));
    EXPECT_EQ(starved(), 0u);
    EXPECT_THAT(warnings_, IsEmpty());
}

TEST_F(SourceOrder, APartitionThatIsNotOfferedAfterItsStatedTimeIsStarved) {
    source_->withheld = clock_.now() + 100s;
    push("held");
    pop(waiting(1, 1h));
    pass(129s);
    EXPECT_THAT(results_, IsEmpty());
    pass(31s);
    EXPECT_THAT(results_, ElementsAre("held*1"));
    EXPECT_EQ(starved(), 1u);
}

TEST_F(SourceOrder, ASourceThatWithholdsForEverYieldsOneBatchForEachLimit) {
    source_->withheld = SteadyTime::max();
    auto wanted = waiting(1, 1h);
    wanted.auto_ack = true;
    for (const char* name : {"a", "b", "c"}) {
        push(name, 2);
        pop(wanted);
    }
    pass(5min);
    EXPECT_THAT(results_, IsEmpty());
    pass(31s);
    EXPECT_EQ(results_.size(), 1u);
    EXPECT_THAT(warnings_, ElementsAre(HasSubstr("pop.withhold_limit")));
    pass(4min);
    EXPECT_EQ(results_.size(), 1u) << "the source is still trusted";
    pass(91s);
    ASSERT_EQ(results_.size(), 2u);
    EXPECT_NE(results_[0], results_[1]) << "the longest wait goes first";
    EXPECT_EQ(starved(), 2u);
}

TEST_F(SourceOrder, ASourceThatStatesNoFutureTimeIsBypassedUntilItDelivers) {
    source_->withheld = SteadyTime::min();
    push("held");
    pop(waiting(1, 1h));
    pass(61s);
    EXPECT_THAT(results_, ElementsAre("held*1"));
    push("next", 2);
    EXPECT_EQ(take(), "next*1");
    offer({"next"});
    EXPECT_EQ(take(), "next*1");
    source_->readiness.state = ReadyState::nothing;
    push("last");
    EXPECT_EQ(take(), "");
}

TEST_F(SourceOrder, NoPopScansPastAWithholdingSourceThatIsLoading) {
    source_->withheld = SteadyTime::max();
    push("held");
    load();
    pop(waiting(1, 1ms));
    pop(request());
    pop(waiting(1, 1h));
    pass(2 * plugin::kMaxLoadingWait);
    EXPECT_THAT(results_, ElementsAre("", ""));
    source_->loading = false;
    offer({"held"});
    wake();
    EXPECT_THAT(results_, ElementsAre("", "", "held*1"));
}

TEST_F(SourceOrder, ALongBacklogStaysWithheldWhileTheSourceDelivers) {
    source_->withheld = SteadyTime::max();
    push("held");
    push("turn", 100);
    for (int i = 0; i < 30; ++i) {
        offer({"turn"});
        EXPECT_EQ(take(), "turn*1");
        pass(20s);
    }
    EXPECT_EQ(starved(), 0u);
}

TEST_F(SourceOrder, TheLimitHoldsForAPartitionThatOnlySomeAuditsExamine) {
    source_->withheld = SteadyTime::max();
    push("old");
    const char* first_page =
        "select 1, '00000000-0000-0000-0000-000000000009'::uuid, '{old}'::text[], '{1}'::int8[]";
    const char* last_page = "select 1, null::uuid, null::text[], null::int8[]";
    int audits = 0;
    for (; audits < 20 && take().empty(); ++audits) {
        ticker_.advance(30s);
        workers_.run_all();
        database_.substitute("audit", audits % 4 < 2 ? first_page : last_page);
    }
    EXPECT_EQ(audits, 14) << "the first overdue audit after five minutes";
}

} // namespace
} // namespace queen::broker
