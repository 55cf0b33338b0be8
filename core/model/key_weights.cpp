#include "model/key_weights.hpp"

#include <algorithm>
#include <tuple>

namespace queen {

KeyWeights::KeyWeights(std::vector<Rule> rules) : rules_(std::move(rules)) {
    std::ranges::sort(rules_, {}, [](const Rule& rule) { return std::tie(rule.prefix, rule.key); });
    constexpr std::uint32_t kOverridden = 0;
    std::vector<queen_weight> overrides;
    for (const Rule& rule : rules_) {
        if (!rule.declared) {
            overrides.push_back(
                {{rule.key.data(), rule.key.size()}, rule.prefix ? 1 : 0, kOverridden});
        }
    }
    const std::span prefixes(std::ranges::find(overrides, 1, &queen_weight::is_prefix),
                             overrides.end());
    for (const Rule& rule : rules_) {
        const queen_str key{rule.key.data(), rule.key.size()};
        const auto stronger = rule.prefix ? prefixes : std::span(overrides);
        if (!rule.declared ||
            queen_weight_of(stronger.data(), stronger.size(), key) != kOverridden) {
            table_.push_back({key, rule.prefix ? 1 : 0, static_cast<std::uint32_t>(rule.weight)});
            version_ += std::hash<std::string>()(std::to_string(rule.weight) +
                                                 (rule.prefix ? '*' : '=') + rule.key);
        }
    }
}

} // namespace queen
