#include "what_if/fewest_slots.hpp"

#include "replay/assumptions.hpp"
#include "replay/fields.hpp"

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

FewestSlots find_slots(const Predictor& predictor, Setup setup,
                       std::span<const WaitTarget> targets) {
    std::optional<TargetWait> missed;
    const auto meets = [&](const Setup& tried) {
        const auto waits = check_targets(predictor, predictor.play(tried).times, targets);
        const auto first = std::ranges::find(waits, false, &TargetWait::met);
        missed = first == waits.end() ? std::nullopt : std::optional(*first);
        return !missed;
    };
    std::int64_t next = std::exchange(setup.workers.slots, replay::kMaxSlots);
    if (!meets(setup) && missed) {
        const std::string text = "No number of slots meets " + missed->target +
                                 ": a customer still waits " +
                                 replay::format_time(missed->worst.milliseconds);
        return {.text = text + ", because of " + name_obstacles(setup, meets) + "."};
    }
    std::int64_t too_few = 0, enough = replay::kMaxSlots;
    for (; too_few + 1 < enough; next = std::min(2 * next, (too_few + enough) / 2)) {
        setup.workers.slots = next;
        (meets(setup) ? enough : too_few) = next;
    }
    constexpr double kRounding = 1e-6;
    const auto longest = std::ranges::max_element(targets, {}, &WaitTarget::milliseconds);
    const double load =
        predictor.offered_load(std::chrono::milliseconds(std::llround(longest->milliseconds)));
    const auto slots = std::max<std::int64_t>(enough, std::llround(std::ceil(load - kRounding)));
    const std::string success = states_purpose(targets)
                                    ? "Every target is met"
                                    : "Every customer meets " + targets.front().text;
    return {slots,
            success + " with " + replay::counted(slots, "slot") + "." +
                (slots > enough ? " Fewer would last for this recording, but fall behind its load."
                                : "")};
}

} // namespace queen::bench::what_if
