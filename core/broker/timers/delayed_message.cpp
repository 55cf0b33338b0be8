#include "broker/timers/delayed_message.hpp"

#include "base/text/text.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"

namespace queen::broker {
namespace {

/// These start the keys of the timers. purge_queue_step_v1 deletes them by it.
constexpr std::string_view kDelayedKeyPrefix = "delay:", kDebouncedKeyPrefix = "debounce:";

std::string delayed_key(const PushItem& item) {
    return std::string(kDelayedKeyPrefix) +
           to_hex(hash_transaction_id(item.partition + kKeySeparator + item.transaction_id).view());
}

} // namespace

TimerOp timer_for(const PushItem& item, const Uuid& message_id) {
    TimerOp op;
    op.queue = item.queue;
    const bool debounces = !item.debounce.key.empty();
    op.kind = debounces ? TimerOp::Kind::debounce : TimerOp::Kind::schedule;
    op.key = debounces ? std::string(kDebouncedKeyPrefix) + item.debounce.key : delayed_key(item);
    op.max_wait = item.debounce.max_wait;
    op.transaction_id = item.transaction_id;
    op.partition = item.partition;
    op.at = item.at;
    if (!item.at) {
        op.delay = item.delay;
    }
    op.payload = attach_headers(item.payload, item.headers, item.job.members());
    op.message_id = message_id;
    op.job = item.job;
    op.deduplicate = item.deduplicate || !item.job.id.empty();
    return op;
}

} // namespace queen::broker
