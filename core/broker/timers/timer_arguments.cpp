#include "broker/timers/timer_arguments.hpp"

#include "base/json/json.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

std::optional<std::int64_t> delay_of(const TimerOp& op) {
    if (op.delay) {
        return op.delay->count();
    }
    return op.at || op.recurs() ? std::nullopt : std::optional<std::int64_t>(0);
}

std::optional<store::OwnedJsonb> recurrence_of(const TimerOp& op) {
    if (!op.recurs()) {
        return std::nullopt;
    }
    std::string text;
    json::Writer writer(text);
    writer.begin_object();
    if (op.every) {
        writer.key("everyMs").integer(op.every->count());
    } else if (const auto& cron = op.cron) {
        writer.key("cron").string(cron->expression).key("timezone").string(op.timezone);
        for (const auto& [name, bits] : {std::pair{"minutes", cron->minutes},
                                         {"hours", cron->hours},
                                         {"days", cron->days},
                                         {"months", cron->months},
                                         {"weekdays", cron->weekdays}}) {
            writer.key(name).integer(static_cast<std::int64_t>(bits));
        }
        writer.key("eitherDay").boolean(cron->either_day);
    }
    writer.end_object();
    return store::OwnedJsonb{std::move(text)};
}

} // namespace

std::vector<TimerArgument> timer_arguments(std::span<const TimerOp> ops,
                                           std::string_view producer) {
    std::vector<TimerArgument> arguments;
    arguments.reserve(ops.size());
    for (const TimerOp& op : ops) {
        arguments.push_back({TimerOp::kNames.at(static_cast<std::size_t>(op.kind)), op.queue,
                             op.key, op.transaction_id, op.partition, delay_of(op), op.at,
                             recurrence_of(op), op.message_id, op.payload, op.payload_zstd,
                             op.encrypted, producer, op.job.priority,
                             op.tracks_each && op.recurs() ? std::optional<store::Text>("")
                                                           : store::unless_empty(op.job.id),
                             op.deduplicate, store::unless_empty(op.job.task), op.max_wait});
    }
    return arguments;
}

store::Growth growth_of(std::span<const TimerOp> ops) {
    return std::ranges::any_of(ops, &TimerOp::sets) ? store::Growth::data : store::Growth::none;
}

Result<std::vector<TimerVerdict>> read_timer_verdicts(std::vector<TimerRow>& rows,
                                                      std::size_t count) {
    if (rows.size() != count) {
        return fail(Errc::internal, "the database returned the wrong number of timer results");
    }
    std::vector<TimerVerdict> verdicts;
    verdicts.reserve(count);
    for (TimerRow& row : rows) {
        const auto* status = std::ranges::find(TimerVerdict::kNames, row.status);
        if (status == TimerVerdict::kNames.end()) {
            return fail(Errc::internal, "unknown timer status: " + row.status);
        }
        verdicts.push_back({static_cast<TimerVerdict::Kind>(status - TimerVerdict::kNames.begin()),
                            std::move(row.transaction_id).value_or(""), row.message_id,
                            row.deliver_at.value_or(WallTime{}),
                            row.left_us.value_or(std::chrono::microseconds{})});
    }
    return verdicts;
}

} // namespace queen::broker
