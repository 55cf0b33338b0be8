// WithholdingSource, and the limits and sticky plugins, on a manual clock.
#include "limits/limits.hpp"
#include "sticky/sticky.hpp"

#include <queen/plugin/testing.hpp>

#include <gmock/gmock.h>

#include <random>

namespace queen::plugin {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::UnorderedElementsAre;
using Strings = std::vector<std::string>;

constexpr Queue kQueue{"t\x1fq", "t", "q"};
constexpr Scope kScope{kQueue, "g"};

/// Plays the broker and the database for one group.
class WithholdingTest : public testing::Test {
protected:
    static constexpr auto kLease = 60s;
    struct Partition {
        std::uint64_t pending = 0; ///< includes `leased`
        std::uint64_t leased = 0;
        SteadyTime oldest{};
    };

    template <class Source, class... Options>
    void start(const Options&... options) {
        source_ = std::make_unique<Source>(options..., host_, clock_);
        NameList names(16);
        source_->take({kScope}, names);
        source_->reseed_done(kScope, host_.reseeds().back().ticket, true);
    }
    static Uuid id_of(std::string_view name) {
        Uuid id;
        std::copy(name.begin(), name.end(), id.bytes.begin());
        return id;
    }
    void push(const std::string& name, std::uint64_t count = 1) {
        Partition& partition = partitions_[name];
        if (std::exchange(partition.pending, partition.pending + count) == 0) {
            partition.oldest = clock_.now();
        }
        const Mark mark{name, id_of(name), count};
        source_->mark(kQueue, {}, Origin::push, {&mark, 1});
    }
    /// @return the partitions that it has leased
    Strings lease(std::string_view consumer = "", std::uint32_t partitions = 1,
                  std::uint64_t batch = 200) {
        Strings taken;
        for (std::uint32_t round = 0; round < 4 && taken.empty() && ready(); ++round) {
            NameList names(16);
            Selection selection =
                source_->take({kScope, round, partitions, batch, 16, consumer}, names);
            std::uint64_t room = selection.max_messages > 0 ? selection.max_messages : batch;
            std::vector<Verdict> verdicts;
            for (const auto& [name, token] : names.entries()) {
                if (room > 0 && taken.size() < partitions) {
                    verdicts.push_back(claim(name, token, room));
                    room -= verdicts.back().frames;
                    taken.insert(taken.end(), verdicts.back().frames > 0 ? 1U : 0U, name);
                }
            }
            source_->settle(kScope, std::move(selection.cookie), verdicts);
        }
        return taken;
    }
    Verdict claim(const std::string& name, std::uint64_t token, std::uint64_t room) {
        Partition& partition = partitions_[name];
        Verdict verdict{token, name, id_of(name), VerdictKind::empty};
        verdict.until = clock_.now() + kLease;
        if (partition.leased > 0) {
            verdict.kind = VerdictKind::leased;
        } else if (partition.pending > 0) {
            verdict.kind = VerdictKind::took_leased;
            verdict.frames = partition.leased = std::min(room, partition.pending);
            verdict.drained = verdict.frames == partition.pending;
            delivered_[name.substr(0, name.find('-'))] += verdict.frames;
        }
        verdict.backlog = Backlog{partition.pending - verdict.frames, partition.oldest};
        return verdict;
    }
    /// @param notify false for an ack on another broker
    void ack(const std::string& name, bool notify = true) {
        partitions_[name].pending -= std::exchange(partitions_[name].leased, 0);
        if (notify) {
            source_->released(kQueue, kScope.group, id_of(name), true);
        }
    }
    Strings consume(std::string_view consumer = "", std::uint32_t partitions = 1,
                    std::uint64_t batch = 200) {
        Strings taken = lease(consumer, partitions, batch);
        for (const std::string& name : taken) {
            ack(name);
        }
        return taken;
    }
    bool ready() { return source_->peek(kScope).state != ReadyState::nothing; }
    Nanoseconds next_due() { return source_->peek(kScope).next_due - clock_.now(); }
    bool withheld(std::string_view name) {
        return source_->withheld_until(kScope, name) >= clock_.now();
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
    std::unique_ptr<WithholdingSource> source_;
    std::map<std::string, Partition> partitions_;
    std::map<std::string, std::uint64_t> delivered_; ///< by prefix
};

/// Waits until a partition has ten messages or is five seconds old.
struct Batching final : WithholdingSource {
    using WithholdingSource::WithholdingSource;
    SteadyTime not_before(const PendingPartition& partition) const override {
        if (partition.name == "broken") {
            throw std::runtime_error("not_before");
        }
        return partition.backlog.messages >= 10 ? SteadyTime::min() : partition.backlog.oldest + 5s;
    }
};

TEST_F(WithholdingTest, APartitionWaitsUntilItsTimeOrUntilItChanges) {
    start<Batching>();
    push("a");
    push("b");
    EXPECT_FALSE(ready());
    EXPECT_EQ(next_due(), 5s);
    EXPECT_EQ(source_->withheld_until(kScope, "a"), clock_.now() + 5s);
    EXPECT_FALSE(withheld("unknown"));
    push("b", 9);
    EXPECT_THAT(consume(), ElementsAre("b"));
    clock_.advance(5s - 1ns);
    EXPECT_THAT(consume(), IsEmpty());
    clock_.advance(1ns);
    EXPECT_THAT(consume(), ElementsAre("a"));
}

TEST_F(WithholdingTest, NothingIsScannedWhileTheFirstReseedRunsButOnceItHasFailed) {
    source_ = std::make_unique<Batching>(host_, clock_);
    EXPECT_TRUE(withheld("unknown"));
    NameList names(16);
    source_->take({kScope}, names);
    clock_.advance(2 * kMaxLoadingWait);
    EXPECT_TRUE(source_->take({kScope}, names).loading);
    EXPECT_TRUE(withheld("unknown"));
    source_->reseed_done(kScope, host_.reseeds().back().ticket, false);
    EXPECT_EQ(source_->take({kScope}, names).pick, Pick::scan);
    EXPECT_FALSE(withheld("unknown"));
}

TEST_F(WithholdingTest, AFunctionThatThrowsWithholdsNothing) {
    start<Batching>();
    push("broken");
    EXPECT_GT(metric("rank_errors_total"), 0);
    EXPECT_THAT(consume(), ElementsAre("broken"));
}

class LimitsTest : public WithholdingTest {
protected:
    void limit(const limits::Options& options) { start<limits::Limits>(options); }
};

TEST_F(LimitsTest, ARateHoldsForAnyBatchSizeAndLeavesOtherPrefixesAlone) {
    limit({.rate = {"slow=100"}});
    std::mt19937 random(1);
    for (int ms = 0; ms < 20'000; ms += 10) {
        push("slow-" + std::to_string(random() % 20), 10);
        push("fast-" + std::to_string(random() % 20), 10);
        while (!consume("", static_cast<std::uint32_t>(1 + random() % 4), 1 + random() % 1000)
                    .empty()) {
        }
        ASSERT_LE(delivered_["slow"], 50U + static_cast<unsigned>(ms) / 10)
            << "after " << ms << " ms";
        ASSERT_EQ(delivered_["fast"], 10U + static_cast<unsigned>(ms));
        clock_.advance(10ms);
    }
    EXPECT_GE(delivered_["slow"], 2025U);
    EXPECT_GT(metric("throttled_total"), 0);
}

TEST_F(LimitsTest, ALimitedPrefixTakesFewOfASlowConsumersPops) {
    limit({.rate = {"trial=100"}});
    push("trial", 100'000);
    push("gold", 100'000);
    for (int pop = 0; pop < 200; ++pop) {
        consume();
        clock_.advance(50ms);
    }
    EXPECT_GE(delivered_["trial"], 1000U);
    EXPECT_GE(delivered_["gold"], 150U * 200) << "without the limit, it has every second pop";
}

TEST_F(LimitsTest, ARateMayBePerMinute) {
    limit({.rate = {"a=10/m"}});
    push("a", 10);
    consume();
    EXPECT_EQ(std::chrono::round<std::chrono::milliseconds>(next_due()), 6s);
    EXPECT_THROW(limit({.in_flight = {"a=10/m"}}), ConfigError);
}

TEST_F(LimitsTest, AClusterRateFollowsTheHostsDivision) {
    limit({.rate = {"a=100"}, .cluster = true});
    push("a", 100'000);
    const auto delivered_in_ten_seconds = [this](double part) {
        host_.set_cluster_share(part);
        for (int ms = -1'000; ms < 10'000; ms += 10) {
            delivered_["a"] *= ms > 0 ? 1 : 0;
            if (ms % 1'000 == 0) {
                source_->tick(clock_.now());
            }
            consume();
            clock_.advance(10ms);
        }
        return static_cast<double>(delivered_["a"]);
    };
    EXPECT_NEAR(delivered_in_ten_seconds(0.3), 300, 10);
    EXPECT_NEAR(host_.cluster_demand(), 0.6, 0.01) << "it could use more";
    EXPECT_NEAR(delivered_in_ten_seconds(1), 1000, 30);
}

TEST_F(LimitsTest, AnExhaustedPrefixStatesWhenItContinues) {
    limit({.rate = {"a=2"}});
    push("a", 10);
    push("free");
    EXPECT_TRUE(withheld("a"));
    EXPECT_FALSE(withheld("free"));
    consume();
    consume();
    EXPECT_FALSE(ready());
    EXPECT_EQ(next_due(), 500ms);
    EXPECT_EQ(source_->withheld_until(kScope, "a"), clock_.now() + 500ms);
    clock_.advance(500ms);
    consume();
    EXPECT_EQ(delivered_["a"], 2U);
}

TEST_F(LimitsTest, AFailedClaimCostsNothing) {
    limit({.rate = {"a=2"}, .in_flight = {"a=1"}});
    push("a");
    NameList names(16);
    Selection selection = source_->take({kScope}, names);
    source_->settle(kScope, std::move(selection.cookie), {});
    EXPECT_THAT(consume(), ElementsAre("a"));
}

TEST_F(LimitsTest, EachOtherPrefixHasItsOwnLimitAndCannotResetItByRunningEmpty) {
    limit({.rate = {"*=1", "vip=unlimited"}});
    for (int round = 0; round < 2; ++round) {
        for (int i = 0; i < 600; ++i) {
            push("c" + std::to_string(i));
            push("vip");
            EXPECT_EQ(consume().size() + consume().size(), round == 0 ? 2U : 1U);
        }
    }
    EXPECT_EQ(delivered_["vip"], 1200U);
}

TEST_F(LimitsTest, APartitionLeavesFlightWhenItIsAcknowledged) {
    limit({.in_flight = {"a=2"}});
    for (const char* name : {"a-1", "a-2", "a-3", "b-1"}) {
        push(name);
    }
    EXPECT_THAT(lease("", 10), UnorderedElementsAre("a-1", "a-2", "b-1"));
    EXPECT_FALSE(ready());
    clock_.advance(3s);
    EXPECT_THAT(lease("", 10), IsEmpty()) << "the rechecks find both leases held";
    ack("a-1");
    EXPECT_THAT(lease("", 10), ElementsAre("a-3"));
}

TEST_F(LimitsTest, ALeaseThatEndsUnreportedFreesItsPlace) {
    limit({.in_flight = {"a=1"}});
    push("a-1");
    push("a-2");
    EXPECT_THAT(lease(), ElementsAre("a-1"));
    partitions_["a-1"].leased = 0; // expired
    clock_.advance(1s);
    EXPECT_THAT(lease(), ElementsAre("a-1"));
    ack("a-1", false);
    clock_.advance(1s);
    EXPECT_THAT(lease(), ElementsAre("a-2"));
}

TEST_F(LimitsTest, RejectsInvalidLimits) {
    for (const char* item : {"a", "a=", "a=0", "a=-1", "a=1.5", "a=99999999999", "a-1=5", "a*=5"}) {
        EXPECT_THROW(limit({.rate = {item}}), ConfigError) << item;
    }
    EXPECT_THROW(limit({.in_flight = {"a=1", "a=2"}}), ConfigError);
}

class StickyTest : public WithholdingTest {
protected:
    StickyTest() { start<sticky::Sticky>(sticky::Options{.max_assignments = 3}); }
    void assign(std::string_view consumer, const Strings& names) {
        for (const std::string& name : names) {
            push(name);
            ASSERT_THAT(consume(consumer), ElementsAre(name));
        }
    }
};

TEST_F(StickyTest, APartitionWaitsForItsLastConsumerAndWakesIt) {
    assign("one", {"a"});
    assign("two", {"b"});
    clock_.advance(20s); // both are in a long poll
    push("a");
    EXPECT_THAT(host_.woken_consumers(), ElementsAre("one"));
    EXPECT_TRUE(withheld("a"));
    EXPECT_THAT(consume("two"), IsEmpty());
    EXPECT_THAT(consume(""), IsEmpty());
    push("b");
    push("new");
    EXPECT_THAT(consume("one", 10), UnorderedElementsAre("a", "new"));
    EXPECT_EQ(metric("kept_total"), 1);
}

TEST_F(StickyTest, AllPartitionsMoveOneTimeoutAfterTheirConsumerLeaves) {
    assign("one", {"a", "b"});
    push("a");
    EXPECT_EQ(next_due(), 5s);
    clock_.advance(5s - 1ns);
    push("a"); // does not restart the timeout
    EXPECT_THAT(consume("two"), IsEmpty());
    clock_.advance(1ns);
    EXPECT_THAT(consume("two"), ElementsAre("a"));
    assign("two", {"b"});
    push("a");
    EXPECT_THAT(consume("one"), IsEmpty()) << "it does not move back";
    EXPECT_EQ(metric("moved_total"), 2);
}

TEST_F(StickyTest, AConsumerThatPollsKeepsThePartitionsThatWaitForIt) {
    assign("one", {"a", "b", "c"});
    for (const char* name : {"a", "b", "c"}) {
        push(name);
    }
    for (const char* name : {"a", "b", "c"}) {
        clock_.advance(4s);
        EXPECT_THAT(consume("two"), IsEmpty());
        EXPECT_THAT(consume("one"), ElementsAre(name));
    }
}

TEST_F(StickyTest, ALongLeaseDoesNotCountAsLeavingButItsExpiryMovesThePartition) {
    push("a", 3);
    lease("one", 1, 1);
    for (int i = 0; i < 20; ++i) {
        clock_.advance(1s);
        EXPECT_THAT(lease("two"), IsEmpty());
    }
    ack("a");
    EXPECT_THAT(lease("two"), IsEmpty());
    EXPECT_THAT(lease("one", 1, 1), ElementsAre("a"));
    partitions_["a"].leased = 0; // expired
    clock_.advance(1s);
    EXPECT_THAT(lease("two"), ElementsAre("a"));
}

TEST_F(StickyTest, AnIdleConsumerRelievesOneThatIsFarBehind) {
    assign("one", {"a", "b"});
    push("a", 1000);
    push("b", 1000);
    for (int second = 0; second <= 30; ++second) {
        EXPECT_THAT(consume("two"), IsEmpty());
        consume("one", 1, 1);
        clock_.advance(1s);
    }
    EXPECT_THAT(consume("two", 1, 1000), ElementsAre("a"));
    EXPECT_THAT(consume("two"), IsEmpty()) << "the last partition stays";
}

TEST_F(StickyTest, AFailedClaimWakesItsConsumerOnlyAfterAPause) {
    assign("one", {"a"});
    push("a");
    NameList names(16);
    Selection selection = source_->take({kScope, 0, 1, 1, 16, "one"}, names);
    source_->settle(kScope, std::move(selection.cookie), {});
    consume("two");
    EXPECT_THAT(host_.woken_consumers(), ElementsAre("one"));
    clock_.advance(100ms);
    consume("two");
    EXPECT_THAT(host_.woken_consumers(), ElementsAre("one", "one"));
}

TEST_F(StickyTest, ForgetsTheLeastRecentlyServedPartition) {
    assign("one", {"a", "b", "c", "a", "d"});
    EXPECT_EQ(metric("assignments"), 3);
    push("a");
    push("b");
    EXPECT_THAT(consume("two", 10), ElementsAre("b"));
}

} // namespace
} // namespace queen::plugin
