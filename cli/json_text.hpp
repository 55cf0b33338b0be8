#pragma once
#include "base/json/json.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace queen::ctl {

/// The value as one line of JSON; digits of numbers are kept as they were.
std::string to_json(json::Value value);

/// For a person: a string's content, a number or a word; null and absent are "", the rest is JSON.
std::string to_plain(json::Value value);

/// 0 unless it is a number.
double to_double(json::Value value);

/// For a person: "on" for true.
std::string on_or_off(json::Value value);

inline constexpr std::string_view kDefaultGroupLabel = "(default)";
/// For a person: a consumer group's name, or kDefaultGroupLabel for the consumers that name none.
std::string group_label(json::Value name);

/// Follows a path of member names, `customer.id`; missing when one is not there.
json::Value at_path(json::Value value, std::string_view path);

/// Whether the text is one JSON document.
bool is_json(std::string_view text);
/// to_plain() of some members.
std::vector<std::string> cells_of(json::Value row, std::initializer_list<std::string_view> names);

} // namespace queen::ctl
