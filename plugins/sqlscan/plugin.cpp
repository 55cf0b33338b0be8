// The plugin's options and entry point. No other file of the plugin depends on how it is loaded.
#include "sqlscan.hpp"

#include <queen/plugin/entry.hpp>

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::integer("hints", {.unit = "partitions", .fallback = "64", .min = 1, .max = 256},
                    "Number of recently written partitions cached per queue."),
    plugin::integer("queues", {.unit = "queues", .fallback = "1024", .min = 1, .max = 100'000},
                    "Maximum number of cached queues. The least recently used one is evicted."),
    plugin::duration("scan_every", {.fallback = "1s", .min = 10ms, .max = 60s},
                     "Interval between database scans for a group that keeps receiving hints."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    return std::make_unique<queen::sqlscan::SqlScan>(
        queen::sqlscan::Options{host.size("hints"), host.size("queues"),
                                host.duration("scan_every")},
        host.clock(), &host);
}

} // namespace

QUEEN_PLUGIN("queen.sqlscan", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
