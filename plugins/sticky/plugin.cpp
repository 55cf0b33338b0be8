#include "sticky.hpp"

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::duration("consumer_timeout", {.fallback = "5s", .min = 100ms, .max = 5min},
                     "How long a partition waits for a consumer that does not poll."),
    plugin::duration("max_wait", {.fallback = "2s", .min = 100ms, .max = 24h},
                     "Idle consumers take partitions from one that is further behind than this."),
    plugin::integer("max_assignments", {.fallback = "250000", .min = 1, .max = 100'000'000},
                    "Partitions whose consumer is remembered, over all queues and groups."),
    plugin::duration("reseed_interval", {.fallback = "10s", .min = 1s, .max = 5min},
                     "Interval between scans for messages that this broker was not notified of."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    const queen::sticky::Options options{
        .consumer_timeout = host.duration("consumer_timeout"),
        .max_assignments = host.size("max_assignments"),
        .timing = {host.duration("max_wait"), host.duration("reseed_interval")}};
    return std::make_unique<queen::sticky::Sticky>(options, host, host.clock());
}

} // namespace

QUEEN_PLUGIN("queen.sticky", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
