// ranked.so, limits.so and sticky.so in a real broker, through the C ABI.
#include "broker/candidates/reseed_pages.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "harness/temp_directory.hpp"
#include "model/names.hpp"
#include "support/manual_database.hpp"
#include "support/manual_workers.hpp"
#include "support/started.hpp"

#include <gtest/gtest.h>

namespace queen::store {
namespace {

class RankedBroker : public testing::Test {
protected:
    const std::string conninfo_ = test::installed_database();

    /// The earlier process would count as a peer, and a poll for its writes makes backlogs inexact.
    void restart(const std::string& options, const std::string& library = "ranked.so") {
        api_.reset();
        broker_.emplace(test::BrokerOptions{.config = "database: {url: " + json::quoted(conninfo_) +
                                                      "}\ncandidates: {default: ranked}\n"
                                                      "pop: {peer_poll_interval: 0s}\n"
                                                      "plugins: [{name: ranked, path: " +
                                                      library + ", options: " + options + "}]\n",
                                            .data_directory = data_.path()});
        api_.emplace(broker_->port());
    }
    /// Pushes one message for each letter, to the partition of that name.
    void push(std::string_view letters) {
        for (const char letter : letters) {
            ASSERT_EQ(api_->push_ids("q", {letter}, {std::to_string(++pushed_)}).status, 201);
        }
    }
    /// Pops without waiting, acknowledges, and returns the partitions.
    std::string pops(int count, const std::string& target = "/api/v1/pop/queue/q?") {
        std::string letters;
        for (int i = 0; i < count; ++i) {
            const auto response = api_->http.get(target + "batch=1&wait=false");
            for (const auto& message : test::Api::read_pop(response).messages) {
                letters += message.partition;
                EXPECT_EQ(api_->ack(message), "true");
            }
        }
        return letters;
    }

    test::TempDirectory data_;
    std::optional<test::BrokerProcess> broker_;
    std::optional<test::Api> api_;
    int pushed_ = 0;
};

TEST_F(RankedBroker, KeepsTheOrderFromTheFirstPopAndAfterARestart) {
    restart("{order: oldest}");
    push("dbdcab"
         "abbbbbbbbcccccccccccc");
    EXPECT_EQ(pops(6), "dbdcab");
    restart("{order: backlog}");
    EXPECT_EQ(pops(4), "cccc");
    restart("{order: fair, weights: [b=2, 'c=4']}");
    EXPECT_EQ(pops(7), "abccbcc");
}

TEST_F(RankedBroker, NamespacePopsFollowTheOrder) {
    restart("{order: backlog}");
    api_->configure("q", R"({"namespace":"shop"})");
    push("abccccccde");
    EXPECT_EQ(pops(5, "/api/v1/pop?namespace=shop&"), "ccccc");
}

TEST_F(RankedBroker, StickyKeepsAPartitionFromOtherConsumersOnEveryRoute) {
    restart("{consumer_timeout: 5m, max_wait: 1h}", "sticky.so");
    api_->configure("q", R"({"namespace":"shop"})");
    push("aaa");
    EXPECT_EQ(pops(1, "/api/v1/pop/queue/q?consumerId=one&"), "a");
    push("b");
    EXPECT_EQ(pops(3, "/api/v1/pop/queue/q?consumerId=two&"), "b");
    EXPECT_EQ(pops(1, "/api/v1/pop?namespace=shop&consumerId=two&"), "");
    EXPECT_EQ(pops(1), "");
    EXPECT_EQ(pops(1, "/api/v1/pop?namespace=shop&consumerId=one&"), "a");
    EXPECT_EQ(pops(1, "/api/v1/pop/queue/q/partition/a?consumerId=two&"), "a");
    EXPECT_EQ(api_->http.get("/api/v1/pop/queue/q?consumerId=%01").status, 400);
}

TEST_F(RankedBroker, LimitsCapABatchAndThePartitionsInFlight) {
    restart("{rate: [a=4], in_flight: [b=1]}", "limits.so");
    push("aaaaaaaa");
    EXPECT_EQ(api_->pop("q", "batch=100&wait=false").messages.size(), 2U);
    api_->push_ids("r", "b-1", {"b1"});
    api_->push_ids("r", "b-2", {"b2"});
    const auto first = api_->pop("r", "partitions=10&wait=false");
    ASSERT_EQ(first.ids(), std::vector<std::string>{"b1"});
    EXPECT_TRUE(api_->pop("r", "wait=false").messages.empty());
    EXPECT_EQ(api_->ack(first.messages[0]), "true");
    EXPECT_EQ(api_->pop("r", "wait=false").ids(), std::vector<std::string>{"b2"});
}

TEST_F(RankedBroker, TheStoreReadsBacklogsOnlyOnRequest) {
    restart("{}");
    api_->configure("q", R"({"priority":7})");
    push("aaaaa");
    test::ManualDatabase database(conninfo_);
    test::ManualWorkers workers;
    const auto& clock = SystemClock::instance();
    const auto finish = [&](auto task) {
        const test::Started started(std::move(task));
        while (workers.run_all() + database.complete_all() > 0) {
        }
        return started.result().value();
    };
    broker::SegmentCache cache(clock, 0);
    broker::ConsumerBatches claims(database, cache, workers, clock);
    const std::vector<std::string> names{"absent", "a"};
    const auto claim = [&](std::string_view group, bool backlog) {
        broker::ClaimTerms terms{kDefaultTenant, group, "w", 2, 1, 1 << 20, 0, false, "all"};
        terms.wants_load = backlog;
        return finish(claims.claim({terms, "q", names}, SteadyTime::max())).states;
    };
    const auto took = claim("g", true);
    EXPECT_EQ(took.at(0).backlog.value().messages, 0U);
    EXPECT_EQ(took.at(1).backlog.value().messages, 3U);
    EXPECT_EQ(claim("g", true).at(1).backlog.value().messages, 5U) << "leased";
    EXPECT_FALSE(claim("other", false).at(1).backlog);

    const auto read = broker::reseed_page_reader(database, workers, clock, std::chrono::hours(1));
    for (const int window_s : {0, 600}) {
        broker::ReseedQuery query{std::string(kDefaultTenant), "q", "g",
                                  std::chrono::seconds(window_s)};
        EXPECT_TRUE(finish(read(query)).backlogs.messages.empty());
        query.backlog = true;
        const auto page = finish(read(query));
        EXPECT_EQ(page.priority, 7);
        EXPECT_EQ(page.backlogs.messages.at(0), 5U);
    }
}

} // namespace
} // namespace queen::store
