#include "base/text.hpp"
#include "store/pg/answers.hpp"

#include <gmock/gmock.h>

namespace queen::store {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

const std::string kId = "0190a0b0-0000-7000-8000-000000000001";

TEST(Answers, PushOutcomesInInputOrder) {
    const auto outcomes = read_push(
        R"([{"status":"queued","baseOffset":40,"createdAt":"2026-01-02T03:04:05.000006Z","partitionId":")" +
            kId + R"(","trusted":true,"tip":9007199254740993,"above":"6162","below":null}])",
        1);
    ASSERT_TRUE(outcomes) << outcomes.error().message;
    EXPECT_EQ((*outcomes)[0].base, Offset{40});
    EXPECT_EQ(to_string((*outcomes)[0].partition_id), kId);
    EXPECT_EQ(format_micros((*outcomes)[0].created_at), "2026-01-02T03:04:05.000006Z");
    EXPECT_TRUE((*outcomes)[0].update.trusted);
    EXPECT_EQ((*outcomes)[0].update.tip, Offset{9007199254740993});
    EXPECT_EQ((*outcomes)[0].update.above, "ab");
    EXPECT_EQ((*outcomes)[0].update.below, "");
}

TEST(Answers, PushAnswersThatBreakTheContractAreNamed) {
    EXPECT_THAT(read_push("[]", 1).error().message, HasSubstr("one element per segment"));
    EXPECT_THAT(read_push(R"([{"status":"odd"}])", 1).error().message, HasSubstr("status"));
    EXPECT_THAT(read_push(R"([{"status":"queued","baseOffset":"4"}])", 1).error().message,
                HasSubstr("partitionId"));
    EXPECT_EQ(read_push("{", 1).error().code, Errc::internal);
}

TEST(Answers, HashAck) {
    const auto outcome = read_hash_ack(
        R"({"ok":true,"acked":3,"off":17,"leaseReleased":true,"covered":true,"queue":"q","partition":"p",)"
        R"("freed":true,"letters":null,"outcomes":["filed","rejected","filed","applied","stale"]})");
    ASSERT_TRUE(outcome) << outcome.error().message;
    EXPECT_TRUE(outcome->ok);
    EXPECT_EQ(outcome->acked, 3);
    EXPECT_EQ(outcome->head, Offset{17});
    EXPECT_TRUE(outcome->lease_released);
    EXPECT_TRUE(outcome->covered);
    EXPECT_TRUE(outcome->freed);
    EXPECT_THAT(outcome->wanted, IsEmpty());
    EXPECT_THAT(outcome->filed, ElementsAre(0u, 2u));
    EXPECT_THAT(outcome->rejected, ElementsAre(1u));
    EXPECT_THAT(read_hash_ack(R"({"ok":true,"letters":[4,9]})")->wanted,
                ElementsAre(Offset{4}, Offset{9}));
    EXPECT_FALSE(read_hash_ack(R"({"ok":true,"letters":["4"]})"));
    EXPECT_THAT(outcome->stale, ElementsAre(4u));
    EXPECT_THAT(outcome->unresolved, IsEmpty());
    EXPECT_FALSE(read_hash_ack(R"({"ok":true,"acked":0,"outcomes":["odd"]})"));
    EXPECT_FALSE(read_hash_ack(R"({"ok":false})")) << "a refusal without a reason";
}

TEST(Answers, Renewal) {
    const auto renewed = read_renew(R"({"renewed":2,"expiresAt":"2026-01-02T03:04:05.5+00:00"})");
    ASSERT_TRUE(renewed);
    EXPECT_EQ(renewed->renewed, 2);
    EXPECT_EQ(format_micros(*renewed->expires_at), "2026-01-02T03:04:05.500000Z");
    EXPECT_FALSE(read_renew(R"({"renewed":0,"expiresAt":null})")->expires_at);
}

} // namespace
} // namespace queen::store
