#include "what_if/target.hpp"

#include "command_line.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::bench::what_if {
namespace {

/// A key's own name is more exact than any prefix.
std::size_t exactness(const std::string& pattern) {
    return pattern.ends_with('*') ? pattern.size() : SIZE_MAX;
}

bool applies(const WaitTarget& target, const std::string& key, std::span<const WaitTarget> all) {
    return matches_key(target.pattern, key) &&
           std::ranges::none_of(all, [&](const WaitTarget& other) {
               return other.quantile == target.quantile && matches_key(other.pattern, key) &&
                      exactness(other.pattern) > exactness(target.pattern);
           });
}

} // namespace

WaitTarget::WaitTarget(const std::string& given) : text(given) {
    const char* const usage =
        "--target must be a percentile and a time, such as p95=30s or p50=1500ms, or for "
        "some keys 'gold/*:p95=5s'";
    std::string wait = given;
    if (const std::size_t colon = given.rfind(':'); colon != std::string::npos) {
        pattern = given.substr(0, colon);
        wait = given.substr(colon + 1);
    }
    const std::size_t equals = wait.find('=');
    check_usage(wait.starts_with('p') && equals != std::string::npos, usage);
    const auto percent = settings::parse_real(wait.substr(1, equals - 1));
    const auto time = settings::parse_duration(wait.substr(equals + 1));
    check_usage(percent && *percent > 0 && *percent <= 100 && time, usage);
    quantile = *percent / 100;
    milliseconds = std::chrono::duration<double, std::milli>(*time).count();
}

std::vector<WaitTarget> read_targets(const std::vector<std::string>& given,
                                     std::span<const std::string> keys) {
    std::vector<WaitTarget> targets;
    for (std::string_view list : given) {
        std::size_t end = 0;
        do {
            end = list.find(',', list.find('=')); // an earlier comma is part of the key
            targets.emplace_back(std::string(list.substr(0, end)));
            list.remove_prefix(end + 1);
        } while (end != std::string_view::npos);
    }
    for (WaitTarget& target : targets) {
        check_key_exists(keys, target.pattern);
        for (const std::string& key : keys) {
            target.keys.push_back(applies(target, key, targets));
        }
    }
    return targets;
}

bool states_purpose(std::span<const WaitTarget> targets) {
    return targets.size() > 1 ||
           (!targets.empty() && targets.front().text.find(':') != std::string::npos);
}

std::vector<TargetWait> check_targets(const Predictor& predictor, const Predictor::Times& times,
                                      std::span<const WaitTarget> targets) {
    std::vector<TargetWait> waits;
    for (const WaitTarget& target : targets) {
        const WorstWait worst = predictor.worst_wait(times, target.quantile, target.keys);
        waits.push_back({target.text, worst, worst.milliseconds <= target.milliseconds});
    }
    return waits;
}

} // namespace queen::bench::what_if
