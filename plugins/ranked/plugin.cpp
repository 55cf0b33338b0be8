#include "ranked.hpp"

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::text("order", {.fallback = "oldest"},
                 "Which partition goes first: oldest, backlog, fair or running."),
    plugin::text("separator", {.fallback = "-"},
                 "Ends the prefix of a partition name. If empty, the whole name is the prefix."),
    plugin::boolean("strict_shares", {.fallback = "false"},
                    "A priority counts only within its prefix, and takes no turn from another."),
    plugin::text_list("weights", {.fallback = "[]"},
                      "PREFIX=WEIGHT items for the fair order. Other prefixes have weight 1."),
    plugin::duration("max_wait", {.fallback = "30s", .min = 100ms, .max = 24h},
                     "Partitions that have waited longer get every eighth pop."),
    plugin::duration("reseed_interval", {.fallback = "30s", .min = 1s, .max = 5min},
                     "Interval between scans for messages that this broker was not notified of."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    const queen::ranked::Options options{
        .order = host.string("order"),
        .separator = host.string("separator"),
        .weights = host.strings("weights"),
        .timing = {host.duration("max_wait"), host.duration("reseed_interval")},
        .strict_shares = host.boolean("strict_shares")};
    return std::make_unique<queen::ranked::Ranked>(options, host, host.clock());
}

} // namespace

QUEEN_PLUGIN("queen.ranked", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
