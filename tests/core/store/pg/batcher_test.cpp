#include "core/store/pg/pg_port_fixture.hpp"
#include "store/pg/batcher.hpp"
#include "support/manual_clock.hpp"
#include "support/sql_session.hpp"

namespace queen::store {
namespace {

using namespace std::chrono_literals;

/// Returns the size of its batch to the first three calls. A request of zero fails the statement.
struct BatchSize {
    using Request = std::int32_t;
    using Outcome = std::int64_t;
    static constexpr Lane kLane = Lane::pop;
    static constexpr Repeat kRepeat = Repeat::never;
    static constexpr std::size_t kMaxWeight = 100;
    static constexpr Statement kStatement{
        "batch_size", "select n, cardinality($1) * r / r from pg_advisory_xact_lock_shared(1), "
                      "unnest($1) with ordinality u (r, n) limit 3"};

    static std::size_t weight(Request request) { return static_cast<std::size_t>(request); }
    static Result<Rows> run(Session& session, std::span<const Request> requests) {
        return session.run(kStatement, Parameters().int4_array(requests));
    }
    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests) {
        std::vector<std::optional<Outcome>> sizes(requests.size());
        return read_numbered(rows, sizes.size(),
                             [&](std::size_t i, Row& row) { sizes[i] = row.integer(1); })
            .map([&] { return sizes; });
    }
};

/// Two calls hold both permits until results() is called.
class BatcherTest : public PgPortTest {
protected:
    BatcherTest() {
        gate_.script("select pg_advisory_lock(1)");
        submit({1, 1});
    }
    ~BatcherTest() override { executor_->stop(0ms); }

    void submit(const std::vector<std::int32_t>& requests, SteadyTime deadline = kNever) {
        for (const auto request : requests) {
            const auto promise = std::make_shared<std::promise<Result<std::int64_t>>>();
            futures_.push_back(promise->get_future());
            batcher_->submit(deadline, request, [promise](const Result<std::int64_t>& result) {
                promise->set_value(result);
            });
        }
    }
    std::string results() {
        gate_.script("select pg_advisory_unlock(1)");
        std::string text;
        for (auto& future : futures_) {
            const auto result = future.get();
            text += result ? std::to_string(*result) : "!";
        }
        return text;
    }

    test::ManualClock clock_;
    test::SqlSession gate_{conninfo_};
    std::shared_ptr<CallbackBatcher<BatchSize>> batcher_ =
        std::make_shared<CallbackBatcher<BatchSize>>(Asker(*executor_), clock_, 2);
    std::vector<std::future<Result<std::int64_t>>> futures_;
};

TEST_F(BatcherTest, WaitingCallsShareAStatementAndUnservedOnesGoIntoTheNext) {
    submit({1, 1, 1, 1, 1});
    EXPECT_EQ(results(), "1155522");
}

TEST_F(BatcherTest, ABatchEndsAtItsWeight) {
    submit({60, 60, 1});
    EXPECT_EQ(results(), "11221");
}

TEST_F(BatcherTest, OneBadCallDoesNotFailTheOthers) {
    submit({1, 0, 1});
    EXPECT_EQ(results(), "111!1");
}

TEST_F(BatcherTest, ACallPastItsDeadlineIsNotSent) {
    submit({1}, clock_.now() + 1s);
    submit({1, 1});
    clock_.advance(1s);
    EXPECT_EQ(results(), "11!22");
}

TEST_F(BatcherTest, TheQueueIsBounded) {
    submit(std::vector(CallbackBatcher<BatchSize>::kMaxWaiting + 1, 1));
    EXPECT_EQ(futures_.back().get().error().code, Errc::overloaded);
}

} // namespace
} // namespace queen::store
