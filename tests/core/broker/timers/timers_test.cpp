#include "core/broker/timers/timers_fixture.hpp"

namespace queen::broker {
namespace {

using TimersTest = TimersFixture;

const Error kDeadlock{Errc::transient, "deadlock detected", "40P01"};

TEST_F(TimersTest, ALostRaceIsRetriedAndTheDriverIsNotifiedAfterTheCommit) {
    std::vector ops{timer("a")};
    const test::Started applied(timers_.apply(kDefaultTenant, "", ops));
    database_.complete("queues_encrypted");
    database_.fail("timers_apply", kDeadlock);
    database_.fail("timers_apply", kDeadlock);
    EXPECT_THAT(notified_, testing::IsEmpty());
    database_.complete("timers_apply");
    EXPECT_EQ(applied.result().value().at(0).kind, TimerVerdict::Kind::scheduled);
    EXPECT_THAT(notified_, testing::ElementsAre(testing::Le(clock_.now())));
}

TEST_F(TimersTest, AStatementThatMayHaveCommittedIsNotRetried) {
    std::vector ops{timer("a")};
    const test::Started applied(timers_.apply(kDefaultTenant, "", ops));
    database_.complete("queues_encrypted");
    database_.fail("timers_apply", {Errc::transient, "connection lost", {}});
    EXPECT_FALSE(applied.result());
}

} // namespace
} // namespace queen::broker
