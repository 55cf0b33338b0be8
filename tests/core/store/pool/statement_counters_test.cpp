#include "core/store/pool/fake_session.hpp"
#include "store/pool/statement_counters.hpp"
#include "support/manual_clock.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::store {
namespace {

constexpr Statement kPing{"ping", "select 1"};

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;

/// Takes as long, and ends as, the test says.
class ScriptedSession final : public Session {
public:
    explicit ScriptedSession(queen::test::ManualClock& clock) : clock_(clock) {}
    Result<void> connect() override { return fail(Errc::unavailable, "the session's own"); }
    bool open() const noexcept override { return !quarantined_; }
    bool check() override { return !quarantined_; }
    Result<Rows> run(const Statement&, const Parameters&) override {
        clock_.advance(time);
        if (error) {
            return std::unexpected(*error);
        }
        return Rows{};
    }
    void quarantine() noexcept override { quarantined_ = true; }
    void interrupt() noexcept override { interrupted = true; }

    Nanoseconds time{0};
    std::optional<Error> error;
    bool interrupted = false;

private:
    queen::test::ManualClock& clock_;
    bool quarantined_ = false;
};

class StatementCountersTest : public testing::Test {
protected:
    void fail_with(const std::string& sqlstate) {
        session_.error = Error{Errc::store_failed, "refused", sqlstate};
        EXPECT_FALSE(counters_.run(session_, kPing, {}));
    }

    queen::test::ManualClock clock_;
    ScriptedSession session_{clock_};
    StatementCounters counters_{clock_};
};

TEST_F(StatementCountersTest, EachStatementIsTimedUnderItsName) {
    EXPECT_THAT(counters_.statements(), IsEmpty());
    session_.time = 2ms;
    EXPECT_TRUE(counters_.run(session_, {"pop_list", "select 1"}, {}));
    EXPECT_TRUE(counters_.run(session_, {"pop_list", "select 1"}, {}));
    session_.time = 1s;
    EXPECT_TRUE(counters_.run(session_, {"push_multi", "select 1"}, {}));
    const auto seen = counters_.statements();
    ASSERT_EQ(seen.size(), 2u);
    EXPECT_EQ(seen[1].name, "push_multi");
    EXPECT_EQ(seen[0].name, "pop_list");
    EXPECT_EQ(seen[0].duration.count(), 2u);
    EXPECT_EQ(seen[0].duration.sum, 4ms);
    EXPECT_EQ(counters_.sent("pop_list"), 2u);
    EXPECT_EQ(counters_.sent("pop_specific"), 0u);
    EXPECT_THAT(counters_.errors(), IsEmpty());
}

TEST_F(StatementCountersTest, RejectsTwoStatementsWithOneName) {
    EXPECT_TRUE(counters_.run(session_, {"twin", "select 1"}, {}));
    EXPECT_DEATH((void)counters_.run(session_, {"twin", "select 2"}, {}), "same name");
}

TEST_F(StatementCountersTest, ErrorsCountByTheClassOfTheirState) {
    for (const char* state : {"40001", "40P01", "55P03", "ZZ999", "", "4", "x!zzz", "08006"}) {
        fail_with(state);
    }
    std::vector<std::pair<std::string, std::uint64_t>> seen;
    for (const auto& error : counters_.errors()) {
        seen.emplace_back(error.sqlstate_class, error.count);
    }
    EXPECT_THAT(seen,
                ElementsAre(testing::Pair("08", 1), testing::Pair("40", 2), testing::Pair("55", 1),
                            testing::Pair("ZZ", 1), testing::Pair("none", 3)));
    EXPECT_EQ(counters_.sent("ping"), 8u) << "a failed one was sent as well";
}

} // namespace
} // namespace queen::store
