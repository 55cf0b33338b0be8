// The options that limit timer requests.
#include "settings/timer_options.hpp"

#include "settings/units.hpp"

#include <array>

namespace queen::settings {
namespace {

using std::chrono::milliseconds;

constexpr std::array kTimers{
    Option{"timers.max_payload",
           Type::size,
           "",
           "1MiB",
           kKiB,
           64 * kMiB,
           "",
           "Maximum size of a timer payload, both as sent and after decompression.",
           {"QUEEN_TIMERS_MAX_PAYLOAD_BYTES"},
           [](Settings& s, Value v) { s.timers.max_payload = v.number; }},
    Option{"timers.max_horizon",
           Type::duration,
           "s",
           "90d",
           kSecond,
           3'650 * kDay,
           "",
           "Maximum delay of a timer.",
           {"QUEEN_TIMERS_MAX_HORIZON_S"},
           [](Settings& s, Value v) { s.timers.max_horizon = milliseconds(v.number); }},
    Option{"timers.max_ops",
           Type::whole,
           "operations",
           "256",
           1,
           10'000,
           "",
           "Maximum number of timer operations in one request or transaction. Their locks are held "
           "until it ends.",
           {"QUEEN_TIMERS_MAX_OPS_PER_CALL"},
           [](Settings& s, Value v) { s.timers.max_ops = v.number; }}};

} // namespace

std::span<const Option> timer_options() {
    return kTimers;
}

} // namespace queen::settings
