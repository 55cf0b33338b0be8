// The orders of the ranked plugin and the bookkeeping of RankedSource. `queenctl plugin test`
// checks that they deliver everything.
#include "ranked/ranked.hpp"

#include <queen/plugin/testing.hpp>

#include <gtest/gtest.h>

#include <array>

namespace queen::ranked {
namespace {

using namespace std::chrono_literals;
using namespace plugin;
using Strings = std::vector<std::string>;

constexpr Queue kQueue{"t\x1fq", "t", "q"};
constexpr Scope kScope{kQueue, "g"};

class RankedTest : public testing::Test {
protected:
    struct Taken {
        Selection selection;
        Strings names;
    };

    bool unordered_ = false;

    static Uuid id_of(std::string_view name) {
        Uuid id;
        std::copy(name.begin(), name.end(), id.bytes.begin());
        return id;
    }
    void create(const Options& options = {}) {
        source_ = std::make_unique<Ranked>(options, host_, clock_);
    }
    void start(const Options& options = {}) {
        create(options);
        take();
        finish_reseed({});
    }
    void finish_reseed(const std::vector<ReseedRow>& rows, bool complete = true) {
        source_->reseed_page(kScope, host_.reseeds().back().ticket, rows);
        source_->reseed_done(kScope, host_.reseeds().back().ticket, complete);
    }
    void push(const std::string& name, std::uint64_t count = 1) {
        clock_.advance(1ms);
        pending_[name] += count;
        const Mark mark{name, id_of(name), count};
        source_->mark(kQueue, {}, Origin::push, {&mark, 1});
    }
    Taken take(std::uint32_t partitions = 1, std::uint64_t messages = 1) {
        NameList names(16);
        return {
            source_->take({kScope, 0, partitions, messages, 16, {}, messages, unordered_}, names),
            names.partitions()};
    }
    /// Claims one message from the first candidate and returns its partition.
    std::string pop(VerdictKind kind = VerdictKind::took_acked) {
        Taken taken = take();
        if (taken.names.empty()) {
            return "";
        }
        std::string name = taken.names[0];
        const auto left = --pending_[name];
        const Verdict verdict{1,         name, id_of(name),        kind,
                              left == 0, 1,    clock_.now() + 60s, Backlog{left, clock_.now()}};
        source_->settle(kScope, std::move(taken.selection.cookie), {&verdict, 1});
        return name;
    }
    /// The first letter of the partition of each pop.
    std::string pops(int count) {
        std::string letters;
        for (int i = 0; i < count; ++i) {
            letters += pop().substr(0, 1);
        }
        return letters;
    }
    double metric(const std::string& name) {
        struct : Stats {
            void add(std::string_view key, double value) override { all.emplace(key, value); }
            std::map<std::string, double> all;
        } stats;
        source_->stats(stats);
        return stats.all.at(name);
    }

    ManualClock clock_;
    RecordingHost host_;
    std::unique_ptr<RankedSource> source_;
    std::map<std::string, std::uint64_t> pending_;
};

TEST_F(RankedTest, AWaitingPriorityGoesBeforeTheRankUntilAClaimNoLongerReportsIt) {
    start();
    push("a", 5);
    push("b", 5);
    push("c", 5);
    const std::array waiting{plugin::WaitingPriority{"b", id_of("b"), 1},
                             plugin::WaitingPriority{"c", id_of("c"), 4}};
    source_->prioritized(kQueue, {}, waiting);
    EXPECT_EQ(pops(3), "cba");
}

TEST_F(RankedTest, APriorityGoesBeforeOtherSharesAndCostsItsShareNoTurn) {
    for (const bool strict : {false, true}) {
        start({.order = "fair", .strict_shares = strict});
        push("a", 10);
        push("b", 10);
        std::string order;
        for (int i = 0; i < 4; ++i) {
            const plugin::WaitingPriority waiting{"b", id_of("b"), 5};
            source_->prioritized(kQueue, {}, {&waiting, 1});
            order += pop();
        }
        EXPECT_EQ(order + pops(4), strict ? "abababab" : "bbbbabab");
    }
}

TEST_F(RankedTest, APopJoinsAClaimOnlyIfThePartitionMayHaveMore) {
    start({.order = "running"});
    unordered_ = true;
    push("counted");
    const Taken first = take();
    EXPECT_EQ(first.names, Strings{"counted"});
    EXPECT_EQ(source_->peek(kScope).state, ReadyState::nothing);

    const Mark hint{"hinted", id_of("hinted")};
    source_->mark(kQueue, {}, Origin::peer, {&hint, 1});
    const Taken second = take();
    EXPECT_EQ(second.names, Strings{"hinted"});
    EXPECT_EQ(take().names, Strings{"hinted"}) << "a peer's hint states no number";
}

TEST_F(RankedTest, OverlappingPopsShareThePartitionWithTheFewestRunningJobs) {
    start({.order = "running"});
    push("slow", 10);
    push("fast", 10);
    const auto set_running = [&](std::uint64_t slow, std::uint64_t fast) {
        const std::array running{Running{id_of("slow"), slow}, Running{id_of("fast"), fast}};
        source_->report_running(kScope, running);
    };
    unordered_ = true;
    set_running(4, 2);
    const Taken first = take();
    Taken second = take();
    EXPECT_EQ(first.names, (Strings{"fast", "slow"}));
    EXPECT_EQ(second.names, (Strings{"fast", "slow"}));
    EXPECT_EQ(second.selection.pick, Pick::names);
    source_->settle(kScope, std::move(second.selection.cookie), {});

    set_running(4, 3); // the first claim evens them
    EXPECT_EQ(pop(), "slow");
}

TEST_F(RankedTest, WaitsForTheFirstReseedAndThenServesTheOldest) {
    create();
    EXPECT_TRUE(take().selection.loading);
    push("a");
    EXPECT_TRUE(take().selection.loading);
    EXPECT_EQ(host_.reseeds().size(), 1U);
    finish_reseed(
        {{"b", {}, Backlog{1, clock_.now() - 1h}}, {"c", {}, Backlog{1, clock_.now() - 2h}}});
    EXPECT_EQ(host_.wakes().size(), 1U);
    EXPECT_EQ(take(3, 3).names, (Strings{"c", "b", "a"}));
}

TEST_F(RankedTest, ScansUntilAFailedFirstReseedIsRepeated) {
    create();
    take();
    finish_reseed({}, false);
    EXPECT_EQ(take().selection.pick, Pick::scan);
    clock_.advance(1s);
    take();
    finish_reseed({});
    EXPECT_EQ(source_->peek(kScope).state, ReadyState::nothing);
}

TEST_F(RankedTest, ConcurrentPopsGetConsecutiveRanks) {
    start({.order = "backlog"});
    push("a", 1);
    push("b", 3);
    push("c", 2);
    EXPECT_EQ(take(4, 3).names, Strings{"b"});
    EXPECT_EQ(take(4, 3).names, (Strings{"c", "a"}));
}

TEST_F(RankedTest, SharesFollowWeightsAndNotPartitionCounts) {
    start({.order = "fair", .weights = {"gold=4"}});
    for (int i = 0; i < 50; ++i) {
        push("noisy-" + std::to_string(i), 100);
    }
    pops(200); // an idle share earns no credit
    push("gold-1", 1000);
    push("small", 1000);
    const std::string served = pops(120);
    EXPECT_NEAR(std::ranges::count(served, 'g'), 80, 1);
    EXPECT_NEAR(std::ranges::count(served, 'n'), 20, 1);
    EXPECT_NEAR(std::ranges::count(served, 's'), 20, 1);
}

TEST_F(RankedTest, AShareThatRunsEmptyKeepsItsDebt) {
    start({.order = "fair"});
    push("b", 10);
    push("a");
    EXPECT_EQ(pop(), "a");
    push("a");
    EXPECT_EQ(pops(2), "ba");
}

TEST_F(RankedTest, AShareInUseSurvivesTheChurnOfOthers) {
    start({.order = "fair"});
    push("a");
    pop();
    push("a", 2);
    pop(VerdictKind::took_leased);
    for (int i = 0; i < 600; ++i) {
        push(std::to_string(i));
        ASSERT_EQ(pop(), std::to_string(i));
    }
    source_->released(kQueue, "g", id_of("a"), true);
    EXPECT_EQ(pops(2), "a");
    EXPECT_EQ(metric("partitions"), 0);
}

TEST_F(RankedTest, AnOverduePartitionGetsTheEighthPop) {
    start({.order = "backlog", .timing = {.max_wait = 5s}});
    push("small");
    push("big", 100);
    EXPECT_EQ(pops(10), "bbbbbbbbbb");
    clock_.advance(6s);
    EXPECT_EQ(pops(10), "bbbbbbbsbb");
}

TEST_F(RankedTest, ANackRestoresTheRankAndAnAckFreesThePartition) {
    start();
    push("z");
    push("a");
    EXPECT_EQ(pop(VerdictKind::took_leased), "z");
    EXPECT_EQ(pop(VerdictKind::took_leased), "a");
    EXPECT_EQ(source_->peek(kScope).state, ReadyState::nothing);
    push("b");
    source_->released(kQueue, "g", id_of("z"), false);
    source_->released(kQueue, "g", id_of("a"), true);
    EXPECT_EQ(metric("partitions"), 2);
    EXPECT_EQ(take(3, 3).names, (Strings{"z", "b"}));
}

TEST_F(RankedTest, AMarkDuringAnEmptyClaimIsKept) {
    start();
    push("a");
    Taken taken = take();
    push("a");
    const Verdict empty{.token = 1, .partition = "a", .kind = VerdictKind::empty};
    source_->settle(kScope, std::move(taken.selection.cookie), {&empty, 1});
    EXPECT_EQ(pop(), "a");
}

TEST_F(RankedTest, ADelayHoldsAPartitionUntilItIsRemoved) {
    start();
    source_->configured(kQueue, {10s, 0s, clock_.now()});
    push("a");
    EXPECT_EQ(pop(), "");
    EXPECT_EQ(source_->peek(kScope).next_due, clock_.now() + 10s);
    source_->configured(kQueue, {0s, 0s, clock_.now()});
    EXPECT_EQ(pop(), "a");
}

TEST_F(RankedTest, LostMarksStartAPartialScanOfALargeQueue) {
    create();
    take();
    source_->reseed_page(kScope, host_.reseeds().back().ticket, {});
    finish_reseed({});
    clock_.advance(2s);
    source_->missed();
    EXPECT_EQ(source_->peek(kScope).state, ReadyState::cold);
    take();
    EXPECT_EQ(host_.reseeds().back().window, 2s);
}

TEST_F(RankedTest, AScopeWithoutPopsIsDropped) {
    start();
    push("a");
    source_->tick(clock_.now() + 59s);
    EXPECT_EQ(metric("partitions"), 1);
    source_->tick(clock_.now() + 61s);
    push("b");
    EXPECT_EQ(metric("scopes") + metric("partitions"), 0);
}

TEST_F(RankedTest, RanksFollowTheQueuePriorityAndAFailedRankGoesLast) {
    struct ByNumber final : RankedSource {
        using RankedSource::RankedSource;
        double rank(const PendingPartition& partition) const override {
            return std::stod(std::string(partition.name)) * partition.queue_priority;
        }
    };
    source_ = std::make_unique<ByNumber>(host_, clock_);
    take();
    finish_reseed({});
    for (const char* name : {"text", "nan", "1", "2"}) {
        push(name);
    }
    EXPECT_EQ(metric("rank_errors_total"), 2);
    source_->configured(kQueue, {.priority = -1});
    source_->configured(kQueue, {});
    EXPECT_EQ(pops(4), "21tn");
}

TEST_F(RankedTest, RejectsInvalidOptions) {
    EXPECT_THROW(create({.order = "newest"}), ConfigError);
    EXPECT_THROW(create({.weights = {"a=1"}}), ConfigError);
    for (const char* weight : {"a", "a=", "a=0", "a=-1", "a=1.5", "a=1001", "a-=2", "b=2"}) {
        EXPECT_THROW(create({.order = "fair", .weights = {"b=1", weight}}), ConfigError) << weight;
    }
}

} // namespace
} // namespace queen::ranked
