#include "what_if/target.hpp"

#include "command_line.hpp"

#include <algorithm>
#include <iterator>

namespace queen::bench::what_if {

std::vector<WaitTarget> read_targets(const std::vector<std::string>& given,
                                     std::span<const std::string> keys) {
    std::vector<settings::WaitTarget> all;
    for (const std::string& list : given) {
        const auto parsed = settings::parse_wait_targets(list);
        check_usage(parsed.has_value(),
                    "--target must be " + std::string(settings::kWaitTargetSyntax));
        std::ranges::copy(parsed.value_or(std::vector<settings::WaitTarget>()),
                          std::back_inserter(all));
    }
    std::vector<WaitTarget> targets;
    for (const settings::WaitTarget& target : all) {
        check_key_exists(keys, target.pattern);
        targets.push_back({target, {}});
        for (const std::string& key : keys) {
            targets.back().keys.push_back(settings::applies(target, key, all));
        }
    }
    return targets;
}

bool states_purpose(std::span<const WaitTarget> targets) {
    return targets.size() > 1 || (!targets.empty() && targets.front().text.contains(':'));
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
