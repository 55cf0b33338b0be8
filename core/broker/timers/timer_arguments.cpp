#include "broker/timers/timer_arguments.hpp"

#include "base/text/text.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

bool has_schedule(const TimerOp& op) {
    return op.at || op.recurs();
}

std::optional<std::int64_t> delay_of(const TimerOp& op) {
    if (op.delay) {
        return op.delay->count();
    }
    return has_schedule(op) ? std::nullopt : std::optional<std::int64_t>(0);
}

void write_schedule(json::Writer& writer, const TimerOp& op) {
    writer.begin_object();
    if (op.at) {
        writer.key("at").string(format_micros(*op.at));
    }
    if (op.every) {
        writer.key("recurrence")
            .begin_object()
            .key("everyMs")
            .integer(op.every->count())
            .end_object();
    } else if (const auto& cron = op.cron) {
        writer.key("recurrence").begin_object();
        writer.key("cron").string(cron->expression).key("timezone").string(op.timezone);
        for (const auto& [name, bits] : {std::pair{"minutes", cron->minutes},
                                         {"hours", cron->hours},
                                         {"days", cron->days},
                                         {"months", cron->months},
                                         {"weekdays", cron->weekdays}}) {
            writer.key(name).integer(static_cast<std::int64_t>(bits));
        }
        writer.key("eitherDay").boolean(cron->either_day).end_object();
    }
    writer.end_object();
}

} // namespace

std::vector<TimerArguments> timer_arguments(std::span<const TimerOp> ops) {
    std::vector<TimerArguments> arguments;
    arguments.reserve(ops.size());
    for (const TimerOp& op : ops) {
        arguments.push_back({TimerOp::kNames.at(static_cast<std::size_t>(op.kind)), op.queue,
                             op.key, op.transaction_id, op.partition, delay_of(op), op.message_id,
                             op.payload, op.payload_zstd, op.encrypted});
    }
    return arguments;
}

std::optional<std::string> timer_schedules(std::span<const TimerOp> ops) {
    if (std::ranges::none_of(ops, has_schedule)) {
        return std::nullopt;
    }
    std::string schedules;
    json::Writer writer(schedules);
    writer.begin_array();
    for (const TimerOp& op : ops) {
        write_schedule(writer, op);
    }
    writer.end_array();
    return schedules;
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
