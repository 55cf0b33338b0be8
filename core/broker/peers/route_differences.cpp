#include "broker/peers/route_differences.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <ranges>
#include <set>

namespace queen::broker {
namespace {

/// @param version_of what a broker has for the route
template <class VersionOf>
void add_if_different(std::vector<RouteDifference>& differences, const std::string& route,
                      std::span<const BrokerRoutes> brokers, VersionOf version_of) {
    std::map<std::string, std::vector<std::string>> by_version;
    for (const BrokerRoutes& each : brokers) {
        by_version[version_of(each)].push_back(each.broker);
    }
    if (by_version.size() < 2) {
        return;
    }
    auto groups = by_version | std::views::values | std::ranges::to<std::vector>();
    std::ranges::for_each(groups, std::ranges::sort);
    std::ranges::sort(groups);
    std::ranges::stable_sort(groups, std::greater(), std::ranges::size);
    differences.push_back({route, std::move(groups)});
}

} // namespace

std::vector<RouteDifference> find_differences(std::span<const BrokerRoutes> brokers) {
    std::set<std::string> names;
    for (const BrokerRoutes& each : brokers) {
        names.insert(each.names.begin(), each.names.end());
    }
    const auto position = [](const BrokerRoutes& each, const std::string& name) {
        return static_cast<std::size_t>(std::ranges::find(each.names, name) - each.names.begin());
    };
    std::vector<RouteDifference> differences;
    for (const std::string& name : names) {
        add_if_different(differences, name, brokers, [&](const BrokerRoutes& each) {
            const std::size_t at = position(each, name);
            return at < each.digests.size() ? each.digests[at] : "";
        });
    }
    if (differences.empty()) {
        for (const std::string& name : names) {
            add_if_different(differences, name, brokers, [&](const BrokerRoutes& each) {
                return std::to_string(position(each, name));
            });
        }
    }
    return differences;
}

std::string describe(const RouteDifference& difference) {
    std::string versions;
    for (const std::vector<std::string>& brokers : difference.brokers) {
        versions += versions.empty() ? "one version is on " : ", and another on ";
        versions += brokers | std::views::join_with(std::string_view(", ")) |
                    std::ranges::to<std::string>();
    }
    return "brokers differ in the route " + difference.route + " or its sources: " + versions +
           "; give them the same files, and reload each";
}

} // namespace queen::broker
