#include "metrics/delivery_log.hpp"

#include <gmock/gmock.h>

namespace queen::metrics {
namespace {

void log_offsets(DeliveryLog& log, const DeliveryLog::Group& group, std::int64_t count) {
    for (std::int64_t offset = 0; offset < count; ++offset) {
        const DeliveryEvent event{.offset = offset};
        log.add(group, {&event, 1});
    }
}

TEST(DeliveryLog, PagesContinueWhereTheyEnded) {
    DeliveryLog log;
    log_offsets(log, {"t", "q", "g"}, 5);
    const auto first = log.read({"t", "q", "g"}, 0, 3);
    const auto second = log.read({"t", "q", "g"}, first.next, 3);
    EXPECT_EQ(first.events.size(), 3U);
    ASSERT_EQ(second.events.size(), 2U);
    EXPECT_EQ(second.events[0].offset, 3);
    EXPECT_TRUE(log.read({"t", "q", "g"}, second.next, 3).events.empty());
    EXPECT_TRUE(log.read({"other", "q", "g"}, 0, 3).events.empty());
    log.forget("t", "q");
    EXPECT_TRUE(log.read({"t", "q", "g"}, 0, 3).events.empty());
}

TEST(DeliveryLog, ABusyQueueDisplacesOnlyItsOwnOldestEvents) {
    DeliveryLog log(100);
    log_offsets(log, {"t", "quiet", "g"}, 20);
    log_offsets(log, {"t", "busy", "g"}, 1000);
    EXPECT_EQ(log.read({"t", "quiet", "g"}, 0, 1000).events.size(), 20U);
    const auto busy = log.read({"t", "busy", "g"}, 0, 1000).events;
    ASSERT_THAT(busy.size(), testing::AllOf(testing::Ge(60U), testing::Le(80U)));
    EXPECT_EQ(busy.back().offset, 999);
}

TEST(DeliveryLog, IdleGroupsMakeRoomForOthers) {
    DeliveryLog log;
    const DeliveryEvent event;
    for (std::size_t i = 0; i <= DeliveryLog::kMaxGroups; ++i) {
        log.add({"t", "q", std::to_string(i)}, {&event, 1}, WallTime(std::chrono::seconds(i)));
    }
    EXPECT_TRUE(log.read({"t", "q", "0"}, 0, 1).events.empty());
    EXPECT_EQ(log.read({"t", "q", "1000"}, 0, 1).events.size(), 1U);
}

} // namespace
} // namespace queen::metrics
