#include "broker/timers/timer_arguments.hpp"

#include "base/text.hpp"

#include <algorithm>

namespace queen::broker {

std::vector<TimerArguments> timer_arguments(std::span<const TimerOp> ops) {
    std::vector<TimerArguments> arguments;
    arguments.reserve(ops.size());
    for (const TimerOp& op : ops) {
        arguments.push_back({TimerOp::kNames.at(static_cast<std::size_t>(op.kind)), op.queue,
                             op.key, op.transaction_id, op.partition, op.delay.count(),
                             op.message_id, op.payload, op.payload_zstd, op.encrypted});
    }
    return arguments;
}

store::Growth growth_of(std::span<const TimerOp> ops) {
    return std::ranges::any_of(ops, &TimerOp::sets) ? store::Growth::data : store::Growth::none;
}

Result<TimerVerdict::Kind> read_timer_status(std::string_view status) {
    const auto* found = std::ranges::find(TimerVerdict::kNames, status);
    if (found == TimerVerdict::kNames.end()) {
        return fail(Errc::internal, "unknown timer status: " + std::string(status));
    }
    return static_cast<TimerVerdict::Kind>(found - TimerVerdict::kNames.begin());
}

Result<std::vector<TimerVerdict>> read_timer_verdicts(json::Value result, std::size_t count) {
    using std::chrono::microseconds;
    const std::int64_t now = result["now"].integer().value_or(0);
    std::vector<TimerVerdict> verdicts;
    for (std::size_t i = 0; i < count; ++i) {
        const json::Value timer = result["timers"].at(i);
        const auto kind = read_timer_status(timer["status"].string());
        if (!kind) {
            return fail(kind.error());
        }
        const std::int64_t at = timer["at"].integer().value_or(0);
        verdicts.push_back({*kind, std::string(timer["txn"].string()),
                            parse_uuid(timer["id"].string()).value_or(Uuid{}),
                            WallTime(microseconds(at)), microseconds(at - now)});
    }
    return verdicts;
}

} // namespace queen::broker
