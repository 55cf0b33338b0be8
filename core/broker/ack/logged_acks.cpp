#include "broker/ack/logged_acks.hpp"

namespace queen::broker {
namespace {

using metrics::DeliveryEvent;

std::int32_t logged_ms(std::optional<std::chrono::milliseconds> time) {
    return time ? static_cast<std::int32_t>(std::min<std::int64_t>(time->count(), INT32_MAX))
                : DeliveryEvent::kUnknown;
}

} // namespace

void LoggedAcks::add(const AckItem& item, bool given_up) {
    using Kind = DeliveryEvent::Kind;
    const bool completed = item.status == AckStatus::completed;
    if (item.status == AckStatus::extend || (completed && !item.offset && !item.duration)) {
        return; // write() counts such completions
    }
    completions_ += completed ? 1 : 0;
    events_.push_back({.kind = completed || given_up                 ? Kind::finished
                               : item.status == AckStatus::postponed ? Kind::postponed
                                                                     : Kind::failed,
                       .started = item.started,
                       .lease = lease_,
                       .partition_id = cursor_.partition_id,
                       .offset = item.offset ? item.offset->value() : DeliveryEvent::kUnknown,
                       .duration_ms = logged_ms(item.duration),
                       .wait_ms = logged_ms(item.wait),
                       .delay_ms = logged_ms(item.delay)});
}

void LoggedAcks::write(metrics::DeliveryLog& log, const AckEffect& effect) {
    // A cumulative ack also completes the messages before its own.
    if (const std::int64_t others = effect.completed - completions_; others > 0) {
        events_.insert(events_.begin(), {.kind = DeliveryEvent::Kind::finished,
                                         .lease = lease_,
                                         .partition_id = cursor_.partition_id,
                                         .messages = static_cast<std::int32_t>(
                                             std::min<std::int64_t>(others, INT32_MAX))});
    }
    log.add({cursor_.tenant.text, effect.queue, cursor_.group}, events_);
}

} // namespace queen::broker
