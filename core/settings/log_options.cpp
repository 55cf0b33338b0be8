#include "settings/log_options.hpp"

#include <array>

namespace queen::settings {
namespace {

constexpr std::array kLog{
    Option{.name = "log.level",
           .type = Type::choice,
           .fallback = "information",
           .choices = "fatal|critical|error|warning|notice|information|debug|trace",
           .meaning = "Minimum severity of logged messages.",
           .env = {"LOG_LEVEL"},
           .put = [](Settings& s, Value v) { s.log_level = std::move(v.text); }},
    Option{.name = "log.json",
           .type = Type::boolean,
           .fallback = "false",
           .meaning = "Write log lines as JSON objects instead of key=value pairs.",
           .env = {"QUEEN_LOG_JSON"},
           .put = [](Settings& s, Value v) { s.log_json = v.flag; }}};

} // namespace

std::span<const Option> log_options() {
    return kLog;
}

} // namespace queen::settings
