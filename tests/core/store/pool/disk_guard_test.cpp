#include "store/arguments.hpp"
#include "store/pool/disk_guard.hpp"
#include "support/manual_clock.hpp"

#include <gmock/gmock.h>

namespace queen::store {
namespace {

using testing::ElementsAre;

constexpr Statement kStatement{"test", ""};

class ScriptedSession final : public Session {
public:
    explicit ScriptedSession(std::function<Result<Rows>()>& result) : result_(result) {}
    Result<void> connect() override { return {}; }
    bool open() const noexcept override { return true; }
    bool check() override { return true; }
    Result<Rows> run(const Statement&, const Parameters&) override {
        return result_ ? std::exchange(result_, nullptr)() : Rows{};
    }
    void quarantine() noexcept override {}
    void interrupt() noexcept override {}

private:
    std::function<Result<Rows>()>& result_;
};

class DiskGuardTest : public testing::Test {
protected:
    bool admitted(Growth growth, std::size_t bytes = 1) {
        const std::string data(bytes, 'x');
        const auto rows = session_->run(kStatement, parameters_of(Bytea(data)).adds(growth));
        return rows || rows.error().code != Errc::overloaded;
    }

    std::int64_t free_ = 10'000;
    std::vector<bool> changes_;
    std::function<Result<Rows>()> next_result_;
    test::ManualClock clock_;
    DiskGuard guard_{{.free_bytes = [this] { return free_; },
                      .reserve = 800,
                      .log = [this](bool full, const std::string&) { changes_.push_back(full); }},
                     clock_};
    std::unique_ptr<Session> session_ =
        guard_.guard(std::make_unique<ScriptedSession>(next_result_));
};

TEST_F(DiskGuardTest, DataStopsFirstThenDeadLettersAndNothingElse) {
    free_ = 800;
    EXPECT_TRUE(admitted(Growth::data));
    free_ = 799;
    EXPECT_FALSE(admitted(Growth::data));
    EXPECT_TRUE(admitted(Growth::dead_letters));
    free_ = 200;
    EXPECT_FALSE(admitted(Growth::dead_letters));
    EXPECT_TRUE(admitted(Growth::none));
    EXPECT_EQ(guard_.status().rejected, 2U);
}

TEST_F(DiskGuardTest, WritesResumeAboveTheReserveAndEachChangeIsLoggedOnce) {
    for (const std::int64_t free : {799, 700, 999}) {
        free_ = free;
        EXPECT_TRUE(guard_.status().full) << free;
    }
    free_ = 1000;
    EXPECT_TRUE(admitted(Growth::data));
    EXPECT_THAT(changes_, ElementsAre(true, false));
}

TEST_F(DiskGuardTest, AWriteNeedsRoomForTwoCopiesOfItselfAndOfThoseInProgress) {
    free_ = 2'600;
    EXPECT_FALSE(admitted(Growth::data, 1'001));
    next_result_ = [this] {
        EXPECT_FALSE(admitted(Growth::data, 401));
        EXPECT_TRUE(admitted(Growth::data, 400));
        return Rows{};
    };
    EXPECT_TRUE(admitted(Growth::data, 600));
    EXPECT_TRUE(admitted(Growth::data, 1'000));
    EXPECT_FALSE(guard_.status().full);
}

TEST_F(DiskGuardTest, ReusableSpaceIsSpentAndReplacesAtMostHalfOfTheReserve) {
    free_ = 790;
    guard_.set_reusable(200);
    EXPECT_TRUE(admitted(Growth::data, 100));
    EXPECT_TRUE(admitted(Growth::data, 100));
    EXPECT_FALSE(admitted(Growth::data));
    free_ = 399;
    guard_.set_reusable(1'000'000);
    EXPECT_FALSE(admitted(Growth::data));
}

TEST_F(DiskGuardTest, AFailedStatementCountsForAWhileAndRejectsNothing) {
    next_result_ = []() -> Result<Rows> { return fail(Errc::transient, "quota", "53100"); };
    EXPECT_TRUE(admitted(Growth::none));
    EXPECT_TRUE(guard_.status().full);
    EXPECT_TRUE(admitted(Growth::data));
    clock_.advance(DiskGuard::kFailureTime);
    EXPECT_FALSE(guard_.status().full);
    EXPECT_THAT(changes_, ElementsAre(true, false));
}

} // namespace
} // namespace queen::store
