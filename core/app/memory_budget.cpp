#include "app/memory_budget.hpp"

#include "base/text/formatted.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::app {

std::vector<std::string> fit_defaults_to_memory(settings::Loaded& loaded, std::uint64_t memory) {
    constexpr std::int64_t kMiB = 1 << 20;
    const std::int64_t mebibytes = static_cast<std::int64_t>(memory) / kMiB;
    std::vector<std::string> lines;
    const auto fit = [&](const std::string& option, std::int64_t& bytes, std::int64_t divisor,
                         std::int64_t least) {
        const auto entry = std::ranges::find(loaded.effective, option, &settings::Effective::name);
        const std::int64_t share = std::max(mebibytes / divisor * kMiB, least);
        if (entry != loaded.effective.end() && entry->built_in && share < bytes) {
            bytes = share;
            lines.push_back(formatted("{} defaults to {} with {} MiB of memory", option,
                                      settings::format_size(share), mebibytes));
        }
    };
    // The shares are guesses. They leave half of the memory to PostgreSQL and to temporary copies.
    auto& settings = loaded.settings;
    fit("dedup.cache_size", settings.dedup.cache_bytes, 8, kMiB);
    fit("segments.cache_size", settings.segment_cache_bytes, 32, kMiB);
    fit("ack.registry_size", settings.ack.registry_bytes, 32, kMiB);
    fit("limits.bodies_in_flight", settings.limits.bodies_in_flight_bytes, 8,
        settings.limits.body_bytes);
    fit("limits.responses_in_flight", settings.limits.responses_in_flight_bytes, 16, kMiB);
    return lines;
}

} // namespace queen::app
