// The plugin's options and entry point. No other file of the plugin depends on how it is loaded.
#include "hotlist.hpp"

#include <queen/plugin/entry.hpp>

namespace {

namespace plugin = queen::plugin;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::integer(
        "shards",
        {.unit = "sub-rings",
         .fallback = "8",
         .min = 1,
         .max = 256,
         .env = "QUEEN_HOTLIST_SHARDS",
         .inherits = "QUEEN_V2_FUSION_SHARDS"},
        "Number of separately locked shards per ring. More shards help a busy queue on many "
        "cores."),
    plugin::duration("pad", {.fallback = "300ms", .max = 10s, .env = "QUEEN_HOTLIST_PAD_MS"},
                     "Allowance for clock skew, added to delays and lease expiries before a "
                     "partition is retried."),
    plugin::duration("lease_recheck", {.fallback = "1s", .min = 100ms, .max = 30s},
                     "Interval between checks of a leased partition, whose lease may end on "
                     "another broker."),
    plugin::integer("window_batch",
                    {.unit = "messages",
                     .fallback = "100",
                     .min = 1,
                     .max = 1'000'000,
                     .env = "QUEEN_HOTLIST_WINDOW_BATCH"},
                    "Number of messages in a partition that ends its windowBuffer early."),
    plugin::duration("reseed",
                     {.fallback = "30s", .min = 1s, .max = 1h, .env = "QUEEN_HOTLIST_RESEED_MS"},
                     "Interval between database scans that resynchronize a ring."),
    plugin::duration("reseed_full",
                     {.fallback = "300s", .max = 24h, .env = "QUEEN_HOTLIST_RESEED_FULL_MS"},
                     "Interval between full scans of a queue that spans several pages. With 0, "
                     "every scan is full."),
    plugin::duration(
        "reseed_window", {.fallback = "0s", .max = 168h, .env = "QUEEN_HOTLIST_RESEED_WINDOW_MS"},
        "How far back a partial scan checks for writes. With 0, it is 4 * reseed, at least 120 s."),
    plugin::duration("idle_sweep",
                     {.fallback = "300s", .max = 24h, .env = "QUEEN_HOTLIST_IDLE_SWEEP_MS"},
                     "Evict a queue that is unused for one to two of these intervals, and free "
                     "unused partition names. 0 disables eviction."),
    plugin::duration("unserved_trim",
                     {.fallback = "60s", .max = 24h, .env = "QUEEN_HOTLIST_UNSERVED_TRIM_MS"},
                     "Evict a ring that has served no pop for this long. 0 disables eviction."),
    plugin::integer(
        "log_top",
        {.unit = "rings", .fallback = "10", .min = 0, .max = 1000, .env = "QUEEN_LOG_TOPN_QUEUES"},
        "Number of rings in the periodic log summary, largest first."),
    plugin::text(
        "trace", {.fallback = "", .env = "QUEEN_HOTLIST_TRACE"},
        "Log trace events for queues with this name prefix. An empty value disables tracing."),
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    queen::hotlist::Options options;
    options.shards = host.size("shards");
    options.pad = host.duration("pad");
    options.lease_recheck = host.duration("lease_recheck");
    options.window_batch = host.size("window_batch");
    options.reseed = host.duration("reseed");
    options.reseed_full = host.duration("reseed_full");
    options.reseed_window = host.duration("reseed_window");
    options.idle_sweep = host.duration("idle_sweep");
    options.unserved_trim = host.duration("unserved_trim");
    options.log_top = host.size("log_top");
    options.trace = host.string("trace");
    const auto log = [&host](plugin::LogLevel level, std::string_view line) {
        host.log(level, line);
    };
    return std::make_unique<queen::hotlist::HotList>(std::move(options), host.clock(), host, log);
}

} // namespace

QUEEN_PLUGIN("queen.hotlist", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
