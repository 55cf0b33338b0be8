#include "what_if/study.hpp"

#include "base/text/formatted.hpp"
#include "replay/assumptions.hpp"
#include "replay/fields.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::what_if {
namespace {

/// The model has no noise, but it has an error. Its accuracy stands in for a confidence interval.
Difference predicted_difference(std::string_view metric, bool higher_is_better, double a, double b,
                                double error) {
    if (a <= 0 || b <= 0) {
        return {std::string(metric), higher_is_better};
    }
    return {std::string(metric), higher_is_better,
            Estimate{b / a, (b - error) / a, (b + error) / a}};
}

Difference wait_difference(double a_ms, double b_ms) {
    return predicted_difference(kTypicalWait, false, a_ms, b_ms,
                                std::max(20.0, 0.2 * std::max(a_ms, b_ms)));
}

/// "Waits fall for acme (p95 from 2 s to 50 ms)."
std::string describe_effect(const Study& study, const Alternative& alternative, bool gain) {
    struct Effect {
        std::string name;
        double before, after;
    };
    std::vector<Effect> effects;
    for (const std::string& name : study.customers()) {
        const Effect effect{shown_customer(name),
                            study.present().prediction.listed.at(name).waits.milliseconds(0.95),
                            alternative.prediction.listed.at(name).waits.milliseconds(0.95)};
        if (wait_difference(effect.before, effect.after).better() == (gain ? 1U : 0U)) {
            effects.push_back(effect);
        }
    }
    if (effects.empty()) {
        return gain ? "Nobody gains." : "Nobody loses.";
    }
    constexpr std::size_t kNamed = 4;
    std::string text = gain ? "Waits fall for " : "Waits rise for ";
    for (std::size_t i = 0; i < std::min(effects.size(), kNamed); ++i) {
        text += (i == 0 ? "" : i + 1 == effects.size() ? " and " : ", ") + effects[i].name;
    }
    if (effects.size() > kNamed) {
        text += formatted(" and {} more", effects.size() - kNamed);
    }
    const Effect most = std::ranges::max(
        effects, {}, [](const Effect& each) { return std::abs(each.after - each.before); });
    return text + " (p95" + (effects.size() > 1 ? " of " + most.name : "") + " from " +
           replay::format_time(most.before) + " to " + replay::format_time(most.after) + ").";
}

/// Lists the targets that only `winner` meets.
std::string met_only_by(const Alternative& winner, const Alternative& other) {
    std::string list;
    for (std::size_t i = 0; i < winner.targets.size(); ++i) {
        if (winner.targets[i].met && !other.targets[i].met) {
            list += (list.empty() ? "" : " and ") + winner.targets[i].target;
        }
    }
    return list;
}

/// Says that `winner` meets the targets with clearly fewer slots; empty if it does not.
std::string saving_of(const Alternative& winner, const Alternative& other) {
    constexpr double kLeastRatio = 1.05;
    const auto slots_of = [](const Alternative& each) { // 0 if no number is enough
        return each.fewest ? each.fewest->slots.value_or(0) : 0;
    };
    const std::int64_t needed = slots_of(winner), more = slots_of(other);
    if (needed == 0 ||
        (more > 0 && static_cast<double>(more) < kLeastRatio * static_cast<double>(needed))) {
        return "";
    }
    return "it meets every target with " + replay::counted(needed, "slot") +
           (more > 0 ? ", not " + std::to_string(more) : ", and the other with no number");
}

/// The targets that are met decide first, and then the slots that it takes to meet them all.
Comparison compare_by_targets(const Alternative& present, const Alternative& alternative) {
    const std::string better = alternative.label + " is better: ";
    const std::string worse = "the present set-up is better: ";
    const std::string gained = met_only_by(alternative, present);
    const std::string lost = met_only_by(present, alternative);
    if (!gained.empty() && !lost.empty()) {
        return {"trade_off", "a trade-off: only " + alternative.label + " meets " + gained +
                                 ", and only the present set-up meets " + lost};
    }
    if (!gained.empty()) {
        return {"better", better + "only it meets " + gained};
    }
    if (!lost.empty()) {
        return {"worse", worse + "only it meets " + lost};
    }
    if (const std::string saving = saving_of(alternative, present); !saving.empty()) {
        return {"better", better + saving};
    }
    if (const std::string saving = saving_of(present, alternative); !saving.empty()) {
        return {"worse", worse + saving};
    }
    return {"no_difference",
            "no difference in the targets that are met, or in the slots that they need"};
}

Comparison compare_by_median(const Alternative& present, const Alternative& alternative) {
    const Prediction& a = present.prediction;
    const Prediction& b = alternative.prediction;
    const std::array<std::string, 2> sides{"the present set-up", alternative.label};
    const Difference wait = wait_difference(a.typical_wait_ms, b.typical_wait_ms);
    const Difference throughput =
        predicted_difference("throughput", true, a.throughput, b.throughput, 0);
    if (const auto trade_off = describe_trade_off(throughput, wait, sides)) {
        return {"trade_off", *trade_off};
    }
    const Difference& deciding = wait.better() ? wait : throughput;
    if (const auto winner = deciding.better()) {
        return {*winner == 1 ? "better" : "worse",
                sides.at(*winner) + " is better: " + describe_win(deciding, {})};
    }
    return {"no_difference", "no difference in throughput or in the " + wait.metric};
}

} // namespace

std::vector<std::string> Study::customers() const {
    const auto& listed = present().prediction.listed;
    std::vector<std::string> names;
    for (const auto& [name, result] : listed) {
        names.push_back(name);
    }
    std::ranges::stable_sort(names, std::greater{}, [&](const std::string& name) {
        return listed.at(name).waits.count();
    });
    return names;
}

std::string shown_customer(const std::string& name) {
    return name.empty() ? "all jobs" : name == "*" ? "smaller customers" : name;
}

Comparison compare(const Study& study, const Alternative& alternative) {
    if (!study.no_winner.empty()) {
        return {"undecided", "no winner: " + study.no_winner, ""};
    }
    if (alternative.placement != study.present().placement) {
        return {"undecided",
                "no winner: it changes where jobs run, and the model has no gain from warm "
                "workers. Try it in an experiment with decide: finish",
                ""};
    }
    Comparison comparison = alternative.targets.empty()
                                ? compare_by_median(study.present(), alternative)
                                : compare_by_targets(study.present(), alternative);
    comparison.effects = describe_effect(study, alternative, true) + " " +
                         describe_effect(study, alternative, false);
    return comparison;
}

} // namespace queen::bench::what_if
