// The broker rejects a reply that only a corrupt child can send.
#include "pluginhost/isolation/replies.hpp"

#include <gtest/gtest.h>

namespace queen::pluginhost::isolation {
namespace {

using namespace std::chrono_literals;
using plugin::Pick;

/// Sends `value` as a reply, and returns whether `read` accepts it.
bool accepts(const auto& read, const auto& value) {
    std::string bytes;
    Writer(bytes).message(Kind::reply, value);
    Reader reply(bytes);
    reply.all<std::uint32_t, Kind>();
    try {
        read(reply);
        return true;
    } catch (const ProtocolError&) {
        return false;
    }
}

bool accepts_take(Pick pick, const std::vector<std::string>& names, Nanoseconds window = 0s) {
    Taken taken;
    taken.selection.pick = pick;
    taken.selection.window = window;
    for (const std::string& name : names) {
        taken.offers.push_back({.partition = name});
    }
    return accepts([](Reader& reply) { read_taken(reply, 2); }, taken);
}

TEST(Replies, ATakeHasDistinctValidNamesWithinItsLimit) {
    EXPECT_TRUE(accepts_take(Pick::names, {"a", "b"}));
    EXPECT_TRUE(accepts_take(Pick::none, {}));
    EXPECT_FALSE(accepts_take(Pick::names, {}));
    EXPECT_FALSE(accepts_take(Pick::names, {"a", "a"}));
    EXPECT_FALSE(accepts_take(Pick::names, {"a", ""}));
    EXPECT_FALSE(accepts_take(Pick::names, {"a", "b", "c"}));
}

TEST(Replies, AValueIsWithinItsEnumeration) {
    constexpr int kUnknown = 99;
    EXPECT_FALSE(accepts_take(Pick{kUnknown}, {"a"}));
    EXPECT_TRUE(accepts(read_readiness, plugin::Readiness{.state = plugin::ReadyState::ask_store}));
    EXPECT_FALSE(accepts(read_readiness, plugin::Readiness{.state = plugin::ReadyState{kUnknown}}));
    const auto read_type = [](Reader& reply) { reply.get<queen_option_type>(); };
    EXPECT_TRUE(accepts(read_type, QUEEN_OPTION_LIST));
    EXPECT_FALSE(accepts(read_type, kUnknown));
}

TEST(Replies, ADurationIsPossible) {
    EXPECT_FALSE(accepts_take(Pick::none, {}, -1ns));
    EXPECT_TRUE(accepts(read_counters, GuardCounters{.paused = true, .busy = 1h}));
    EXPECT_FALSE(accepts(read_counters, GuardCounters{.busy = -1ns}));
    EXPECT_FALSE(accepts(read_counters, GuardCounters{.busy = Nanoseconds::max()}));
}

} // namespace
} // namespace queen::pluginhost::isolation
