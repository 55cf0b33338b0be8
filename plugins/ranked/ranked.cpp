#include "ranked.hpp"

#include <charconv>

namespace queen::ranked {

using plugin::ConfigError;

Ranked::Ranked(const Options& options, plugin::CandidateHost& host, const Clock& clock)
    : RankedSource(host, clock, options.timing), order_(parse_order(options.order)),
      separator_(options.separator), strict_shares_(options.strict_shares) {
    if (order_ != Order::fair && !options.weights.empty()) {
        throw ConfigError("weights", "requires order: fair");
    }
    for (const std::string& item : options.weights) {
        add_weight(item);
    }
}

double Ranked::rank(const plugin::PendingPartition& partition) const {
    // Equal ranks are served oldest first.
    if (order_ == Order::running) {
        return static_cast<double>(partition.running);
    }
    return order_ == Order::backlog ? -static_cast<double>(partition.backlog.messages) : 0;
}

plugin::Share Ranked::share(const plugin::Scope&, std::string_view partition) const {
    if (order_ != Order::fair) {
        return {};
    }
    const auto prefix = prefix_of(partition);
    const auto weight = weights_.find(prefix);
    return {std::string(prefix), weight == weights_.end() ? 1 : weight->second};
}

std::string_view Ranked::prefix_of(std::string_view partition) const {
    return separator_.empty() ? partition : partition.substr(0, partition.find(separator_));
}

Ranked::Order Ranked::parse_order(const std::string& name) {
    if (name == "oldest") {
        return Order::oldest;
    }
    if (name == "backlog") {
        return Order::backlog;
    }
    if (name == "fair") {
        return Order::fair;
    }
    if (name == "running") {
        return Order::running;
    }
    throw ConfigError(
        "order", '"' + name + "\" is not a valid order; allowed: oldest, backlog, fair or running");
}

void Ranked::add_weight(const std::string& item) {
    constexpr std::uint32_t kMaxWeight = 1000;
    const auto invalid = [&](const char* why) {
        return ConfigError("weights", '"' + item + "\" " + why);
    };
    const auto equals = item.rfind('=');
    const char* end = item.data() + item.size();
    std::uint32_t weight = 0;
    if (equals == std::string::npos ||
        std::from_chars(item.data() + equals + 1, end, weight).ptr != end || weight < 1 ||
        weight > kMaxWeight) {
        throw invalid("is not PREFIX=WEIGHT with a weight from 1 to 1000");
    }
    const std::string prefix = item.substr(0, equals);
    if (prefix_of(prefix) != prefix) {
        throw invalid("can never match, because a prefix ends before the separator");
    }
    if (!weights_.emplace(prefix, weight).second) {
        throw invalid("repeats a prefix");
    }
}

} // namespace queen::ranked
