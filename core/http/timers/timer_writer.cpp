#include "http/timers/timer_writer.hpp"

#include "base/text/base64.hpp"
#include "base/text/text.hpp"
#include "model/headers.hpp"

namespace queen::http {
namespace {

using broker::TimerVerdict;

void write_text_or_null(json::Writer& writer, std::string_view key, std::string_view text) {
    writer.key(key);
    if (text.empty()) {
        writer.null();
    } else {
        writer.string(text);
    }
}

} // namespace

void write_timer_result(json::Writer& writer, const broker::TimerOp& op,
                        const TimerVerdict& verdict) {
    writer.key("ok").boolean(verdict.set() || verdict.kind == TimerVerdict::Kind::cancelled);
    writer.key("status").string(TimerVerdict::kNames.at(static_cast<std::size_t>(verdict.kind)));
    writer.key("queue").string(op.queue).key("timerKey").string(op.key);
    write_text_or_null(writer, "txn", verdict.transaction_id);
    if (verdict.set()) {
        writer.key("messageId").string(to_string(verdict.message_id));
        writer.key("deliverAt").string(format_micros(verdict.deliver_at));
    }
}

void write_waiting_timer(json::Writer& writer, std::string_view queue,
                         const broker::WaitingTimer& timer, bool with_payload) {
    writer.key("queue").string(queue).key("timerKey").string(timer.key);
    writer.key("partition").string(timer.partition);
    writer.key("deliverAt").string(format_micros(timer.deliver_at));
    if (timer.every) {
        writer.key("everyMs").integer(timer.every->count());
    } else if (timer.cron) {
        writer.key("cron").string(*timer.cron).key("timezone").string(timer.timezone.value_or(""));
    }
    write_text_or_null(writer, "txn", timer.transaction_id);
    writer.key("messageId").string(to_string(timer.message_id));
    if (with_payload) {
        const auto content =
            timer.payload_zstd ? Content{timer.payload, {}} : detach_headers(timer.payload);
        writer.key("payload").string(to_base64(content.payload));
        if (!content.headers.empty()) {
            writer.key("headers").raw(content.headers);
        }
    }
    writer.key("payloadZstd").boolean(timer.payload_zstd);
    writer.key("encrypted").boolean(timer.encrypted);
    write_text_or_null(writer, "producerSub", timer.producer_sub.value_or(""));
    writer.key("attempts").integer(timer.attempts);
    write_text_or_null(writer, "lastError", timer.last_error.value_or(""));
    writer.key("claimed").boolean(timer.claimed);
    writer.key("createdAt").string(format_micros(timer.created_at));
    writer.key("updatedAt").string(format_micros(timer.updated_at));
    if (timer.job_id) {
        writer.key("jobId").string(*timer.job_id).key("suspended").boolean(timer.suspended);
    }
    if (timer.owner) {
        writer.key("owner").string(*timer.owner);
    }
    if (timer.paused) {
        writer.key("paused").boolean(true);
    }
    if (timer.task) {
        writer.key("taskName").string(*timer.task);
    }
}

} // namespace queen::http
