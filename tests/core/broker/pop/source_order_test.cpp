// When pops follow the candidate source, and when the broker overrides it.
#include "broker/candidates/counted_source.hpp"
#include "core/broker/pop/pop_parts.hpp"

#include <gmock/gmock.h>

namespace queen::broker {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Names = std::vector<std::string>;

PopResult two_messages_from(const std::string& partition) {
    return {.partitions = {{.partition = partition, .segments = {{.take = 2, .blob = "12345"}}}}};
}

/// The database has messages in every partition that is named. A scan finds "scanned".
class SourceOrderTest : public PopParts {
protected:
    SourceOrderTest() {
        store_.on_pop_wildcard = [this](const PopArgs& args, const auto& done) {
            done(args.scan == PopArgs::Scan::queues ? PopResult{.pending_queues = pending_}
                                                    : two_messages_from("scanned"));
        };
        store_.on_pop_discover = [this](const auto&, const auto&, const auto&, const auto& done) {
            done(PopResult{.pending_queues = pending_});
        };
        store_.on_pop_list = [this](const PopArgs& args, const Names& names, const auto& done) {
            claims_.push_back(args);
            if (args.queue == "broken") {
                done(fail(Errc::store_failed, "refused"));
            } else {
                done(two_messages_from(names.front()));
            }
        };
        store_.on_has_pending = [](const PendingQuery&, const auto& done) { done(true); };
        store_.on_audit = [this](const std::vector<AuditQuery>& queries, const auto& done) {
            audited_after_.push_back(queries.front().after);
            done(std::vector(queries.size(), page_));
        };
    }
    ~SourceOrderTest() override {
        guarded_.close();
        run_all();
    }

    std::uint64_t starved() const {
        return sources_.table()->fallback->counted.counters().starved.value();
    }
    void offer(const std::string& name) {
        source_->readiness.state = plugin::ReadyState::ready;
        source_->offers = [name](std::uint32_t) { return Names{name}; };
    }
    void pop(PopRequest wanted) {
        wanted.timeout = 1h;
        guarded_.pop(std::move(wanted), [this](const Result<PopBatch>& batch) {
            ASSERT_TRUE(batch);
            for (const auto& partition : batch->partitions) {
                delivered_.push_back(partition.queue + "/" + partition.partition);
            }
        });
    }
    void discover(std::int32_t batch, std::int32_t partitions) {
        auto wanted = request();
        wanted.shape = PopRequest::Shape::discovery;
        wanted.batch = batch;
        wanted.partitions = partitions;
        pop(wanted);
    }
    void pass(std::chrono::seconds time) {
        for (; time > 0s; --time) {
            ticker_.advance(1s);
            run_all();
        }
    }

    Names pending_{"q"}, delivered_, warnings_;
    std::vector<PopArgs> claims_;
    AuditPage page_;
    std::vector<Uuid> audited_after_;
    Pop guarded_{store_,
                 sources_,
                 announcer_,
                 parking_,
                 workers_,
                 ticker_,
                 clock_,
                 {.max_bytes = 15,
                  .starvation_limit = 60s,
                  .warn = [this](const std::string& line) { warnings_.push_back(line); }}};
};

TEST_F(SourceOrderTest, TheFirstPopOfAGroupAsksTheSource) {
    offer("best");
    pop(request());
    EXPECT_THAT(delivered_, ElementsAre("/best"));
}

TEST_F(SourceOrderTest, TheFirstPopScansIfTheSourceMissesWhatIsPending) {
    pop(waiting());
    EXPECT_THAT(delivered_, ElementsAre("/scanned"));
}

TEST_F(SourceOrderTest, ANonWaitingPopWaitsForASourceThatIsLoading) {
    source_->readiness.state = plugin::ReadyState::cold;
    source_->loading = true;
    pop(request());
    EXPECT_THAT(delivered_, IsEmpty());
    source_->loading = false;
    offer("best");
    parking_.wake_wildcards(queue_key(kDefaultTenant, "q"), "g", 1);
    run_all();
    EXPECT_THAT(delivered_, ElementsAre("/best"));
}

TEST_F(SourceOrderTest, PopsScanIfTheSourceNeverFinishesLoading) {
    source_->readiness.state = plugin::ReadyState::cold;
    source_->loading = true;
    pop(request());
    discover(10, 1);
    pass(plugin::kMaxLoadingWait);
    EXPECT_THAT(delivered_, ElementsAre("/scanned", "q/scanned"));
}

TEST_F(SourceOrderTest, ANamespacePopSharesOneLeaseAndOneBudgetAmongItsQueues) {
    pending_ = {"d", "c", "b", "a"};
    offer("best");
    discover(4, 10);
    ASSERT_THAT(delivered_, ElementsAre("a/best", "b/best"));
    EXPECT_EQ(claims_[1].worker, claims_[0].worker);
    EXPECT_EQ(claims_[1].budget, 2);
    EXPECT_EQ(claims_[1].max_partitions, 9);
    EXPECT_EQ(claims_[1].max_bytes, 10);
    discover(100, 1);
    EXPECT_EQ(delivered_.size(), 3U) << "limited by partitions";
    discover(100, 10);
    EXPECT_EQ(delivered_.size(), 6U) << "limited by bytes";
}

TEST_F(SourceOrderTest, ANamespacePopDeliversWhatItClaimedBeforeAnError) {
    pending_ = {"broken", "a"};
    offer("best");
    discover(100, 10);
    EXPECT_THAT(delivered_, ElementsAre("a/best"));
}

TEST_F(SourceOrderTest, AWaitingPopGetsWhatASilentSourceHides) {
    pending_.clear();
    pop(waiting());
    page_.claimable = {{"hidden", 1}};
    pass(59s);
    EXPECT_THAT(delivered_, IsEmpty());
    pass(2s);
    EXPECT_THAT(delivered_, ElementsAre("/hidden"));
    EXPECT_EQ(starved(), 1U);
    EXPECT_THAT(warnings_, ElementsAre(HasSubstr(R"(plugin="recording" queue="q" group="g")")));
    pop(waiting());
    EXPECT_EQ(delivered_.back(), "/scanned")
        << "the rest of the backlog does not wait for an audit";
}

TEST_F(SourceOrderTest, ABacklogDrainsBehindASourceThatReportsWorkButOffersNone) {
    pending_.clear();
    source_->offers = [](std::uint32_t) { return Names{}; };
    using enum plugin::ReadyState;
    for (const auto state : {ready, cold, ask_store}) {
        source_->readiness.state = state;
        auto wanted = waiting();
        wanted.group += std::to_string(static_cast<int>(state));
        delivered_.clear();
        page_.claimable = {{"hidden", 1}};
        pop(wanted);
        pass(61s);
        pop(wanted);
        EXPECT_THAT(delivered_, ElementsAre("/hidden", "/scanned")) << wanted.group;
    }
}

TEST_F(SourceOrderTest, AnAuditThatTimesOutIsLoggedAndRepeatedInSmallerStatements) {
    pending_.clear();
    page_.claimable = {{"hidden", 1}};
    store_.on_audit = [this](const std::vector<AuditQuery>& queries, const auto& done) {
        if (queries.size() > 20) {
            done(fail(Errc::timeout, "too slow"));
        } else {
            done(std::vector(queries.size(), page_));
        }
    };
    for (int group = 0; group < 64; ++group) {
        auto wanted = waiting();
        wanted.group = std::to_string(group);
        pop(wanted);
    }
    pass(31s);
    EXPECT_THAT(warnings_, ElementsAre(HasSubstr("too slow")));
    pass(60s);
    EXPECT_EQ(delivered_.size(), 64U);
}

TEST_F(SourceOrderTest, ANamespacePopReturnsToTheQueueThatWasLoading) {
    source_->readiness.state = plugin::ReadyState::cold;
    source_->loading = true;
    discover(10, 1);
    pending_ = {"listed again"};
    source_->loading = false;
    offer("best");
    pass(1s);
    EXPECT_THAT(delivered_, ElementsAre("q/best"));
}

TEST_F(SourceOrderTest, ANamespacePopFillsItsBatchByAScanOnlyIfTheSourceIsCold) {
    offer("best");
    store_.on_pop_list = [](const auto&, const Names& names, const auto& done) {
        auto result = two_messages_from(names.front());
        result.partitions.front().drained = true;
        done(result);
    };
    discover(10, 10);
    EXPECT_THAT(delivered_, ElementsAre("q/best"));
    source_->readiness.state = plugin::ReadyState::cold;
    discover(10, 10);
    EXPECT_THAT(delivered_, ElementsAre("q/best", "q/best", "q/scanned"));
}

TEST_F(SourceOrderTest, OverduePartitionsAlternateWithThoseOfABusySource) {
    offer("busy");
    for (const std::int64_t progress : {10, 11}) {
        page_.claimable = {{"b", 1}, {"a", 2}, {"advancing", progress}};
        pop(request());
        pass(30s);
    }
    delivered_.clear();
    for (int i = 0; i < 5; ++i) {
        pop(request());
    }
    EXPECT_THAT(delivered_, ElementsAre("/a", "/busy", "/b", "/busy", "/busy"));
    EXPECT_EQ(starved(), 2U);
    EXPECT_EQ(warnings_.size(), 1U);
}

TEST_F(SourceOrderTest, TheLongestWaitIsServedFirst) {
    offer("busy");
    page_.claimable = {{"old", 1}, {"served", 2}};
    pop(request());
    pass(30s);
    page_.claimable = {{"old", 1}, {"served", 2}, {"young", 3}};
    pop(request());
    pass(30s);
    page_.claimable = {{"old", 1}, {"young", 3}};
    pop(request());
    pass(30s);
    pop(request());
    pop(request());
    EXPECT_THAT(delivered_, ElementsAre("/busy", "/busy", "/served", "/busy", "/old"));
}

TEST_F(SourceOrderTest, OnePollTriesOnlyAFewOverduePartitions) {
    offer("busy");
    for (std::int64_t i = 0; i < 100; ++i) {
        page_.claimable.push_back({std::to_string(i), i});
    }
    for (int audit = 0; audit < 2; ++audit) {
        pop(request());
        pass(30s);
    }
    source_->readiness.state = plugin::ReadyState::nothing;
    int claims = 0;
    store_.on_pop_list = [&](const auto&, const auto&, const auto& done) {
        ++claims;
        done(PopResult{});
    };
    pop(request());
    EXPECT_EQ(claims, 4);
}

TEST_F(SourceOrderTest, AuditsEachPageTwiceAndStopsWhenTheGroupLeaves) {
    offer("busy");
    page_.end = test::uuid_of(9);
    for (int i = 0; i < 3; ++i) {
        pop(request());
        pass(30s);
    }
    pass(300s);
    EXPECT_THAT(audited_after_, ElementsAre(Uuid{}, Uuid{}, page_.end));
}

} // namespace
} // namespace queen::broker
