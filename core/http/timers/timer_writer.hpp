#pragma once
#include "base/json/json.hpp"
#include "broker/timers/timers.hpp"

namespace queen::http {

/// Adds the members of an operation's result to the open object.
void write_timer_result(json::Writer& writer, const broker::TimerOp& op,
                        const broker::TimerVerdict& verdict);
/// Adds the members that describe a timer to the open object.
void write_waiting_timer(json::Writer& writer, std::string_view queue,
                         const broker::WaitingTimer& timer, bool with_payload);

} // namespace queen::http
