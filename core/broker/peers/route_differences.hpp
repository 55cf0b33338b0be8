// Compares the routes of the live brokers, each of which is reloaded separately.
#pragma once
#include <span>
#include <string>
#include <vector>

namespace queen::broker {

struct BrokerRoutes {
    std::string broker;
    /// In their order. A name, such as `orders` or `(default)`, stands for the queues of a route.
    std::vector<std::string> names;
    std::vector<std::string> digests; ///< of each route's text and the content of its sources
};

struct RouteDifference {
    std::string route;
    std::vector<std::vector<std::string>> brokers; ///< grouped by what they have; the most first
};

/// The routes that are not the same on all brokers. Their order counts if nothing else differs.
std::vector<RouteDifference> find_differences(std::span<const BrokerRoutes> brokers);

/// A warning that names the route and the brokers.
std::string describe(const RouteDifference& difference);

} // namespace queen::broker
