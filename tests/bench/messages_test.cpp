#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "load/messages.hpp"

#include <gtest/gtest.h>

#include <set>

namespace queen::bench {
namespace {

std::string payload(const Message& message) {
    std::string text;
    append_payload(text, message);
    return text;
}

std::string popped(const std::string& data, const std::string& partition) {
    return R"({"transactionId":"3-14","data":)" + data + R"(,"partitionId":"P","partition":")" +
           partition + R"(","leaseId":"L","offset":92})";
}

TEST(Messages, APayloadHas256BytesWith96RandomHexDigits) {
    std::set<std::string> distinct;
    for (std::uint32_t i = 0; i < 1'000; ++i) {
        const std::string text = payload({i / 100, i / 10 % 10, i % 10});
        ASSERT_EQ(text.size(), 256U);
        const auto document = json::Document::parse(text);
        const std::string random = from_hex(document.value().root()["random"].string()).value();
        ASSERT_EQ(random.size(), 48U);
        for (std::size_t at = 0; at < random.size(); at += 8) {
            distinct.insert(random.substr(at, 8));
        }
    }
    EXPECT_EQ(distinct.size(), 6'000U);
}

TEST(Messages, AChangedPayloadOrPartitionIsNotIntact) {
    const std::string right = payload({3, 14, 5});
    std::string wrong = right;
    wrong[200] = 'y';
    const std::string response = popped(right, "p5") + popped(wrong, "p5") + popped(right, "p6");
    std::vector<Delivery> deliveries;
    read_pop(response, deliveries);
    ASSERT_EQ(deliveries.size(), 3U);
    EXPECT_TRUE(deliveries[0].intact);
    EXPECT_EQ(deliveries[0].offset, 92);
    EXPECT_FALSE(deliveries[1].intact);
    EXPECT_FALSE(deliveries[2].intact);

    std::string body;
    EXPECT_EQ(write_ack(body, "g", deliveries, false), 3U);
    EXPECT_EQ(write_ack(body, "g", deliveries, true), 2U);
    EXPECT_THROW(read_pop(response.substr(0, 100), deliveries), std::runtime_error);
}

TEST(Messages, FailedItemsAreNotCounted) {
    EXPECT_EQ(read_push(R"([{"status":"queued"},{"status":"error"},{"status":"duplicate"},)"
                        R"({"status":"failed"},{"status":"buffered"}])")
                  .accepted(),
              3U);
    EXPECT_EQ(read_ack(R"([{"success":false},{"success":true}])"), 1U);
}

} // namespace
} // namespace queen::bench
