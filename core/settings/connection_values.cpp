#include "settings/connection_values.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

namespace queen::settings {
namespace {

constexpr std::pair<std::string_view, std::string_view> kChoices[] = {
    {"sslmode", "disable, allow, prefer, require, verify-ca, verify-full"},
    {"gssencmode", "disable, prefer, require"},
    {"channel_binding", "disable, prefer, require"},
    {"target_session_attrs", "any, read-write, read-only, primary, standby, prefer-standby"}};

constexpr std::string_view kIntegers[] = {"connect_timeout",  "keepalives",
                                          "keepalives_idle",  "keepalives_interval",
                                          "keepalives_count", "tcp_user_timeout"};

/// Like libpq, accepts a sign and surrounding spaces.
std::optional<int> integer(std::string_view text) {
    std::istringstream in{std::string(text)};
    int number = 0;
    char extra = 0;
    return in >> number && !(in >> extra) ? std::optional(number) : std::nullopt;
}

template <class Predicate>
bool any_item(std::string_view list, Predicate matches) {
    std::istringstream in{std::string(list)};
    for (std::string item; std::getline(in >> std::ws, item, ',');) {
        if (matches(item)) {
            return true;
        }
    }
    return false;
}

/// An empty item selects the default port.
bool is_invalid_port(const std::string& item) {
    const int port = integer(item).value_or(0);
    return !item.empty() && (port < 1 || port > UINT16_MAX);
}

} // namespace

Result<void> check_connection_value(std::string_view keyword, std::string_view value) {
    const auto must_be = [&](const std::string& allowed) {
        return fail(Errc::invalid_argument, std::string(keyword) + " must be " + allowed);
    };
    if (keyword == "port" && any_item(value, is_invalid_port)) {
        return must_be("a number from 1 to 65535");
    }
    if (std::ranges::contains(kIntegers, keyword) && !integer(value)) {
        return must_be("an integer without a unit");
    }
    for (const auto& [name, choices] : kChoices) {
        if (keyword == name &&
            !any_item(choices, [&](const auto& item) { return item == value; })) {
            return must_be("one of " + std::string(choices));
        }
    }
    return {};
}

} // namespace queen::settings
