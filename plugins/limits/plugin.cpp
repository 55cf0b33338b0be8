#include "limits.hpp"

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::text_list(
        "rate", {.fallback = "[]"},
        "PREFIX=N items: messages per second, or N/m or N/h. * stands for each other prefix."),
    plugin::text_list("in_flight", {.fallback = "[]"},
                      "PREFIX=N items: partitions leased at once. * stands for each other prefix."),
    plugin::boolean("cluster", {.fallback = "false"},
                    "Each rate holds for all brokers together, not for each one."),
    plugin::duration("burst", {.fallback = "500ms", .min = 100ms, .max = 1min},
                     "An idle prefix saves up the messages of this much time."),
    plugin::text("separator", {.fallback = "-"},
                 "Ends the prefix of a partition name. If empty, the whole name is the prefix."),
    plugin::boolean("strict_shares", {.fallback = "false"},
                    "A priority counts only within its prefix, and takes no turn from another."),
    plugin::duration("reseed_interval", {.fallback = "10s", .min = 1s, .max = 5min},
                     "Interval between scans for messages that this broker was not notified of."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    const queen::limits::Options options{
        .rate = host.strings("rate"),
        .in_flight = host.strings("in_flight"),
        .burst = host.duration("burst"),
        .separator = host.string("separator"),
        .timing = {.reseed_interval = host.duration("reseed_interval")},
        .cluster = host.boolean("cluster"),
        .strict_shares = host.boolean("strict_shares")};
    return std::make_unique<queen::limits::Limits>(options, host, host.clock());
}

} // namespace

QUEEN_PLUGIN("queen.limits", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
