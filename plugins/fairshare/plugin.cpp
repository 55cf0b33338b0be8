#include "fairshare.hpp"

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::boolean("strict_shares", {.fallback = "false"},
                    "A priority counts only within its key, and takes no turn from another."),
    plugin::duration("affinity", {.fallback = "0s", .min = 0s, .max = 5min},
                     "How long a job may wait for the worker that last ran a job of its key."),
    plugin::duration("max_wait", {.fallback = "30s", .min = 100ms, .max = 24h},
                     "Keys that have waited longer with no job running get one start in eight."),
    plugin::duration("reseed_interval", {.fallback = "30s", .min = 1s, .max = 5min},
                     "Interval between scans for messages that this broker was not notified of."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    const plugin::RankedOptions timing{host.duration("max_wait"), host.duration("reseed_interval")};
    return std::make_unique<queen::fairshare::FairShare>(
        host, host.clock(), timing, host.boolean("strict_shares"), host.duration("affinity"));
}

} // namespace

QUEEN_PLUGIN("queen.fairshare", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
