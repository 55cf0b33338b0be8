// The replies of an isolated source, from the bytes on its socket to the values that a pop uses.
#include "base/descriptor.hpp"
#include "pluginhost/candidate_adapter.hpp"
#include "pluginhost/isolation/replies.hpp"
#include "target.hpp"

#include <sys/socket.h>

#include <set>

namespace queen::fuzz {
namespace {

namespace isolation = pluginhost::isolation;
using isolation::Reader;
using Figures = std::vector<std::pair<std::string, double>>;

constexpr std::uint64_t kLimit = 4;

void check_taken(Reader& reply) {
    const isolation::Taken taken = isolation::read_taken(reply, kLimit);
    std::set<std::string_view> names;
    for (const isolation::Offer& offer : taken.offers) {
        QUEEN_ASSERT(pluginhost::is_partition_name(offer.partition), "a pop gets only valid names");
        QUEEN_ASSERT(names.insert(offer.partition).second, "a pop gets each name once");
    }
    QUEEN_ASSERT(names.size() <= kLimit, "a pop gets no more names than it has asked for");
    QUEEN_ASSERT(taken.selection.pick != plugin::Pick::names || !names.empty(),
                 "a selection of names has some");
}

void check_counters(Reader& reply) {
    const pluginhost::GuardCounters counters = isolation::read_counters(reply);
    const Nanoseconds sum = counters.paused ? counters.busy : counters.busy + counters.busy;
    QUEEN_ASSERT(sum >= counters.busy, "the times of two processes can be added");
}

/// A child can answer any question with any bytes, so each reader gets the same message.
void read_as_each_reply(const Reader& message) {
    const auto attempt = [&](const auto& read) {
        Reader reply = message;
        try {
            reply.get<isolation::Kind>();
            read(reply);
        } catch (const isolation::ProtocolError&) {
            return; // the broker kills the child
        }
    };
    attempt(check_taken);
    attempt(check_counters);
    attempt(isolation::read_readiness);
    attempt([](Reader& reply) { reply.get<SteadyTime>(); });
    attempt([](Reader& reply) { reply.get<Figures>(); });
    attempt([](Reader& reply) {
        for (const auto& option : reply.get<std::vector<pluginhost::OptionSpec>>()) {
            std::ignore = option.is_file();
        }
    });
}

std::string reply_with(const auto& value) {
    std::string bytes;
    isolation::Writer(bytes).message(isolation::Kind::reply, value);
    return bytes;
}

} // namespace

std::vector<std::string> examples() {
    isolation::Taken taken{.offers = {{"a", 1, 2}, {"b", 2, std::nullopt}}, .recounts = {Uuid{}}};
    taken.selection.pick = plugin::Pick::names;
    return {reply_with(taken) + reply_with(plugin::Readiness{}),
            reply_with(pluginhost::GuardCounters{.paused = true}),
            reply_with(Figures{{"rings", 1}}),
            reply_with(std::vector<pluginhost::OptionSpec>{{.name = "depth", .fallback = "1"}})};
}

void test_input(std::string_view input) {
    std::array<int, 2> ends{};
    const int result = ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data());
    QUEEN_ASSERT(result == 0, "the process has room for two descriptors");
    const Descriptor broker(ends[0]);
    const Descriptor child(ends[1]);
    isolation::Inbox inbox;
    try {
        // The second packet begins inside a message.
        const std::size_t half = input.size() / 2;
        for (const std::string_view packet : {input.substr(0, half), input.substr(half)}) {
            ::send(child.get(), packet.data(), packet.size(), 0);
            inbox.receive(broker.get());
            while (const auto message = inbox.next()) {
                read_as_each_reply(*message);
            }
        }
    } catch (const isolation::ProtocolError&) {
        return; // a message is too long
    }
}

} // namespace queen::fuzz
