#include "settings/routes.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "settings/fields.hpp"
#include "settings/values.hpp"

#include <algorithm>
#include <array>
#include <cmath>

namespace queen::settings {
namespace {

using yaml::Node;

constexpr std::string_view kOption = "candidates.routes";
constexpr std::chrono::milliseconds kShortestPeriod{100};
constexpr std::chrono::hours kLongestPeriod{24};
constexpr std::size_t kMaxTargets = 100; ///< each delivered job is matched against all of them

std::vector<WaitTarget> read_targets(const Fields& split, const Node& node) {
    std::vector<WaitTarget> targets;
    for (const Node& item : node.items.empty() ? std::span(&node, 1) : std::span(node.items)) {
        const auto parsed = parse_wait_targets(item.text);
        if (!parsed) {
            split.reject("targets", "each of targets must be " + std::string(kWaitTargetSyntax));
            return {};
        }
        targets.insert(targets.end(), parsed->begin(), parsed->end());
    }
    return targets;
}

/// A job counts only if its period has left it the time to be late, so a target must be short.
void check_targets(const Fields& split, const RouteSettings& route) {
    if (split.find("period") == nullptr || split.find("keys") != nullptr ||
        split.find("decide") != nullptr) {
        split.reject("targets", "targets needs a period, and excludes keys and decide");
        return;
    }
    if (route.targets.size() > kMaxTargets) {
        split.reject("targets", formatted("a split has at most {} targets", kMaxTargets));
        return;
    }
    for (const WaitTarget& target : route.targets) {
        const std::chrono::duration<double, std::milli> needed(std::ceil(3 * target.milliseconds));
        if (target.pattern.empty() || target.pattern.find('*') < target.pattern.size() - 1) {
            split.reject("targets", shown(target.text) + " must name a key, or a prefix that ends "
                                                         "with *, such as \"gold/*\"");
        } else if (needed > kLongestPeriod) {
            split.reject("targets", shown(target.text) +
                                        " is above a third of the longest period, " +
                                        format_duration(kLongestPeriod));
        } else if (route.period.count() > 0 && needed > route.period) {
            split.reject(
                "targets",
                shown(target.text) + " is above a third of the period; it needs period: " +
                    format_duration(std::chrono::round<std::chrono::milliseconds>(needed)));
        }
    }
}

void read_protection(const Fields& split, RouteSettings& route) {
    if (const Node* node = split.find("targets")) {
        route.targets = read_targets(split, *node);
        check_targets(split, route);
    }
    if (const Node* node = split.find("guard")) {
        const auto guard = parse_yaml_boolean(node->text);
        route.guard = guard.value_or(false);
        if (!guard) {
            split.reject("guard", "guard must be true or false");
        } else if (route.guard && split.find("targets") == nullptr) {
            split.reject("guard", "guard needs targets, such as targets: [\"p95=5s\"]");
        }
    }
}

std::string format_protection(const RouteSettings& route) {
    std::string text;
    for (const WaitTarget& target : route.targets) {
        text += (text.empty() ? ", targets: [" : ", ") + json::quoted(target.text);
    }
    return text.empty() ? "" : text + (route.guard ? "], guard: true" : "]");
}

void read_split(const Fields& split, RouteSettings& route) {
    route.sources = {split.name("a"), split.name("b")};
    if (const Node* node = split.find("percent")) {
        const auto percent = parse_whole(node->text);
        if (percent && *percent >= 0 && *percent <= 100) {
            route.percent = static_cast<int>(*percent);
        } else {
            split.reject("percent", "percent must be a whole number from 0 to 100");
        }
    }
    if (const Node* node = split.find("decide")) {
        constexpr std::array<std::string_view, 6> kMetrics{"throughput", "wait",  "lag",
                                                           "claimTime",  "calls", "finish"};
        route.decide = node->text;
        if (!std::ranges::contains(kMetrics, route.decide) || split.find("period") == nullptr) {
            split.reject("decide", "decide needs a period, and must be throughput, wait, lag, "
                                   "claimTime, calls or finish");
        }
    }
    if (const Node* node = split.find("keys")) {
        route.keys = node->text;
        if (route.keys.empty() || route.keys.find('*') < route.keys.size() - 1) {
            split.reject("keys", "keys must be a key, or a prefix that ends with *, such as "
                                 "\"gold/*\"");
        } else if (split.find("period") == nullptr ||
                   (!route.decide.empty() && route.decide != "wait")) {
            split.reject("keys", "keys needs a period, and lets the wait of those keys decide, so "
                                 "decide can name no other metric");
        }
    }
    if (const Node* node = split.find("period")) {
        const auto period = parse_duration(node->text);
        if (split.find("percent") != nullptr) {
            split.reject("period", "a split takes either percent (a canary) or period (an "
                                   "experiment), not both");
        } else if (period && *period >= kShortestPeriod && *period <= kLongestPeriod) {
            route.period = *period;
        } else {
            split.reject("period", "period must be a duration from " +
                                       format_duration(kShortestPeriod) + " to " +
                                       format_duration(kLongestPeriod) + ", such as 30s");
        }
    }
    read_protection(split, route);
}

RouteSettings read_route(Layers& layers, const Node& entry) {
    const Fields fields(layers, kOption, entry, {"queue", "tenant", "source", "split"});
    RouteSettings route{.queue = fields.name("queue"), .place = entry.place};
    route.tenant = fields.tenant();
    const Node* split = fields.find("split");
    if ((split == nullptr) == (fields.find("source") == nullptr)) {
        fields.reject("split", "a route needs exactly one of source and split");
    } else if (split != nullptr) {
        read_split(Fields(layers, kOption, *split,
                          {"a", "b", "percent", "period", "decide", "keys", "targets", "guard"}),
                   route);
    } else {
        route.sources = {fields.name("source")};
    }
    return route;
}

/// Whether `earlier` matches every queue that `later` matches. Matching the later pattern as a name
/// works because only a wildcard can match its wildcards.
bool shadows(const RouteSettings& earlier, const RouteSettings& later) {
    return (earlier.tenant.empty() || earlier.tenant == later.tenant) &&
           matches_pattern(earlier.queue, later.queue);
}

} // namespace

constinit const std::string_view kRouteSchema =
    R"({"type":"object","additionalProperties":false,"required":["queue"],)"
    R"("oneOf":[{"required":["source"]},{"required":["split"]}],"properties":{)"
    R"("queue":{"type":"string"},"tenant":{"type":"string","format":"uuid"},)"
    R"("source":{"type":"string"},)"
    R"("split":{"type":"object","additionalProperties":false,"required":["a","b"],"properties":{)"
    R"("a":{"type":"string"},"b":{"type":"string"},)"
    R"("period":{"type":"string","pattern":"^[0-9]+(ns|us|ms|s|m|h|d)$"},)"
    R"("decide":{"enum":["throughput","wait","lag","claimTime","calls","finish"]},)"
    R"("keys":{"type":"string"},)"
    R"("targets":{"type":["array","string"],"items":{"type":"string"},"minItems":1},)"
    R"("guard":{"type":"boolean","default":false},)"
    R"("percent":{"type":"integer","minimum":0,"maximum":100,"default":50}}}}})";

std::vector<RouteSettings> read_routes(Layers& layers, const Node& list) {
    std::vector<RouteSettings> routes;
    for (const Node& entry : list.items) {
        const auto errors = layers.problems().size();
        auto route = read_route(layers, entry);
        if (layers.problems().size() > errors) {
            continue;
        }
        const auto earlier =
            std::ranges::find_if(routes, [&](const auto& other) { return shadows(other, route); });
        if (earlier != routes.end()) {
            layers.warnings().push_back(
                formatted("{}: candidates.routes: this route is never used, because the route at "
                          "line {} matches first",
                          to_string(route.place), earlier->place.line));
        }
        routes.push_back(std::move(route));
    }
    return routes;
}

std::string format_route(const RouteSettings& route) {
    std::string text = "{queue: " + json::quoted(route.queue);
    if (!route.tenant.empty()) {
        text += ", tenant: " + route.tenant;
    }
    if (route.sources.size() == 1) {
        return text + ", source: " + route.sources[0] + "}";
    }
    return text + ", split: {a: " + route.sources[0] + ", b: " + route.sources[1] +
           (route.period.count() > 0 ? ", period: " + format_duration(route.period)
                                     : ", percent: " + std::to_string(route.percent)) +
           (route.decide.empty() ? "" : ", decide: " + route.decide) +
           (route.keys.empty() ? "" : ", keys: " + json::quoted(route.keys)) +
           format_protection(route) + "}}";
}

bool matches_pattern(std::string_view pattern, std::string_view name) noexcept {
    constexpr auto kNotFound = std::string_view::npos;
    auto star = pattern.find('*');
    if (star == kNotFound) {
        return pattern == name;
    }
    if (!name.starts_with(pattern.substr(0, star))) {
        return false;
    }
    // Each literal between two wildcards takes its first occurrence, so nothing is retried.
    for (; star != kNotFound; star = pattern.find('*')) {
        const auto at = name.find(pattern.substr(0, star));
        if (at == kNotFound) {
            return false;
        }
        name.remove_prefix(at + star);
        pattern.remove_prefix(star + 1);
    }
    return name.ends_with(pattern);
}

} // namespace queen::settings
