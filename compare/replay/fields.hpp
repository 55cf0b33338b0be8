// Reads the values of a recording.
#pragma once
#include "base/json/json.hpp"

#include <chrono>
#include <stdexcept>

namespace queen::bench::replay {

/// An error in one value. parse_recording() adds the file and the line.
struct Invalid : std::runtime_error {
    using std::runtime_error::runtime_error;
};

/// "1,200 messages"
std::string counted(std::int64_t number, const std::string& noun);

// These throw Invalid.
std::int64_t read_integer(json::Value value, std::string_view what, std::int64_t min,
                          std::int64_t max);
std::chrono::microseconds read_time(json::Value value, std::string_view what);
std::string read_name(json::Value value, std::string_view what);
/// A missing value is false.
bool read_flag(json::Value value, std::string_view what);
/// Accepts a missing value, or an object with no other members than `known`.
void check_fields(json::Value object, std::string_view what,
                  std::initializer_list<std::string_view> known);

} // namespace queen::bench::replay
