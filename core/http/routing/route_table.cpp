#include "http/routing/route_table.hpp"

#include "base/assert.hpp"

#include <algorithm>

namespace queen::http {
namespace {

std::vector<std::string_view> split(std::string_view pattern) {
    std::vector<std::string_view> segments;
    QUEEN_ASSERT(!pattern.empty() && pattern.front() == '/', "a pattern begins with a slash");
    while (!pattern.empty()) {
        pattern.remove_prefix(1);
        const std::size_t slash = pattern.find('/');
        segments.push_back(pattern.substr(0, slash));
        pattern.remove_prefix(slash == std::string_view::npos ? pattern.size() : slash);
    }
    return segments;
}

} // namespace

RouteTable::RouteTable(std::span<const Route> routes) {
    entries_.reserve(routes.size());
    for (const Route& route : routes) {
        auto segments = split(route.pattern);
        const bool rest = segments.back().starts_with('*');
        entries_.push_back({&route, std::move(segments), rest});
    }
}

bool RouteTable::fits(const Entry& entry, const std::vector<std::string>& segments) noexcept {
    const std::size_t fixed = entry.segments.size() - (entry.rest ? 1 : 0);
    if (entry.rest ? segments.size() <= fixed : segments.size() != fixed) {
        return false;
    }
    for (std::size_t i = 0; i < fixed; ++i) {
        if (!entry.segments[i].starts_with(':') && entry.segments[i] != segments[i]) {
            return false;
        }
    }
    return true;
}

Parameters RouteTable::parameters_of(const Entry& entry, const std::vector<std::string>& segments) {
    Parameters parameters;
    for (std::size_t i = 0; i < entry.segments.size(); ++i) {
        if (entry.segments[i].starts_with(':')) {
            parameters.emplace_back(entry.segments[i].substr(1), segments[i]);
        } else if (entry.segments[i].starts_with('*')) {
            std::string rest = segments[i];
            for (std::size_t j = i + 1; j < segments.size(); ++j) {
                rest.append("/").append(segments[j]);
            }
            parameters.emplace_back(entry.segments[i].substr(1), std::move(rest));
        }
    }
    return parameters;
}

RouteTable::Match RouteTable::find(std::string_view method,
                                   const std::vector<std::string>& segments) const {
    Match match;
    for (const Entry& entry : entries_) {
        if (!fits(entry, segments)) {
            continue;
        }
        const Route& route = *entry.route;
        const bool head = route.method == "GET" && route.head;
        if (route.method == method || (head && method == "HEAD")) {
            match.route = &route;
            match.parameters = parameters_of(entry, segments);
            match.allowed.clear();
            return match;
        }
        match.allowed.push_back(route.method);
        if (head) {
            match.allowed.push_back("HEAD");
        }
    }
    std::ranges::sort(match.allowed);
    match.allowed.erase(std::unique(match.allowed.begin(), match.allowed.end()),
                        match.allowed.end());
    return match;
}

} // namespace queen::http
