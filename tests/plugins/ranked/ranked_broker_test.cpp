// ranked.so in a real broker: backlogs travel from PostgreSQL through the C ABI.
#include "core/store/pg/pg_port_fixture.hpp"
#include "store/pg/pg_store.hpp"
#include "support/api.hpp"
#include "support/broker_process.hpp"

namespace queen::store {
namespace {

class RankedBroker : public PgPortTest {
protected:
    void restart(const std::string& options) {
        api_.reset();
        broker_.emplace(
            test::BrokerOptions{.config = "database: {url: " + json::quoted(conninfo_) +
                                          "}\ncandidates: {default: ranked}\n"
                                          "plugins: [{name: ranked, path: ranked.so, options: " +
                                          options + "}]\n",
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

TEST_F(RankedBroker, TheStoreReadsBacklogsOnlyOnRequest) {
    restart("{}");
    api_->configure("q", R"({"priority":7})");
    push("aaaaa");
    PgStore store{Asker(*executor_)};
    const auto claim = [&](std::string group, bool backlog) {
        const PopArgs args{.tenant = kTenant,
                           .queue = "q",
                           .group = std::move(group),
                           .budget = 2,
                           .worker = "w",
                           .backlog = backlog};
        return wait_for<PopResult>([&](auto done) {
                   store.pop_list(kNever, args, {"absent", "a"}, done);
               })
            .value()
            .states;
    };
    const auto reseed = [&](int window_s, bool backlog) {
        const ReseedQuery query{.tenant = kTenant,
                                .queue = "q",
                                .group = "g",
                                .window = std::chrono::seconds(window_s),
                                .backlog = backlog};
        return wait_for<ReseedPage>([&](auto done) { store.reseed_page(kNever, query, done); })
            .value();
    };
    const auto took = claim("g", true);
    EXPECT_EQ(took.at(0).backlog.value().messages, 0U);
    EXPECT_EQ(took.at(1).backlog.value().messages, 3U);
    EXPECT_EQ(claim("g", true).at(1).backlog.value().messages, 5U) << "leased";
    EXPECT_FALSE(claim("other", false).at(1).backlog);
    for (const int window_s : {0, 600}) {
        const ReseedPage page = reseed(window_s, true);
        EXPECT_EQ(page.priority, 7);
        EXPECT_EQ(page.rows.at(0).backlog.value().messages, 5U);
        EXPECT_FALSE(reseed(window_s, false).rows.at(0).backlog);
    }
}

} // namespace
} // namespace queen::store
