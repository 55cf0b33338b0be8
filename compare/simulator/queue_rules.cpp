#include "queue_rules.hpp"

#include "base/text/formatted.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::conformance {

using namespace std::chrono_literals;

std::optional<Rate> Rate::parse(std::string_view text) {
    const std::size_t slash = text.find('/');
    if (slash == std::string_view::npos) {
        return text.empty() ? std::optional(Rate()) : std::nullopt;
    }
    const std::string unit(text.substr(slash + 1));
    const auto count = settings::parse_whole(text.substr(0, slash));
    const auto period =
        settings::parse_duration(unit.size() == 1 || unit == "ms" ? "1" + unit : unit);
    if (!count || *count < 1 || *count > 1'000'000 || !period || *period < 1ms ||
        *period > 30 * 24h || *period % 1ms != 0s) {
        return std::nullopt;
    }
    return Rate{*count, std::chrono::floor<std::chrono::milliseconds>(*period)};
}

std::string Rate::text() const {
    const std::string time = settings::format_duration(period);
    const bool one_unit = time.size() == 2 && time[0] == '1';
    return count > 0 ? formatted("{}/{}", count, time.substr(one_unit ? 1 : 0)) : "";
}

Limit QueueRules::limit_of(std::string_view key) const {
    const auto* match = best_match(overrides, key);
    if (match == nullptr) {
        return per_key;
    }
    const Override& own = match->second;
    return {own.running.value_or(per_key.running), own.rate.value_or(per_key.rate),
            own.burst.value_or(per_key.burst), per_key.sliding};
}

std::int64_t QueueRules::weight_of(std::string_view key) const {
    for (const auto* layer : {&operator_weights, &weights}) {
        if (const auto* match = best_match(*layer, key)) {
            return match->second;
        }
    }
    return 1;
}

KeyWeights QueueRules::key_weights() const {
    std::vector<KeyWeights::Rule> rules;
    for (const auto* layer : {&operator_weights, &weights}) {
        for (const auto& [key, weight] : *layer) {
            const bool is_prefix = key.ends_with('*');
            rules.push_back({layer == &weights, is_prefix,
                             key.substr(0, key.size() - (is_prefix ? 1 : 0)),
                             static_cast<std::int32_t>(weight)});
        }
    }
    return KeyWeights(std::move(rules));
}

Limiter::Limiter(Limit limit) : limit_(limit) {
    limit_.sliding = limit.sliding && limit.rate.count > 0;
    if (const Nanoseconds gap = limit.rate.gap(); gap > 0s) {
        constexpr std::chrono::years kLongestRefill{100}; // keeps the times in range
        limit_.burst = limit.burst > 0 ? std::min(limit.burst, kLongestRefill / gap)
                                       : (200ms + gap - 1us) / gap;
    }
}

std::int64_t Limiter::room(SteadyTime now) const {
    const std::int64_t places = limit_.running > 0 ? limit_.running - running_ : INT32_MAX;
    if (limit_.sliding) {
        const auto recent = std::ranges::upper_bound(starts_, now - limit_.rate.period);
        return std::min(places, limit_.rate.count - (starts_.end() - recent));
    }
    if (const Nanoseconds gap = limit_.rate.gap(); gap > 0s) {
        return std::min(places, (limit_.burst * gap - std::max(full_at_ - now, 0ns)) / gap);
    }
    return places;
}

SteadyTime Limiter::next_start() const {
    if (!limit_.sliding) {
        return full_at_ - (limit_.burst - 1) * limit_.rate.gap();
    }
    return std::ssize(starts_) < limit_.rate.count
               ? SteadyTime{}
               : *(starts_.end() - limit_.rate.count) + limit_.rate.period;
}

void Limiter::start(SteadyTime now) {
    ++running_;
    full_at_ = std::max(full_at_, now) + limit_.rate.gap();
    if (limit_.sliding) {
        starts_.push_back(now);
    }
}

} // namespace queen::conformance
