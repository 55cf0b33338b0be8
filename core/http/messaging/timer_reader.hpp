// http/messaging/timer_reader.hpp - timers as requests name them: in a body of their own, riding on
// a transaction, or by queue and key in a path.
#pragma once
#include "broker/timers/timer_op.hpp"
#include "http/parsing/body_value.hpp"
#include "http/server/message.hpp"
#include "metrics/activity.hpp"
#include "settings/settings.hpp"

#include <tl/expected.hpp>

#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// Why a request about timers is not done, in the contract's words.
struct TimerRefusal {
    int status = 400;
    std::string_view error = "timers_bad_request";
    std::string reason;
    std::string detail; ///< for people
    metrics::TimerRefused why = metrics::TimerRefused::shape;
    bool retry = false; ///< not now: the answer says when to come again
};

/// {error, code, reason, detail}; `code` repeats `error`, which is a word here.
Reply timer_refusal_reply(const TimerRefusal& refusal);
/// An error of Timers as the contract names it.
TimerRefusal timer_refusal(const Error& error);
/// A name that is not one, in a path or an op. @param where goes before the text: "timer 3: "
TimerRefusal timer_name_refusal(const Error& error, const std::string& where = {});

/// An array of timer operations, from either route.
tl::expected<std::vector<broker::TimerOp>, TimerRefusal>
read_timer_ops(std::string_view tenant, BodyValue array, const settings::TimerSettings& limits);

/// The body of POST /api/v1/timers: an array of ops, or an object with one as `operations`.
tl::expected<std::vector<broker::TimerOp>, TimerRefusal>
read_timers(std::string_view tenant, std::string_view body, const settings::TimerSettings& limits);

/// The key of a timer.
/// @errors invalid_argument, name_too_long
Result<void> check_timer_key(std::string_view key);

} // namespace queen::http
