// Reads timer operations, alone or in a transaction, and describes their errors.
#pragma once
#include "broker/timers/timer_op.hpp"
#include "http/parsing/body_value.hpp"
#include "http/parsing/request_check.hpp"
#include "http/server/message.hpp"
#include "metrics/activity.hpp"
#include "settings/settings.hpp"

#include <expected>
#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// An error response of the timer API.
struct TimerRefusal {
    int status = 400;
    std::string_view error = "timers_bad_request";
    std::string reason;
    std::string detail;
    metrics::TimerRefused why = metrics::TimerRefused::shape;
    bool retry = false; ///< adds Retry-After
};

/// The body is {error, code, reason, detail}, where `code` repeats `error`.
Reply timer_refusal_reply(const TimerRefusal& refusal);
/// For an error of broker::Timers.
TimerRefusal timer_refusal(const Error& error);
/// For an invalid name. @param where precedes the message, as in "operation 3: "
TimerRefusal timer_name_refusal(const Error& error, const std::string& where = {});

/// An array of timer operations, from either route.
std::expected<std::vector<broker::TimerOp>, TimerRefusal>
read_timer_ops(std::string_view tenant, BodyValue array, const settings::TimerSettings& limits,
               RequestCheck* check = nullptr);

/// The body of POST /api/v1/timers: an array of ops, or an object with one as `operations`.
std::expected<std::vector<broker::TimerOp>, TimerRefusal>
read_timers(std::string_view tenant, std::string_view body, const settings::TimerSettings& limits,
            RequestCheck* check = nullptr);

/// @errors invalid_argument, name_too_long
Result<void> check_timer_key(std::string_view key);

} // namespace queen::http
