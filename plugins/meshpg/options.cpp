#include "options.hpp"

#include "shared/hint_json.hpp"

#include <queen/plugin/common.hpp>

#include <algorithm>

namespace queen::meshpg {

using plugin::ConfigError;

void check(const Options& options) {
    constexpr std::size_t kLongest = 63; // PostgreSQL's limit for an identifier
    const std::string& channel = options.channel;
    const auto plain = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_';
    };
    if (channel.empty() || channel.size() > kLongest ||
        !std::all_of(channel.begin(), channel.end(), plain)) {
        throw ConfigError(
            "channel",
            "'" + channel +
                "' is not a valid channel name; allowed: 1 to 63 characters from a-z, 0-9 and _");
    }
    if (options.dead_threshold < 2 * options.heartbeat) {
        throw ConfigError(
            "dead_threshold",
            "must be at least two heartbeats, or one late heartbeat would mark a broker as dead");
    }
    if (!hint_json::is_server_id(options.server_id)) {
        throw ConfigError("server_id", std::string(hint_json::kNoServerId));
    }
    if (options.conninfo.empty()) {
        throw ConfigError("", "this broker does not provide database access to plugins");
    }
}

} // namespace queen::meshpg
