#include "settings/analytics_options.hpp"

#include "settings/units.hpp"

#include <array>

namespace queen::settings {
namespace {

using std::chrono::milliseconds;

constexpr std::int64_t kYear = kMinute * 60 * 24 * 365;
constexpr std::int64_t kMaxRows = 1'000'000'000;

constexpr std::array kAnalytics{
    Option{.name = "analytics.enabled",
           .type = Type::boolean,
           .fallback = "true",
           .meaning = "Record this broker's traffic for the time series of the analytics routes.",
           .env = {"QUEEN_ANALYTICS"},
           .put = [](Settings& s, Value v) { s.analytics.enabled = v.flag; }},
    Option{.name = "analytics.interval",
           .type = Type::duration,
           .fallback = "15s",
           .min = 100,
           .max = kMinute,
           .meaning = "Interval at which the current minute is updated in the database.",
           .put = [](Settings& s, Value v) { s.analytics.interval = milliseconds(v.number); }},
    Option{.name = "analytics.retention",
           .type = Type::duration,
           .fallback = "7d",
           .min = 5 * kMinute,
           .max = kYear,
           .meaning = "How long the time series are kept.",
           .put = [](Settings& s, Value v) { s.analytics.retention = milliseconds(v.number); }},
    Option{.name = "analytics.max_rows",
           .type = Type::whole,
           .fallback = "2000000",
           .min = 1,
           .max = kMaxRows,
           .meaning = "Number of rows above which the oldest minutes are deleted. Each broker "
                      "stores one row per minute and active queue.",
           .put = [](Settings& s, Value v) { s.analytics.max_rows = v.number; }},
    Option{.name = "traces.retention",
           .type = Type::duration,
           .fallback = "7d",
           .min = kMinute,
           .max = kYear,
           .meaning = "How long message traces are kept.",
           .put = [](Settings& s, Value v) { s.traces.retention = milliseconds(v.number); }},
    Option{.name = "traces.max_rows",
           .type = Type::whole,
           .fallback = "1000000",
           .min = 1,
           .max = kMaxRows,
           .meaning = "Number of traces above which the oldest are deleted.",
           .put = [](Settings& s, Value v) { s.traces.max_rows = v.number; }}};

} // namespace

std::span<const Option> analytics_options() {
    return kAnalytics;
}

} // namespace queen::settings
