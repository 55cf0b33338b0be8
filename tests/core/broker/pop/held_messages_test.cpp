#include "broker/pop/held_messages.hpp"

#include <gtest/gtest.h>

namespace queen::broker {
namespace {

HeldMessages::Key held_key(std::string lease, std::int64_t offset) {
    return {std::move(lease), Uuid(), Offset{offset}};
}

Frame held_frame(std::string_view payload) {
    Frame frame;
    frame.payload = payload;
    return frame;
}

std::string payload_taken(HeldMessages& messages, const HeldMessages::Key& key) {
    const auto message = messages.take(key);
    return message ? message->payload : "none";
}

TEST(HeldMessages, AMessageIsFoundOnceAndOnlyWithItsLease) {
    HeldMessages messages;
    messages.add(held_key("a", 7), held_frame("1"));
    EXPECT_EQ(payload_taken(messages, held_key("b", 7)), "none");
    EXPECT_EQ(payload_taken(messages, held_key("a", 7)), "1");
    EXPECT_EQ(payload_taken(messages, held_key("a", 7)), "none");
}

TEST(HeldMessages, ANewerMessageTakesThePlaceOfAnOlderOne) {
    HeldMessages messages;
    messages.add(held_key("a", 0), held_frame("1"));
    messages.add(held_key("a", HeldMessages::kPlaces), held_frame("2"));
    EXPECT_EQ(payload_taken(messages, held_key("a", 0)), "none");
    EXPECT_EQ(payload_taken(messages, held_key("a", HeldMessages::kPlaces)), "2");
}

TEST(HeldMessages, ALargePayloadIsNotKept) {
    HeldMessages messages;
    messages.add(held_key("a", 0), held_frame(std::string(HeldMessages::kMaxPayload + 1, '1')));
    EXPECT_EQ(payload_taken(messages, held_key("a", 0)), "none");
}

} // namespace
} // namespace queen::broker
