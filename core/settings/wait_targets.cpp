#include "settings/wait_targets.hpp"

#include "model/customers.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::settings {
namespace {

/// A key's own name is more exact than any prefix.
std::size_t exactness(const std::string& pattern) {
    return pattern.ends_with('*') ? pattern.size() : SIZE_MAX;
}

std::optional<WaitTarget> parse_wait_target(std::string_view text) {
    WaitTarget target{.text = std::string(text)};
    if (const std::size_t colon = text.rfind(':'); colon != std::string_view::npos) {
        target.pattern = text.substr(0, colon);
        text.remove_prefix(colon + 1);
    }
    const std::size_t equals = text.find('=');
    if (!text.starts_with('p') || equals == std::string_view::npos) {
        return std::nullopt;
    }
    const auto percent = parse_real(text.substr(1, equals - 1));
    const auto time = parse_duration(text.substr(equals + 1));
    if (!percent || *percent <= 0 || *percent > 100 || !time) {
        return std::nullopt;
    }
    target.quantile = *percent / 100;
    target.milliseconds = std::chrono::duration<double, std::milli>(*time).count();
    return target;
}

} // namespace

std::optional<std::vector<WaitTarget>> parse_wait_targets(std::string_view list) {
    std::vector<WaitTarget> targets;
    while (true) {
        const std::size_t end = list.find(',', list.find('=')); // an earlier comma is in the key
        auto target = parse_wait_target(list.substr(0, end));
        if (!target) {
            return std::nullopt;
        }
        targets.push_back(std::move(*target));
        if (end == std::string_view::npos) {
            return targets;
        }
        list.remove_prefix(end + 1);
    }
}

bool applies(const WaitTarget& target, std::string_view key, std::span<const WaitTarget> all) {
    return matches_key(target.pattern, key) &&
           std::ranges::none_of(all, [&](const WaitTarget& other) {
               return other.quantile == target.quantile && matches_key(other.pattern, key) &&
                      exactness(other.pattern) > exactness(target.pattern);
           });
}

} // namespace queen::settings
