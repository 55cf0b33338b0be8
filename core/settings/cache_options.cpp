#include "settings/cache_options.hpp"

#include "settings/units.hpp"

#include <array>

namespace queen::settings {
namespace {

constexpr std::int64_t kTiB = std::int64_t{1} << 40;

constexpr std::array kCaches{
    Option{.name = "segments.zstd_level",
           .type = Type::whole,
           .fallback = "1",
           .min = 1,
           .max = 19,
           .meaning = "Compression level of stored segments: 1 is fastest, 19 is smallest.",
           .env = {"QUEEN_V2_ZSTD_LEVEL"},
           .put = [](Settings& s, Value v) { s.zstd_level = v.number; }},
    Option{.name = "segments.cache_size",
           .type = Type::size,
           .fallback = "64MiB",
           .min = 0,
           .max = kTiB,
           .meaning =
               "Memory limit for the segments that pops are about to read. 0 turns the cache off.",
           .put = [](Settings& s, Value v) { s.segment_cache_bytes = v.number; }},
    Option{
        .name = "ack.registry",
        .type = Type::boolean,
        .fallback = "true",
        .meaning =
            "Cache the contents of leased batches so that acks need not search for their messages.",
        .env = {"QUEEN_ACK_REGISTRY"},
        .put = [](Settings& s, Value v) { s.ack.registry = v.flag; }},
    Option{.name = "ack.registry_size",
           .type = Type::size,
           .fallback = "64MiB",
           .min = kMiB,
           .max = kTiB,
           .meaning = "Memory limit of the ack registry. It uses 20 bytes per message and about "
                      "300 per batch.",
           .env = {"QUEEN_ACK_REGISTRY_MB"},
           .put = [](Settings& s, Value v) { s.ack.registry_bytes = v.number; }},
    Option{.name = "dedup.cache",
           .type = Type::boolean,
           .fallback = "true",
           .meaning = "Check for duplicate transaction ids in memory. Without the cache, the "
                      "database indexes "
                      "the whole deduplication window.",
           .env = {"QUEEN_DEDUP_CACHE"},
           .put = [](Settings& s, Value v) { s.dedup.cache = v.flag; }},
    Option{.name = "dedup.cache_size",
           .type = Type::size,
           .fallback = "512MiB",
           .min = kMiB,
           .max = kTiB,
           .meaning = "Memory limit of the cache. It uses about 16 bytes per message in a "
                      "deduplication window.",
           .env = {"QUEEN_DEDUP_CACHE_MB"},
           .put = [](Settings& s, Value v) { s.dedup.cache_bytes = v.number; }}};

} // namespace

std::span<const Option> cache_options() {
    return kCaches;
}

} // namespace queen::settings
