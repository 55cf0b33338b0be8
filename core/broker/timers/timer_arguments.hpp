// The SQL form of timer operations and their results, alone or in a transaction.
#pragma once
#include "base/json/json.hpp"
#include "broker/timers/timer_op.hpp"
#include "store/query.hpp"

namespace queen::broker {

/// One element of each array of log_timers_apply_v1. It refers to a TimerOp.
struct TimerArguments {
    store::Text kind, queue, key, transaction_id, partition;
    std::optional<std::int64_t> delay_us;
    Uuid message_id;
    store::Bytea payload;
    bool payload_zstd, encrypted;
};

std::vector<TimerArguments> timer_arguments(std::span<const TimerOp> ops);
/// The argument p_schedules; nullopt if every timer has only a delay.
std::optional<std::string> timer_schedules(std::span<const TimerOp> ops);
store::Growth growth_of(std::span<const TimerOp> ops);

/// @errors internal: an unknown status
Result<TimerVerdict::Kind> read_timer_status(std::string_view status);
/// Reads the `count` verdicts in the result of log_transaction_v1. @errors internal
Result<std::vector<TimerVerdict>> read_timer_verdicts(json::Value result, std::size_t count);

} // namespace queen::broker
