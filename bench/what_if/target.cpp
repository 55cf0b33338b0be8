#include "what_if/target.hpp"

#include "command_line.hpp"
#include "replay/assumptions.hpp"
#include "replay/fields.hpp"
#include "settings/values.hpp"

#include <cmath>
#include <functional>

namespace queen::bench::what_if {
namespace {

struct Obstacle {
    std::string name;
    std::function<void(Setup&)> lift;
};

std::vector<Obstacle> obstacles_of(const Setup& setup) {
    const conformance::QueueRules& rules = setup.rules;
    std::vector<Obstacle> all;
    for (const auto& [level, limit] :
         {std::pair{"limit", rules.limit}, {"limit_per_key", rules.per_key}}) {
        for (const auto& [field, value] : {std::pair{".running=", std::to_string(limit.running)},
                                           {".rate=", limit.rate.text()}}) {
            const std::string key = std::string(level) + field;
            if (!value.empty() && value != "0") {
                all.push_back({key + value, [key](Setup& lifted) { lifted.apply(key + "0"); }});
            }
        }
    }
    if (!rules.overrides.empty()) {
        all.push_back(
            {"the overrides of some keys", [](Setup& lifted) { lifted.rules.overrides.clear(); }});
    }
    if ((rules.delay + rules.window).count() > 0) {
        all.push_back({"delayedProcessing or windowBuffer",
                       [](Setup& lifted) { lifted.rules.delay = lifted.rules.window = {}; }});
    }
    if (setup.delivery != DeliveryMode::unordered) {
        all.push_back({"the order within each partition",
                       [](Setup& lifted) { lifted.delivery = DeliveryMode::unordered; }});
    }
    all.push_back(
        {"the source " + setup.source.library, [](Setup& lifted) { lifted.source = {}; }});
    return all;
}

/// Lifts every obstacle, and then restores those that the target can bear.
std::string name_obstacles(const Setup& setup, const std::function<bool(const Setup&)>& meets) {
    const auto meets_without = [&](const std::vector<Obstacle>& obstacles) {
        Setup lifted = setup;
        for (const Obstacle& obstacle : obstacles) {
            obstacle.lift(lifted);
        }
        return meets(lifted);
    };
    std::vector<Obstacle> needed = obstacles_of(setup);
    if (!meets_without(needed)) {
        return "the age of the opening backlog, or the round trip to the broker";
    }
    std::string names;
    for (auto i = std::ssize(needed) - 1; i >= 0; --i) {
        std::vector<Obstacle> fewer = needed;
        fewer.erase(fewer.begin() + i);
        if (meets_without(fewer)) {
            needed = std::move(fewer);
        } else {
            names.insert(0,
                         needed[static_cast<std::size_t>(i)].name + (names.empty() ? "" : " and "));
        }
    }
    return names;
}

} // namespace

WaitTarget::WaitTarget(const std::string& given) : text(given) {
    const char* const usage = "--target must be a percentile and a time, such as p95=30s";
    const std::size_t equals = given.find('=');
    check_usage(given.starts_with('p') && equals != std::string::npos, usage);
    const auto percent = settings::parse_real(given.substr(1, equals - 1));
    const auto time = settings::parse_duration(given.substr(equals + 1));
    check_usage(percent && *percent > 0 && *percent <= 100 && time, usage);
    quantile = *percent / 100;
    milliseconds = std::chrono::duration<double, std::milli>(*time).count();
}

TargetResult find_slots(const Predictor& predictor, Setup setup, const WaitTarget& target) {
    double wait = 0;
    const auto meets = [&](const Setup& tried) {
        wait = predictor.worst_wait(predictor.play(tried).times, target.quantile);
        return wait <= target.milliseconds;
    };
    std::int64_t next = std::exchange(setup.workers.slots, replay::kMaxSlots);
    if (!meets(setup)) {
        const std::string best = replay::format_time(wait);
        return {.text = "No number of slots meets " + target.text + ": a customer still waits " +
                        best + ", because of " + name_obstacles(setup, meets) + "."};
    }
    std::int64_t too_few = 0, enough = replay::kMaxSlots;
    for (; too_few + 1 < enough; next = std::min(2 * next, (too_few + enough) / 2)) {
        setup.workers.slots = next;
        (meets(setup) ? enough : too_few) = next;
    }
    constexpr double kRounding = 1e-6;
    const double load =
        predictor.offered_load(std::chrono::milliseconds(std::llround(target.milliseconds)));
    const auto slots = std::max<std::int64_t>(enough, std::llround(std::ceil(load - kRounding)));
    return {slots,
            "Every customer meets " + target.text + " with " + replay::counted(slots, "slot") +
                "." +
                (slots > enough ? " Fewer would last for this recording, but fall behind its load."
                                : "")};
}

} // namespace queen::bench::what_if
